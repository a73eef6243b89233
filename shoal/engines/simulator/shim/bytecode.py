"""Compiles a user's program once for all its runs, since its read-only folder cannot hold a __pycache__.

A jailed process compiles the files and sends the bytecode to the simulator, which passes it to each run. The
bytecode has the form of checked hash-based pycs (PEP 552), so Python ignores it if the source has changed.
"""

from __future__ import annotations

import binascii
import json
import marshal
import os
import posix
import sys
import warnings
from importlib.machinery import SourceFileLoader
from importlib.util import MAGIC_NUMBER, cache_from_source, source_hash
from types import CodeType
from typing import NoReturn

from .link.simulation import encode_base64

BYTES_MAX = 1 << 17
"""The limit on the bytecode of one program. Each run compiles the files that do not fit."""
CHECKED_HASH = b"\3\0\0\0"
MAIN = "__main__"
"""The key of the main program. An import of its file must not find it, because its annotations differ."""

_pycs: dict[str, str] = {}
"""The contents in base64, by the path at which Python looks for them, or by MAIN."""


def compile_main_module(source: str | bytes, name: str) -> CodeType:
    """Return the code object of a program's main file, using precompiled bytecode if that matches.

    Annotations may name what is defined later, as in Python 3.14. An older Python gets PEP 563 for that.
    """
    if MAIN in _pycs and isinstance(source, bytes):
        pyc, header = binascii.a2b_base64(_pycs[MAIN]), _pyc_header(source)
        if pyc.startswith(header):
            return marshal.loads(pyc[len(header) :])  # type: ignore[no-any-return]
    return compile(source, name, "exec", dont_inherit=sys.version_info >= (3, 14))


def _pyc_header(source: bytes) -> bytes:
    return MAGIC_NUMBER + CHECKED_HASH + source_hash(source)


def compile_program_and_exit(program: str, connection: int) -> NoReturn:
    """Compile a program and the modules that it uses from its folder, then exit the process.

    The bytecode is sent to the simulator as JSON, through the descriptor ``connection``.
    """
    warnings.simplefilter("error")
    folder, paths, size = os.path.dirname(program), [program], 0
    for path in paths:
        try:
            with open(path, "rb") as file:
                source = file.read(BYTES_MAX + 1)
            is_main = path == program
            code = (
                compile_main_module(source, path)
                if is_main
                else compile(source, path, "exec", dont_inherit=True)
            )
            pyc = _pyc_header(source) + marshal.dumps(code)
        except (OSError, SyntaxError, ValueError, RecursionError, MemoryError):
            continue  # each run compiles it, and shows the error or the warning
        if (size := size + len(path) + len(pyc)) > BYTES_MAX:
            break
        _pycs[MAIN if is_main else cache_from_source(path)] = encode_base64(pyc)
        named = (f"{folder}/{name}.py" for name in code.co_names)
        paths += [other for other in named if other not in paths and os.path.isfile(other)]
    posix.write(connection, json.dumps(_pycs).encode())
    posix._exit(0)


def use_precompiled_bytecode(pycs: dict[str, str]) -> None:
    """Patch the import system to load bytecode from ``pycs``, which maps .pyc paths to base64 contents."""
    read = SourceFileLoader.get_data

    def get_data(loader: SourceFileLoader, path: str) -> bytes:
        return binascii.a2b_base64(pycs[path]) if path in pycs else read(loader, path)

    _pycs.update(pycs)
    SourceFileLoader.get_data = get_data  # type: ignore[assignment,method-assign]
