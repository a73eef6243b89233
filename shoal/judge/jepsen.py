"""Reads Jepsen's histories as EDN or JSON, and writes them as JSON: an array of events, or one on each line.

    {"process": 0, "type": "invoke", "f": "read", "value": null, "time": 1200000}
    {"process": 0, "type": "ok",     "f": "read", "value": 7,    "time": 1900000}

An operation ends with "ok", "fail" or "info", which means unknown. Times are nanoseconds. The order of the
events decides what is concurrent. With several keys, a value is [key, value].

Shoal adds some fields, which other tools ignore:

- "client_name" identifies the client, whose "process" number changes after each "info".
- "refused" marks a "fail" that is a regular answer, such as a compare-and-set that found another value.
- "shoal", in the first event, holds metadata about the run.
- "phase" and "node" are the workload's phase and the server. They are read only if "shoal" is present.
"""

import itertools
import json
import math
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, TypeGuard, get_args

import msgspec

from shoal.judge import edn
from shoal.judge.event_count import find_event_after
from shoal.judge.history import OPERATIONS_MAX, Operation, Outcome, Phase
from shoal.judge.transactions import answer_matches_request
from shoal.judge.values import with_distinct_booleans

OUTCOMES = {"ok": Outcome.OK, "fail": Outcome.FAILED, "info": Outcome.UNKNOWN}
TRANSACTION = "txn"
EVENTS_MAX = 4 * OPERATIONS_MAX
READS = ("read", "dequeue", "drain")
_TYPES = {outcome: name for name, outcome in OUTCOMES.items()}
_WITHOUT_ARGUMENT = (*READS, "acquire", "release")
_CONDITIONAL = ("cas", "acquire", "release")
_EDN_EVENT = re.compile(rf"#|\{{{edn.SPACE.pattern}:")
_ARRAY_ENDS = {"[": "]", "(": ")"}


class BadHistory(ValueError):
    """Raised when a Jepsen history cannot be parsed. The message gives the file and the line."""


def escape_surrogates(text: str) -> str:
    """Make a string encodable as UTF-8 by replacing lone Unicode surrogates with backslash escapes.

    Such characters can come from JSON or from file names.
    """
    return text if text.isascii() else text.encode(errors="backslashreplace").decode()


def freeze_json(value: Any) -> Any:
    """Make a JSON value hashable by converting its lists to tuples. Raises ValueError if it has a dict."""
    if isinstance(value, dict):
        raise ValueError("a value is a number, a text or a list, not an object")
    if isinstance(value, str):
        return escape_surrogates(value)
    if not isinstance(value, list | tuple):
        return value
    return tuple(item if isinstance(item, int) else freeze_json(item) for item in value)


def parse(text: str, name: str, functions: Mapping[str, str]) -> list[Operation]:
    """Parse a Jepsen history in EDN or JSON. Raises BadHistory, which cites the file ``name`` and line.

    ``functions`` maps each allowed operation, such as "read", to the form of its value: "any", "list",
    "number" or "pair". The entry "txn" instead gives the name of a transaction's write step: "w" or "append".
    """
    if (place := find_event_after(text, _first_event(text)[0], EVENTS_MAX)) is not None:
        raise _too_many_events(text, name, place)
    events = [
        (place, event) for place, event in _parse_events(text, name) if event.get("process") != "nemesis"
    ]
    has_keys = _has_key_value_pairs([event for _, event in events])
    has_note = read_run_metadata(text, name) is not None
    operations: list[Operation] = []
    running: dict[str, int] = {}
    written: set[Any] = set()
    now = -math.inf
    for number, (place, event) in enumerate(events):
        try:
            client = _process_name(event)
            time = event["time"] / 1e9 if isinstance(event.get("time"), int | float) else max(number, now)
            if not math.isfinite(time):
                raise ValueError('"time" is a number of nanoseconds')
            now = max(float(time), math.nextafter(now, math.inf))
            if event["type"] == "invoke":
                running[client] = len(operations)  # what it had begun before stays unknown
                operations.append(_parse_invocation(event, functions, has_keys, now))
                if has_note:
                    operations[-1] = _with_phase_and_server(operations[-1], event)
                _check_unique_writes(operations[-1], written)
            elif client not in running:
                raise ValueError(f"{client} ends an operation that it has not begun")
            else:
                at = running.pop(client)
                operations[at] = _parse_completion(operations[at], event, functions, has_keys, now)
        except (ValueError, RecursionError, OverflowError) as error:
            raise BadHistory(f"{name}:{_line_at(text, place)}: {error}") from None
    expanded: list[Operation] = []
    for operation in operations:
        if operation.function == "drain":
            expanded += _expand_drain_into_dequeues(operation)
        else:
            expanded.append(operation)
    return expanded


def read_run_metadata(text: str, name: str) -> Any:
    """Return the run metadata that Shoal stores in the first event of an exported Jepsen history.

    Return None if the history has no such metadata. Raises BadHistory if that event cannot be parsed.
    """
    first = next(_parse_events(text, name), None)
    return None if first is None else first[1].get("shoal")


def _with_phase_and_server(operation: Operation, event: Mapping[str, Any]) -> Operation:
    if (phase := event.get("phase", "run")) not in get_args(Phase.__value__):
        raise ValueError(f'"phase" is one of {", ".join(get_args(Phase.__value__))}')
    return replace(operation, phase=phase, server=escape_surrogates(str(event.get("node", ""))))


def _expand_drain_into_dequeues(drain: Operation) -> list[Operation]:
    return [replace(drain, function="dequeue", result=item) for item in drain.result or (None,)]


def _has_key_value_pairs(events: Sequence[Mapping[str, Any]]) -> bool:
    """Guess whether a Jepsen history covers several keys, so that each event's value is [key, value].

    Tests that use `jepsen.independent` write their histories in that form.
    """
    requests = [event for event in events if event.get("type") == "invoke"]
    empty = [event.get("value") for event in requests if event.get("f") in _WITHOUT_ARGUMENT]
    if not empty:
        return all(map(_may_be_key_value_pair, requests))
    answers = [
        event.get("value") for event in events if event.get("type") == "ok" and event.get("f") in READS
    ]
    if answers and not any(map(_is_pair, answers)):
        return False
    return any(_is_pair(value) and value[1] is None for value in empty)


def _may_be_key_value_pair(request: Mapping[str, Any]) -> bool:
    value = request.get("value")
    if not _is_pair(value) or isinstance(value[0], list):
        return False
    return isinstance(value[1], list) or request.get("f") not in ("cas", TRANSACTION, None)


def _is_pair(value: Any) -> TypeGuard[Sequence[Any]]:
    return isinstance(value, list | tuple) and len(value) == 2


def _line_at(text: str, place: int) -> int:
    return text.count("\n", 0, place) + 1


def _too_many_events(text: str, name: str, place: int) -> BadHistory:
    return BadHistory(f"{name}:{_line_at(text, place)}: a history has at most {EVENTS_MAX:,} events")


def _first_event(text: str) -> tuple[int, str]:
    """Return the offset of the first event, and the bracket that ends the array; "" if there is no array."""
    place = _skip_space(text, 0)
    if closer := _ARRAY_ENDS.get(text[place : place + 1], ""):
        place = _skip_space(text, place + 1)
    return place, closer


def _parse_events(text: str, name: str) -> Iterator[tuple[int, dict[str, Any]]]:
    """Parse a Jepsen history, and yield (character offset, event) for each event."""
    place, closer = _first_event(text)
    is_edn = bool(_EDN_EVENT.match(text, place))
    decode = edn.decode if is_edn else json.JSONDecoder().raw_decode
    for count in itertools.count():
        if place == len(text):
            if closer:
                last = _line_at(text, len(text.rstrip()))
                raise BadHistory(f"{name}:{last}: the array has no end: was the file cut off?")
            return
        if text[place] == closer and _skip_space(text, place + 1) == len(text):
            return
        try:
            event, after = decode(text, place)
        except (ValueError, RecursionError) as error:
            why = f"this is no EDN: {error}" if is_edn else "this is no JSON"
            raise BadHistory(f"{name}:{_line_at(text, getattr(error, 'pos', place))}: {why}") from None
        if not isinstance(event, dict):
            raise BadHistory(
                f"{name}:{_line_at(text, place)}: an event is an object with process, type and value"
            )
        if count >= EVENTS_MAX:
            raise _too_many_events(text, name, place)
        yield place, event
        place = _skip_space(text, after)


def _skip_space(text: str, place: int) -> int:
    space = edn.SPACE.match(text, place)
    return space.end() if space else place


def _process_name(event: Mapping[str, Any]) -> str:
    if "workload" in event and "type" not in event:
        raise ValueError("this is a file of --keep: name its folder, or the file jepsen-*.json in it")
    if event.get("type") not in ("invoke", *OUTCOMES):
        raise ValueError('"type" is invoke, ok, fail or info')
    if not isinstance(process := event.get("process"), int | str):
        raise ValueError('an event needs "process", the number of its client')
    return escape_surrogates(process) if isinstance(process, str) else f"process {process}"


def _key_and_value(event: Mapping[str, Any], *, has_keys: bool) -> tuple[Any, Any]:
    value = with_distinct_booleans(freeze_json(event.get("value")))
    if not has_keys:
        return "", value
    if not _is_pair(value):
        raise ValueError("this history has keys, so each value is [key, value]")
    return value[0], value[1]


def _parse_invocation(
    event: Mapping[str, Any], functions: Mapping[str, str], has_keys: bool, now: float
) -> Operation:
    function = event.get("f") or TRANSACTION
    if not isinstance(function, str) or function not in functions:
        raise ValueError(f'this model has no "{function}", only {", ".join(functions)}')
    key, value = _key_and_value(event, has_keys=has_keys)
    if function == TRANSACTION:
        value = _validate_transaction_steps(value, functions[function], key)
    elif functions[function] == "pair" and not _is_pair(value):
        raise ValueError(f"the value of {function} is [old, new]")
    elif functions[function] == "number" and not isinstance(value, int):
        raise ValueError(f"the value of {function} is a whole number")
    name = event.get("client_name")
    client = escape_surrogates(name) if isinstance(name, str) else _process_name(event)
    return Operation(client, function, key, None if function in READS else value, begin=now)


def _parse_completion(
    begun: Operation, event: Mapping[str, Any], functions: Mapping[str, str], has_keys: bool, now: float
) -> Operation:
    if (event.get("f") or TRANSACTION) != begun.function:
        raise ValueError(f'{begun.client} has begun "{begun.function}", not "{event.get("f")}"')
    if (outcome := OUTCOMES[event["type"]]) is Outcome.UNKNOWN:
        return begun
    if outcome is Outcome.FAILED and event.get("refused") is True and begun.function in _CONDITIONAL:
        return replace(begun, result=False, end=now, outcome=Outcome.OK)
    result = None
    if outcome is Outcome.OK and begun.function in (*READS, TRANSACTION):
        result = _key_and_value(event, has_keys=has_keys)[1]
        if begun.function == TRANSACTION:
            result = _validate_transaction_steps(result, functions[TRANSACTION], begun.key)
            if not answer_matches_request(replace(begun, result=result)):
                raise ValueError(f"{begun.client} has begun a transaction with other steps")
        elif functions[begun.function] == "list" and not isinstance(result := result or (), tuple):
            raise ValueError("this read returns a list")
    return replace(begun, result=result, end=now, outcome=outcome)


def _validate_transaction_steps(steps: Any, write: str, independent_key: Any) -> Any:
    """Validate and return the read and write steps of a transaction. Raises ValueError.

    ``independent_key`` names the sub-history in a `jepsen.independent` test. Unless it is "", each step's key
    becomes the pair (independent_key, key).
    """
    if not isinstance(steps, tuple):
        steps = (steps,)
    for step in steps:
        if not (isinstance(step, tuple) and len(step) == 3 and step[0] in ("r", write)):
            raise ValueError(f'a transaction is a list of ["r", key, value] and ["{write}", key, value]')
        if step[0] != "r" and step[2] is None:
            raise ValueError(f"null is written to key {step[1]}, but means that nothing was")
        if step[0] == "r" and write == "append" and not isinstance(step[2], tuple | None):
            raise ValueError(f"the read of key {step[1]} returns a list")
    if independent_key == "":
        return steps
    return tuple((function, (independent_key, key), value) for function, key, value in steps)


def _check_unique_writes(operation: Operation, written: set[Any]) -> None:
    if operation.function != TRANSACTION:
        return
    for function, key, value in operation.argument:
        if function != "r":
            if (key, value) in written:
                raise ValueError(f"{value} is written to key {key} again: each value must be written once")
            written.add((key, value))


def lines(operations: Iterable[Operation], note: Any = None) -> Iterator[str]:
    """Format operations as a Jepsen history in JSON, and yield its lines.

    ``note`` is metadata to store in the first event. As in Jepsen, a client gets a new "process" ID after an
    operation with an unknown outcome.
    """
    # Operations that touch in time are concurrent, so at one time all begins come before all ends.
    events: list[tuple[float, bool, dict[str, Any]]] = []
    processes: dict[str, int] = {}
    busy_until: dict[str, float] = {}
    numbers = itertools.count()
    for operation in operations:
        client, is_unknown = operation.client, operation.outcome is Outcome.UNKNOWN
        if operation.begin <= busy_until.get(client, math.inf):
            processes[client] = next(numbers)
        busy_until[client] = math.inf if is_unknown else operation.end
        end = operation.begin if operation.end == math.inf else operation.end
        for at, is_end in ((operation.begin, False), (end, True)):
            event = {"process": processes[client], **_make_event(operation, at, is_end=is_end)}
            events.append((at, is_end, event))
    events.sort(key=lambda timed: timed[:2])
    yield "["
    for index, (_, _, event) in enumerate(events):
        if index == 0 and note is not None:
            event["shoal"] = note
        comma = "," if index + 1 < len(events) else ""
        yield (
            json.dumps({"index": index, **event}, separators=(",", ":"), default=msgspec.to_builtins) + comma
        )
    yield "]"


def _make_event(operation: Operation, at: float, *, is_end: bool) -> dict[str, Any]:
    is_answer = is_end and operation.outcome is Outcome.OK
    value = (
        operation.result if is_answer and operation.function in (*READS, TRANSACTION) else operation.argument
    )
    event = {
        "type": _TYPES[operation.outcome] if is_end else "invoke",
        "f": operation.function,
        "time": round(at * 1e9),
        "value": value if operation.key == "" else (operation.key, value),
        "client_name": operation.client,
    }
    if operation.phase != "run":
        event["phase"] = operation.phase
    if operation.server:
        event["node"] = operation.server
    if is_answer and operation.function in _CONDITIONAL and operation.result is False:
        event |= {"type": "fail", "refused": True}
    return event
