"""Imports common modules once, before programs are forked, so that each program starts faster.

A program sees such a module only once it has imported it. Otherwise a forgotten import would go unnoticed.
"""

from __future__ import annotations

import builtins
import copy
import posix
import sys
from collections.abc import Sequence
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

NEEDED = ("asyncio", "concurrent.futures", "logging", "queue")
"""The shim itself relies on these, so they stay visible."""

_hidden: dict[str, ModuleType] = {}
"""The modules that are imported only to save time, until the program imports them."""
_imports: dict[str, list[tuple[str, Sequence[str], int]]] = {}
"""For each of them: the name, fromlist and level of each import that it has made."""


def import_needed_modules() -> None:
    """Import asyncio, logging and other basic modules."""
    _import_available_modules(NEEDED)


def install(modules: Sequence[str]) -> None:
    """Import ``modules``, skipping any that are missing, and hide them. Call this after all other imports."""
    before, real_import = set(sys.modules), builtins.__import__

    def recording_import(
        name: str, globals: Any = None, locals: Any = None, fromlist: Any = (), level: int = 0
    ) -> ModuleType:
        module = real_import(name, globals, locals, fromlist, level)
        if globals and "__name__" in globals:
            _imports.setdefault(globals["__name__"], []).append((name, fromlist, level))
        return module

    builtins.__import__ = recording_import
    try:
        _import_available_modules(modules)
    finally:
        builtins.__import__ = real_import
    for name, module in list(sys.modules.items()):
        spec = getattr(module, "__spec__", None)
        if name not in before and name[0] != "_" and spec is not None and spec.name == name:
            _hidden[name] = module
    for name in _hidden:
        parent, _, attribute = name.rpartition(".")
        if parent and getattr(sys.modules[parent], attribute, None) is _hidden[name]:
            delattr(sys.modules[parent], attribute)
    for name in _hidden:
        del sys.modules[name]
    sys.meta_path.insert(0, _HiddenModuleFinder)


def _import_available_modules(modules: Sequence[str]) -> None:
    for name in modules:
        try:
            __import__(name)
        except ImportError:
            continue


class _HiddenModuleFinder:
    """An import hook that finds the hidden modules."""

    @staticmethod
    def find_spec(fullname: str, path: Sequence[str] | None, target: Any = None) -> ModuleSpec | None:
        module = _hidden.get(fullname)
        if module is None or module.__spec__ is None:
            return None
        spec = copy.copy(module.__spec__)
        spec.loader = _HiddenModuleLoader(module.__spec__)  # type: ignore[assignment]
        return spec


class _HiddenModuleLoader:
    """Hands out a hidden module. In place of running its code again, it only repeats its imports."""

    def __init__(self, spec: ModuleSpec) -> None:
        self._spec = spec

    def __getattr__(self, name: str) -> Any:
        return getattr(self._spec.loader, name)

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        return _hidden.pop(spec.name)

    def exec_module(self, module: ModuleType) -> None:
        module.__spec__ = self._spec
        for name, fromlist, level in _imports.get(self._spec.name, ()):
            __import__(name, vars(module), None, fromlist, level)


def prepend_to_sys_path(folder: str) -> None:
    """Put a program's folder first on sys.path.

    A hidden module is forgotten if the folder has its own module of that name.
    """
    sys.path.insert(0, folder)
    for name in [name for name in _hidden if "." not in name]:
        path = f"{folder or '.'}/{name}"  # a listing would let unrelated files move the addresses of objects
        if posix.access(f"{path}.py", posix.F_OK) or posix.access(f"{path}/__init__.py", posix.F_OK):
            for module in [module for module in _hidden if module.partition(".")[0] == name]:
                del _hidden[module]
