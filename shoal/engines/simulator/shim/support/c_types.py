"""Patches methods of classes that are implemented in C."""

from __future__ import annotations

import ctypes
import gc
from collections.abc import Mapping


def replace_methods(kind: type, methods: Mapping[str, object]) -> None:
    """Replace methods directly in the type's dict, which Python normally keeps read-only.

    A subclass would not do, because programs and C libraries compare the class by identity.
    """
    (table,) = (referent for referent in gc.get_referents(kind.__dict__) if isinstance(referent, dict))
    table.update(methods)
    ctypes.pythonapi.PyType_Modified(ctypes.py_object(kind))
