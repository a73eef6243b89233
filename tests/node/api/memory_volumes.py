"""Volumes in memory."""

from collections.abc import Callable, Iterable, Sequence
from pathlib import Path

from msgspec import structs

from shoal.node.containers.mounts import MountRequest
from shoal.node.containers.volume_records import containers_using_volume, new_volume
from shoal.node.errors import Conflict, NotFound
from shoal.node.model.container import ContainerRecord
from shoal.node.model.ids import random_local_object_id
from shoal.node.model.mount import VOLUME_DRIVER, MountPoint, VolumeRecord, VolumeSpec
from shoal.node.model.times import format_rfc3339
from tests.node.api.memory import Node


class MemoryVolumes:
    """See node/api/backend.py: Volumes."""

    def __init__(self, node: Node) -> None:
        self._node = node

    def list(self) -> Sequence[VolumeRecord]:
        return [volume for _, volume in sorted(self._node.volumes.items())]

    def find(self, name: str) -> VolumeRecord:
        if name not in self._node.volumes:
            raise NotFound(f"get {name}: no such volume")
        return self._node.volumes[name]

    def containers_using(self, name: str) -> Sequence[str]:
        return containers_using_volume(name, self._node.containers.values())

    async def size_in_bytes(self, volume: VolumeRecord) -> int:
        return 0

    async def create(self, spec: VolumeSpec) -> VolumeRecord:
        return self._create(spec)

    def _create(self, spec: VolumeSpec) -> VolumeRecord:
        name = spec.name or random_local_object_id(self._node.rng)
        if name not in self._node.volumes or spec.driver not in ("", VOLUME_DRIVER):
            now = format_rfc3339(self._node.clock.wall())
            self._node.volumes[name] = new_volume(spec, name, now, Path("/nowhere/volumes"))
            self._emit("create", name)
        return self._node.volumes[name]

    def _emit(self, action: str, name: str) -> None:
        self._node.events.emit("volume", action, name, {"driver": VOLUME_DRIVER})

    async def remove(self, name: str, *, force: bool) -> None:
        if force and name not in self._node.volumes:
            return
        self.find(name)
        if users := self.containers_using(name):
            raise Conflict(f"remove {name}: volume is in use - [{', '.join(users)}]")
        del self._node.volumes[name]
        self._emit("destroy", name)

    async def prune(self, wanted: Callable[[VolumeRecord], bool]) -> tuple[Sequence[str], int]:
        unused = [
            volume.name for volume in self.list() if not self.containers_using(volume.name) and wanted(volume)
        ]
        for name in unused:
            await self.remove(name, force=False)
        return unused, 0

    def mounts(self, requests: Iterable[MountRequest]) -> tuple[MountPoint, ...]:
        """What a new container mounts; the volumes exist from then on."""
        mounts = []
        for request in requests:
            mount = request.mount
            if request.volume is not None:
                volume = self._create(request.volume)
                mount = structs.replace(mount, name=volume.name, source=volume.source_directory)
            mounts.append(mount)
        return tuple(mounts)

    def remove_anonymous(self, container: ContainerRecord) -> None:
        """Remove the anonymous volumes of a removed container that no other one mounts."""
        for mount in container.mounts:
            if mount.is_anonymous and not self.containers_using(mount.name):
                self._node.volumes.pop(mount.name, None)
