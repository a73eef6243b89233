"""Decides which paths of this machine a container may bind-mount.

The root user of a container is the user who runs the node. A container with an engine's socket, or with the
whole home directory, could do all that this user can do. So these are refused, also through symlinks.
Paths that mean files of the emulated host do not come from this machine: see host_files.py.
"""

import asyncio
import os
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

from msgspec.structs import replace

from ...errors import InvalidParameter
from ...keeper.files import NO_LINKS, PLACE, SHARED
from ...keeper.mounts import MountRequestHandlers
from ...keeper.source_paths import SOCKETS, SourceFacts, inspect_source
from ...model.mount import MountPoint
from ..keeper_client.connection import KeeperClient, KeeperError, KeeperTimedOut
from .limitations import describe_closed_path


def redirect_dev_shm(mounts: Iterable[MountPoint]) -> Iterator[MountPoint]:
    """Yield a container's mounts, with sources in /dev/shm redirected to the subfolder /dev/shm/shared.

    The keeper stores all containers' secrets in its /dev/shm, so no container may mount that as a whole.
    """
    for mount in mounts:
        real = Path(os.path.realpath(mount.source or "/"))
        is_shared = real.is_relative_to(PLACE)
        yield replace(mount, source=str(SHARED / real.relative_to(PLACE))) if is_shared else mount
        if real == Path(PLACE).parent and mount.recursive:
            yield replace(mount, source=SHARED, destination=f"{mount.destination}/{Path(PLACE).name}")


class BindMountChecker:
    """Refuses bind mounts of missing or dangerous paths of this machine.

    Among the protected paths are the node's own ``directory`` and the user's whole ``home``.
    """

    def __init__(self, directory: Path, home: Path) -> None:
        self._directory = directory.resolve()
        self._home = home.resolve()

    async def check_source_paths(self, mounts: Sequence[MountPoint], keeper: KeeperClient) -> list[str]:
        """Raise InvalidParameter for a source path that does not exist, or that no container may mount.

        The keeper looks at the paths, because it has the rights that the container will have.
        Returns a message for each path that even the keeper may not enter, which must not be mounted.
        """
        closed = []
        for mount in self.mounts_of_machine(mounts):
            path = Path(mount.source)
            redirected, *below = await asyncio.to_thread(list, redirect_dev_shm([mount]))
            try:
                found = await keeper.run_request(MountRequestHandlers.inspect_source, redirected.source)
            except KeeperTimedOut:
                raise
            except KeeperError as error:
                raise _mount_error(path, str(error)) from None
            if not mount.follows_links and await asyncio.to_thread(os.path.realpath, path) != mount.source:
                raise _mount_error(path, NO_LINKS)  # the redirection has resolved it
            self._check_source(redirected, found)
            real = Path(found["real"])
            # redirect_dev_shm has only the user's rights, so it misses a symlink in a closed folder.
            shows_place = real == Path(PLACE).parent and mount.recursive and not below
            if shows_place or (real.is_relative_to(PLACE) and not real.is_relative_to(SHARED)):
                raise _mount_error(path, f"it is a symlink to {real}; name that path itself")
            if found["kind"] == "closed":
                why = await asyncio.to_thread(describe_closed_path, real)
                closed.append(str(_mount_error(path, why or "containers may not enter it: check its mode")))
        return closed

    def check_source_paths_blocking(self, mounts: Sequence[MountPoint]) -> None:
        """Raise InvalidParameter if a mount's source is missing or forbidden, as far as the user can see.

        This is the early check, before a cluster exists. A folder that a container has closed passes it.
        """
        for mount in self.mounts_of_machine(mounts):
            try:
                found = inspect_source(mount.source)
            except OSError as error:
                raise _mount_error(Path(mount.source), str(error)) from None
            self._check_source(mount, found)
            if found["kind"] == "closed" and (why := describe_closed_path(Path(found["real"]))):
                raise _mount_error(Path(mount.source), why)

    def mounts_of_machine(self, mounts: Sequence[MountPoint]) -> list[MountPoint]:
        """Return the mounts of this machine's paths: bind mounts, and volumes with the option "bind"."""
        return [
            mount
            for mount in mounts
            if mount.type != "tmpfs" and not mount.host_path
            if not (mount.type == "volume" and self._is_volume(Path(mount.source)))
        ]

    def _check_source(self, mount: MountPoint, found: SourceFacts) -> None:
        path = Path(mount.source)
        if not mount.follows_links and found["real"] != mount.source:  # checked again as it is mounted
            raise _mount_error(path, NO_LINKS)
        if refusal := self._unsafe_mount_error(path, found, read_only=mount.read_only):
            raise refusal
        if found["kind"] == "missing" and not mount.create_source:
            raise InvalidParameter(
                f'invalid mount config for type "{mount.type}": bind source path does not exist: {path}'
            )

    def _is_volume(self, path: Path) -> bool:
        """Whether ``path`` is the data directory of a volume of any node in this cluster."""
        if Path(os.path.realpath(path.parent.parent)) == self._directory / "volumes":
            return not path.is_symlink()
        is_direct = os.path.realpath(path) == str(path)
        return (
            is_direct and path.match("*/volumes/*/_data") and path.parents[3:4] == (self._directory.parent,)
        )

    def _unsafe_mount_error(
        self, path: Path, found: SourceFacts, *, read_only: bool
    ) -> InvalidParameter | None:
        """Return the error to raise if it is unsafe to bind-mount a path, or None if it is safe."""
        real = Path(found["real"])
        if found["kind"] == "socket" or real.name in SOCKETS:
            return _mount_error(
                path,
                "it is a socket, with which a program could control this machine; "
                "/var/run/docker.sock is that of the emulated host",
            )
        if real.parts[1:2] in (("proc",), ("sys",)) and not (read_only and len(real.parts) == 2):
            return _mount_error(
                path,
                f"its files are settings of this machine; all of /{real.parts[1]} can be mounted with :ro",
            )
        if self._home.is_relative_to(real):
            whole = "it is" if real == self._home else "it contains"
            return _mount_error(
                path, f"{whole} your home directory; name only the folder that the program needs"
            )
        if self._directory.is_relative_to(real) or real.is_relative_to(self._directory):
            return _mount_error(
                path, "it has files of Shoal itself; name another folder, or use a volume (-v NAME:/path)"
            )
        if socket := found["control_socket"]:
            return _mount_error(path, f"{socket} controls programs of this machine; name a folder elsewhere")
        return None


def _mount_error(path: Path, reason: str) -> InvalidParameter:
    return InvalidParameter(f"{path} cannot be mounted: {reason}")
