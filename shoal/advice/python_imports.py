"""Lists the modules that a user's commands and files import, without running them.

It searches text, because Python code also stands in shell scripts and behind `python -c`.
"""

from __future__ import annotations

import os
import re
from collections import deque
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

ENTRIES_MAX = 20_000
"""How many files and folders are looked at."""
FILE_BYTES_MAX = 1 << 20
SOURCE_SUFFIXES = (".py", ".sh")
_IMPORT = re.compile(
    r"""(?:^|[;:'"])[ \t]*(?:from[ \t]+([\w.]+)[ \t]+import\b|import[ \t]+([\w., \t]+))"""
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
    names = {name for name in _imports_in("\n".join(commands)) if not _own_modules(name, sources)}
    waiting = deque((source, source if os.path.isdir(source) else source.parent) for source in sources)
    seen, is_complete = set[Path](), True
    while waiting and len(seen) < ENTRIES_MAX:
        path, top = waiting.popleft()
        if path in seen:
            continue
        seen.add(path)
        with suppress(OSError):  # the program cannot read it either
            if path.is_dir():
                waiting += [(entry, top) for entry in path.iterdir() if not _is_skipped(entry)]
            elif path.is_file() and (path.suffix in SOURCE_SUFFIXES or path in sources):
                with path.open("rb") as file:
                    text = file.read(FILE_BYTES_MAX).decode("utf-8-sig", errors="replace")
                    is_complete &= not (path.suffix in SOURCE_SUFFIXES and file.read(1))
                for name in _imports_in(text):
                    if own := _own_modules(name, [path.parent, top]):
                        waiting += [(module, top) for module in own]
                    else:
                        names.add(name)
    return Imports(frozenset(names), is_complete and not waiting)


def _imports_in(text: str) -> set[str]:
    listed = (part for groups in _IMPORT.findall(text) for part in "".join(groups).split(","))
    return {name[0] for part in listed if (name := re.match(r"\w+", part.strip()))}


def _own_modules(name: str, folders: Iterable[Path]) -> list[Path]:
    """Return the user's module or package of that name. A plain folder would lose to an installed package."""
    files = [file for folder in folders for file in (folder / f"{name}.py", folder / name / "__init__.py")]
    return [file.parent if file.name == "__init__.py" else file for file in files if os.path.isfile(file)]


def _is_skipped(entry: Path) -> bool:
    is_environment = os.path.exists(entry / "pyvenv.cfg") or os.path.exists(entry / "conda-meta")
    is_linked_folder = os.path.islink(entry) and os.path.isdir(entry)
    is_generated = entry.name.startswith(".") or entry.name in ("__pycache__", "node_modules")
    return is_environment or is_linked_folder or is_generated
