"""Lists the files that a container has written. The caller is chrooted into the container (archives.py)."""

import contextlib
import itertools
import os
import stat
import time
from collections.abc import Iterator, Sequence

from shoal.system.linux import syscalls

from . import files

ENTRIES_MAX = 200_000
"""How many names of one mount are read. A larger mount counts as written."""
FILES_MAX = 20_000


def list_written_files(
    changed: Sequence[str], mounts: Sequence[str], since_s: float
) -> dict[str, dict[str, float]]:
    """Describe the files among ``changed``, and those that have changed in ``mounts``, as in UnwatchedFiles.

    In a mount, only changes after the Unix time ``since_s`` count. Mounts within it are not searched.
    """
    own = (found for path in changed if _is_own(path) for found in _if_changed(path, 0.0))
    mounted = (found for mount in mounts for found in _changed_in_mount(mount, since_s))
    modified_s = dict(itertools.islice(itertools.chain(own, mounted), FILES_MAX))
    created_s = {path: at for path in modified_s if (at := _creation_if_unread(path)) is not None}
    return {"ages_s": _ages(modified_s), "unread_ages_s": _ages(created_s)}


def _is_own(path: str) -> bool:
    """Return whether a path is the container's, unlike /etc/hosts, which the engine mounts."""
    try:
        return not syscalls.is_mount_point(path)
    except OSError:  # it was removed meanwhile
        return False


def _ages(times_s: dict[str, float]) -> dict[str, float]:
    now_s = time.time()
    return {os.fsencode(path).decode(errors="replace"): now_s - at for path, at in times_s.items()}


def _creation_if_unread(path: str) -> float | None:
    """Return when a file was created, if its access time proves that nobody has read it since."""
    with contextlib.suppress(OSError):
        created_ns = syscalls.birth_time_ns(path)
        if created_ns is None or os.statvfs(path).f_flag & os.ST_NOATIME:
            return None
        if os.lstat(path).st_atime_ns <= created_ns:
            return created_ns / 1e9
    return None


def _changed_in_mount(mount: str, since_s: float) -> Iterator[tuple[str, float]]:
    yield from _if_changed(mount, since_s)
    for count, entry in enumerate(files.walk(mount, into_mounts=False)):
        if count == ENTRIES_MAX:
            yield mount, since_s
            return
        yield from _if_changed(entry.path, since_s)


def _if_changed(path: str, since_s: float) -> Iterator[tuple[str, float]]:
    """Yield the path and the time of its last change, if it is a regular file that has changed since then."""
    with contextlib.suppress(OSError):  # it was removed meanwhile
        status = os.lstat(path)
        if stat.S_ISREG(status.st_mode) and status.st_mtime >= since_s:
            yield path, status.st_mtime
