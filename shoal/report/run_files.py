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
from shoal.system.masking.private_folder import PrivateFolder

STEPS, OUT = "steps", "out"
_BAD_NAME = (errno.ENAMETOOLONG, errno.EEXIST, errno.ENOTDIR, errno.EISDIR, errno.EINVAL, errno.EILSEQ)


def write_run_files(folder: Path, files: Iterable[RunFile], private: PrivateFolder) -> Iterator[str]:
    """Write the files with their secrets masked, and yield a line on all that is amiss. Raises OSError."""
    for file in files:
        name = quote(known_secrets.mask_text(file.name), safe="").replace("..", "%2E%2E")
        writer = _Writer(file.content, private)
        if file.kind == "out":
            path = Path(OUT, name)
            remarks = [*writer.unpack(folder / path)]
        else:
            path = Path(STEPS, f"{name}.{file.kind}")
            remarks = [*writer.write(folder / path, 0, file.content.size)]
        if file.content.loss:
            yield f"{path} is incomplete: {file.content.loss}"
        yield from (f"{path}: {remark}" for remark in (file.note, *remarks) if remark)


class _Writer:
    """Writes the content of one spool. Its methods yield a remark on all that is amiss."""

    def __init__(self, content: Spool, private: PrivateFolder) -> None:
        self._content, self._private = content, private
        self._written: dict[str, Path] = {}
        """The regular files of the archive by their names, for its hard links."""
        self._withheld: dict[Path, Path] = {}
        """The places in the private folder, by the paths that the files would have had."""

    def unpack(self, top: Path) -> Iterator[str]:
        """Write the folders and regular files of an archive. Nothing else is made, so no link leads out."""
        archive = self._content
        try:
            for entry in itertools.islice(entries_of(archive), ENTRIES_MAX if archive.size else 0):
                name = PurePosixPath(known_secrets.mask_text(entry.name))
                if name.is_absolute() or ".." in name.parts:
                    yield f"{name} is left out: it lies outside the folder"
                    continue
                try:
                    yield from (f"{name} {remark}" for remark in self._unpack_entry(entry, top / name))
                except OSError as error:
                    if error.errno not in _BAD_NAME:
                        raise
                    yield f"{name} is left out: {error.strerror}"
        except tarfile.TarError as error:
            if not archive.loss:
                yield f"the rest is damaged ({error})"

    def _unpack_entry(self, entry: tarfile.TarInfo, path: Path) -> Iterator[str]:
        if entry.isdir():
            path.mkdir(parents=True, exist_ok=True)
        elif entry.isreg():
            yield from self.write(path, entry.offset_data, entry.offset_data + entry.size)
            self._written[entry.name] = path
        elif entry.islnk() and entry.linkname in self._written:
            original = self._written[entry.linkname]
            if original in self._withheld:
                original, path = self._withheld[original], self._private.place_for(path)
                yield f"may hold secrets, and is in {path} instead: it is a link to {entry.linkname}"
            path.parent.mkdir(parents=True, exist_ok=True)
            path.hardlink_to(original)
        elif entry.issym():
            yield f"is left out: it is a link to {entry.linkname}"
        else:
            yield "is left out: it is no regular file"

    def write(self, file: Path, start: int, end: int) -> Iterator[str]:
        """Write a part of the spool to a new file with its secrets masked, or else to the private folder."""
        try:
            pieces = _masked_pieces(self._content, start, end)
        except CannotMask as error:
            self._withheld[file] = self._private.place_for(file)
            file, pieces = self._withheld[file], self._content.pieces(start, end)
            yield f"may hold secrets, and is in {file} instead: {error}"
        file.parent.mkdir(parents=True, exist_ok=True)
        with file.open("xb") as opened:
            opened.writelines(pieces)


def _masked_pieces(content: Spool, start: int, end: int) -> Iterable[bytes]:
    head = content.read(start, min(end, start + tarfile.BLOCKSIZE))
    if not (known_secrets.has_secrets and is_archive(head)):
        return mask_stream(content.pieces(start, end))
    if end - start > UNPACKED_BYTES_MAX:
        raise CannotMask(f"it is an archive of more than {UNPACKED_BYTES_MAX >> 20} MiB")
    return [mask_file(content.read(start, end))]
