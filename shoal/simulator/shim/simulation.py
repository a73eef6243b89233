"""Calls the simulation, as other programs call the kernel.

    ["wait", 7.5]                  the last call of a message; the program stands still until the answer comes
    ["send", 1024, "aGk="] ...     the calls before it, which need no answer, travel with it

The answer says what time it is, and what has come for the program's sockets. A call is JSON, because the
simulation must not trust the program. The answer is marshalled, which is faster.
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
"""What an open file is ready for. FINISHED: no more data come. ENDED: it takes no more, or has failed."""

ANSWER_BYTES_MAX = 1 << 19
DATA_BYTES_MAX = 32_768
"""What one call carries at most."""
PENDING_CALLS_MAX = 200
PENDING_BYTES_MAX = 60_000
KILLED_CODE = 137


class ChannelState:
    """What the program knows of something that the simulation keeps: a socket, its input, a question."""

    __slots__ = ("data", "has_more", "number", "ready", "room")

    def __init__(self, number: int, ready: int = 0) -> None:
        self.number = number
        """Names it in calls."""
        self.ready = ready
        """READABLE, WRITABLE and ENDED."""
        self.data: Any = None
        """What has come, and is not read yet: bytes, or a list of datagrams with their senders."""
        self.has_more = 0
        """READABLE and FINISHED, if the simulation keeps more for it or the end has come."""
        self.room = 0
        """How many bytes it can send without asking."""
        channels[number] = self

    def taken(self) -> None:
        """The program has read all that has come: more can follow."""
        self.data = None
        self.ready = self.ready & ~READABLE | self.has_more
        queue_call(f'["taken",{self.number}]')


class Clock:
    """The time of the container's host, in seconds, as the last answer has told it."""

    now = 0.0
    """Since the start of the simulation."""
    wall = 0.0
    """Since 1970."""
    alarm: float | None = None
    """When the signal ALRM comes."""


connection = -1
"""The descriptor of the socket to the simulation; below 0 while no program runs."""
channels: dict[int, ChannelState] = {}
signals: list[int] = []
"""Signals that have come, and are not handled yet."""
settle: Callable[[], bool] = lambda: False  # noqa: E731 - durability.py replaces it
"""Brings files up to date before time goes on. Returns whether that took a call."""
_pending: list[str] = []
_pending_bytes = 0
_answer = bytearray(ANSWER_BYTES_MAX)
_view = memoryview(_answer)
_read_into, _write, _exit = os.readv, os.write, os._exit


def encoded(data: bytes) -> str:
    """Write bytes as base64, for a call."""
    return binascii.b2a_base64(data, newline=False).decode()


def queue_call(call: str, size: int = 0) -> None:
    """Add a call, as JSON, that needs no answer. ``size`` is that of its data, in bytes."""
    global _pending_bytes
    _pending.append(call)
    _pending_bytes += size
    if len(_pending) > PENDING_CALLS_MAX or _pending_bytes > PENDING_BYTES_MAX:
        ask("nothing")


def ask(name: str, *arguments: object) -> Any:
    """Make a call, and return its result. Raises OSError with the number that the simulation gives."""
    return _exchange(json.dumps((name, *arguments)))


def wait(until: float | None) -> None:
    """Block until there is an event, or until this time. It can return earlier."""
    if settle():
        return  # the answer may have brought events
    _exchange('["wait",null]' if until is None else f'["wait",{until!r}]')


def end(code: int) -> None:
    """End the program. The simulation kills this process when it hears it."""
    settle()
    ask("exit", code)


def _exchange(call: str) -> Any:
    global _pending_bytes
    gc_was_enabled = gc.isenabled()
    gc.disable()  # it can close sockets, and that would be a call within this one
    if full_disk.is_full and (refused := full_disk.take_refused()):
        _pending.append(f'["writes_refused",{refused}]')
    _write(connection, f"[[{','.join(_pending)}],{call}]".encode())
    _pending.clear()
    unsent_output.clear()
    _pending_bytes = 0
    size = _read_into(connection, [_answer])
    if not size:
        _exit(KILLED_CODE)
    error, result, Clock.now, Clock.wall, events, arrived, is_disk_full = marshal.loads(_view[:size])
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
    if is_disk_full is not full_disk.is_full:
        full_disk.change(is_disk_full)
    if gc_was_enabled:
        gc.enable()
    if error:
        raise OSError(error, os.strerror(error))
    return result
