"""Replaces methods of classes that are written in C."""

from __future__ import annotations

import ctypes
import gc
from collections.abc import Mapping


def replace_methods(kind: type, methods: Mapping[str, object]) -> None:
    """Replace methods in the class's own table, which Python does not offer.

    The class stays as it is, for programs and C libraries compare it by identity.
    """
    (table,) = (each for each in gc.get_referents(kind.__dict__) if isinstance(each, dict))
    table.update(methods)
    ctypes.pythonapi.PyType_Modified(ctypes.py_object(kind))
