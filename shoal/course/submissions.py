"""Reads one untrusted submission into memory: a folder, an archive, or single files."""

from __future__ import annotations

import gzip
import io
import os
import stat
import tarfile
import zipfile
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import partial
from pathlib import Path, PurePosixPath
from typing import IO

from shoal.course.students import STUDENT

FILES_MAX = 1000
BYTES_MAX = 16 << 20
"""The limit on the total unpacked size of a submission."""
PATH_BYTES_MAX = 200
ARCHIVES = (".zip", ".tar.gz", ".tgz", ".tar")
IGNORED = ("__MACOSX", "__pycache__", "venv")
"""Tool-generated folders to skip. Names that begin with a dot are skipped, too."""

Entry = tuple[str, Callable[[], IO[bytes] | None] | None]
"""A path, and a function that opens the file; None in its place for a link or a device."""


class Unreadable(Exception):
    """A submission is rejected. The message completes "Not checked, because ..."."""


def read_files(paths: Mapping[str, Path]) -> dict[str, bytes]:
    """Return the files' contents by path, with their common parent folder stripped. Raises Unreadable.

    ``paths`` maps names to folders and files. An archive is unpacked if it is the only file. Files outside
    the folder that holds student.yaml are dropped.
    """
    try:
        files = _collect(entry for name, path in paths.items() for entry in _on_disk(name, path))
        if len(files) == 1 and (name := next(iter(files))).lower().endswith(ARCHIVES):
            files = _collect((_in_zip if name.lower().endswith(".zip") else _in_tar)(files[name]))
    except Unreadable:
        raise
    except Exception as error:  # noqa: BLE001 - tarfile and zipfile raise all kinds for a made-up header
        raise Unreadable(
            f"the submission cannot be read ({getattr(error, 'strerror', '') or error})"
        ) from None
    if len(begun := [name for name in files if os.path.basename(name) == STUDENT]) == 1:
        files = {name: files[name] for name in files if name.startswith(begun[0].removesuffix(STUDENT))}
    around = os.path.commonpath([os.path.dirname(name) for name in files] or [""])
    return {name.removeprefix(f"{around}/"): content for name, content in sorted(files.items())}


def write_files(files: Mapping[str, bytes], folder: Path) -> None:
    """Write files into a new folder, where the user of a jail can read and run them."""
    folder.mkdir()
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content)
    for path in (folder, *folder.rglob("*")):
        path.chmod(0o755)


def _collect(entries: Iterable[Entry]) -> dict[str, bytes]:
    files: dict[str, bytes] = {}
    room = BYTES_MAX
    for name, open_it in entries:
        path = PurePosixPath(os.fsencode(name).decode(errors="replace").replace("\\", "/"))
        if path.is_absolute() or ".." in path.parts:
            raise Unreadable(f'the path "{path!s:.{PATH_BYTES_MAX}}" leads out of the submission')
        if any(map(_is_ignored, path.parts)):
            continue
        if len(files) >= FILES_MAX:
            raise Unreadable(f"the submission has more than {FILES_MAX} files")
        if len(bytes(path)) > PATH_BYTES_MAX or "\0" in name or not path.parts:
            raise Unreadable("a file of the submission has a name that is too long, or none")
        if open_it is None or (file := open_it()) is None:
            raise Unreadable(f'"{path}" is a link or a device, and a submission has only files')
        with file:
            files[str(path)] = file.read(room + 1)
        if (room := room - len(files[str(path)])) < 0:
            raise Unreadable(f"the submission has more than {BYTES_MAX >> 20} MiB")
    for name in files:
        if any(str(above) in files for above in PurePosixPath(name).parents):
            raise Unreadable(f'"{name}" lies in a folder that is a file, too')
    return files


def _is_ignored(name: str) -> bool:
    return name.startswith(".") or name in IGNORED


def _on_disk(name: str, path: Path) -> Iterator[Entry]:
    mode = path.lstat().st_mode
    if not stat.S_ISDIR(mode):
        yield name, partial(io.FileIO, path) if stat.S_ISREG(mode) else None
        return
    for inside in sorted(path.iterdir()):
        if not _is_ignored(inside.name):
            yield from _on_disk(os.path.join(name, inside.name), inside)


def _in_zip(content: bytes) -> Iterator[Entry]:
    with zipfile.ZipFile(io.BytesIO(content)) as archive:
        for member in archive.infolist():
            if member.compress_type not in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED):
                raise Unreadable(
                    "the archive has an unusual compression"
                )  # Python would decompress it without a size limit
            if not member.filename.endswith(("/", "\\")):
                is_link = stat.S_ISLNK(member.external_attr >> 16)
                yield member.filename, None if is_link else partial(archive.open, member)


def _in_tar(content: bytes) -> Iterator[Entry]:
    if content.startswith(b"\x1f\x8b"):
        with gzip.GzipFile(fileobj=io.BytesIO(content)) as packed:
            content = packed.read(2 * BYTES_MAX)
            if packed.read(1):
                raise Unreadable(f"the submission has more than {BYTES_MAX >> 20} MiB")
    with tarfile.open(fileobj=io.BytesIO(content), mode="r:") as archive:
        for member in archive:
            if not member.isdir():
                yield member.name, partial(archive.extractfile, member) if member.isreg() else None
