"""Turns tar archives into layers, and layers into tar archives.

Archives are untrusted, so the process is chrooted into the layer (archives.chroot_into), and no symlink leads
out. Whiteouts have two formats (image-spec, layer.md; Linux, overlayfs.rst):

                                    in an archive          in a layer
    a file is deleted               .wh.NAME               NAME, a character device 0/0
    a folder hides all below it     NAME/.wh..wh..opq      NAME, with the attribute user.overlay.opaque
"""

import contextlib
import errno
import io
import os
import resource
import shutil
import stat
import tarfile
from collections.abc import Collection, Iterator
from typing import IO, cast

from . import files
from .machine_folders import OPAQUE_ATTRIBUTE
from .user_ids import IDS

FILES_MAX = 500_000
BYTES_MAX = 32 << 30
MEMORY_BYTES_MAX = 1 << 30
PIECE_BYTES = 1 << 20
HEADER_BYTES_MAX = 16 << 20
NOBODY = 65_534
"""The id that the kernel shows for one that is not mapped (user_namespaces(7))."""
WHITEOUT, OPAQUE = ".wh.", ".wh..wh..opq"
_EXTENDED_HEADERS = (
    tarfile.XHDTYPE,
    tarfile.XGLTYPE,
    tarfile.SOLARIS_XHDTYPE,
    tarfile.GNUTYPE_LONGNAME,
    tarfile.GNUTYPE_LONGLINK,
)
_CAPABILITY = "security.capability"
_CAPABILITY_HEADER = f"SCHILY.xattr.{_CAPABILITY}"


class _ForwardSeekingPipe:
    """Wraps a pipe as a file that can seek forward only.

    This lets tarfile read the pipe without its slow stream mode, which copies all data several times.
    """

    def __init__(self, pipe: IO[bytes]) -> None:
        self._pipe, self._position = pipe, 0

    def read(self, count: int) -> bytes:
        data = self._pipe.read(count)
        self._position += len(data)
        return data

    def tell(self) -> int:
        return self._position

    def seek(self, position: int) -> None:
        if position < self._position:
            raise ValueError("it has a file of negative size")
        while self._position < position and self.read(min(position - self._position, PIECE_BYTES)):
            pass


class _LimitedTarInfo(tarfile.TarInfo):
    """Refuses an extended header that is too large, because tarfile reads all of it into memory."""

    def _proc_member(self, tar: tarfile.TarFile) -> tarfile.TarInfo:  # tarfile's hook for subclasses
        if self.type in _EXTENDED_HEADERS and not 0 <= self.size <= HEADER_BYTES_MAX:
            raise ValueError(f"it has a header of {self.size} bytes")
        return cast("tarfile.TarInfo", super()._proc_member(tar))  # type: ignore[misc]


def open_tar_reader(pipe: IO[bytes]) -> tarfile.TarFile:
    """Open a tar archive for sequential reading. Raises ValueError."""
    try:
        file = cast("IO[bytes]", _ForwardSeekingPipe(pipe))
        return tarfile.TarFile(fileobj=file, tarinfo=_LimitedTarInfo, copybufsize=PIECE_BYTES)
    except tarfile.ReadError:
        raise ValueError("it is no tar archive") from None


def open_tar_writer(file: IO[bytes]) -> tarfile.TarFile:
    """Open a tar archive for writing."""
    return tarfile.TarFile(fileobj=file, mode="w", copybufsize=PIECE_BYTES)


def validated_tar_entries(tar: tarfile.TarFile) -> Iterator[tarfile.TarInfo]:
    """Yield the entries of an untrusted tar archive, with relative names and without device files.

    Raises ValueError if the archive has too many files or bytes, or if a path leads outside it.
    """
    with contextlib.suppress(ValueError):  # the limit is lower already
        resource.setrlimit(resource.RLIMIT_DATA, (MEMORY_BYTES_MAX, MEMORY_BYTES_MAX))
    count = size = 0
    for entry in _tar_headers(tar):
        count, size = count + 1, size + abs(entry.size)
        if count > FILES_MAX:
            raise ValueError(f"it has more than {FILES_MAX} files")
        if size > BYTES_MAX:
            raise ValueError(f"its files have more than {BYTES_MAX >> 30} GiB")
        entry.name = _safe_relative_path(entry.name)
        if entry.islnk():
            entry.linkname = _safe_relative_path(entry.linkname)
        if entry.name != "." and not (entry.ischr() or entry.isblk()):
            yield entry


def _tar_headers(tar: tarfile.TarFile) -> Iterator[tarfile.TarInfo]:
    """Yield the tar headers. The final padding may be missing, as in archives from `docker build -f -`."""
    end = 0
    try:
        while (entry := tar.next()) is not None:
            vars(tar)["members"].clear()
            end = entry.offset_data + entry.size
            yield entry
    except tarfile.ReadError:
        if not (tar.fileobj and end <= tar.fileobj.tell() < tar.offset):
            raise


def _safe_relative_path(name: str) -> str:
    if (path := os.path.normpath(name.lstrip("/"))).partition("/")[0] == "..":
        raise ValueError(f"the path {name[:200]!r} leads out of it")
    return path


def unpack(pipe: io.BufferedReader[io.FileIO], *, is_layer: bool) -> tuple[int, bool]:
    """Extract a tar stream into "/", after the caller has chrooted into the target directory.

    With ``is_layer``, owners are kept and whiteout entries are converted for overlayfs. Otherwise all files
    belong to root. Returns the total size of the files, and whether any uid or gid was too high for
    containers.
    """
    size, has_high_ids, folders = 0, False, {}
    if is_layer and not pipe.peek(1):  # Go reads no bytes as an empty archive
        return size, has_high_ids
    with open_tar_reader(pipe) as tar:
        for entry in validated_tar_entries(tar):
            above, name = os.path.split(path := f"/{entry.name}")
            if above not in folders:
                os.makedirs(above, exist_ok=True)
            if is_layer and name == OPAQUE:
                os.setxattr(above, OPAQUE_ATTRIBUTE, b"y")
            elif is_layer and name.startswith(WHITEOUT):
                with contextlib.suppress(FileExistsError):  # a whiteout affects only lower layers
                    os.mknod(f"{above}/{name.removeprefix(WHITEOUT)}", stat.S_IFCHR, 0)
            else:
                if not is_layer:
                    entry.uid = entry.gid = 0
                extract_entry(tar, entry, path, "/")
                size += entry.size
                has_high_ids |= max(entry.uid, entry.gid) >= IDS
                if entry.isdir():
                    folders[path] = entry.mtime
    for path, modified_s in folders.items():  # creating files has changed their directories' mtimes
        with contextlib.suppress(OSError, OverflowError):
            os.utime(path, (modified_s, modified_s))
    while pipe.read(PIECE_BYTES):  # the trailing padding is part of the digest
        pass
    return size, has_high_ids


def extract_entry(tar: tarfile.TarFile, entry: tarfile.TarInfo, path: str, root: str) -> None:
    """Extract one tar entry to ``path``, replacing any existing file there.

    If the entry is a hard link, its target is resolved relative to the directory ``root``.
    """
    if not (entry.isdir() and os.path.isdir(path)):
        try:
            os.unlink(path)
        except FileNotFoundError:
            pass
        except IsADirectoryError:
            shutil.rmtree(path)
        if entry.isdir():
            os.mkdir(path)
        elif entry.issym():
            os.symlink(entry.linkname, path)
        elif entry.islnk():
            os.link(os.path.join(root, entry.linkname), path, follow_symlinks=False)
            return
        elif entry.isfifo():
            os.mkfifo(path)
        else:
            tar.makefile(entry, path)
    change_owner(path, entry.uid, entry.gid)
    if not entry.issym():
        os.chmod(path, stat.S_IMODE(entry.mode))
    if entry.isreg() and (capability := entry.pax_headers.get(_CAPABILITY_HEADER)):
        with contextlib.suppress(OSError):  # not every file system supports the attribute
            os.setxattr(path, _CAPABILITY, capability.encode(errors="surrogateescape"))
    with contextlib.suppress(OverflowError):
        os.utime(path, (entry.mtime, entry.mtime), follow_symlinks=False)


def change_owner(path: str, uid: int, gid: int) -> None:
    """Change a file's owner, using "nobody" for a uid or gid above 65535.

    If the user namespace maps no user but root, the file silently stays owned by root.
    """
    try:
        os.lchown(path, uid if uid < IDS else NOBODY, gid if gid < IDS else NOBODY)
    except OSError as error:
        if error.errno != errno.EINVAL:
            raise


def pack(archive: IO[bytes], left_out: Collection[str]) -> int:
    """Write an image layer to a tar archive, and return the number of files written.

    The process must already be chrooted into the layer. Paths in ``left_out`` are skipped, except for
    directories that contain files to be archived.
    """
    paths = [
        path
        for path in sorted(entry.path for entry in files.walk("/"))
        if path not in left_out or _has_included_files(path, left_out)
    ]
    with open_tar_writer(archive) as tar:
        for path in paths:
            with contextlib.suppress(FileNotFoundError):  # it was removed meanwhile
                found = os.lstat(path)
                if stat.S_ISCHR(found.st_mode):
                    above, name = os.path.split(path[1:])
                    tar.addfile(tarfile.TarInfo(os.path.join(above, WHITEOUT + name)))
                    continue
                add_to_archive(tar, path, path[1:])
                if stat.S_ISDIR(found.st_mode) and _read_xattr(path, OPAQUE_ATTRIBUTE) == b"y":
                    tar.addfile(tarfile.TarInfo(f"{path[1:]}/{OPAQUE}"))
    return len(paths)


def _has_included_files(path: str, left_out: Collection[str]) -> bool:
    return os.path.isdir(path) and any(entry.path not in left_out for entry in files.walk(path))


def add_to_archive(tar: tarfile.TarFile, path: str, name: str) -> None:
    """Add one file to an archive. Directories are added without their contents, and sockets are skipped."""
    if not (entry := tar.gettarinfo(path, name)):
        return
    entry.mtime = int(entry.mtime)  # a fractional mtime would need an extra PAX header
    if not entry.isreg():
        tar.addfile(entry)
        return
    if capability := _read_xattr(path, _CAPABILITY):
        entry.pax_headers = {_CAPABILITY_HEADER: capability.decode(errors="surrogateescape")}
    with open(path, "rb") as file:
        tar.addfile(entry, file)


def _read_xattr(path: str, name: str) -> bytes:
    try:
        return os.getxattr(path, name)
    except OSError:
        return b""
