"""Writes cpio archives in the "newc" format, which the Linux kernel unpacks as its initramfs.

The archives are reproducible: entries are sorted, and by default omit the real inodes, owners and timestamps.
"""

import hashlib
import os
import stat
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from itertools import filterfalse
from pathlib import Path, PurePosixPath
from typing import IO

from shoal.node.builtin_images.layers import build_folder_once
from shoal.node.errors import InvalidParameter

TIME = 1_700_000_000
FILE_BYTES_MAX = (1 << 32) - 1
PIECE_BYTES = 1 << 20
Filter = Callable[[Path], bool]


class CpioWriter:
    """Writes a cpio archive, adding any missing parent folders before each entry.

    Copied files get a fixed timestamp and the user and group from ``owner_of``, unless ``is_exact`` is set.
    ``mode_of`` maps a file's real mode to its mode in the archive.
    """

    def __init__(
        self,
        write: Callable[[bytes], object],
        *,
        is_exact: bool = False,
        mode_of: Callable[[int], int] = lambda mode: mode,
        owner_of: Callable[[Path, os.stat_result], tuple[int, int]] = lambda *_: (0, 0),
    ) -> None:
        self._write, self._is_exact, self._mode_of, self._owner_of = write, is_exact, mode_of, owner_of
        self._folders = {PurePosixPath("/")}
        self._inodes: dict[object, int] = {}

    def add_entry_from_memory(self, name: str | Path, mode: int, data: bytes = b"", device: int = 0) -> None:
        """Add an entry to the archive without reading it from disk.

        ``data`` is the content of a file, or the target of a symlink.
        """
        self._write_header(PurePosixPath(name), (0, mode, 0, 0, 1, TIME, len(data)), device)
        self._write(data + bytes(-len(data) % 4))

    def add_file_or_folder(self, source: Path, name: str | Path) -> None:
        """Add a file, or a folder with all its contents. Raises OSError, InvalidParameter."""
        for path in walk_sorted(source):
            self.add_entry(path, Path(name, path.relative_to(source)))

    def add_entry(self, source: Path, name: str | Path) -> None:
        """Add one file, symlink or folder to the archive, without descending into a folder.

        Raises OSError, or InvalidParameter for a file of 4 GiB or more.
        """
        self._copy_entry(source, PurePosixPath(name), source.lstat())

    def add_file(self, source: Path, name: str) -> None:
        """Add the file ``source`` to the archive as ``name``, following a symlink.

        Raises OSError, or InvalidParameter for a file of 4 GiB or more.
        """
        self._copy_entry(source, PurePosixPath(name), source.stat())

    def close(self) -> None:
        """Write the trailer entry that marks the end of the cpio archive."""
        self._write_header(PurePosixPath("TRAILER!!!"), (0, 0, 0, 0, 1, 0, 0), 0)

    def _copy_entry(self, path: Path, name: PurePosixPath, status: os.stat_result) -> None:
        target = os.fsencode(os.readlink(path)) if stat.S_ISLNK(status.st_mode) else b""
        is_file, inode, links = stat.S_ISREG(status.st_mode), 0, 1
        if is_file and self._is_exact and status.st_nlink > 1:  # only the first name has the content
            is_file, links = status.st_ino not in self._inodes, 2
            inode = self._inodes.setdefault(status.st_ino, len(self._inodes) + 1)
        if (size := status.st_size if is_file else len(target)) > FILE_BYTES_MAX:
            raise InvalidParameter(f"{path} has more than 4 GiB, which is too much for a guest")
        user, group, time = (
            (status.st_uid, status.st_gid, int(status.st_mtime))
            if self._is_exact
            else (*self._owner_of(path, status), TIME)
        )
        mode = self._mode_of(status.st_mode)
        self._write_header(name, (inode, mode, user, group, links, time, size), status.st_rdev)
        if is_file:
            with path.open("rb") as file:
                for done in range(0, size, PIECE_BYTES):  # a file that shrinks must not shift the entries
                    wanted = min(PIECE_BYTES, size - done)
                    self._write(file.read(wanted).ljust(wanted, b"\0"))
        self._write(target + bytes(-size % 4))

    def _write_header(self, name: PurePosixPath, fields: tuple[int, ...], device: int) -> None:
        if name.is_absolute() and name.parent not in self._folders:
            self.add_entry_from_memory(
                str(name.parent), stat.S_IFDIR | (0o1777 if name.parent.name == "tmp" else 0o755)
            )
        if stat.S_ISDIR(fields[1]):
            self._folders.add(name)
        encoded = os.fsencode(name) + b"\0"
        numbers = (*fields, 0, 0, os.major(device), os.minor(device), len(encoded), 0)
        header = b"070701" + b"".join(b"%08X" % (number & 0xFFFF_FFFF) for number in numbers) + encoded
        self._write(header + bytes(-len(header) % 4))


def walk_sorted(top: Path, is_left_out: Filter | None = None) -> Iterator[Path]:
    """Yield ``top`` and every path below it, sorted by name. Symlinks are not followed."""
    waiting = [top]
    while waiting:
        yield (path := waiting.pop())
        if path.is_dir() and not path.is_symlink():
            waiting += sorted(filterfalse(is_left_out or _exclude_nothing, path.iterdir()), reverse=True)


def _exclude_nothing(_: Path) -> bool:
    return False


def proc_fd_path_of(file: IO[bytes]) -> Path:
    """Return a path under /proc/self/fd through which an unnamed temporary file can be opened again."""
    return Path(f"/proc/self/fd/{file.fileno()}")


@dataclass(frozen=True, slots=True)
class CachedArchive:
    """An archive in a cache, and its SHA-256."""

    path: Path
    digest: str


def get_or_create_cached_archive(
    folder: Path, fill: Callable[[Callable[[bytes], object]], None]
) -> CachedArchive:
    """Return the cpio archive that is cached in ``folder``, creating it if needed. Raises NodeError.

    To create the archive, ``fill`` is called with a function that appends bytes to the archive's file.
    """

    def write_archive_and_digest(new: Path) -> None:
        with (new / "files.cpio").open("w+b") as file:
            fill(file.write)
            file.seek(0)
            (new / "digest").write_text(hashlib.file_digest(file, "sha256").hexdigest())
            os.fsync(file.fileno())

    build_folder_once(folder, write_archive_and_digest)
    return CachedArchive(folder / "files.cpio", (folder / "digest").read_text())
