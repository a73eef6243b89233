"""Imports common modules once, before programs are forked, so that each program starts faster."""

from __future__ import annotations

import posix
import sys
from collections.abc import Sequence

NEEDED = ("asyncio", "concurrent.futures", "http.client", "logging", "queue")

_optional: list[str] = []
"""The public top-level modules that are imported only to save time."""


def install(modules: Sequence[str]) -> None:
    """Import asyncio, logging and other basic modules, then ``modules``, skipping any that are missing."""
    _import_available_modules(NEEDED)
    before = set(sys.modules)
    _import_available_modules(modules)
    _optional.extend(
        name for name in sys.modules if name not in before and name[0] != "_" and "." not in name
    )


def _import_available_modules(modules: Sequence[str]) -> None:
    for name in modules:
        try:
            __import__(name)
        except ImportError:
            continue


def prepend_to_sys_path(folder: str) -> None:
    """Put a program's folder first on sys.path.

    A preloaded module is removed from sys.modules if the folder has its own module of that name.
    """
    sys.path.insert(0, folder)
    for name in _optional:  # a listing would let unrelated files move the addresses of objects
        path = f"{folder or '.'}/{name}"
        if posix.access(f"{path}.py", posix.F_OK) or posix.access(f"{path}/__init__.py", posix.F_OK):
            for module in [module for module in sys.modules if module.partition(".")[0] == name]:
                del sys.modules[module]
