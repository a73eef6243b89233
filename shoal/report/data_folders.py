"""Saves the data folders that a damaging crash has left, in the folder of `--keep`."""

import io
import zipfile
from collections.abc import Iterable, Iterator
from pathlib import Path, PurePosixPath
from typing import NamedTuple

from shoal.scenario.results.causes import damaging_crash_of
from shoal.scenario.results.result import Result
from shoal.system.masking.files import CannotMask, is_archive, mask_file
from shoal.system.masking.known import known_secrets
from shoal.system.masking.private_folder import PrivateFolder

START_S = 5.0
"""How long after the return of a host its containers may start."""
BYTES_MAX = 1 << 30


class FolderCopy(NamedTuple):
    """A data folder as a container found it at time ``at``: a ZIP file that begins with CONTAINER/PATH/."""

    at: float
    archive: bytes


def period_to_copy(result: Result) -> tuple[float, float] | None:
    """Return when the containers start again after the crash that did the harm; None without such a crash."""
    if (crash := damaging_crash_of(result)) is None:
        return None
    return crash.began, min(result.lasted_s, crash.ended + START_S)


def write_damaged_folders(
    folder: Path, result: Result, copies: Iterable[FolderCopy], private: PrivateFolder
) -> Iterator[str]:
    """Unpack the first copy of each data folder after the damaging crash, and yield lines about it."""
    if (period := period_to_copy(result)) is None:
        return
    written: set[str] = set()
    for copy in sorted(copies):
        archive = zipfile.ZipFile(io.BytesIO(copy.archive))
        name = archive.namelist()[0]
        if period[0] <= copy.at <= period[1] and name not in written:
            written.add(name)
            yield f"data/{name} is as its container found it at {copy.at:.1f} s, before its recovery"
            if archive.comment:
                yield f"  it is incomplete: {archive.comment.decode(errors='replace')}"
            (folder / "data").mkdir(0o700, exist_ok=True)
            yield from _unpack(archive, folder / "data", private)


def _unpack(archive: zipfile.ZipFile, folder: Path, private: PrivateFolder) -> Iterator[str]:
    size = 0
    for entry in archive.infolist():
        path, size = PurePosixPath(known_secrets.mask_text(entry.filename)), size + entry.file_size
        if path.is_absolute() or ".." in path.parts or size > BYTES_MAX:
            yield f"  it is incomplete: {path} is too large, or lies outside the folder"
            return
        if entry.is_dir():
            (folder / path).mkdir(parents=True, exist_ok=True)
            continue
        content, target = archive.read(entry), folder / path
        try:
            masked = mask_file(content) if is_archive(content) else known_secrets.mask_bytes(content)
        except CannotMask as error:
            masked, target = content, private.place_for(target)
            yield f"  {path} may hold secrets, and is in {target} instead: {error}"
        if masked != content:
            yield f"  secrets in {path} are masked"
        with target.open("wb") as file:
            file.write(masked.rstrip(b"\0"))  # logs are often preallocated
            file.truncate(len(masked))
