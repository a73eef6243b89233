"""Copies a data folder as a container finds it at its start, before its recovery changes the evidence.

The symlink WANTED in a node's directory holds the period in which starts are copied. Each copy is a ZIP file
in COPIES, named by its time. All times are from time.monotonic_ns().
"""

import os
import stat
import time
from pathlib import Path
lazy import zipfile
lazy from zipfile import ZipFile

WANTED, COPIES = "copies-wanted", "copies"
FILES_MAX, BYTES_MAX, PACKED_BYTES_MAX = 10_000, 512 << 20, 32 << 20
"""The limits of one copy."""
COPIES_MAX, ALL_PACKED_BYTES_MAX = 1000, 256 << 20
"""The limits of one node."""
_CHUNK = 1 << 20


def request_copies(node: Path, since_ns: int, until_ns: int) -> None:
    """Ask a node for copies of the data folders of all containers that start in a period. Raises OSError."""
    (node / COPIES).mkdir(0o700, exist_ok=True)
    os.symlink(f"{since_ns:020} {until_ns:020}", node / WANTED)


def is_copy_wanted(node: Path) -> bool:
    """Return whether a container that starts now gets its data folders copied."""
    try:
        since_ns, until_ns = map(int, os.readlink(node / WANTED).split())
    except FileNotFoundError:
        return False
    return since_ns <= time.monotonic_ns() < until_ns


def copy_volume(volume: Path, name: str) -> None:
    """Copy a volume's directories and regular files below ``name``. The comment says what is missing."""
    folder = volume.parents[1] / COPIES
    sizes = [file.stat().st_size for file in folder.iterdir()]
    if len(sizes) >= COPIES_MAX:
        return
    path = folder / str(time.monotonic_ns())
    with zipfile.ZipFile(path, "x", zipfile.ZIP_DEFLATED, compresslevel=1) as archive:
        archive.mkdir(name)
        try:
            _add_files(
                archive, volume / "_data", name, min(PACKED_BYTES_MAX, ALL_PACKED_BYTES_MAX - sum(sizes))
            )
        except (OSError, UnicodeError) as error:
            archive.comment = str(error).encode(errors="replace")[:1000]
    path.rename(path.with_suffix(".zip"))


def _add_files(archive: ZipFile, root: Path, name: str, packed_bytes_max: int) -> None:
    assert archive.fp is not None, "the archive is open"
    size = 0
    for parent, folders, files, directory in os.fwalk(root, onerror=_raise):
        for entry in sorted([*folders, *files]):
            if len(archive.filelist) > FILES_MAX:
                raise OSError(f"it has more than {FILES_MAX:,} files")
            path = str(name / Path(parent, entry).relative_to(root))
            mode = os.lstat(entry, dir_fd=directory).st_mode
            if stat.S_ISDIR(mode):
                archive.mkdir(path)
            elif stat.S_ISREG(mode):
                opened = os.open(entry, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK, dir_fd=directory)
                with open(opened, "rb") as source, archive.open(path, "w") as target:
                    while chunk := source.read(_CHUNK):
                        size += len(chunk)
                        if size > BYTES_MAX or archive.fp.tell() > packed_bytes_max:
                            raise OSError(f"the limit on the size of copies was reached in {path}")
                        target.write(chunk)


def _raise(error: OSError) -> None:
    raise error
