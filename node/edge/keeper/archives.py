"""Reads and writes the files of a container, for `docker cp`, `diff` and `export`.

Each request runs in a child process, chrooted into the container. So no symlink or ".." leads out, whatever
the container has written.
"""

from __future__ import annotations

import contextlib
import itertools
import os
import stat
import sys
from typing import IO, Literal, TypedDict

from shoal.linux import syscalls

from . import files

Change = Literal["changed", "added", "deleted"]


class RootSpec(TypedDict):
    """The location of a container's files: the arguments of ``enter``."""

    directory: str
    process: int
    layers: list[str]
    binds: list[tuple[str, str, bool]]


def enter(directory: str, process: int, layers: list[str], binds: list[tuple[str, str, bool]]) -> None:
    """Chroot this process into a container's files.

    ``process`` is the PID of the container's main process. If it is 0, none runs, and the files are mounted
    in a private mount namespace: the layers, and the binds as (path on the machine, in the container,
    read-only).
    """
    root = f"/proc/{process}/root"
    if not process:
        syscalls.unshare(syscalls.CLONE_NEWNS)
        files.mount_root(directory, layers)
        root = f"{directory}/root"
        opened = os.open(root, syscalls.O_PATH | os.O_DIRECTORY)
        for source, destination, is_read_only in binds:
            if not os.path.exists(source):
                os.makedirs(source)  # as the first start would
            target = _open_place(opened, destination, is_folder=os.path.isdir(source))
            syscalls.mount(source, f"/proc/self/fd/{target}", flags=syscalls.MS_BIND | syscalls.MS_REC)
            if is_read_only:
                syscalls.make_read_only(syscalls.open_in_root(opened, destination, syscalls.O_PATH))
    confine(root)


def confine(root: str) -> None:
    """Chroot this process into a directory. It can import nothing afterwards."""
    import tarfile

    os.chroot(root)
    os.chdir("/")
    # This process is more privileged than the container, whose code it would load from now on: Python modules
    # on import, and NSS libraries when it looks up a user name (CVE-2019-14271).
    sys.meta_path.clear()
    vars(tarfile).update(pwd=None, grp=None)


def _open_place(root: int, path: str, *, is_folder: bool) -> int:
    """Open a path below a root directory; create it if the container has not been started yet."""
    with contextlib.suppress(FileNotFoundError):
        return syscalls.open_in_root(root, path, syscalls.O_PATH)
    above = _open_place(root, os.path.dirname(path), is_folder=True)
    try:
        if is_folder:
            os.mkdir(os.path.basename(path), dir_fd=above)
        else:
            os.mknod(os.path.basename(path), dir_fd=above)
    finally:
        os.close(above)
    return syscalls.open_in_root(root, path, syscalls.O_PATH)


def describe(path: str) -> tuple[str, int, int, float, str] | None:
    """Return name, size, mode, mtime and link target of a path (lstat(2)); None if it does not exist."""
    try:
        found = os.lstat(path)
    except (FileNotFoundError, NotADirectoryError):
        return None
    target = os.readlink(path) if stat.S_ISLNK(found.st_mode) else ""
    return os.path.basename(path.rstrip("/")) or "/", found.st_size, found.st_mode, found.st_mtime, target


def pack(path: str, archive: IO[bytes]) -> None:
    """Write a file or directory tree as a tar archive, under its base name.

    For "/", the contents of mounts are left out.
    """
    import tarfile

    path = os.path.abspath(path)
    above = os.path.dirname(path)
    with tarfile.open(fileobj=archive, mode="w|", format=tarfile.PAX_FORMAT) as tar:
        below = (entry.path for entry in files.walk(path, into_mounts=path != "/"))
        for each in itertools.chain([path], below):
            with contextlib.suppress(FileNotFoundError):  # it was removed meanwhile
                tar.add(each, os.path.relpath(each, above), recursive=False)


def unpack(path: str, archive: IO[bytes]) -> None:
    """Extract a tar archive into a directory."""
    import tarfile

    os.scandir(path).close()  # raises OSError for anything but a directory
    os.umask(0)
    with tarfile.open(fileobj=archive, mode="r|") as tar:
        tar.extraction_filter = lambda entry, _: entry  # else Python 3.14 changes owners and refuses links
        for entry in (one for one in tar if not one.isdev()):
            if not entry.isdir():
                with contextlib.suppress(OSError):  # also replaces a symlink or FIFO, but not a mount point
                    os.unlink(os.path.join(path, entry.name))
            tar.extract(entry, path, numeric_owner=True)


def differences(upper: str, layers: list[str]) -> dict[str, Change]:
    """Return a container's changes by path: "added", "changed" or "deleted".

    ``upper`` is its own layer, ``layers`` are those of the image.
    """
    found: dict[str, Change] = {}
    copied: set[str] = set()
    for entry in files.walk(upper):
        path = entry.path.removeprefix(upper)
        before = next((f"{layer}{path}" for layer in layers if os.path.lexists(f"{layer}{path}")), "")
        with contextlib.suppress(FileNotFoundError):  # it was removed meanwhile
            kind = entry.stat(follow_symlinks=False)
            is_deleted = stat.S_ISCHR(kind.st_mode) and not kind.st_rdev
            if before and not is_deleted and _looks(kind) == _looks(os.lstat(before)):
                copied.add(path)  # copied up by an open for writing, as crun 0.17 does with mount points
            else:
                found[path] = "deleted" if is_deleted else "changed" if before else "added"
    for path in list(found):
        while (path := os.path.dirname(path)) in copied:
            copied.remove(path)
            found[path] = "changed"
    return dict(sorted(found.items()))


def _looks(file: os.stat_result) -> tuple[int, ...]:
    """Return the stat fields that are compared to detect a change."""
    size = 0 if stat.S_ISDIR(file.st_mode) else file.st_size
    return file.st_mode, file.st_uid, file.st_gid, file.st_rdev, file.st_mtime_ns, size
