"""Keeps the replay of a simulated cluster from repeating old writes to the user's files.

A replay runs all programs again, so their writable mounts are private copies. Programs that still run at its
end cannot get another mount. So their copies get her files back, and from then on pass on every change.
Until then, the copies hold the files as they were when the recording was made (mount_history.py).
"""

from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from pathlib import Path

from shoal.cluster.folder_sync.client import FolderSync, SyncFailed
from shoal.cluster.record import ClusterError
from shoal.docker.compose.binds import is_path_of_machine, path_in_copies
from shoal.engines.simulator.cluster.mount_history import MountHistory
from shoal.engines.simulator.cluster.recording import Files
from shoal.engines.simulator.kernel.private_files import is_program_folder
from shoal.node.errors import Failed
from shoal.node.model.mount import MountPoint


class ReplayedMounts:
    """The bind mounts of one simulation. With a cluster's ``directory``, ``record`` learns what they hold."""

    def __init__(self, directory: Path | None, record: Callable[[Iterable[Files]], None]) -> None:
        self._sync = FolderSync(delivers=False, as_containers=False)
        self._history, self._record = MountHistory(directory) if directory else None, record
        self._copies: dict[Path, Path] = {}
        self._is_replaying = False
        self._mounted: set[Path] = set()
        self._writable: set[Path] = set()
        self._first: dict[Path, Files] = {}
        self._changed: set[Path] = set()
        """The mounted paths that do not hold now what they have held throughout the recording."""
        self._problem = ""

    def begin_replay(self, recorded: Sequence[Files]) -> None:
        """Give copies to the containers that start from now on. Raises ClusterError."""
        self._is_replaying = True
        self._first = {Path(entry.source): entry for entry in recorded if entry.is_first}
        for source in {entry.source for entry in recorded}:
            entries = [entry for entry in recorded if entry.source == source]
            if self._history and self._history.begin_replay(Path(source), entries):
                self._changed.add(Path(source))

    def source_of(self, mount: MountPoint) -> str:
        """Return the path that a bind mount shows to a container that starts now. Raises Failed."""
        source = Path(mount.source).resolve()
        is_first = source not in self._mounted and is_path_of_machine(mount.source)
        if is_first:
            self._mounted.add(source)
        if not mount.read_only:
            self._writable.add(source)
        if not self._is_replaying:
            if is_first and self._history:
                self._record([self._history.follow(source)])
            return mount.source
        if is_first and self._history and source not in self._first:
            try:
                self._record([self._history.adopt(Path(mount.source))])
            except ClusterError as error:
                self._problem = str(error)
        if source in self._changed or (not mount.read_only and source.exists()):
            self._copy(source)
        elif is_program_folder(mount.destination, mount.read_only):
            return mount.source
        if is_first and source in self._first:
            self._restore(self._first[source])
        self.catch_up()
        return str(path_in_copies(source, self._copies) or mount.source)

    def _copy(self, source: Path) -> None:
        if path_in_copies(source, self._copies):
            return
        # Mounts within one another must share their copy.
        top = min((source, *self._changed.intersection(source.parents)), key=lambda path: len(path.parts))
        if not top.exists():
            self._problem = f"a replay needs the mounted path {top}: create it again. It can be empty"
            raise Failed(self._problem)
        try:
            self._copies[top] = Path(self._sync.provide(top, ())["copy"])
        except (SyncFailed, OSError) as error:
            self._problem = f"a replay needs a copy of {top}, but {error}"
            raise Failed(self._problem) from None

    def replay(self, entry: Files) -> None:
        """Repeat a recorded change of mounted files in their copy."""
        self._record([entry])
        if not entry.is_first:
            self._restore(entry)

    def _restore(self, entry: Files) -> None:
        source = Path(entry.source)
        if self._history and source in self._changed and (copy := path_in_copies(source, self._copies)):
            try:
                self._history.restore(entry, copy)
            except ClusterError as error:
                self._problem = str(error)
            except OSError as error:
                self._problem = f"a replay cannot restore its copy of {source}: {error}"

    def require_recorded_files(self, *, is_over: bool = False) -> None:
        """Raise ClusterError if the programs of the replay see other files than they have seen."""
        if self._problem:
            raise ClusterError(self._problem)
        if is_over and self._history:
            self._history.require_no_edits()

    def end_replay(self) -> None:
        """Discard what the replay has changed, and give later containers the real paths."""
        self._is_replaying = False
        if self._history:
            for source in sorted(self._mounted):
                self._record(self._history.end_replay(source, path_in_copies(source, self._copies)))
        with suppress(SyncFailed):  # then nothing more reaches her files
            self._sync.share()

    def before_step(self, *, is_command: bool) -> None:
        """Record what the user has changed in the mounts, and let the programs see it."""
        self.catch_up()
        if self._history:
            self._record(self._history.look_before_step(is_command=is_command))

    def after_step(self) -> None:
        """Let the user see what the programs have written."""
        self.catch_up()
        if self._history:
            self._history.look_after_step(self._writable)

    def catch_up(self) -> None:
        """Wait until the copies and the user's folders are in step."""
        with suppress(SyncFailed):
            self._sync.observe()

    def close(self) -> None:
        """Delete the copies. No program may run."""
        with suppress(SyncFailed):
            self._sync.finish()
