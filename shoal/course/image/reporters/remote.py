"""Lets the tests use the objects of a submitted module, which lives in the process of worker.py.

Nothing from that process is trusted. It can return data, raise an ordinary exception, and call the functions
that the tests have passed. So it gets no more say than the result of an honest function has.
"""

import functools
import io
import json
import operator
import os
import pickle
import socket
import subprocess
import sys
import threading
from collections.abc import Callable, Generator
from contextlib import suppress
from datetime import timedelta
from multiprocessing.connection import Connection
from types import BuiltinMethodType, FunctionType, MethodType, ModuleType
from typing import Any

from . import worker
from .confinement import python_command
from .reporter import PIPE_VARIABLE

RUNNERS = ("unittest", "_pytest", "bdb")
"""Their exceptions steer a test runner, as SkipTest does."""
_FROM_TEXT = {kind.__name__: parse for kind, parse in worker.FROM_TEXT.items()}


class WorkerEnded(Exception):
    """The process of the submitted modules has ended, or has sent nonsense."""


class Worker:
    """The confined process of the submitted modules. Each thread of the tests has a connection to it."""

    def __init__(self, plan: str) -> None:
        self._control, theirs = socket.socketpair()
        with theirs:
            self._process = subprocess.Popen(  # noqa: S603 - no shell
                python_command("worker", plan, str(theirs.fileno())),
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,  # a command may look for "OK" in the output of its tests
                stderr=subprocess.DEVNULL,
                pass_fds=[theirs.fileno()],
            )
        self._thread = threading.local()
        self._stand_ins: dict[int, Any] = {}
        self._callbacks: dict[int, Callable[..., object]] = {}
        self._surroundings: object = None

    def call(self, function: Callable[..., object], /, *arguments: Any, **keywords: Any) -> Any:
        """Call a function in the worker, and return its result or raise its exception."""
        variables = {name: value for name, value in os.environ.items() if name != PIPE_VARIABLE}
        if (surroundings := (os.getcwd(), variables, list(sys.path))) != self._surroundings:
            self._surroundings = surroundings
            self.call(worker.adopt_surroundings, *surroundings)
        kind, value, changed = self._exchange(self._pickle((function, arguments, keywords)))
        while kind == "call":
            kind, value, changed = self._exchange(b"=" + self._call_back(*value))
        mutable = [each for each in (*arguments, *keywords.values()) if type(each) in (list, dict, set)]
        for argument, new in zip(mutable, changed, strict=False):
            if type(new) is type(argument):
                argument.clear()
                if isinstance(argument, list):
                    argument.extend(new)
                else:
                    argument.update(new)
        if kind == "raise":
            raise value
        return value

    def _exchange(self, request: bytes) -> tuple[str, Any, list[Any]]:
        connection = vars(self._thread).pop("connection", None)  # an interrupted call does not return it
        try:
            if connection is None:
                ours, theirs = socket.socketpair()
                with theirs:
                    socket.send_fds(self._control, [b"."], [theirs.fileno()])
                connection = Connection(ours.detach())
            connection.send_bytes(request)
            kind, value, changed, texts = json.loads(connection.recv_bytes())
            reply = kind, self._decode(value), list(map(self._decode, changed))
        except (OSError, EOFError, ValueError, TypeError, LookupError) as error:
            raise WorkerEnded(f"the submitted module has stopped answering ({error!r})") from None
        self._thread.connection = connection
        for stream, text in zip((sys.stdout, sys.stderr), texts, strict=True):
            if stream not in (sys.__stdout__, sys.__stderr__):  # the tests capture it
                stream.write(text)
        return reply

    def _call_back(self, number: int, arguments: tuple[Any, ...], keywords: dict[str, Any]) -> bytes:
        try:
            return self._pickle((self._callbacks[number](*arguments, **keywords), None))
        except Exception as error:  # noqa: BLE001 - the module may handle it
            return self._pickle((None, error))

    def _pickle(self, message: object) -> bytes:
        callbacks = self._callbacks

        class Pickler(pickle.Pickler):
            def persistent_id(self, value: Any) -> object:
                if isinstance(value, Remote):
                    return "object", value._shoal_number
                if _is_callback(value):
                    callbacks[id(value)] = value
                    return "callback", id(value)
                return None

        Pickler(file := io.BytesIO()).dump(message)
        return file.getvalue()

    def _decode(self, encoded: Any) -> Any:
        match encoded:
            case None | bool() | int() | float() | str():
                return encoded
            case ["dict", pairs]:
                return {self._decode(key): self._decode(value) for key, value in pairs}
            case ["bytes", text]:
                return bytes.fromhex(text)
            case ["timedelta", *parts]:
                return timedelta(*parts)
            case ["text", name, str(text)]:
                return _FROM_TEXT[name](text)
            case ["object", int(number)]:
                return self._stand_ins.setdefault(number, Remote(self, number))
            case ["error class", int(number), str(module), str(name), bases]:
                if number not in self._stand_ins:
                    self._stand_ins[number] = _error_class(module, name, list(map(self._decode, bases)))
                return self._stand_ins[number]
            case ["error", *parts]:
                return _error(*map(self._decode, parts))
        name, members = encoded
        return worker.COLLECTIONS[name](map(self._decode, members))


def _is_callback(value: object) -> bool:
    """Return whether a value is a function of the tests, which must run in their process."""
    if isinstance(value, MethodType | BuiltinMethodType):
        return not isinstance(value.__self__, ModuleType | type | None)
    if isinstance(value, FunctionType):
        is_library = value.__code__.co_filename.startswith((sys.prefix, sys.base_prefix, "<frozen"))
        return value.__module__ != worker.__name__ and ("<" in value.__qualname__ or not is_library)
    return callable(value) and type(value).__module__ == "unittest.mock"


def _is_ordinary_error(kind: object) -> bool:
    if not (isinstance(kind, type) and issubclass(kind, Exception)):
        return False
    return not any(base.__module__.partition(".")[0] in RUNNERS for base in kind.__mro__)


def _error_class(module: str, name: str, bases: list[Any]) -> Any:
    """Return the tests' own class of this name, or else a new one. It can neither skip a test nor exit."""
    if _is_ordinary_error(known := getattr(sys.modules.get(module), "__dict__", {}).get(name)):
        return known
    ordinary = tuple(filter(_is_ordinary_error, bases)) if module != "builtins" else ()
    return type(name, ordinary or (Exception,), {"__module__": "submission"})


def _error(kind: Any, arguments: tuple[Any, ...], fields: dict[str, Any]) -> Any:
    if not _is_ordinary_error(kind):
        raise TypeError("this is no exception")
    error = kind.__new__(kind, *arguments)
    if kind.__module__ == "builtins":  # a SyntaxError takes its text from fields
        with suppress(TypeError):
            error.__init__(*arguments)
    error.args = arguments
    vars(error).update({name: value for name, value in fields.items() if not hasattr(kind, name)})
    return error


class Remote:
    """Stands for an object in the worker."""

    __slots__ = ("_shoal_number", "_shoal_worker")
    _shoal_number: int
    _shoal_worker: Worker

    def __init__(self, owner: Worker, number: int) -> None:
        object.__setattr__(self, "_shoal_worker", owner)
        object.__setattr__(self, "_shoal_number", number)

    def __getattr__(self, name: str) -> Any:
        if name.startswith("__") and name not in ("__name__", "__qualname__", "__dict__"):
            raise AttributeError(name)
        return self._shoal_worker.call(getattr, self, name)

    def __instancecheck__(self, value: object) -> bool:
        return bool(self._shoal_worker.call(isinstance, value, self))

    def __enter__(self) -> Any:
        return self._shoal_worker.call(worker.call_method, self, "__enter__")

    def __exit__(self, kind: object, error: object, _: object) -> None:
        """Never swallow an exception, which may be a failed assertion."""
        self._shoal_worker.call(worker.call_method, self, "__exit__", kind, error, None)

    def __await__(self) -> Generator[None, None, Any]:
        yield
        return self._shoal_worker.call(worker.complete, self)


def _forward(function: Callable[..., object], remote: Remote, /, *arguments: Any, **keywords: Any) -> Any:
    return remote._shoal_worker.call(function, remote, *arguments, **keywords)


def _compare(function: Callable[..., object], remote: Remote, other: object) -> Any:
    """Compare with a value of the tests in their own process, so that no object can equal everything."""
    if isinstance(other, Remote):
        return _forward(function, remote, other)
    copy = _forward(worker.plain_copy, remote)
    return NotImplemented if isinstance(copy, Remote) else function(copy, other)


def _add_special_methods() -> None:
    builtins = (len, iter, next, reversed, bool, int, float, str, repr, format, hash, abs, setattr, delattr)
    operators = ("call", "getitem", "setitem", "delitem", "contains", "neg", "add", "mul", "truediv")
    methods = {
        **{each.__name__: functools.partial(_forward, each) for each in builtins},
        **{name: functools.partial(_forward, getattr(operator, name)) for name in operators},
        # assertAlmostEqual subtracts.
        **{
            name: functools.partial(_compare, getattr(operator, name))
            for name in ("eq", "ne", "lt", "le", "gt", "ge", "sub")
        },
    }
    for name, method in methods.items():
        setattr(Remote, f"__{name}__", _as_method(method))


def _as_method(function: Callable[..., object]) -> Callable[..., object]:
    def method(*arguments: Any, **keywords: Any) -> object:
        return function(*arguments, **keywords)

    return method


_add_special_methods()
