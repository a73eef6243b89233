"""Finds out whether a Dask worker's copy of a program's folder differs from the user's."""

import hashlib
import itertools
import os
from collections.abc import Iterator, Mapping
from pathlib import Path

from shoal.report.folder import SWEEP_FILE
from shoal.testbed.interface import Unsupported

FILES_MAX = 10_000
"""How many files of a folder are compared."""


def digests_of_folder(folder: str, endings: tuple[str, ...] = ()) -> dict[str, str]:
    """Return the digest of each file in a folder, by its relative path. Hidden files and caches have none.

    Neither have the results of a sweep, which grow while it runs. With ``endings``, only the files whose
    names end so have one.
    """
    files = itertools.islice(_files_in(folder), FILES_MAX)
    return {
        str(file.relative_to(folder)): _digest_of(file)
        for file in files
        if not endings or file.name.endswith(endings)
    }


def find_outdated_file(folder: str, wanted: Mapping[str, str], endings: tuple[str, ...] = ()) -> str:
    """Return the path of a file in a folder that differs from the digests ``wanted``; "" if none does.

    A file that only one side has counts if it is code: Python, or else a file with one of ``endings``. Others
    may be the reports of earlier runs.
    """
    found = digests_of_folder(folder, endings)
    for name in sorted(found.keys() | wanted.keys()):
        is_on_both_sides = name in found and name in wanted
        if found.get(name) != wanted.get(name) and (is_on_both_sides or name.endswith(endings or ".py")):
            return str(Path(folder, name))
    return ""


def require_same_files(folder: str, wanted: Mapping[str, str], endings: tuple[str, ...] = ()) -> None:
    """Raise Unsupported unless this worker has the user's folder, whose digests are ``wanted``."""
    worker = f"the worker on {os.uname().nodename}"
    if not Path(folder).exists():
        raise Unsupported(f"{worker} has no folder {folder}: copy yours there")
    if file := find_outdated_file(folder, wanted, endings):
        raise Unsupported(f"{worker} has another version of {file}: copy your folder there")


def _files_in(folder: str) -> Iterator[Path]:
    if os.path.isfile(folder):  # a Compose project can mount a single file
        yield Path(folder)
    for parent, folders, names in os.walk(folder):
        if SWEEP_FILE in names:
            folders.clear()
            continue
        folders[:] = sorted(name for name in folders if name[0] != "." and name != "__pycache__")
        files = (Path(parent, name) for name in sorted(names) if name[0] != ".")
        yield from (file for file in files if file.is_file())


def _digest_of(file: Path) -> str:
    try:
        with file.open("rb") as content:
            return hashlib.file_digest(content, "sha256").hexdigest()[:16]
    except OSError:
        return "unreadable"
