"""Runs submitted modules in a confined process, and answers the calls of their stand-ins in the tests.

Requests are pickled. Replies are JSON, because a submitted module controls this process.
"""

import asyncio
import importlib
import importlib.util
import io
import json
import os
import pickle
import runpy
import socket
import sys
import threading
from collections.abc import Awaitable, Callable
from contextlib import suppress
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from fractions import Fraction
from functools import partial
from multiprocessing.connection import Connection
from pathlib import PosixPath
from types import ModuleType
from typing import Any
from uuid import UUID

from .confinement import confine
from .reporter import PLACE_FIELD, place_of

COLLECTIONS = {kind.__name__: kind for kind in (list, tuple, set, frozenset)}
FROM_TEXT: dict[type, Callable[[str], object]] = {
    **{kind: kind for kind in (complex, Decimal, Fraction, PosixPath, UUID)},
    **{kind: kind.fromisoformat for kind in (date, datetime, time)},
}
"""The types that are copied as their text, and what reads that text."""
_objects: dict[int, object] = {}
"""The objects for which the tests have a stand-in, by their ids."""
_thread = threading.local()
_output = io.StringIO(), io.StringIO()


def main() -> None:
    """Serve each thread of the tests on its own connection. The arguments are the plan, and a socket."""
    confine(sys.argv[1])
    control = socket.socket(fileno=int(sys.argv[2]))
    sys.stdout, sys.stderr = _output
    # The first is served by the main thread, in which a module can handle signals.
    first = Connection(socket.recv_fds(control, 1, 1)[1][0])
    threading.Thread(target=_accept, args=(control,)).start()
    _serve(first)


def _accept(control: socket.socket) -> None:
    while descriptors := socket.recv_fds(control, 1, 1)[1]:
        threading.Thread(target=_serve, args=(Connection(descriptors[0]),), daemon=True).start()
    os._exit(0)


def _serve(connection: Connection) -> None:
    _thread.connection = connection
    with suppress(EOFError):
        while True:
            _answer(connection.recv_bytes())


def _answer(request: bytes) -> None:
    changed: list[object] = []
    try:
        function, arguments, keywords = _Unpickler(io.BytesIO(request)).load()
        mutable = [each for each in (*arguments, *keywords.values()) if type(each) in (list, dict, set)]
        before = list(map(encode, mutable))
        try:
            reply = ["return", encode(function(*arguments, **keywords))]
        finally:
            after = map(encode, mutable)
            changed = [None if old == new else new for old, new in zip(before, after, strict=True)]
    except BaseException as error:  # noqa: BLE001 - the tests get it
        reply = ["raise", encode(error)]
    _send(*reply, changed=changed)


def _send(kind: object, value: object, *, changed: list[object]) -> None:
    texts = [stream.getvalue() for stream in _output]
    for stream in _output:
        stream.seek(0)
        stream.truncate()
    _thread.connection.send_bytes(json.dumps([kind, value, changed, texts]).encode())


def _call_back(number: int, /, *arguments: object, **keywords: object) -> object:
    """Call a function that the tests have passed, and answer their requests until it has ended."""
    _send("call", encode((number, arguments, keywords)), changed=[])
    while not (message := _thread.connection.recv_bytes()).startswith(b"="):
        _answer(message)
    result, error = _Unpickler(io.BytesIO(message[1:])).load()
    if error is not None:
        raise error
    return result


class _Unpickler(pickle.Unpickler):
    def persistent_load(self, reference: tuple[str, int]) -> object:
        kind, number = reference
        return _objects[number] if kind == "object" else partial(_call_back, number)


def encode(value: Any) -> object:
    """Return plain data as JSON, and a reference for any other object."""
    kind = type(value)
    if value is None or kind in (bool, int, float, str):
        return value
    if kind in COLLECTIONS.values():
        return [kind.__name__, list(map(encode, value))]
    if kind is dict:
        return ["dict", [[encode(key), encode(inner)] for key, inner in value.items()]]
    if kind is bytes:
        return ["bytes", value.hex()]
    if kind is timedelta:
        return ["timedelta", value.days, value.seconds, value.microseconds]
    if kind in FROM_TEXT:
        return ["text", kind.__name__, str(value)]
    if isinstance(value, BaseException):
        fields = {name: field for name, field in vars(value).items() if not name.startswith("_")}
        fields.setdefault(PLACE_FIELD, place_of(value))
        return ["error", encode(kind), encode(value.args), encode(fields)]
    _objects[id(value)] = value
    if isinstance(value, type) and issubclass(value, BaseException):
        bases = [encode(base) for base in value.__bases__ if issubclass(base, BaseException)]
        return ["error class", id(value), value.__module__, value.__name__, bases]
    return ["object", id(value)]


def load_module(name: str, file: str) -> ModuleType:
    """Import a submitted file under the name that the tests have given it."""
    with suppress(ImportError, ValueError):
        found = importlib.util.find_spec(name)
        if found and found.origin and os.path.abspath(found.origin) == file:
            return importlib.import_module(name)
    spec = importlib.util.spec_from_file_location(name, file)
    assert spec is not None, "a module's name ends with .py"
    assert spec.loader is not None
    sys.modules.setdefault(name, module := importlib.util.module_from_spec(spec))
    spec.loader.exec_module(module)
    return module


def run_as_main(file: str, arguments: list[str]) -> ModuleType:
    """Run a submitted file as a program, and return a module with its names."""
    sys.argv[:] = arguments
    module = ModuleType("submission")
    vars(module).update(runpy.run_path(file, run_name="__main__"))
    return module


def adopt_surroundings(folder: str, variables: dict[str, str], path: list[str]) -> None:
    """Take the working folder, the environment and the module path of the tests."""
    os.chdir(folder)
    os.environ.clear()
    os.environ.update(variables)
    sys.path[:] = path


def plain_copy(value: Any) -> object:
    """Return an instance of a subclass, such as a named tuple, as plain data; any other object as it is."""
    kinds: tuple[type, ...] = (*COLLECTIONS.values(), dict, int, float, bytes)
    for kind in kinds:
        if isinstance(value, kind):
            return kind(value)
    return "".join(value) if isinstance(value, str) else value


def call_method(value: object, name: str, *arguments: object) -> object:
    """Call a special method, such as __enter__."""
    return getattr(value, name)(*arguments)


def complete(awaitable: Awaitable[object]) -> object:
    """Wait for a coroutine, in an event loop that lasts as long as this thread."""
    if not hasattr(_thread, "loop"):
        _thread.loop = asyncio.new_event_loop()
    return _thread.loop.run_until_complete(awaitable)
