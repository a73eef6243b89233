"""Decides which containers run as the user herself, and prepares them. keeper/own_id.py explains how.

That takes a copy of the image, and changes who owns the container's files. So a container gets it only if
its user has her uid, and it could not use its mounts otherwise.
"""

import asyncio
import os
import shlex
from dataclasses import dataclass, replace
from pathlib import Path

from ...builtin_images.root_trees import MountableRootFileSystem
from ...errors import Failed
from ...keeper.layer_requests import LayerRequestHandlers
from ...keeper.mounts import MountRequestHandlers
from ...keeper.own_id import MARK, OwnId, of_container
from ...model.container import ContainerRecord, ContainerSpec
from ...model.image import OWNER_MAX
from ...model.mount import MountPoint
from ..keeper_client.connection import KeeperClient, KeeperError
from ..keeper_client.files import write
from .bind_sources import BindMountChecker

NETWORK_CAPABILITIES = {"ALL", "NET_ADMIN", "NET_RAW"}
"""They have no effect in the inner user namespace, because the keeper's owns the container's network."""
UID_VARIABLES = ("PUID", "USER_UID")
"""They name the user to which an entrypoint drops from root, in the images of LinuxServer.io and Gitea."""


def names_own_uid(spec: ContainerSpec) -> bool:
    """Return whether `--user` has the uid of the ordinary user who runs Shoal."""
    return spec.is_user_given and os.geteuid() != 0 and spec.user.partition(":")[0] == str(os.geteuid())


@dataclass(frozen=True, slots=True)
class OwnIdChooser:
    """Decides whether one container runs as the user herself. Its methods raise NodeError."""

    container: ContainerRecord
    keeper: KeeperClient
    sources: BindMountChecker

    async def warning(self) -> str:
        """Say why a new container with the user's uid cannot use her files; "" if it can, or has none."""
        has_her_files = names_own_uid(self.container.spec) and self.sources.mounts_of_machine(self._mounts)
        if has_her_files and (conflict := await self._conflict()):
            return _describe_conflict(conflict)
        return ""

    async def limitation(self, directory: Path, uid: int) -> str:
        """Say why a starting container with her uid cannot use all its mounts; "" if it can.

        Another container may have changed their owners since this container was created.
        """
        if not self._becomes_her(uid) or not (of_container(directory) or await self._needs_her_rights()):
            return ""
        conflict = await self._conflict()
        return conflict and _describe_conflict(conflict)

    def _becomes_her(self, uid: int) -> bool:
        """Return whether a container that starts as ``uid`` has her uid, or is told to drop to it."""
        own = os.geteuid()
        if uid != 0:
            return uid == own
        is_told = any(f"{name}={own}" in self.container.spec.environment for name in UID_VARIABLES)
        return is_told and own != 0 and not self.keeper.remedy

    async def _needs_her_rights(self) -> bool:
        return await self._writes_her_folder() or await self._mounts_her_private_files()

    async def _mounts_her_private_files(self) -> bool:
        """Return whether a mount of this machine has a file that only she can read, such as a key."""
        for mount in self.sources.mounts_of_machine(self._mounts):
            path = str(Path(mount.source, mount.subpath))
            if await self.keeper.run_request(MountRequestHandlers.may_have_private_files, path):
                return True
        return False

    async def _writes_her_folder(self) -> bool:
        """Return whether a writable mount is her folder, or an experiment's copy of such a folder."""
        for mount in self._mounts:
            if not (mount.read_only or (mount in self._volumes and mount.copy_up)):
                top, *_ = await self._owners(mount) or [0]
                if top == 0:
                    return True
        return False

    async def convert_if_needed(self, directory: Path, uid: int) -> bool:
        """Decide at the first start of a container whose user is ``uid``. Return whether it was converted."""
        if not self._becomes_her(uid) or self.container.state.has_run or of_container(directory):
            return False
        if not await self._is_needed() or await self._conflict():
            return False
        own = OwnId(os.geteuid(), os.getegid(), has_others=not self.keeper.remedy)
        await self.keeper.run_request(LayerRequestHandlers.convert_to_own_id, str(directory), own)
        for volume in self._volumes:
            if not volume.read_only:
                write(_mark_of(volume), "")
        return True

    @property
    def _mounts(self) -> list[MountPoint]:
        return [mount for mount in self.container.mounts if mount.source and not mount.host_path]

    @property
    def _volumes(self) -> list[MountPoint]:
        return [mount for mount in self._mounts if not self.sources.mounts_of_machine([mount])]

    async def _is_needed(self) -> bool:
        if any(_mark_of(volume).exists() for volume in self._volumes):
            return True  # also for an image's USER: those who share a volume must agree on its owners
        if not names_own_uid(self.container.spec):
            return await self._needs_her_rights()
        if self.keeper.remedy or max(os.geteuid(), os.getegid()) > OWNER_MAX:
            return True  # the keeper has no such user
        for mount in self._mounts:
            top, *below = await self._owners(mount) or [0]  # the keeper creates what is missing
            is_new_volume = mount in self._volumes and mount.copy_up and not below
            if 0 in (top, *below) and not is_new_volume:
                return True
        return False

    async def _conflict(self) -> str:
        """Name what would stop working for this container, with the remedy; "" if nothing would."""
        host, uid = self.container.spec.host_config, os.geteuid()
        added = {name.upper().removeprefix("CAP_") for name in host.get("CapAdd") or ()}
        if host.get("PidMode") or host.get("Privileged") or added & NETWORK_CAPABILITIES:
            return (
                "leave out --pid, --privileged, NET_ADMIN and NET_RAW, or run it with --user 0, which is you"
            )
        for mount in self._mounts:
            if f"uid={uid}" in mount.options:
                return f"leave out uid={uid} in the options of the volume {mount.name}"
            if uid in await self._owners(mount):
                source = mount.name or mount.source
                return (
                    f"the {'volume' if mount.name else 'folder'} {source} has files of that id. "
                    f"Drop any chown to {uid} in other containers, give the files to yourself (their root), "
                    "and create this container again: "
                    f"docker run --rm -v {shlex.quote(source)}:/files alpine:built-in "
                    f"find /files -user {uid} -exec chown -h 0:0 {{}} +"
                )
        return ""

    async def _owners(self, mount: MountPoint) -> list[int]:
        path = str(Path(mount.source, mount.subpath))
        return await self.keeper.run_request(MountRequestHandlers.sample_owners, path)


def _describe_conflict(conflict: str) -> str:
    return f"User {os.geteuid()} of this container cannot be both you and a subordinate id: {conflict}"


def _mark_of(volume: MountPoint) -> Path:
    return Path(volume.source).with_name(MARK)


async def tree_for_container(
    tree: MountableRootFileSystem, directory: Path, keeper: KeeperClient
) -> MountableRootFileSystem:
    """Return an image's files with the owners that the container in ``directory`` needs. Raises Failed."""
    own = of_container(directory)
    if own is None or not own.has_others:
        return tree
    copies = {layer: _place_of_copy(layer, directory, own) for layer in tree.layers}
    for layer, copy in copies.items():
        if not await asyncio.to_thread(copy.exists):
            try:
                await keeper.call_with_descriptors(
                    LayerRequestHandlers.copy_shifted, (), None, str(layer), str(copy), own
                )
            except KeeperError as error:
                raise Failed(f"cannot copy the image for user {own.uid}: {error}") from None
    return replace(tree, layers=tuple(copies.values()))


def _place_of_copy(layer: Path, directory: Path, own: OwnId) -> Path:
    """Return a place that is deleted with the stored layer or, for a built-in layer, with the node."""
    name = f"{layer.name}-{own.uid}-{own.gid}"
    return layer.with_name(name) if layer.match("layer-*/files") else directory.parents[1] / "shifted" / name
