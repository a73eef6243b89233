"""Lists the modules that a user's commands and files import, without running them.

It searches text, because Python code also stands in shell scripts and behind `python -c`.
"""

import functools
import itertools
import os
import re
import stat
from collections import deque
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

ENTRIES_MAX = 20_000
"""How many entries of folders are listed."""
FILE_BYTES_MAX = 1 << 20
"""The search delays a start. Of a larger file only the beginning is read, and the result is incomplete."""
SOURCE_SUFFIXES = (".py", ".sh")
_IMPORT = re.compile(
    r"""(?:^|[;:'"])[ \t]*(?:lazy[ \t]+)?(?:from[ \t]+([\w.]+)[ \t]+import\b|import[ \t]+([\w., \t]+))"""
    r"""|\b(?:import_module|__import__)\(\s*\\?['"](\w+)"""
    r"""|\bpython[\d.]*(?:\s+-[A-Za-z]+)*\s+-m\s*(\w+)""",
    re.MULTILINE,
)


class Imports(NamedTuple):
    """Top-level modules that are not among the user's own files."""

    names: frozenset[str]
    is_complete: bool
    """False if a limit has ended the search."""


def find_imports(commands: Iterable[str], sources: Iterable[Path]) -> Imports:
    """Search the words of commands, whole folders, and single files with the modules beside them."""
    sources = list(sources)
    find_module = functools.cache(_find_module)
    names = {
        name
        for name in _imports_in("\n".join(commands))
        if not any(find_module(name, folder) and not _is_package(folder) for folder in sources)
    }
    waiting = deque((source, source if os.path.isdir(source) else source.parent) for source in sources)
    seen, entries_left, is_complete = set[Path](), ENTRIES_MAX, True
    while waiting:
        path, top = waiting.popleft()
        if path in seen:
            continue
        seen.add(path)
        with suppress(OSError):  # the program cannot read it either
            status = path.stat()
            if stat.S_ISDIR(status.st_mode):
                with os.scandir(path) as listing:
                    entries = [*itertools.islice(listing, entries_left)]
                    is_complete &= next(listing, None) is None
                entries_left -= len(entries)
                waiting += [(Path(entry), top) for entry in entries if not _is_skipped(entry)]
            elif stat.S_ISREG(status.st_mode):
                is_complete &= path.suffix not in SOURCE_SUFFIXES or status.st_size <= FILE_BYTES_MAX
                folders = {folder: _is_package(folder) for folder in (path.parent, top)}
                for name in _imports_of_file(path, (status.st_ctime_ns, status.st_size)):
                    is_own = False
                    for folder, is_package in folders.items():
                        if (module := find_module(name, folder)) and module != path:
                            waiting.append((module, top))
                            # Within a package, `import redis` passes over the package's own redis.py.
                            is_own |= not is_package
                    if not is_own:
                        names.add(name)
    return Imports(frozenset(names), is_complete)


@functools.lru_cache(ENTRIES_MAX)  # a host searches the same folders for each container
def _imports_of_file(path: Path, _version: tuple[int, int]) -> frozenset[str]:
    with path.open("rb") as file:
        return frozenset(_imports_in(file.read(FILE_BYTES_MAX).decode("utf-8-sig", errors="replace")))


def _imports_in(text: str) -> set[str]:
    listed = (part for groups in _IMPORT.findall(text) for part in "".join(groups).split(","))
    return {name[0] for part in listed if (name := re.match(r"\w+", part.strip()))}


def _find_module(name: str, folder: Path) -> Path | None:
    """Return a folder's package or module of that name. A plain folder would lose to an installed package."""
    if os.path.isfile(f"{folder}/{name}/__init__.py"):
        return folder / name
    return folder / f"{name}.py" if os.path.isfile(f"{folder}/{name}.py") else None


def _is_package(folder: Path) -> bool:
    return os.path.isfile(f"{folder}/__init__.py")


def _is_skipped(entry: os.DirEntry[str]) -> bool:
    if entry.name.startswith(".") or entry.name in ("__pycache__", "node_modules"):
        return True
    if not entry.is_dir(follow_symlinks=False):  # a link to a folder is not followed
        return not (entry.name.endswith(SOURCE_SUFFIXES) and os.path.isfile(entry))
    return any(os.path.exists(f"{entry.path}/{mark}") for mark in ("pyvenv.cfg", "conda-meta"))
