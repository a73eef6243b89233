"""Installs all of the shim's patches to the standard library's low-level modules, in dependency order.

Python replacements of C functions are wrapped in staticmethod. Otherwise a replacement that is stored in a
class, as time.localtime is in logging.Formatter.converter, would become a method and be passed ``self``.
"""

from __future__ import annotations

import _socket as real
import errno
import sys
import types
from typing import Any

from .threads import locks, scheduler

scheduler.install()  # first: the modules below create their locks on import
locks.install()

import _thread  # noqa: E402
import os  # noqa: E402
import time  # noqa: E402
from functools import partial  # noqa: E402

from .clocks import accounting, clock  # noqa: E402
from .files import directories, durability, file_locks, file_status, file_times, file_writes, special_files  # noqa: E402
from .libraries import refused_modules, semaphores, sqlite, synced_in_c  # noqa: E402
from .link import full_disk  # noqa: E402
from .network import base_socket, names, sockets  # noqa: E402
from .process import debugger, processes, randomness  # noqa: E402
from .virtual_fds import descriptors, epoll, kernel_pipes, polling  # noqa: E402

INTERFACES = ("lo", "eth0")


def _if_nametoindex(name: str) -> int:
    """Replace socket.if_nametoindex. A program sees only the interfaces "lo" and "eth0"."""
    if name not in INTERFACES:
        raise OSError(errno.ENODEV, "no interface with this name")
    return INTERFACES.index(name) + 1


def _if_indextoname(number: int) -> str:
    """Replace socket.if_indextoname. A program sees only the interfaces "lo" and "eth0"."""
    if not 1 <= number <= len(INTERFACES):
        raise OSError(errno.ENXIO, os.strerror(errno.ENXIO))
    return INTERFACES[number - 1]


def _build_socket_module() -> types.ModuleType:
    """Build the replacement for the _socket module. Constants and pure functions are the real ones."""
    made = types.ModuleType("_socket")
    pure = ("inet_", "hto", "nto", "getserv", "getproto", "CMSG")
    for name, value in vars(real).items():
        is_constant = not name.startswith("_") and not callable(value)
        if is_constant or name in ("error", "gaierror", "herror", "timeout", "CAPI") or name.startswith(pure):
            setattr(made, name, value)
    for name in ("AF_VSOCK", "IPPROTO_UDPLITE"):
        vars(made).pop(name, None)  # programs then fall back to something else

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
        "gethostbyname": names.resolve_host,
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


def _build_select_module() -> types.ModuleType:
    """Build the replacement for the select module."""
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


def _make_functions_static(module: types.ModuleType) -> None:
    """Wrap the shim's replacement functions in ``module`` with staticmethod.

    Like the C functions that they replace, they then get no ``self`` when they are stored in a class.
    """
    static: Any = staticmethod if sys.version_info >= (3, 10) else partial  # callable only since 3.10
    for name, value in list(vars(module).items()):
        if isinstance(value, types.FunctionType) and value.__module__.startswith(f"{__package__}."):
            setattr(module, name, static(value))


def _update_os_supports_sets() -> None:
    """Add the patched functions to os.supports_dir_fd and the related sets, which shutil checks."""
    for functions in (os.supports_dir_fd, os.supports_fd, os.supports_follow_symlinks):
        functions.update([getattr(os, function.__name__) for function in functions])


def install() -> None:
    """Install all of the shim's patches. Call this before importing modules such as threading or socket."""
    refused_modules.install()
    clock.install()
    full_disk.install()
    file_writes.install()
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
    sys.modules["_socket"] = _build_socket_module()
    sys.modules["select"] = _build_select_module()
    randomness.install()
    for module in (sys.modules["_socket"], sys.modules["select"], _thread, time, os):
        _make_functions_static(module)
    _update_os_supports_sets()
    locks.patch_queue_and_event()
    from .virtual_fds import selector

    selector.install()
    clock.install_datetime()
    from .process import signals

    signals.install()
    debugger.install()
    try:
        from .network import tls
    except ImportError:  # a Python without OpenSSL
        return
    tls.install()
