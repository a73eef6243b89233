"""Sends a program's simulated system calls to the simulator, and applies the responses.

Calls that need no response, such as most sends, are queued. They go out with the next blocking call, such as
["wait", 7.5]. The response carries the virtual time and the events for the program's sockets.

Calls are JSON, because the simulator must not trust the program. Responses use marshal, which is faster.
"""

from __future__ import annotations

import binascii
import gc
import json
import marshal
import os
from collections.abc import Callable
from typing import Any

from . import full_disk, unsent_output

READABLE, WRITABLE, FINISHED, ENDED = 1, 2, 4, 8
"""Readiness bits. FINISHED: EOF was received. ENDED: writing is shut down, or the connection has failed."""

ANSWER_BYTES_MAX = 1 << 19
DATA_BYTES_MAX = 32_768
"""The maximum payload of one call."""
PENDING_CALLS_MAX = 200
PENDING_BYTES_MAX = 60_000
KILLED_CODE = 137


class CachedIoChannelState:
    """A program's local copy of the simulator's state for one socket, standard input or DNS lookup."""

    __slots__ = ("data", "has_more", "number", "ready", "room")

    def __init__(self, number: int, ready: int = 0) -> None:
        self.number = number
        """Identifies the channel in calls."""
        self.ready = ready
        """The readiness bits."""
        self.data: Any = None
        """Received data that is still unread: bytes, or a list of datagrams with their senders."""
        self.has_more = 0
        """The simulation's own READABLE and FINISHED bits: it holds more data, or has seen EOF."""
        self.room = 0
        """Free bytes in the send buffer. The program can send that many without waiting for a response."""
        channels[number] = self

    def mark_consumed(self) -> None:
        """Note that the program has read all buffered data, and tell the simulator that it may send more."""
        self.data = None
        self.ready = self.ready & ~READABLE | self.has_more
        queue_syscall(f'["taken",{self.number}]')


class _Clock:
    """The virtual time that this program sees, in seconds, as the simulator last reported it."""

    def __init__(self) -> None:
        self.now = 0.0
        """Monotonic time since the start of the simulation."""
        self.wall = 0.0
        """Wall-clock time since the epoch."""
        self.alarm: float | None = None
        """When SIGALRM is due, on the monotonic clock."""


Clock = _Clock()
"""The program's clock. It is an instance, since writing to a class attribute clears Python's type caches."""
connection = -1
"""The descriptor of the socket to the simulation; below 0 while no program runs."""
channels: dict[int, CachedIoChannelState] = {}
signals: list[int] = []
"""Signals that have arrived and are not handled yet."""
settle: Callable[[], bool] = lambda: False  # noqa: E731 - durability.py replaces it
"""A hook that updates files before time advances. Returns whether that took a call to the simulation."""
_pending: list[str] = []
_pending_bytes = 0
_answer = bytearray(ANSWER_BYTES_MAX)
_view = memoryview(_answer)
_read_into, _write, _exit = os.readv, os.write, os._exit


def encode_base64(data: bytes) -> str:
    """Encode bytes as base64 text, for a JSON message to the simulator."""
    return binascii.b2a_base64(data, newline=False).decode()


def encode_path(path: str) -> str:
    """Encode a path for a JSON message to the simulator, as Latin-1, since its bytes need not be UTF-8."""
    return os.fsencode(path).decode("latin-1")


def queue_syscall(call: str, size: int = 0) -> None:
    """Queue a JSON-encoded system call that needs no response, to go out with the next blocking call.

    A full queue is sent at once. ``size`` is the number of data bytes that the call carries.
    """
    global _pending_bytes
    _pending.append(call)
    _pending_bytes += size
    if len(_pending) > PENDING_CALLS_MAX or _pending_bytes > PENDING_BYTES_MAX:
        send_syscall_and_wait("nothing")


def send_syscall_and_wait(name: str, *arguments: object) -> Any:
    """Make a blocking call to the simulation, and return its result. Raises OSError if the call fails."""
    return _send_syscall_and_read_response(json.dumps((name, *arguments)))


def wait(until: float | None) -> None:
    """Block the whole program until the simulator has an event for it, or until the time ``until``.

    This may return early, so callers must check their condition again.
    """
    if settle():
        return  # the response may have carried events
    _send_syscall_and_read_response('["wait",null]' if until is None else f'["wait",{until!r}]')


def exit_program(code: int) -> None:
    """Report the exit code. The simulation then kills this process, so the call does not return."""
    settle()
    send_syscall_and_wait("exit", code)


def _send_syscall_and_read_response(call: str) -> Any:
    global _pending_bytes
    gc_was_enabled = gc.isenabled()
    gc.disable()  # a collection could close a socket, which would nest a call in this one
    if full_disk.error_number and (refused := full_disk.pop_failed_write_count()):
        _pending.append(f'["writes_refused",{refused}]')
    _write(connection, f"[[{','.join(_pending)}],{call}]".encode())
    _pending.clear()
    unsent_output.clear()
    _pending_bytes = 0
    size = _read_into(connection, [_answer])
    if not size:
        _exit(KILLED_CODE)
    error, result, Clock.now, Clock.wall, events, arrived, disk_error = marshal.loads(_view[:size])
    for number, ready, room, data in events:
        channel = channels.get(number)
        if channel is None:
            continue
        channel.room = room
        channel.has_more = ready & (READABLE | FINISHED)
        if data:
            channel.data = data if channel.data is None else channel.data + data
        channel.ready = ready if channel.data is None else ready | READABLE
    if arrived:
        signals.extend(arrived)
    if disk_error != full_disk.error_number:
        full_disk.set_write_error(disk_error)
    if gc_was_enabled:
        gc.enable()
    if error:
        raise OSError(error, os.strerror(error))
    return result
