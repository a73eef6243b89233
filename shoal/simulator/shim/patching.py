"""Replaces the modules of Python under the standard library, in the order in which they need each other.

What replaces a function in C must not become a method where a class keeps it: logging.Formatter.converter is
time.localtime. A function in Python would get the instance there, so each is made a static method.
"""

from __future__ import annotations

import _socket as real
import errno
import sys
import types
from typing import Any

from . import locks, threads

threads.install()  # first of all: the modules below take their locks when they are imported
locks.install()

import _thread  # noqa: E402
import os  # noqa: E402
import time  # noqa: E402
from functools import partial  # noqa: E402

from . import (  # noqa: E402
    accounting,
    base_socket,
    clock,
    debugger,
    descriptors,
    directories,
    durability,
    epoll,
    file_locks,
    file_status,
    file_times,
    full_disk,
    kernel_pipes,
    names,
    polling,
    processes,
    randomness,
    refused_modules,
    semaphores,
    sockets,
    special_files,
    sqlite,
    synced_in_c,
)

INTERFACES = ("lo", "eth0")


def _if_nametoindex(name: str) -> int:
    """See socket.if_nametoindex."""
    if name not in INTERFACES:
        raise OSError(errno.ENODEV, "no interface with this name")
    return INTERFACES.index(name) + 1


def _if_indextoname(number: int) -> str:
    """See socket.if_indextoname."""
    if not 1 <= number <= len(INTERFACES):
        raise OSError(errno.ENXIO, os.strerror(errno.ENXIO))
    return INTERFACES[number - 1]


def _socket_module() -> types.ModuleType:
    """Make the module that stands for _socket: constants and pure functions are the real ones."""
    made = types.ModuleType("_socket")
    pure = ("inet_", "hto", "nto", "getserv", "getproto", "CMSG")
    for name, value in vars(real).items():
        is_constant = not name.startswith("_") and not callable(value)
        if is_constant or name in ("error", "gaierror", "herror", "timeout", "CAPI") or name.startswith(pure):
            setattr(made, name, value)
    for name in ("AF_VSOCK", "IPPROTO_UDPLITE"):
        vars(made).pop(name, None)  # programs then look for another way by themselves

    def set_default_timeout(timeout: float | None) -> None:
        if timeout is not None and timeout < 0:
            raise ValueError("Timeout value out of range")
        base_socket.BaseSocket.default_timeout = None if timeout is None else float(timeout)

    replaced = {
        "socket": sockets.Socket,
        "SocketType": sockets.Socket,
        "socketpair": sockets.socketpair,
        "getaddrinfo": names.getaddrinfo,
        "getnameinfo": names.getnameinfo,
        "gethostbyaddr": names.gethostbyaddr,
        "gethostbyname": names.numeric,
        "gethostbyname_ex": names.gethostbyname_ex,
        "gethostname": names.gethostname,
        "getdefaulttimeout": lambda: base_socket.BaseSocket.default_timeout,
        "setdefaulttimeout": set_default_timeout,
        "has_ipv6": False,
        "close": os.close,
        "dup": os.dup,
        "if_nameindex": lambda: list(enumerate(INTERFACES, 1)),
        "if_nametoindex": _if_nametoindex,
        "if_indextoname": _if_indextoname,
    }
    for name, value in replaced.items():
        setattr(made, name, value)
    return made


def _select_module() -> types.ModuleType:
    """Make the module that stands for select."""
    made = types.ModuleType("select")
    replaced = {
        "select": polling.select,
        "poll": polling.Poll,
        "epoll": epoll.Epoll,
        "error": OSError,
        "PIPE_BUF": 4096,
        **{name: value for name, value in vars(polling).items() if name.startswith("POLL")},
        **epoll.CONSTANTS,
    }
    for name, value in replaced.items():
        setattr(made, name, value)
    return made


def _static(module: types.ModuleType) -> None:
    """Make static methods of the functions that this package has put into a module."""
    static: Any = staticmethod if sys.version_info >= (3, 10) else partial  # which can be called there
    for name, value in list(vars(module).items()):
        if isinstance(value, types.FunctionType) and value.__module__.startswith(f"{__package__}."):
            setattr(module, name, static(value))


def _update_supports() -> None:
    """Tell that the new functions of os take what the old ones took: shutil asks for that."""
    for functions in (os.supports_dir_fd, os.supports_fd, os.supports_follow_symlinks):
        functions.update([getattr(os, function.__name__) for function in functions])


def install() -> None:
    """Replace all of them. Only modules that Python itself needs may be imported before."""
    refused_modules.install()
    clock.install()
    full_disk.install()
    descriptors.install()
    directories.install()
    file_times.install()
    file_status.install()
    file_locks.install()
    kernel_pipes.install()
    durability.install()
    special_files.install()
    synced_in_c.install()
    sqlite.install()
    semaphores.install()
    processes.install()
    accounting.install()
    sys.modules["_socket"] = _socket_module()
    sys.modules["select"] = _select_module()
    randomness.install()
    for module in (sys.modules["_socket"], sys.modules["select"], _thread, time, os):
        _static(module)
    _update_supports()
    locks.install_polls()
    from . import selector

    selector.install()
    clock.install_datetime()
    from . import signals

    signals.install()
    debugger.install()
    try:
        from . import tls
    except ImportError:  # a Python without OpenSSL
        return
    tls.install()
