"""Implements the `docker volume` commands of a node, and provides the volumes that containers mount.

A volume is a record in the node's own store, plus files in each container runtime. A container that mounts a
volume writes the volume's record again in the transaction that creates the container. So a concurrent
removal fails with a conflict, and no container ever refers to a missing volume.

Sources: moby volume/service (store.go, service.go), volume/local (local.go, local_unix.go).
"""

import random
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass

from msgspec import structs

from shoal.kvstore.store import Transaction

from ..config import NodeConfig
from ..errors import Conflict, NotFound
from ..interfaces import Clock
from ..model.choices import new_id
from ..model.container import ContainerRecord
from ..model.ids import random_local_object_id
from ..model.mount import VOLUME_DRIVER, MountPoint, VolumeRecord, VolumeSpec
from ..model.times import format_rfc3339
from ..state.engine_events import EngineEventBus
from ..state.store_cache import StoreCache
from ..state.view import View
from .host_paths import mount_source_on_emulated_host
from .mounts import MountRequest
from .runtimes import Runtimes
from .volume_records import (
    containers_using_volume,
    new_volume,
    store_changes_to_add_volumes,
    store_changes_to_remove_volumes,
)


@dataclass(eq=False, repr=False)
class Volumes:
    """Creates, finds and removes volumes."""

    _cache: StoreCache
    _runtimes: Runtimes
    _events: EngineEventBus
    _clock: Clock
    _rng: random.Random
    _config: NodeConfig

    def __post_init__(self) -> None:
        self._directory = self._config.directory / "volumes"

    # -- `docker volume` ---------------------------------------------------------------------------------

    def list(self) -> Sequence[VolumeRecord]:
        """Return all volumes, sorted by name."""
        return [volume for _, volume in sorted(self._cache.view.volumes.items())]

    def find(self, name: str) -> VolumeRecord:
        """Find a volume by its exact name. Raises NotFound."""
        volume = self._cache.view.volumes.get(name)
        if volume is None:
            raise NotFound(f"get {name}: no such volume")
        return volume

    def containers_using(self, name: str) -> Sequence[str]:
        """Return the ids of the containers that mount a volume, running or not."""
        return containers_using_volume(name, self._cache.view.containers.values())

    async def size_in_bytes(self, volume: VolumeRecord) -> int:
        """Return the total size of a volume's files in bytes."""
        return sum([await files.size_in_bytes(volume) for files in self._runtimes.volume_storage_backends])

    async def create(self, spec: VolumeSpec) -> VolumeRecord:
        """Create a volume and return its record. If the name is taken, return the existing volume."""
        volume = self._existing_or_new_record(spec)

        if volume.name not in self._cache.view.volumes:
            await self._cache.commit_change(
                lambda view: Transaction(*store_changes_to_add_volumes(view, [volume]))
            )
            await self.create_volume_directories([volume])
        return volume

    async def remove(self, name: str, *, force: bool) -> None:
        """Remove a volume and its files. Raises Conflict if a container mounts it.

        With ``force`` a missing volume is not an error.
        """
        if force and name not in self._cache.view.volumes:
            return
        volume = self.find(name)

        def build_transaction(view: View) -> Transaction:
            if users := containers_using_volume(name, view.containers.values()):
                raise Conflict(f"remove {name}: volume is in use - [{', '.join(users)}]")
            return Transaction(*store_changes_to_remove_volumes(view, [volume]))

        await self._cache.commit_change(build_transaction)
        await self.delete_files([volume])

    async def prune(self, wanted: Callable[[VolumeRecord], bool]) -> tuple[Sequence[str], int]:
        """Remove the unused volumes that ``wanted`` selects. Return their names and the bytes freed."""
        removed, reclaimed = [], 0
        for volume in self.list():
            if volume.options or self.containers_using(volume.name) or not wanted(volume):
                continue
            size = await self.size_in_bytes(volume)
            try:
                await self.remove(volume.name, force=False)
            except Conflict, NotFound:
                continue  # it was used or removed meanwhile
            removed.append(volume.name)
            reclaimed += size
        self._events.emit("volume", "prune", "", {"reclaimed": str(reclaimed)})
        return removed, reclaimed

    # -- for containers ----------------------------------------------------------------------------------

    def resolve_mounts(
        self, requests: Iterable[MountRequest]
    ) -> tuple[tuple[MountPoint, ...], tuple[VolumeRecord, ...]]:
        """Work out which volumes a new container's mounts refer to.

        Returns the mounts, with volume names and source paths filled in, and the records of those volumes. A
        volume that does not exist yet gets a new record, which is not saved by this method.
        """
        mounts: list[MountPoint] = []
        volumes: dict[str, VolumeRecord] = {}
        for request in requests:
            mount = request.mount
            if request.volume is not None:
                volume = volumes.get(request.volume.name) or self._existing_or_new_record(request.volume)
                volumes[volume.name] = volume
                mount = structs.replace(
                    mount, name=volume.name, source=volume.source_directory, options=volume.tmpfs_options
                )
            if mount.source and not self.is_stored_on_node(mount):
                mount = structs.replace(mount, host_path=mount_source_on_emulated_host(mount, self._config))
            mounts.append(mount)
        return tuple(mounts), tuple(volumes.values())

    def is_stored_on_node(self, mount: MountPoint) -> bool:
        """Return whether a mount is a volume that keeps its files in this node's directory."""
        return bool(mount.name) and mount.source == str(self._directory / mount.name / "_data")

    def creates_bind_volume(self, mount: MountPoint) -> bool:
        """Return whether a mount would create a new volume that is backed by an existing path (`o=bind`)."""
        return (
            bool(mount.name)
            and mount.name not in self._cache.view.volumes
            and not self.is_stored_on_node(mount)
        )

    def _existing_or_new_record(self, spec: VolumeSpec) -> VolumeRecord:
        """Return the existing volume of this name, or a new record. Raises InvalidParameter, NotFound."""
        known = self._cache.view.volumes.get(spec.name)
        if known is not None and spec.driver in ("", VOLUME_DRIVER):
            return known
        created = format_rfc3339(self._clock.wall())
        name = spec.name or new_id(self._rng, random_local_object_id, "a volume")
        return new_volume(spec, name, created, self._directory)

    async def create_volume_directories(self, volumes: Iterable[VolumeRecord]) -> None:
        """Create the directories of new volumes, whose records are already stored."""
        for volume in volumes:
            for files in self._runtimes.volume_storage_backends:
                await files.create(volume)
            self._events.emit("volume", "create", volume.name, {"driver": VOLUME_DRIVER})

    async def delete_files(self, volumes: Iterable[VolumeRecord]) -> None:
        """Delete the files of the given volumes, which have already been removed from the store."""
        for volume in volumes:
            for files in self._runtimes.volume_storage_backends:
                await files.remove(volume)
            self._events.emit("volume", "destroy", volume.name, {"driver": VOLUME_DRIVER})

    def emit_mount_events(self, container: ContainerRecord, action: str) -> None:
        """Emit "mount" or "unmount" for each volume of a container."""
        for mount in container.mounts:
            if mount.type != "volume":
                continue
            facts = {"container": container.id, "driver": VOLUME_DRIVER}
            if action == "mount":
                writable = str(not mount.read_only).lower()
                facts |= {"destination": mount.destination, "propagation": "", "read/write": writable}
            self._events.emit("volume", action, mount.name, facts)
