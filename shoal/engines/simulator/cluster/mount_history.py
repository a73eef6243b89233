"""Records what the mounted paths of a simulated cluster hold, and restores that in the copies of a replay.

The recording names each version of a file by its digest. The contents lie in a folder of the cluster.
What is too large for that must still be as it was. Otherwise a replay is refused, until the user accepts it.
"""

import os
import shlex
import shutil
import stat
import time
from collections import defaultdict
from collections.abc import Collection, Sequence
from contextlib import suppress
from itertools import islice
from pathlib import Path

from msgspec.structs import replace

from shoal.cluster.record import ClusterError
from shoal.engines.simulator.cluster import mounted_paths
from shoal.engines.simulator.cluster.lifecycle import SAVED, START
from shoal.engines.simulator.cluster.mounted_paths import (
    digest_of,
    has_state,
    is_text,
    last_change,
    state_of,
    walk,
)
from shoal.engines.simulator.cluster.recording import Files, FileState
from shoal.system.machine.room import free_disk_bytes

FILE_BYTES_MAX, KEPT_BYTES_MAX = 256 << 20, 1 << 30
SMALL_BYTES = 1 << 20
SLOW_LOOK_S = 0.02
"""If a look at all mounts takes longer, most steps of the simulation go without one."""
CONTENTS, ACCEPTED = "mounted", "accept-changes"

type Listing = dict[str, os.stat_result]
type States = dict[str, FileState | None]


def _version(status: os.stat_result | None, *, of_copy: bool = False) -> tuple[int, ...]:
    """Return what tells the versions of a path apart. With ``of_copy``, only what a copy preserves."""
    if status is None:
        return ()
    if stat.S_ISDIR(status.st_mode):
        return (status.st_mode,)
    return status.st_mode, status.st_size, status.st_mtime_ns, 0 if of_copy else status.st_ctime_ns


def _differences(old: Listing, new: Listing, *, of_copy: bool = False) -> set[str]:
    return {
        path
        for path in old | new
        if _version(old.get(path), of_copy=of_copy) != _version(new.get(path), of_copy=of_copy)
    }


def _modified_ns(path: Path) -> int:
    return path.stat().st_mtime_ns if path.exists() else 0


class MountHistory:
    """Follows the mounted paths of the cluster in ``directory``, and keeps the versions of their files."""

    def __init__(self, directory: Path) -> None:
        self._directory, self._contents = directory, directory / CONTENTS
        self._kept_bytes = sum(path.stat().st_size for path in self._contents.glob("*"))
        self._listings: dict[Path, Listing] = {}
        self._closed: defaultdict[Path, set[str]] = defaultdict(set)
        """The folders of each mount that are not followed."""
        self._unrecorded: defaultdict[Path, dict[str, int]] = defaultdict(dict)
        """Those of them that no entry names yet, with the times of their last changes."""
        self._written: defaultdict[Path, set[str]] = defaultdict(set)
        """The paths that have changed while programs ran, since the last command."""
        self._outdated: defaultdict[Path, set[str]] = defaultdict(set)
        """The paths whose last recorded state is not the one that they have now."""
        self._next_look_at = 0.0
        self._has_looked = False

    # -- recording ----------------------------------------------------------------------------------

    def follow(self, source: Path) -> Files:
        """Begin to follow a mount, and return the entry with all that it holds."""
        self._listings[source] = listing = self._list(source)
        smallest_first = sorted(listing, key=lambda path: listing[path].st_size)
        states = {path: self._keep(path, listing[path]) for path in smallest_first}
        return Files(str(source), states, self._unrecorded.pop(source, {}), is_first=True)

    def look_before_step(self, *, is_command: bool) -> list[Files]:
        """Return the entries for what the user has changed since the last step of the simulation."""
        began = time.monotonic()
        self._has_looked = is_command or began >= self._next_look_at
        if not self._has_looked:
            return []
        changed = {source: self._changed_paths(source) for source in self._listings}
        spent_s = time.monotonic() - began
        self._next_look_at = began + 20 * spent_s if spent_s > SLOW_LOOK_S else 0.0
        entries = []
        for source, paths in changed.items():
            written = self._take_written_files(source) if is_command else {}
            entries += self._entry_for(source, paths, written)
        return entries

    def look_after_step(self, writable: Collection[Path]) -> None:
        """Note what programs have written through the mounts ``writable``. A replay writes that again."""
        if not self._has_looked:
            return
        for source in self._listings:
            if any(source.is_relative_to(other) or other.is_relative_to(source) for other in writable):
                self._written[source].update(self._changed_paths(source))

    def _entry_for(self, source: Path, paths: set[str], further: States) -> list[Files]:
        listing, closed = self._listings[source], self._unrecorded.pop(source, {})
        states = {path: self._keep(path, listing[path]) if path in listing else None for path in paths}
        # A replay takes the inside of those folders from her own.
        inside = tuple(f"{folder}/" for folder in self._closed[source])
        states = {path: state for path, state in (states | further).items() if not path.startswith(inside)}
        return [Files(str(source), states, closed)] if states or closed else []

    def _take_written_files(self, source: Path) -> States:
        """Return the states of those, since the user may have saved one of them while programs ran.

        A replay usually writes the same again, so of a large file only the digest is kept.
        """
        states: States = {}
        for path in self._written.pop(source, ()):
            status = self._listings[source].get(path)
            if status is None:
                states[path] = None
                continue
            state = self._keep(path, status) if status.st_size <= SMALL_BYTES else state_of(path, status)
            if stat.S_ISREG(state.mode) and not state.content:
                with suppress(OSError):
                    state = replace(state, content=digest_of(path))
            states[path] = state
        return states

    def _changed_paths(self, source: Path) -> set[str]:
        old, self._listings[source] = self._listings[source], self._list(source)
        return _differences(old, self._listings[source])

    def _list(self, source: Path) -> Listing:
        """Return the paths of a mount that are followed. If they are too many, give up some folders."""
        closed = self._closed[source]
        while True:
            listing = dict(islice(walk(source, closed), mounted_paths.PATHS_MAX + 1))
            if len(listing) <= mounted_paths.PATHS_MAX and all(map(is_text, [*listing][1:])):
                return listing
            for folder in mounted_paths.folders_to_leave_out(str(source), closed):
                closed.add(folder)
                self._unrecorded[source][folder], _ = last_change(folder)

    def _keep(self, path: str, status: os.stat_result) -> FileState:
        state = state_of(path, status)
        if stat.S_ISREG(status.st_mode) and status.st_size <= FILE_BYTES_MAX:
            with suppress(OSError):  # then a replay needs the file as it is
                return replace(state, content=self._keep_content(path, status.st_size))
        return state

    def _keep_content(self, path: str, size: int) -> str:
        """Return the digest of a file; "" if there is no room for it. Raises OSError."""
        if (self._contents / (digest := digest_of(path))).exists():
            return digest
        self._contents.mkdir(exist_ok=True)
        if size > min(KEPT_BYTES_MAX - self._kept_bytes, free_disk_bytes(self._contents) // 2):
            return ""
        copy = shutil.copyfile(path, self._contents / "new")
        digest = digest_of(copy)  # the file may have changed meanwhile
        copy.replace(self._contents / digest)
        self._kept_bytes += size
        return digest

    # -- replaying ----------------------------------------------------------------------------------

    def begin_replay(self, source: Path, entries: Sequence[Files]) -> bool:
        """Return whether a mount has ever differed from today, by its entries. Raises ClusterError."""
        for entry in entries:
            self._closed[source].update(entry.unfollowed)
            for folder, changed_ns in entry.unfollowed.items():
                self._require_unchanged(folder, changed_ns)
        self._listings[source] = listing = self._list(source)
        first, *later = entries
        states = {path: state for entry in entries for path, state in entry.states.items()}
        outdated = {path for path, state in states.items() if not has_state(Path(path), state)}
        self._outdated[source] = outdated
        return bool(later or outdated or source in self._unrecorded or listing.keys() - first.states.keys())

    def adopt(self, mounted: Path) -> Files:
        """Follow a mount that the recording lacks, as those of earlier releases do. Raises ClusterError."""
        source, links = mounted.resolve(), filter(Path.is_symlink, (mounted, *mounted.parents))
        for path in (*links, source):
            self._require_unchanged(str(path), _modified_ns(self._directory / SAVED / f"{START}.jsonl"))
        return self.follow(source)

    def _require_unchanged(self, top: str, since_ns: int) -> None:
        """Raise ClusterError if a path has changed since a time, and the user has not accepted that."""
        (changed_ns, path), accepted = last_change(top), self._directory / ACCEPTED
        if changed_ns > max(since_ns, _modified_ns(accepted)):
            raise ClusterError(
                f"the mounted path {path!r} has changed, and Shoal has no copy of what containers have seen "
                "there. A replay runs their programs again, which could now leave other data. Rewind to a "
                f'moment before the mount, or accept that with "touch {shlex.quote(str(accepted))}" and try '
                "again"
            )

    def restore(self, entry: Files, copy: Path) -> None:
        """Give the copy of a mount the recorded files. Raises ClusterError and OSError."""
        source, wanted = Path(entry.source), dict(entry.states)
        for folder in entry.unfollowed:
            wanted |= {path: state_of(path, status) for path, status in walk(folder)}
        states: dict[Path, FileState | None] = {}
        complete_folders = [source] if entry.is_first else [Path(folder) for folder in entry.unfollowed]
        for complete in complete_folders:
            states |= {Path(path): None for path, _ in walk(copy / complete.relative_to(source))}
        states |= {copy / Path(path).relative_to(source): state for path, state in wanted.items()}
        for path, state in sorted(states.items()):
            # A symlink of a program must not lead a write out of the copy.
            if has_state(path, state) or path.parent.resolve() != path.parent:
                continue
            if state is not None:
                self._write(path, state, source / path.relative_to(copy))
            elif path != copy:
                _remove(path)

    def _write(self, path: Path, state: FileState, original: Path) -> None:
        kept = self._contents / state.content
        if stat.S_ISREG(state.mode) and not (kept.is_file() and digest_of(kept) == state.content):
            if not has_state(original, state):
                self._require_unchanged(str(original), 0)
            if not original.is_file():
                return
            kept = original
        is_in_place = stat.S_ISREG(state.mode) and path.is_file() and not path.is_symlink()
        if not (is_in_place and os.access(path, os.W_OK)):  # programs may have it open or mounted
            _remove(path)
        path.parent.mkdir(parents=True, exist_ok=True)
        if stat.S_ISLNK(state.mode):
            path.symlink_to(state.content)
        elif stat.S_ISDIR(state.mode):
            path.mkdir()
            path.chmod(stat.S_IMODE(state.mode) | stat.S_IRWXU)
        else:
            shutil.copyfile(kept, path)
            path.chmod(stat.S_IMODE(state.mode))
            os.utime(path, ns=(state.modified_ns, state.modified_ns))

    def require_no_edits(self) -> None:
        """Raise ClusterError if a mount has changed during the replay, whose programs may have seen that."""
        for source in self._listings:
            if paths := self._changed_paths(source):
                raise ClusterError(
                    f"the mounted path {min(paths)} has changed during the replay: try again when nothing "
                    "writes there"
                )

    def end_replay(self, source: Path, copy: Path | None) -> list[Files]:
        """Return the entries that turn what a replay has left in the copy of a mount into today's files."""
        paths = self._outdated.pop(source, set())
        if copy is not None:
            closed = {str(copy / Path(folder).relative_to(source)) for folder in self._closed[source]}
            left = {str(source / Path(path).relative_to(copy)): status for path, status in walk(copy, closed)}
            paths |= set(filter(is_text, _differences(left, self._listings[source], of_copy=True)))
        return self._entry_for(source, paths, {})


def _remove(path: Path) -> None:
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)
