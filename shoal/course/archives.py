"""Lists the files of an untrusted submission, including the files in its archives, without reading them."""

import bz2
import gzip
import io
import lzma
import os
import re
import shutil
import stat
import tarfile
import zipfile
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack
from dataclasses import dataclass, replace
from functools import partial
from itertools import dropwhile
from pathlib import Path, PurePosixPath
from typing import IO, Any, cast

from shoal.node.text import decode_text

_ARCHIVE = re.compile(
    r"\.(?:zip|tgz|7z|rar|tar(?:[ _-]*\(?\d*\)?\.(?:gz|bz2|xz|zst))?)(?:\.txt)?$", re.IGNORECASE
)
"""Matches the suffix of an archive, also after a browser or a student has changed it: lab.tar (1).gz."""
IGNORED = ("__MACOSX", "__pycache__", "venv", "desktop.ini", "Thumbs.db")
"""The names of files and folders that tools generate. They are skipped, as are hidden files."""
_DOCKER_FILE = re.compile(r"\.env(?:[.-].+)?|\.[^_].*\.env|\.dockerignore")
"""The hidden files that are kept, because docker and Compose read them."""
EMPTY_FOLDER = ".shoal-empty-folder"
"""The name of a made-up file that stands for its folder in the context of a build. It is never written."""
PATH_BYTES_MAX = 200
ENTRIES_MAX = 200_000
"""The maximum number of files in a submission, including the skipped files."""
ARCHIVES_MAX, NESTING_MAX = 20, 3
NESTED_BYTES_MAX = 64 << 20
"""The total size of the archives within archives, which are held in memory."""
READ_BYTES_MAX, ONE_READ_BYTES_MAX = 128 << 20, 17 << 20
"""The limits on the bytes that are read from all archives together, and in a single read.

Without them, zipfile and tarfile would read as much as a header claims.
"""
SKIPPED_BYTES_MAX = 1 << 30
"""The limit on the bytes that are decompressed only to seek past them."""

_DECOMPRESSORS: dict[bytes, Callable[[IO[bytes]], Any]] = {
    b"\x1f\x8b": gzip.open,
    b"BZh": bz2.open,
    b"\xfd7zXZ": lzma.open,
}


class UnreadableSubmission(Exception):
    """Raised when a student's submission is corrupt, unsafe or too large to be graded.

    The message is the reason, which the student sees after the words "Not checked, because".
    """


@dataclass(frozen=True, slots=True)
class SubmittedFile:
    """A file in a student's submission. A file inside an archive has a path such as "work.zip/main.py"."""

    path: PurePosixPath
    size: int
    open: Callable[[], IO[bytes] | None] | None
    """The function that opens the file; None for a link or a device."""
    upload: int = 0
    """The number of the upload that contains the file. Later uploads have higher numbers."""
    archive: str = ""
    """The path of the archive that contains the file, or ""."""

    def read(self) -> bytes:
        """Return the content. Raises UnreadableSubmission, and whatever zipfile and tarfile raise."""
        with self.open_for_reading() as file:
            return file.read(self.size)

    def open_for_reading(self) -> IO[bytes]:
        """Open the submitted file for reading. Raises UnreadableSubmission, or a zip or tar error."""
        if self.open is None or (file := self.open()) is None:
            raise UnreadableSubmission(
                f'"{self.path}" is a link or a device, and a submission has only files'
            )
        return file


class SubmissionFileListing:
    """The list of all files in a submission's ``paths``, including the files inside archives.

    The archives stay open, and their files readable, until the ExitStack ``opened`` is closed. Raises
    UnreadableSubmission, OSError.
    """

    def __init__(self, paths: Mapping[str, Path], opened: ExitStack, *, keeps_hidden: bool = False) -> None:
        self._keeps_hidden = keeps_hidden
        self._is_ignored = is_ignored_in_build if keeps_hidden else is_ignored
        self.entries: list[SubmittedFile] = []
        self.problems: list[str] = []
        """Why archives could not be unpacked."""
        self.outside = ""
        """An error message about a path that begins with "/" or "..", or "" if there is no such path.

        `zip -r lab.zip ../lab` writes such paths. They are listed without that prefix.
        """
        self._opened = opened
        self._budget = _ArchiveReadBudget()
        self._listed = self._archives = self._nested_bytes = 0
        for upload, (name, path) in enumerate(paths.items()):
            found = _entries_on_disk(name, path, self._is_ignored)
            self._add_entries(
                (replace(entry, path=self._sanitize_path(entry.path), upload=upload) for entry in found), 0
            )

    def _add_entries(self, found: Iterator[SubmittedFile], nesting: int) -> None:
        entries = []
        for entry in found:
            self._listed += 1
            if self._listed > ENTRIES_MAX:
                raise UnreadableSubmission(f"the submission has more than {ENTRIES_MAX} files")
            if not any(map(self._is_ignored, entry.path.parts)):
                entries.append(entry)
        environments = {entry.path.parent for entry in entries if entry.path.name == "pyvenv.cfg"}
        environments -= {entry.path.parent for entry in entries if entry.path.name == "student.yaml"}
        for entry in entries:
            if environments and not environments.isdisjoint(entry.path.parents):
                continue
            self.entries.append(entry)
            if archive_suffix(entry.path.name):
                try:
                    self._add_entries(self._list_archive(entry, nesting), nesting + 1)
                except UnreadableSubmission as error:
                    self.problems.append(str(error))
                except Exception as error:  # noqa: BLE001 - all kinds are raised for a made-up header
                    self.problems.append(f'"{entry.path}" cannot be read ({error_message_of(error)})')

    def _list_archive(self, archive: SubmittedFile, nesting: int) -> Iterator[SubmittedFile]:
        self._archives += 1
        self._nested_bytes += archive.size if nesting else 0
        if self._archives > ARCHIVES_MAX or nesting >= NESTING_MAX or self._nested_bytes > NESTED_BYTES_MAX:
            raise UnreadableSubmission(
                f'"{archive.path}" is not unpacked: archives are too many, deep or large'
            )
        file = self._opened.enter_context(archive.open_for_reading())
        if nesting:
            shutil.copyfileobj(file, file := io.BytesIO())
            file.seek(0)
        magic = file.read(8)
        file.seek(0)
        if magic.startswith(b"PK"):
            members = _entries_in_zip(
                self._opened.enter_context(zipfile.ZipFile(self._budget.wrap_with_limits(file))),
                with_folders=self._keeps_hidden,
            )
        elif magic.startswith((b"7z\xbc\xaf", b"Rar!", b"\x28\xb5\x2f\xfd")):
            raise UnreadableSubmission(
                f'"{archive.path}" is a kind of archive that Shoal cannot unpack: use zip'
            )
        else:
            decompress = next(
                (opener for start, opener in _DECOMPRESSORS.items() if magic.startswith(start)), None
            )
            file = self._opened.enter_context(decompress(file)) if decompress else file
            plain = self._budget.wrap_with_limits(file, is_compressed=decompress is not None)
            members = _entries_in_tar(
                self._opened.enter_context(tarfile.TarFile(fileobj=plain)), with_folders=self._keeps_hidden
            )
        for member in members:
            inside = self._sanitize_path(member.path)
            yield SubmittedFile(
                archive.path / inside, member.size, member.open, archive.upload, str(archive.path)
            )

    def _sanitize_path(self, path: PurePosixPath) -> PurePosixPath:
        """Strip a leading "/" or ".." from a path. Raises UnreadableSubmission if another ".." remains."""
        parts = [*dropwhile(lambda part: part in ("/", "//", ".."), path.parts)]
        leads_out = f'the path "{path!s:.{PATH_BYTES_MAX}}" leads out of the submission'
        if ".." in parts or not parts:
            raise UnreadableSubmission(leads_out)
        if len(parts) < len(path.parts):
            self.outside = leads_out
        return PurePosixPath(*parts)


class _ArchiveReadBudget:
    """Counts the bytes that have been read and skipped in all archives of a submission."""

    def __init__(self) -> None:
        self.read_bytes = self.skipped_bytes = 0

    def wrap_with_limits(self, file: IO[bytes], *, is_compressed: bool = False) -> IO[bytes]:
        """Wrap a file so that its reads and seeks count against the submission's byte limits.

        The wrapper raises UnreadableSubmission when a limit is exceeded.
        """
        return cast("IO[bytes]", _ReadLimitedFile(file, self, is_compressed))


@dataclass(slots=True)
class _ReadLimitedFile:
    file: IO[bytes]
    budget: _ArchiveReadBudget
    is_compressed: bool

    def read(self, size: int = -1) -> bytes:
        data = self.file.read(size if 0 <= size <= ONE_READ_BYTES_MAX else ONE_READ_BYTES_MAX + 1)
        self.budget.read_bytes += len(data)
        if len(data) > ONE_READ_BYTES_MAX or self.budget.read_bytes > READ_BYTES_MAX:
            raise UnreadableSubmission("an archive of the submission is too large to be read")
        return data

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        if self.is_compressed:  # a step back decompresses from the start again
            self.budget.skipped_bytes += offset - self.tell() if offset >= self.tell() else max(offset, 0)
            if self.budget.skipped_bytes > SKIPPED_BYTES_MAX:
                raise UnreadableSubmission(
                    f"the submission unpacks to more than {SKIPPED_BYTES_MAX >> 30} GiB"
                )
        return self.file.seek(offset, whence)

    def tell(self) -> int:
        return self.file.tell()

    def seekable(self) -> bool:
        return True


def is_ignored(name: str) -> bool:
    """Return whether grading skips this file or folder name: it is hidden, or generated by a tool."""
    return (name.startswith(".") and not _DOCKER_FILE.fullmatch(name)) or name in IGNORED


def is_ignored_in_build(name: str) -> bool:
    """Return whether a build lacks this file or folder. A Dockerfile may copy other hidden files."""
    return name in (*IGNORED, ".git", ".venv", ".DS_Store") or name.startswith("._")


def archive_suffix(name: str) -> str:
    """Return the archive extension of a file name, such as ".tar.gz", or "" if it has none.

    The extensions of 7z, rar and zstd are recognized too, although Shoal cannot unpack these formats.
    """
    found = _ARCHIVE.search(name)
    return found[0] if found else ""


def decode_file_name(name: str) -> str:
    """Decode a file name into readable text, even if it is not valid UTF-8."""
    return decode_text(os.fsencode(name), strict=False)


def error_message_of(error: Exception) -> str:
    """Return an exception's message. For an OSError, omit the error number and the file name."""
    return str(getattr(error, "strerror", "") or error)


def _parse_path(name: str) -> PurePosixPath:
    path = PurePosixPath(decode_file_name(name).replace("\\", "/"))
    if "\0" in name or not path.parts or len(name) > 4 * PATH_BYTES_MAX:
        raise UnreadableSubmission("a file of the submission has a name that is too long, or none")
    return path


def _folder_entry(name: str) -> SubmittedFile:
    return SubmittedFile(_parse_path(f"{name}/{EMPTY_FOLDER}"), 0, io.BytesIO)


def _entries_on_disk(name: str, path: Path, is_skipped: Callable[[str], bool]) -> Iterator[SubmittedFile]:
    status = path.lstat()
    if not stat.S_ISDIR(status.st_mode):
        opener = partial(io.FileIO, path) if stat.S_ISREG(status.st_mode) else None
        yield SubmittedFile(_parse_path(name or path.name), status.st_size, opener)
        return
    if name and not is_skipped(EMPTY_FOLDER) and not any(path.iterdir()):
        yield _folder_entry(name)
    for inside in sorted(path.iterdir()):
        if not is_skipped(inside.name):
            yield from _entries_on_disk(os.path.join(name, inside.name), inside, is_skipped)


def _entries_in_zip(archive: zipfile.ZipFile, *, with_folders: bool) -> Iterator[SubmittedFile]:
    for member in archive.infolist():
        if member.compress_type not in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED):
            # Python would decompress it without a size limit.
            raise UnreadableSubmission("the archive has an unusual compression")
        if member.flag_bits & 1:
            raise UnreadableSubmission("the archive has a password")
        if not member.filename.endswith(("/", "\\")):
            opener = None if stat.S_ISLNK(member.external_attr >> 16) else partial(archive.open, member)
            yield SubmittedFile(_parse_path(member.filename), member.file_size, opener)
        elif with_folders:
            yield _folder_entry(member.filename)


def _entries_in_tar(archive: tarfile.TarFile, *, with_folders: bool) -> Iterator[SubmittedFile]:
    for count, member in enumerate(archive):
        if count > ENTRIES_MAX or member.size < 0:
            raise UnreadableSubmission(f"the archive has more than {ENTRIES_MAX} entries, or a wrong size")
        if not member.isdir():
            opener = partial(archive.extractfile, member) if member.isreg() else None
            yield SubmittedFile(_parse_path(member.name), member.size, opener)
        elif with_folders:
            yield _folder_entry(member.name)
