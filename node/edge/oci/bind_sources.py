"""Decides which paths of this machine a container may bind-mount.

The root user of a container is the user who runs the node. A container with an engine's socket, or with the
whole home directory, could do all that this user can do. So these are refused, also through symlinks.
Paths that mean files of the emulated host do not come from this machine: see host_files.py.
"""

from __future__ import annotations

import asyncio
import os
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

from msgspec.structs import replace

from ...errors import InvalidParameter
from ...model.mount import MountPoint
from ..keeper.files import NO_LINKS, PLACE, SHARED

SOCKETS = ("docker.sock", "podman.sock", "containerd.sock", "supervisor.sock", "systemd/private")
"""Access to one of these sockets gives control over containers, clusters or services of this machine."""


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

    async def check_source_paths(self, mounts: Sequence[MountPoint]) -> None:
        """Raise InvalidParameter for a source path that does not exist, or that no container may mount."""
        if mounts:
            await asyncio.to_thread(self.check_source_paths_blocking, mounts)

    def check_source_paths_blocking(self, mounts: Sequence[MountPoint]) -> None:
        """Raise InvalidParameter if a mount's source is missing or forbidden. This blocks on file I/O."""
        for mount in mounts:
            path = Path(mount.source)
            if mount.type == "tmpfs" or mount.host_path or (mount.type == "volume" and self._is_volume(path)):
                continue
            if not mount.follows_links and os.path.realpath(path) != mount.source:  # the keeper enforces it
                raise _mount_error(path, NO_LINKS)
            try:
                refusal = self._unsafe_mount_error(path, path.resolve(), read_only=mount.read_only)
                is_missing = not mount.create_source and not path.exists()
            except (OSError, RuntimeError) as error:  # RuntimeError: a symlink loop
                raise _mount_error(path, str(error)) from None
            if refusal is not None:
                raise refusal
            if is_missing:
                raise InvalidParameter(
                    f'invalid mount config for type "{mount.type}": bind source path does not exist: {path}'
                )

    def _is_volume(self, path: Path) -> bool:
        """Whether ``path`` is the data directory of a volume of any node in this cluster."""
        if path.parent.parent.resolve() == self._directory / "volumes":
            return not path.is_symlink()
        is_direct = os.path.realpath(path) == str(path)
        return (
            is_direct and path.match("*/volumes/*/_data") and path.parents[3:4] == (self._directory.parent,)
        )

    def _unsafe_mount_error(self, path: Path, real: Path, *, read_only: bool) -> InvalidParameter | None:
        """Return the error to raise if it is unsafe to bind-mount a path, or None if it is safe.

        ``real`` is the same path with symlinks resolved.
        """
        if real.is_socket() or real.name in SOCKETS:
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
        for folder in (real, *real.parents):
            for name in SOCKETS:
                if (folder / name).is_socket():
                    return _mount_error(
                        path, f"{folder / name} controls programs of this machine; name a folder elsewhere"
                    )
        return None


def _mount_error(path: Path, reason: str) -> InvalidParameter:
    return InvalidParameter(f"{path} cannot be mounted: {reason}")
