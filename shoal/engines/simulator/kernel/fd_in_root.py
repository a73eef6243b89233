"""Opens a path inside a directory as if that were the root, so that no symlink can escape it."""

import errno
import os
from pathlib import Path

from shoal.system.linux import syscalls

LINKS_MAX = 40
"""The kernel's limit on symlinks in one path (path_resolution(7))."""


class ChrootedFileDescriptor:
    """A context manager for a file descriptor opened inside a root directory. Safe against symlink races."""

    def __init__(self, folder: Path, path: str, flags: int) -> None:
        """Open ``path`` as if ``folder`` were the root directory. Raises OSError."""
        parents = [os.open(folder, (syscalls.O_PATH if path.strip("/") else flags) | os.O_CLOEXEC)]
        todo, links = path.split("/")[::-1], 0
        try:
            while todo:
                if (name := todo.pop()) in ("", ".", ".."):
                    if name == ".." and len(parents) > 1:
                        os.close(parents.pop())
                    continue
                target = _symlink_target(name, parents[-1])
                if target:
                    if (links := links + 1) > LINKS_MAX:
                        raise OSError(errno.ELOOP, os.strerror(errno.ELOOP), path)
                    while target.startswith("/") and len(parents) > 1:
                        os.close(parents.pop())
                    todo += target.split("/")[::-1]
                    continue
                wanted = flags if not any(todo) else syscalls.O_PATH
                parents.append(
                    os.open(name, wanted | os.O_NOFOLLOW | os.O_CLOEXEC, 0o644, dir_fd=parents[-1])
                )
            self._fd = parents.pop()
        finally:
            for fd in parents:
                os.close(fd)

    def __enter__(self) -> int:
        return self._fd

    def __exit__(self, *_: object) -> None:
        os.close(self._fd)


def _symlink_target(name: str, directory: int) -> str:
    """Return the target of a symlink, or "" if the name is not one."""
    try:
        return os.readlink(name, dir_fd=directory)
    except OSError:
        return ""
