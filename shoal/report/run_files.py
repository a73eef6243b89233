"""Saves the output of a run's `exec` steps, and its containers' folders /out, in the folder of `--keep`."""

import errno
import itertools
from collections.abc import Iterable, Iterator
from pathlib import Path, PurePosixPath
from urllib.parse import quote
lazy import tarfile

from shoal.scenario.results.run_files import ENTRIES_MAX, RunFile
from shoal.system.machine.spool import Spool
from shoal.system.machine.spooled_archive import entries_of
from shoal.system.masking.files import UNPACKED_BYTES_MAX, CannotMask, is_archive, mask_file, mask_stream
from shoal.system.masking.known import known_secrets

STEPS, OUT = "steps", "out"
_BAD_NAME = (errno.ENAMETOOLONG, errno.EEXIST, errno.ENOTDIR, errno.EISDIR, errno.EINVAL, errno.EILSEQ)


def write_run_files(folder: Path, files: Iterable[RunFile]) -> Iterator[str]:
    """Write the files with their secrets masked, and yield a line on all that is amiss. Raises OSError."""
    for file in files:
        name = quote(known_secrets.mask_text(file.name), safe="").replace("..", "%2E%2E")
        if file.kind == "out":
            path = Path(OUT, name)
            remarks = [*_unpack(file.content, folder / path)]
        else:
            path = Path(STEPS, f"{name}.{file.kind}")
            remarks = [*_write(folder / path, file.content, 0, file.content.size)]
        if file.content.loss:
            yield f"{path} is incomplete: {file.content.loss}"
        yield from (f"{path}: {remark}" for remark in (file.note, *remarks) if remark)


def _unpack(archive: Spool, top: Path) -> Iterator[str]:
    """Write the folders and the regular files of an archive. Nothing else is made, so no link leads out."""
    written: dict[str, Path] = {}
    try:
        for entry in itertools.islice(entries_of(archive), ENTRIES_MAX if archive.size else 0):
            name = PurePosixPath(known_secrets.mask_text(entry.name))
            if name.is_absolute() or ".." in name.parts:
                yield f"{name} is left out: it lies outside the folder"
                continue
            try:
                yield from (
                    f"{name} {remark}" for remark in _unpack_entry(archive, entry, top / name, written)
                )
            except OSError as error:
                if error.errno not in _BAD_NAME:
                    raise
                yield f"{name} is left out: {error.strerror}"
    except tarfile.TarError as error:
        if not archive.loss:
            yield f"the rest is damaged ({error})"


def _unpack_entry(
    archive: Spool, entry: tarfile.TarInfo, path: Path, written: dict[str, Path]
) -> Iterator[str]:
    if entry.isdir():
        path.mkdir(parents=True, exist_ok=True)
    elif entry.isreg():
        yield from _write(path, archive, entry.offset_data, entry.offset_data + entry.size)
        written[entry.name] = path
    elif entry.islnk() and entry.linkname in written:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.hardlink_to(written[entry.linkname])
    elif entry.issym():
        yield f"is left out: it is a link to {entry.linkname}"
    else:
        yield "is left out: it is no regular file"


def _write(file: Path, content: Spool, start: int, end: int) -> Iterator[str]:
    """Write a part of a spool to a new file, with its secrets masked."""
    pieces: Iterable[bytes] = mask_stream(content.pieces(start, end))
    if is_archive(content.read(start, min(end, start + tarfile.BLOCKSIZE))):
        try:
            if end - start > UNPACKED_BYTES_MAX:
                raise CannotMask(f"it is an archive of more than {UNPACKED_BYTES_MAX >> 20} MiB")
            pieces = [mask_file(content.read(start, end))]
        except CannotMask as error:
            yield f"may hold secrets: {error}"
    file.parent.mkdir(parents=True, exist_ok=True)
    with file.open("xb") as opened:
        opened.writelines(pieces)
