"""Patches a module lazily, on import, so that programs that do not import it pay nothing."""

from __future__ import annotations

import sys
from collections.abc import Callable, Sequence
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

_patches: dict[str, Callable[[Any], None]] = {}


class _PatchingLoader:
    """Wraps a module's loader, to call the module's registered patch function right after the import."""

    def __init__(self, spec: ModuleSpec) -> None:
        self._spec = spec
        self._real: Any = spec.loader

    def __getattr__(self, name: str) -> Any:
        return getattr(self._real, name)

    def exec_module(self, module: ModuleType) -> None:
        self._spec.loader = module.__loader__ = self._real
        self._real.exec_module(module)
        _patches[self._spec.name](module)


class _PatchingFinder:
    """An import hook that makes each module with a registered patch function get patched on import."""

    @staticmethod
    def find_spec(fullname: str, path: Sequence[str] | None, target: Any = None) -> ModuleSpec | None:
        if fullname in _patches:
            for finder in sys.meta_path:
                if (
                    finder is not _PatchingFinder
                    and (spec := finder.find_spec(fullname, path, target)) is not None
                ):
                    spec.loader = _PatchingLoader(spec)  # type: ignore[assignment]
                    return spec
        return None


def patch_after_import(name: str, patch: Callable[[Any], None]) -> None:
    """Call ``patch`` with the module ``name`` once it is imported, or now if it already is."""
    if not _patches:
        sys.meta_path.insert(0, _PatchingFinder)
    _patches[name] = patch
    if name in sys.modules:
        patch(sys.modules[name])
