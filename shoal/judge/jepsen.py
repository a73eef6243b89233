"""Reads and writes histories in Jepsen's JSON form: an array of events, or one event on each line.

    {"process": 0, "type": "invoke", "f": "read", "value": null, "time": 1200000}
    {"process": 0, "type": "ok",     "f": "read", "value": 7,    "time": 1900000}

An operation ends with "ok", "fail" or "info", which means unknown. Times are nanoseconds. The order of the
events decides what is concurrent. With several keys, a value is [key, value].
"""

from __future__ import annotations

import itertools
import json
import math
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

from shoal.judge.history import OPERATIONS_MAX, Operation, Outcome
from shoal.judge.transactions import fits

OUTCOMES = {"ok": Outcome.OK, "fail": Outcome.FAILED, "info": Outcome.UNKNOWN}
TRANSACTION = "txn"
EVENTS_MAX = 4 * OPERATIONS_MAX
READS = ("read", "dequeue", "drain")
_TYPES = {outcome: name for name, outcome in OUTCOMES.items()}
_BETWEEN = re.compile(r"[\s,]*")


class BadHistory(ValueError):
    """A history cannot be read. The message names the place."""


def frozen(value: Any) -> Any:
    """Return a JSON value with tuples for its lists. Raises ValueError for an object."""
    if isinstance(value, dict):
        raise ValueError("a value is a number, a text or a list, not an object")
    if not isinstance(value, list | tuple):
        return value
    return tuple(frozen(one) if isinstance(one, list | dict) else one for one in value)


def parse(text: str, name: str, functions: Mapping[str, str]) -> list[Operation]:
    """Return the operations of a history. Raises BadHistory, with ``name`` and the line.

    ``functions`` says for each what its value is: "any", "list", "number" or "pair"; for a transaction,
    its write.
    """
    events = [*_events(text, name)]
    has_keys = _has_keys([one for _, one in events if one.get("f") in READS])
    operations: list[Operation] = []
    running: dict[str, int] = {}
    written: set[Any] = set()
    now = -math.inf
    for number, (place, event) in enumerate(events):
        try:
            if (client := _client(event)) == "nemesis":
                continue
            time = event["time"] / 1e9 if isinstance(event.get("time"), int | float) else max(number, now)
            now = max(float(time), math.nextafter(now, math.inf))
            if event["type"] == "invoke":
                running[client] = len(operations)  # what it had begun before stays unknown
                operations.append(_begun(event, functions, has_keys, now))
                _check_once(operations[-1], written)
            elif client not in running:
                raise ValueError(f"{client} ends an operation that it has not begun")
            else:
                at = running.pop(client)
                operations[at] = _ended(operations[at], event, functions, has_keys, now)
        except (ValueError, RecursionError, OverflowError) as error:
            raise BadHistory(f"{name}:{_line(text, place)}: {error}") from None
    return [each for one in operations for each in (_dequeues(one) if one.function == "drain" else (one,))]


def _dequeues(drain: Operation) -> list[Operation]:
    return [replace(drain, function="dequeue", result=item) for item in drain.result or (None,)]


def _has_keys(reads: Sequence[Mapping[str, Any]]) -> bool:
    """Return whether reads begin with [key, null], and are answered with pairs."""
    pairs = [one for one in reads if isinstance(one.get("value"), list) and len(one["value"]) == 2]
    is_answered = any(one.get("type") == "ok" for one in reads)
    asks = any(one.get("type") == "invoke" and one["value"][1] is None for one in pairs)
    return asks and is_answered == any(one.get("type") == "ok" for one in pairs)


def _line(text: str, place: int) -> int:
    return text.count("\n", 0, place) + 1


def _events(text: str, name: str) -> Iterator[tuple[int, dict[str, Any]]]:
    """Yield each event with its place in the text."""
    decoder, place, end = json.JSONDecoder(), len(text) - len(text.lstrip()), len(text.rstrip())
    if text.startswith("[", place):
        if not text.endswith("]", 0, end):
            raise BadHistory(f"{name}:{_line(text, end)}: the array has no end: was the file cut off?")
        place, end = place + 1, end - 1
    for count in itertools.count():
        if (place := _BETWEEN.match(text, place).end()) >= end:  # type: ignore[union-attr]
            return
        try:
            event, after = decoder.raw_decode(text, place)
        except (ValueError, RecursionError) as error:
            why = "this is EDN: convert it to JSON" if text.startswith("{:", place) else "this is no JSON"
            raise BadHistory(f"{name}:{_line(text, getattr(error, 'pos', place))}: {why}") from None
        if not isinstance(event, dict):
            raise BadHistory(
                f"{name}:{_line(text, place)}: an event is an object with process, type and value"
            )
        if count >= EVENTS_MAX:
            raise BadHistory(f"{name}:{_line(text, place)}: a history has at most {EVENTS_MAX:,} events")
        yield place, event
        place = after


def _client(event: Mapping[str, Any]) -> str:
    if "workload" in event and "type" not in event:
        raise ValueError("this is a file of --keep: name its folder, or the file jepsen-*.json in it")
    if event.get("type") not in ("invoke", *OUTCOMES):
        raise ValueError('"type" is invoke, ok, fail or info')
    if not isinstance(process := event.get("process"), int | str):
        raise ValueError('an event needs "process", the number of its client')
    return process if isinstance(process, str) else f"process {process}"


def _value(event: Mapping[str, Any], *, has_keys: bool) -> tuple[Any, Any]:
    value = frozen(event.get("value"))
    if has_keys and not (isinstance(value, tuple) and len(value) == 2):
        raise ValueError("this history has keys, so each value is [key, value]")
    return value if has_keys else ("", value)


def _begun(event: Mapping[str, Any], functions: Mapping[str, str], has_keys: bool, now: float) -> Operation:
    function = event.get("f") or TRANSACTION
    if not isinstance(function, str) or function not in functions:
        raise ValueError(f'this model has no "{function}", only {", ".join(functions)}')
    key, value = _value(event, has_keys=has_keys)
    if function == TRANSACTION:
        _check_steps(value, functions[function])
    elif functions[function] == "pair" and not (isinstance(value, tuple) and len(value) == 2):
        raise ValueError(f"the value of {function} is [old, new]")
    elif functions[function] == "number" and not isinstance(value, int):
        raise ValueError(f"the value of {function} is a whole number")
    return Operation(_client(event), function, key, None if function in READS else value, begin=now)


def _ended(
    begun: Operation, event: Mapping[str, Any], functions: Mapping[str, str], has_keys: bool, now: float
) -> Operation:
    if (event.get("f") or TRANSACTION) != begun.function:
        raise ValueError(f'{begun.client} has begun "{begun.function}", not "{event.get("f")}"')
    if (outcome := OUTCOMES[event["type"]]) is Outcome.UNKNOWN:
        return begun
    result = None
    if outcome is Outcome.OK and begun.function in (*READS, TRANSACTION):
        result = _value(event, has_keys=has_keys)[1]
        if begun.function == TRANSACTION:
            _check_steps(result, functions[TRANSACTION])
            if not fits(replace(begun, result=result)):
                raise ValueError(f"{begun.client} has begun a transaction with other steps")
        elif functions[begun.function] == "list" and not isinstance(result := result or (), tuple):
            raise ValueError("this read returns a list")
    return replace(begun, result=result, end=now, outcome=outcome)


def _check_steps(steps: Any, write: str) -> None:
    for step in steps if isinstance(steps, tuple) else (None,):
        if not (isinstance(step, tuple) and len(step) == 3 and step[0] in ("r", write)):
            raise ValueError(f'a transaction is a list of ["r", key, value] and ["{write}", key, value]')
        if step[0] != "r" and step[2] is None:
            raise ValueError(f"null is written to key {step[1]}, but means that nothing was")
        if step[0] == "r" and write == "append" and not isinstance(step[2], tuple | None):
            raise ValueError(f"the read of key {step[1]} returns a list")


def _check_once(operation: Operation, written: set[Any]) -> None:
    for function, key, value in operation.argument if operation.function == TRANSACTION else ():
        if function != "r":
            if (key, value) in written:
                raise ValueError(f"{value} is written to key {key} again: each value must be written once")
            written.add((key, value))


def lines(operations: Iterable[Operation]) -> Iterator[str]:
    """Yield the lines of a history. After an unknown outcome, a client gets a new number, as in Jepsen."""
    events: list[tuple[float, int, dict[str, Any]]] = []
    processes: dict[str, int] = {}
    numbers = itertools.count()
    for one in operations:
        process = processes[one.client] if one.client in processes else next(numbers)
        processes[one.client] = process
        is_read = one.outcome is Outcome.OK and one.function in (*READS, TRANSACTION)
        ends = (
            _TYPES[one.outcome],
            one.begin if one.end == math.inf else one.end,
            one.result if is_read else one.argument,
        )
        for kind, at, value in (("invoke", one.begin, one.argument), ends):
            event = {"process": process, "type": kind, "f": one.function, "time": round(at * 1e9)}
            events.append((at, len(events), event | {"value": value if one.key == "" else (one.key, value)}))
        if one.outcome is Outcome.UNKNOWN:
            del processes[one.client]
    yield "["
    for index, (_, _, event) in enumerate(sorted(events)):
        yield json.dumps({"index": index, **event}, separators=(",", ":")) + "," * (index + 1 < len(events))
    yield "]"
