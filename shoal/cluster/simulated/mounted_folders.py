"""Keeps the replay of a simulated cluster from repeating old writes to the user's files.

A replay runs all programs again, so their writable mounts are private copies. Programs that still run at its
end cannot get another mount. So their copies get her files back, and from then on pass on every change.
"""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

from shoal.cluster.folder_sync.client import FolderSync, SyncFailed
from shoal.node.errors import Failed
from shoal.node.model.mount import MountPoint
from shoal.scenario.compose.binds import path_in_copies
from shoal.simulator.kernel.private_files import is_program_folder


class ReplayedMounts:
    """The bind mounts of one simulation."""

    def __init__(self) -> None:
        self._sync = FolderSync(as_containers=False)
        self._copies: dict[Path, Path] = {}
        self._is_replaying = False

    def begin_replay(self) -> None:
        """Give copies to the containers that start from now on."""
        self._is_replaying = True

    def source_of(self, mount: MountPoint) -> str:
        """Return the path that a bind mount shows to a container that starts now. Raises Failed."""
        source = Path(mount.source).resolve()
        if not self._is_replaying or is_program_folder(mount.destination, mount.read_only):
            return mount.source
        if not (path_in_copies(source, self._copies) or mount.read_only) and source.exists():
            try:
                self._copies[source] = Path(self._sync.provide(source, ())["copy"])
            except (SyncFailed, OSError) as error:
                raise Failed(f"a replay needs a copy of {source}, but {error}") from None
        self.catch_up()
        return str(path_in_copies(source, self._copies) or mount.source)

    def end_replay(self) -> None:
        """Discard what the replay has changed, and give later containers the real paths."""
        self._is_replaying = False
        with suppress(SyncFailed):  # then nothing more reaches her files
            self._sync.share()

    def catch_up(self) -> None:
        """Wait until the copies and the user's folders are in step."""
        with suppress(SyncFailed):
            self._sync.observe()

    def close(self) -> None:
        """Delete the copies. No program may run."""
        if self._is_replaying:
            self.end_replay()
        with suppress(SyncFailed):
            self._sync.finish()
