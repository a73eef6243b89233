"""Parses a history from the output of client programs, so that a client can run in a container.

A program prints one line of JSON before each request, and one after the response:

    {"begin": 1, "function": "write", "key": "x", "argument": 4, "server": "n2"}
    {"end": 1, "result": null}

``begin`` and ``end`` hold an ID (number or string) that is unique among a container's open operations. A
begin may name its ``client``; the default is the container. An end may name the ``server`` that responded,
and the ``outcome``: "ok", "failed" (it certainly had no effect) or "unknown". Without an end, as after a
crash, the outcome is unknown. Other lines are ignored. Lines are timestamped on arrival, so do not buffer
them.
"""

import re
from collections.abc import Iterable
from typing import Any

import msgspec

from shoal.judge.history import OPERATIONS_MAX, Call, History, Outcome
from shoal.system.decoding import prepared

Line = tuple[float, str, str]
"""A line of output: its time in seconds, the container's name, and the text."""
CUT_END = re.compile(r'{\s*"end"\s*:\s*(?:(-?\d{1,100})|"([^"]*)")')
"""Matches the start of an end record, which may be truncated by a limit or crash, or follow other text."""
GAPS_MAX = 5


class BadLine(ValueError):
    """A line looks like an operation record but is invalid. The message gives the error and its location."""


class _OperationBeginRecord(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    begin: int | str
    function: str
    key: int | float | str | None = ""
    argument: Any = None
    client: str = ""
    server: str = ""


class _OperationEndRecord(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    end: int | str
    result: Any = None
    outcome: Outcome = Outcome.OK
    server: str = ""


class _UnreadableOperationRecord(msgspec.Struct, frozen=True):
    """A printed line that seems to report an operation's end, but is truncated or has unknown fields."""

    number: int | str


def read_history(
    lines: Iterable[Line], *, late_s: float = 0.0, operations_max: int = OPERATIONS_MAX
) -> History:
    """Parse a history from the JSON lines that clients print. The lines must be sorted by time.

    ``late_s`` is the maximum delay between a client printing a line and Shoal timestamping it. It is
    subtracted from each operation's start time, so that the delay cannot make a correct program fail.

    If a line that reports a response is unreadable, the history is marked as incomplete, and cannot pass.
    Raises BadLine and HistoryFull.
    """
    now = 0.0
    history = History(lambda: now, operations_max=operations_max)
    calls: dict[tuple[str, int | str], Call] = {}
    gaps: dict[tuple[str, int | str], str] = {}
    for at, container, text in lines:
        match _parse_record(at, container, text):
            case _UnreadableOperationRecord(number=number) if (container, number) in calls:
                gaps[container, number] = (
                    f"{container} at {at:.2f} s: this answer cannot be read: {text[:100]}"
                )
            case _OperationBeginRecord() as begin:
                if (container, begin.begin) in gaps:  # the ID is reused, so the gap is permanent
                    history.gaps += [gaps.pop((container, begin.begin))][: GAPS_MAX - len(history.gaps)]
                now = at - late_s
                calls[container, begin.begin] = history.begin(
                    begin.client or container,
                    begin.function,
                    begin.key,
                    begin.argument,
                    server=begin.server,
                )
            case _OperationEndRecord() as end:
                now = at
                call = calls.pop((container, end.end), None)
                gaps.pop((container, end.end), None)
                if call is None:
                    raise BadLine(
                        f"{container} at {at:.2f} s: operation {end.end} ends, but it has not begun"
                    )
                _record_operation_outcome(call, end)
    history.gaps += list(gaps.values())[:GAPS_MAX]
    return history


def _parse_record(
    at: float, container: str, text: str
) -> _OperationBeginRecord | _OperationEndRecord | _UnreadableOperationRecord | None:
    """Parse a line as an operation record; return None for any other line. Raises BadLine."""
    line = text.removeprefix("\ufeff").strip()  # a program may print a file that has a BOM
    if not (line.startswith("{") and line.endswith("}")):
        cut = CUT_END.search(line)
        if cut is None:
            return None
        return _UnreadableOperationRecord(int(cut[1]) if cut[1] else cut[2])
    try:
        value = msgspec.json.decode(line)
        if {"begin", "function"} <= value.keys():
            return msgspec.convert(value, prepared(_OperationBeginRecord))
        if "end" in value and value.keys() <= {*_OperationEndRecord.__struct_fields__}:
            return msgspec.convert(value, prepared(_OperationEndRecord))
        if isinstance(value.get("end"), int | str):
            return _UnreadableOperationRecord(value["end"])
    except msgspec.MsgspecError as error:
        if '"begin"' in line or '"end"' in line:
            raise BadLine(f"{container} at {at:.2f} s: {error}, in {line[:200]}") from None
    return None


def _record_operation_outcome(call: Call, end: _OperationEndRecord) -> None:
    match end.outcome:
        case Outcome.OK:
            call.succeed(end.result, end.server)
        case Outcome.FAILED:
            call.fail()
        case Outcome.UNKNOWN:
            call.give_up()
