"""Makes an empty copy of the machine's directories, which belongs to the user and so to containers' root.

The machine's /usr belongs to a user who does not exist in a container. overlayfs can neither write to such a
directory nor copy it up. But a merged directory has the owner of its topmost layer, so this copy, laid over
the original, makes each directory writable. The files stay where they are.
"""

import contextlib
import os
import stat
from collections import deque
from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path

from . import machine
from .layers import build_folder_once, cache_key, delete_unused_cache_entries

FOLDERS_MAX = 30_000
"""Beyond this many, the deepest directories are left out. Each takes a block of the disk."""
UNUSED_DAYS_MAX = 14
"""Each installation of a package outdates the copy."""
SUPPLIED = "folders-supplied"
"""Where a guest gets the finished copy, because it reads the machine's folders slowly."""
_FOR_OTHERS = stat.S_IROTH | stat.S_IXOTH


def owned_folders_layer(cache: Path) -> Path:
    """Return the cached copy of the directories that images take from this machine. Raises Failed."""
    if (cache / SUPPLIED).is_dir():
        return cache / SUPPLIED
    tops = machine.program_folders()
    key = cache_key(machine.installation_times(), [(top, top.stat().st_mtime_ns) for top in tops])
    return build_folder_once(cache / f"folders-{key}", partial(_copy_directories, tops))


def _copy_directories(tops: Sequence[Path], new: Path) -> None:
    delete_unused_cache_entries(new.parent, "folders-*", UNUSED_DAYS_MAX)
    found = list(_directories_by_depth(tops))
    for path, status in found:
        os.mkdir(f"{new}{path}")
        os.chmod(f"{new}{path}", stat.S_IMODE(status.st_mode) | stat.S_IRWXU)
    for path, status in found:  # caches, such as that of fonts, compare these times
        os.utime(f"{new}{path}", ns=(status.st_atime_ns, status.st_mtime_ns))


def _directories_by_depth(tops: Sequence[Path]) -> Iterator[tuple[str, os.stat_result]]:
    """Yield the directories that everybody can read, each after its parent, without entering mounts."""
    waiting, count = deque(map(str, tops)), 0
    mounts = set(map(str, machine.mount_points())) - set(waiting)
    while waiting and count < FOLDERS_MAX:
        path = waiting.popleft()
        # Python's compiled files are left alone, or every container would have changed some.
        if path in mounts or path.endswith("/__pycache__"):
            continue
        with contextlib.suppress(OSError), os.scandir(path) as entries:  # it is closed, or gone
            status = os.lstat(path)
            if status.st_mode & _FOR_OTHERS == _FOR_OTHERS:
                waiting += sorted(entry.path for entry in entries if entry.is_dir(follow_symlinks=False))
                count += 1
                yield path, status
