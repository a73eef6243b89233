"""Reads the operations that client programs print, so that a client can run in a container.

A program prints one line of JSON before it asks, and one when it knows the answer:

    {"begin": 1, "function": "write", "key": "x", "argument": 4, "server": "n2"}
    {"end": 1, "result": null}

``begin`` and ``end`` hold a number or text that tells the operations of one container apart. A begin can also
name its ``client``; else the container is the client. An end can name the ``server`` that answered, and the
``outcome``: "ok", "failed" (it certainly did not happen) or "unknown". Without an end, as after a crash, the
outcome is unknown. All other lines are not for the judge. The time is that of the line, so do not buffer it.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Any

import msgspec

from shoal.judge.history import OPERATIONS_MAX, Call, History, Outcome

Line = tuple[float, str, str]
"""When a container printed a line, in seconds; the name of the container; the text."""
CUT_END = re.compile(r'{\s*"end"\s*:\s*(?:(-?\d{1,100})|"([^"]*)")')
"""The start of an end. A line can be cut by a limit or a crash, or follow text without a line end."""
GAPS_MAX = 5


class BadLine(ValueError):
    """A line begins like an operation, but is none. The text says what is wrong with it, and where it is."""


class _Begin(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    begin: int | str
    function: str
    key: int | float | str | None = ""
    argument: Any = None
    client: str = ""
    server: str = ""


class _End(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    end: int | str
    result: Any = None
    outcome: Outcome = Outcome.OK
    server: str = ""


class _Unreadable(msgspec.Struct, frozen=True):
    """A line that looks like an end, but is cut or has unknown fields."""

    number: int | str


def read_history(
    lines: Iterable[Line], *, late_s: float = 0.0, operations_max: int = OPERATIONS_MAX
) -> History:
    """Return the operations in what containers have printed. Lines are in the order of their times.

    In a live cluster, a line can be read some milliseconds after it was printed. ``late_s`` says how many
    seconds this can take: operations then count as begun so much earlier, and no right program is blamed.
    If the end of an open operation cannot be read, the history has a gap, and cannot pass.
    Raises BadLine and HistoryFull.
    """
    now = 0.0
    history = History(lambda: now, operations_max=operations_max)
    calls: dict[tuple[str, int | str], Call] = {}
    gaps: dict[tuple[str, int | str], str] = {}
    for at, container, text in lines:
        match _operation(at, container, text):
            case _Unreadable(number=number) if (container, number) in calls:
                gaps[container, number] = (
                    f"{container} at {at:.2f} s: this answer cannot be read: {text[:100]}"
                )
            case _Begin() as begin:
                if (container, begin.begin) in gaps:  # the number is used again: its next end is another one
                    history.gaps += [gaps.pop((container, begin.begin))][: GAPS_MAX - len(history.gaps)]
                now = at - late_s
                calls[container, begin.begin] = history.begin(
                    begin.client or container,
                    begin.function,
                    begin.key,
                    begin.argument,
                    server=begin.server,
                )
            case _End() as end:
                now = at
                call = calls.pop((container, end.end), None)
                gaps.pop((container, end.end), None)
                if call is None:
                    raise BadLine(
                        f"{container} at {at:.2f} s: operation {end.end} ends, but it has not begun"
                    )
                _finish(call, end)
    history.gaps += list(gaps.values())[:GAPS_MAX]
    return history


def _operation(at: float, container: str, text: str) -> _Begin | _End | _Unreadable | None:
    """Return what a line says of an operation; None if it is another line. Raises BadLine."""
    line = text.strip()
    if not (line.startswith("{") and line.endswith("}")):
        cut = CUT_END.search(line)
        return _Unreadable(int(cut[1]) if cut[1] else cut[2]) if cut else None
    try:
        value = msgspec.json.decode(line)
        if {"begin", "function"} <= value.keys():
            return msgspec.convert(value, _Begin)
        if "end" in value and value.keys() <= {*_End.__struct_fields__}:
            return msgspec.convert(value, _End)
        if isinstance(value.get("end"), int | str):
            return _Unreadable(value["end"])
    except msgspec.MsgspecError as error:
        if '"begin"' in line or '"end"' in line:
            raise BadLine(f"{container} at {at:.2f} s: {error}, in {line[:200]}") from None
    return None


def _finish(call: Call, end: _End) -> None:
    match end.outcome:
        case Outcome.OK:
            call.succeed(end.result, end.server)
        case Outcome.FAILED:
            call.fail()
        case Outcome.UNKNOWN:
            call.give_up()
