"""Reads and writes the files of a container, for `docker cp`, `diff` and `export`.

Each request runs in a child process, chrooted into the container. So no symlink or ".." leads out, whatever
the container has written.
"""

import contextlib
import fcntl
import importlib
import io
import itertools
import os
import stat
import sys
from collections.abc import Iterator
from typing import IO, Literal, TypedDict

from shoal.system.linux import syscalls

from ..runtime import users
from . import files, own_id
from .machine_folders import MachineFolders, find_original

Change = Literal["changed", "added", "deleted"]
KERNEL_FOLDERS = ("/dev", "/proc", "/sys")


class ContainerRootfsSpec(TypedDict):
    """Tells the keeper where to find a container's root file system.

    ``process`` is the container's main PID, or 0 if it is not running. In that case the keeper first mounts
    the image's ``layers``, the ``machine``'s folders and the bind mounts ``binds`` below the container's
    ``directory``.
    """

    directory: str
    process: int
    layers: list[str]
    machine: MachineFolders
    binds: list[tuple[str, str, bool]]


def enter_container_root(
    directory: str,
    process: int,
    layers: list[str],
    machine: MachineFolders,
    binds: list[tuple[str, str, bool]],
) -> None:
    """Chroot this process into a container's root file system.

    ``process`` is the container's main PID, or 0 if the container is not running. In that case, ``layers``
    and ``binds`` are first mounted in a private mount namespace. Each bind is a tuple of the path on the
    machine, the path in the container, and a read-only flag.
    """
    root = f"/proc/{process}/root"
    if not process:
        syscalls.unshare(syscalls.CLONE_NEWNS)
        lock = _open_lock_file(directory, "mount")
        fcntl.flock(lock, fcntl.LOCK_EX)  # two mounts cannot both create a mount point
        files.mount_container_rootfs(directory, layers, machine, _claim_work_directory(directory))
        root = f"{directory}/root"
        opened = os.open(root, syscalls.O_PATH | os.O_DIRECTORY)
        for source, destination, is_read_only in binds:
            if not os.path.exists(source):
                os.makedirs(source)  # as the first start would
            target = _open_or_create(opened, destination, is_folder=os.path.isdir(source))
            syscalls.mount(source, f"/proc/self/fd/{target}", flags=syscalls.MS_BIND | syscalls.MS_REC)
            if is_read_only:
                syscalls.make_read_only(syscalls.open_in_root(opened, destination, syscalls.O_PATH))
        os.close(lock)
    os.chdir(root)  # another user namespace may not look into the process
    own_id.enter_user_namespace(directory)
    chroot_into(".")


def _claim_work_directory(directory: str) -> str:
    """Return the name of an overlayfs work directory that belongs to this process until it exits.

    A mount empties its work directory, which would break another request's mount, or that of the container
    if it is just starting.
    """
    number = 1
    while True:
        lock = _open_lock_file(directory, f"work-{number}")
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            os.close(lock)
            number += 1
        else:
            return f"work-{number}"


def wait_for_other_writers(root: ContainerRootfsSpec) -> None:
    """Block until no other request writes to a stopped container, and keep others out until this one exits.

    Each request has its own mount, and two mounts cannot both copy a folder up from the image.
    """
    if not root["process"]:
        fcntl.flock(_open_lock_file(root["directory"], "writer"), fcntl.LOCK_EX)
        os.stat(root["directory"])  # raises if the container was removed meanwhile


def _open_lock_file(directory: str, name: str) -> int:
    os.makedirs(directory, exist_ok=True)
    return os.open(f"{directory}/{name}.lock", os.O_WRONLY | os.O_CREAT, 0o600)


def chroot_into(root: str) -> None:
    """Chroot this process into a directory, and disable Python imports, which would load untrusted code."""
    import tarfile

    for decompressor in ("zlib", "bz2", "lzma"):
        with contextlib.suppress(ImportError):  # then tarfile says that it is missing
            importlib.import_module(decompressor)
    os.chroot(root)
    os.chdir("/")
    # This process is more privileged than the container, whose code it would load from now on: Python modules
    # on import, and NSS libraries when it looks up a user name (CVE-2019-14271).
    sys.meta_path.clear()
    vars(tarfile).update(pwd=None, grp=None)


def _open_or_create(root: int, path: str, *, is_folder: bool) -> int:
    """Open a mount point below the directory descriptor ``root``, creating it and its parents if missing."""
    with contextlib.suppress(FileNotFoundError):
        return syscalls.open_in_root(root, path, syscalls.O_PATH)
    above = _open_or_create(root, os.path.dirname(path), is_folder=True)
    try:
        if is_folder:
            os.mkdir(os.path.basename(path), dir_fd=above)
        else:
            os.mknod(os.path.basename(path), dir_fd=above)
    finally:
        os.close(above)
    return syscalls.open_in_root(root, path, syscalls.O_PATH)


def stat_path(path: str) -> tuple[str, int, int, float, str] | None:
    """Return name, size, mode, mtime and resolved link target of a path (lstat(2)); None if it is missing."""
    try:
        status = os.lstat(path)
    except FileNotFoundError, NotADirectoryError:
        return None
    target = os.path.realpath(path) if stat.S_ISLNK(status.st_mode) else ""
    return os.path.basename(path.rstrip("/")) or "/", status.st_size, status.st_mode, status.st_mtime, target


def pack(path: str, archive: IO[bytes], since_s: float = 0.0) -> None:
    """Write the file or directory tree at ``path`` to a tar archive, for `docker cp`.

    Entry names begin with the last component of ``path``, even if that is "." or "/". An empty path is for
    `docker export`: it packs all files, with relative names and without the contents of mounts. With
    ``since_s``, it packs only what was modified after that Unix time.
    """
    import tarfile

    top = os.path.realpath(path) if path.endswith(("/", "/.")) else path or "/"
    name = os.path.basename(path.rstrip("/")) or path[:1]
    below = _paths_below(top) if path else (entry.path for entry in files.walk("/", into_mounts=False))

    def restore_leading_slash(entry: tarfile.TarInfo) -> tarfile.TarInfo:
        """Put back the leading slash that tarfile strips from an entry's name; `docker cp` relies on it."""
        entry.name = f"/{entry.name}"
        entry.linkname = f"/{entry.linkname}" if entry.islnk() else entry.linkname
        return entry

    with tarfile.open(fileobj=archive, mode="w|", format=tarfile.PAX_FORMAT) as tar:
        for source in itertools.chain([top], below):
            inside = (name or ".") if source == top else os.path.join(name, os.path.relpath(source, top))
            with contextlib.suppress(FileNotFoundError):  # it was removed meanwhile
                if since_s and os.lstat(source).st_mtime < since_s:
                    continue
                tar.add(
                    source, inside, recursive=False, filter=restore_leading_slash if name == "/" else None
                )


def _paths_below(top: str) -> Iterator[str]:
    """Yield all paths below the directory ``top``. Below "/", skip the contents of /dev, /proc and /sys."""
    if top != "/":
        yield from (entry.path for entry in files.walk(top))
        return
    for path in (f"/{name}" for name in os.listdir("/")):
        yield path
        if path not in KERNEL_FOLDERS:
            yield from _paths_below(path)


def unpack(path: str, archive: IO[bytes], user: str = "") -> None:
    """Extract a plain or compressed tar archive into the directory ``path``. Empty input is accepted.

    With a ``user``, as in `docker run --user`, the files belong to that user instead of the archive's owners.
    """
    import tarfile

    owner = (
        users.resolve_user(user, files.read("/", "etc/passwd"), files.read("/", "etc/group"))
        if user
        else None
    )
    os.scandir(path).close()  # raises OSError for anything but a directory
    os.umask(0o022)  # for the folders that the archive does not list; its entries get their own modes
    if isinstance(archive, io.BufferedReader) and not archive.peek(1):
        return
    with tarfile.open(fileobj=archive, mode="r|*") as tar:
        tar.extraction_filter = tarfile.fully_trusted_filter  # the chroot confines it; owners and links stay
        for entry in (member for member in tar if not member.isdev()):
            entry.name = os.path.normpath(entry.name.lstrip("/"))
            entry.linkname = entry.linkname.lstrip("/") if entry.islnk() else entry.linkname
            if owner is not None:
                entry.uid, entry.gid = owner.uid, owner.gid
            _remove_replaced_file(os.path.join(path, entry.name), path, is_folder=entry.isdir())
            if entry.name != ".":  # the directory keeps its owner and mode
                tar.extract(entry, path, numeric_owner=True)


def _remove_replaced_file(place: str, directory: str, *, is_folder: bool) -> None:
    """Remove the existing file at ``place``, so that a tar entry can be extracted there.

    Raises ValueError if a directory would replace a file, or a file would replace a directory.
    """
    if is_folder:
        if os.path.lexists(place) and not os.path.isdir(place):
            raise ValueError(f'cannot overwrite non-directory "{place}" with directory "{directory}"')
    elif os.path.isdir(place) and not os.path.islink(place):
        raise ValueError(f'cannot overwrite directory "{place}" with non-directory "{directory}"')
    else:
        with contextlib.suppress(OSError):  # also replaces a symlink or FIFO, but not a mount point
            os.unlink(place)


def list_changed_paths(upper: str, layers: list[str], machine: MachineFolders) -> dict[str, Change]:
    """Map each path that a container has modified to "added", "changed" or "deleted", for `docker diff`.

    ``upper`` is the container's writable overlayfs directory. ``layers`` are the image's layer directories.
    """
    changes: dict[str, Change] = {}
    copied: set[str] = set()
    for entry in files.walk(upper):
        path = entry.path.removeprefix(upper)
        before = find_original(path, layers, machine)
        with contextlib.suppress(FileNotFoundError):  # it was removed meanwhile
            kind = entry.stat(follow_symlinks=False)
            is_deleted = stat.S_ISCHR(kind.st_mode) and not kind.st_rdev
            if (
                before
                and not is_deleted
                and _stat_fields_to_compare(kind) == _stat_fields_to_compare(os.lstat(before))
            ):
                copied.add(path)  # copied up by an open for writing, as crun 0.17 does with mount points
            elif is_deleted:
                changes[path] = "deleted"
            else:
                changes[path] = "changed" if before else "added"
    for path in list(changes):
        while (path := os.path.dirname(path)) in copied:
            copied.remove(path)
            changes[path] = "changed"
    return dict(sorted(changes.items()))


def _stat_fields_to_compare(file: os.stat_result) -> tuple[int, ...]:
    """Return the file attributes that `docker diff` compares to decide whether a file has changed."""
    size = 0 if stat.S_ISDIR(file.st_mode) else file.st_size
    return file.st_mode, file.st_uid, file.st_gid, file.st_rdev, file.st_mtime_ns, size
