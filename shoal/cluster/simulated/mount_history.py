"""Records what the mounted paths of a simulated cluster hold, and restores that in the copies of a replay.

The recording names each version of a file by its digest. The contents lie in a folder of the cluster.
"""

import hashlib
import os
import shutil
import stat
import time
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from shoal.cluster.directories import home
from shoal.cluster.record import ClusterError
from shoal.cluster.simulated.recording import Files, FileState
from shoal.machine.room import free_disk_bytes

PATHS_MAX = 20_000
"""A mount with more paths is not followed."""
FILE_BYTES_MAX, KEPT_BYTES_MAX = 256 << 20, 1 << 30
SMALL_BYTES = 1 << 20
SLOW_LOOK_S = 0.02
"""If a look at all mounts takes longer, most steps of the simulation go without one."""
TOOL_FOLDERS = (".git", ".venv", "node_modules", "__pycache__")

Listing = dict[str, os.stat_result]


def list_paths(source: Path) -> Listing | None:
    """Return the files, folders and symlinks of a mount; None if they are too many."""
    listing: Listing = {}
    waiting, own_folder = [str(source)], os.path.realpath(home())
    while waiting:
        if len(listing) > PATHS_MAX:
            return None
        with suppress(OSError):
            status = os.lstat(path := waiting.pop())
            if stat.S_IFMT(status.st_mode) in (stat.S_IFREG, stat.S_IFDIR, stat.S_IFLNK):
                listing[path] = status
            if stat.S_ISDIR(status.st_mode) and path != own_folder:
                # JSON cannot hold a name that is no UTF-8.
                names = (name for name in os.listdir(path) if name.isprintable())
                waiting += [os.path.join(path, name) for name in names if name not in TOOL_FOLDERS]
    return listing


def _version(status: os.stat_result | None) -> tuple[int, ...]:
    if status is None:
        return ()
    if stat.S_ISDIR(status.st_mode):
        return (status.st_mode,)
    return status.st_mode, status.st_size, status.st_mtime_ns, status.st_ctime_ns


def _digest(path: str | Path) -> str:
    with open(path, "rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def has_state(path: Path, state: FileState | None) -> bool:
    """Return whether a path holds what was recorded."""
    if state is None or not os.path.lexists(path):
        return state is None and not os.path.lexists(path)
    status = path.lstat()
    if stat.S_IFMT(status.st_mode) != stat.S_IFMT(state.mode):
        return False
    if stat.S_ISDIR(state.mode):
        return True
    if stat.S_ISLNK(state.mode):
        return os.readlink(path) == state.content
    if not state.content:
        return (status.st_size, status.st_mtime_ns) == (state.size, state.modified_ns)
    return status.st_size == state.size and os.access(path, os.R_OK) and _digest(path) == state.content


class MountHistory:
    """Follows the mounted paths, and keeps the versions of their files in the folder ``contents``."""

    def __init__(self, contents: Path) -> None:
        self._contents = contents
        self._kept_bytes = sum(path.stat().st_size for path in contents.glob("*"))
        self._listings: dict[Path, Listing] = {}
        self._written: dict[Path, set[str]] = {}
        """The paths that have changed while programs ran, since the last command."""
        self._next_look_at = 0.0
        self._has_looked = False

    def follow(self, source: Path, *, is_first: bool) -> list[Files]:
        """Begin to follow a mount, and return the entry with all that it holds."""
        if (listing := list_paths(source)) is None:
            return []
        self._listings[source], self._written[source] = listing, set()
        states = {path: self._keep(path, status) for path, status in listing.items()}
        return [Files(str(source), states, is_complete=True, is_first=is_first)]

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
            states = {path: self._state_now(source, path) for path in paths}
            if is_command:
                states |= self._take_small_written_files(source)
            if states:
                entries.append(Files(str(source), states))
        return entries

    def look_after_step(self) -> None:
        """Note what programs have written. A replay writes that again."""
        for source in self._listings if self._has_looked else ():
            self._written[source].update(self._changed_paths(source))

    def _take_small_written_files(self, source: Path) -> dict[str, FileState | None]:
        """Return the states of those, since the user may have saved one of them while programs ran."""
        states: dict[str, FileState | None] = {}
        for path in self._written[source]:
            status = self._listings[source].get(path)
            if status is None:
                states[path] = None
            elif status.st_size <= SMALL_BYTES:
                state = self._keep(path, status)
                if state.content or stat.S_ISDIR(state.mode):
                    states[path] = state
        self._written[source].clear()
        return states

    def _changed_paths(self, source: Path) -> list[str]:
        old, new = self._listings[source], list_paths(source)
        if new is None:
            return []
        self._listings[source] = new
        return [path for path in old | new if _version(old.get(path)) != _version(new.get(path))]

    def _state_now(self, source: Path, path: str) -> FileState | None:
        status = self._listings[source].get(path)
        return self._keep(path, status) if status else None

    def _keep(self, path: str, status: os.stat_result) -> FileState:
        content = ""
        with suppress(OSError):  # then a replay needs the file as it is
            if stat.S_ISLNK(status.st_mode):
                content = os.readlink(path)
            elif stat.S_ISREG(status.st_mode) and status.st_size <= FILE_BYTES_MAX:
                content = self._keep_content(path, status.st_size)
        return FileState(status.st_mode, status.st_size, status.st_mtime_ns, content)

    def _keep_content(self, path: str, size: int) -> str:
        """Return the digest of a file; "" if there is no room for it. Raises OSError."""
        if (self._contents / (digest := _digest(path))).exists():
            return digest
        self._contents.mkdir(exist_ok=True)
        if size > min(KEPT_BYTES_MAX - self._kept_bytes, free_disk_bytes(self._contents) // 2):
            return ""
        copy = shutil.copyfile(path, self._contents / "new")
        digest = _digest(copy)  # the file may have changed meanwhile
        copy.replace(self._contents / digest)
        self._kept_bytes += size
        return digest

    def restore(self, entry: Files, copy: Path) -> None:
        """Give the copy of a mount the recorded files. Raises ClusterError and OSError."""
        states = {copy / Path(path).relative_to(entry.source): state for path, state in entry.states.items()}
        if entry.is_complete:
            states = dict.fromkeys(map(Path, list_paths(copy) or ())) | states
        for path, state in sorted(states.items()):
            # A symlink of a program must not lead a write out of the copy.
            if path.parent.resolve() != path.parent or has_state(path, state):
                continue
            if state is not None:
                self._write(path, state, Path(entry.source) / path.relative_to(copy))
            elif path != copy:
                _remove(path)

    def _write(self, path: Path, state: FileState, original: Path) -> None:
        kept = self._contents / state.content
        if stat.S_ISREG(state.mode) and not (kept.is_file() and _digest(kept) == state.content):
            if not has_state(original, state):
                raise ClusterError(
                    f"the mounted file {original} has changed, and Shoal has no copy of what its containers "
                    "have seen. Put it back with its time of modification, or rewind to an earlier moment"
                )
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


def _remove(path: Path) -> None:
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


def is_unchanged(entries: Iterable[Files]) -> bool:
    """Return whether the user's paths hold what each of some entries has recorded."""
    for entry in entries:
        if entry.is_complete and (list_paths(Path(entry.source)) or {}).keys() != entry.states.keys():
            return False
        if not all(has_state(Path(path), state) for path, state in entry.states.items()):
            return False
    return True
