"""Lists the paths in a mount of a simulated cluster, and compares them with their recorded states."""

import hashlib
import os
import stat
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator
from contextlib import suppress
from pathlib import Path

from shoal.cluster.directories import home
from shoal.engines.simulator.cluster.recording import FileState

PATHS_MAX = 20_000
"""How many paths of a mount are followed."""
BULK = 0.9
"""A folder with this share of its parent's paths is left out in place of the parent."""


def walk(top: str | Path, closed: Collection[str] = ()) -> Iterator[tuple[str, os.stat_result]]:
    """Yield a path and the files, folders and symlinks below it, but nothing inside the folders ``closed``.

    Python checks its caches against the sources, so they are left out.
    """
    waiting, own_folder = [str(top)], os.path.realpath(home())
    while waiting:
        with suppress(OSError):
            status = os.lstat(path := waiting.pop())
            if stat.S_IFMT(status.st_mode) in (stat.S_IFREG, stat.S_IFDIR, stat.S_IFLNK):
                yield path, status
            if stat.S_ISDIR(status.st_mode) and path != own_folder and path not in closed:
                waiting += [os.path.join(path, name) for name in os.listdir(path) if name != "__pycache__"]


def folders_to_leave_out(top: str, closed: Collection[str]) -> list[str]:
    """Return further folders of a mount to close, so that a recording can hold its other paths."""
    paths = [path for path, _ in walk(top, closed)]
    # JSON cannot hold a name that is no UTF-8.
    if odd := {os.path.dirname(path) for path in paths[1:] if not is_text(path)}:
        return sorted(filter(is_text, odd))
    sizes: Counter[str] = Counter()
    children: defaultdict[str, list[str]] = defaultdict(list)
    for path in reversed(paths[1:]):
        sizes[os.path.dirname(path)] += sizes[path] + 1
        children[os.path.dirname(path)].append(path)
    folders, count = [], len(paths)
    for branch in sorted(children[top], key=sizes.__getitem__, reverse=True):
        if count <= PATHS_MAX or not sizes[branch]:
            break
        folder = branch
        while sizes[largest := max(children[folder], key=sizes.__getitem__)] > BULK * sizes[branch]:
            folder = largest
        folders.append(folder)
        count -= sizes[folder]
    return folders if count <= PATHS_MAX else [top]


def is_text(path: str) -> bool:
    """Return whether a path is valid UTF-8."""
    return path.isascii() or path.encode(errors="replace").decode() == path


def last_change(top: str | Path) -> tuple[int, str]:
    """Return when a path or anything below it has last changed, in Unix nanoseconds, and which path has.

    A deletion changes the folder around it.
    """
    if changes := [(status.st_ctime_ns, path) for path, status in walk(top)]:
        return max(changes)
    around = next(folder for folder in Path(top).parents if folder.exists())
    return around.stat().st_ctime_ns, str(top)


def state_of(path: str, status: os.stat_result) -> FileState:
    """Return the state of a path, without the digest of a file."""
    target = ""
    if stat.S_ISLNK(status.st_mode):
        with suppress(OSError):
            target = os.readlink(path)
    return FileState(status.st_mode, status.st_size, status.st_mtime_ns, target)


def digest_of(path: str | Path) -> str:
    """Return the digest of a file's content. Raises OSError."""
    with open(path, "rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def has_state(path: Path, state: FileState | None) -> bool:
    """Return whether a path holds what was recorded."""
    if state is None or not os.path.lexists(path):
        return state is None and not os.path.lexists(path)
    status = path.lstat()
    if stat.S_ISDIR(state.mode):
        return stat.S_ISDIR(status.st_mode)
    if status.st_mode != state.mode:
        return False
    if stat.S_ISLNK(state.mode):
        return os.readlink(path) == state.content
    if not state.content:
        return (status.st_size, status.st_mtime_ns) == (state.size, state.modified_ns)
    return status.st_size == state.size and os.access(path, os.R_OK) and digest_of(path) == state.content
