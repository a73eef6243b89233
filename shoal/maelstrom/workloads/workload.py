"""What all workloads share: requests, how an answer is read, and what the judge says.

next_request --> client --> node --> read_answer --> history --> judge --> findings
     ^                                    |
     '------------ follow_up -------------'
"""

from __future__ import annotations

import random
from collections.abc import Callable, Hashable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from shoal.judge.history import Operation, Outcome
from shoal.judge.verdict import Verdict
from shoal.maelstrom.messages import Body, Malformed

TIMEOUT_S = 5.0
"""How long a client waits for an answer."""
SHOWN_MAX = 5
"""How many values a finding names."""


@dataclass(frozen=True, slots=True)
class Options:
    """The options of a run that workloads use."""

    nodes: tuple[str, ...]
    concurrency: int
    """How many clients there are."""
    topology: str = "grid"
    latency_s: float = 0.0
    """The mean latency of the network."""
    key_count: int | None = None
    """How many keys are in use at the same time."""
    max_txn_length: int = 4
    """The most operations of a transaction."""
    max_writes_per_key: int = 16
    consistency_models: tuple[str, ...] = ("strict-serializable",)


def nothing(body: Body) -> None:
    """Read nothing from an answer that only says "ok"."""


@dataclass(frozen=True, slots=True)
class Request:
    """One request, and what the judge has to know of it."""

    function: str
    """What the history calls it."""
    body: Body
    key: Hashable = ""
    argument: Any = None
    read_answer: Callable[[Body], Any] = nothing
    """Takes from the answer what the history keeps. Raises Malformed."""
    timeout_s: float = TIMEOUT_S
    refusals: Mapping[int, Any] = field(default_factory=dict)
    """Errors that are answers, too: what the history keeps, by the error's code."""

    @property
    def answer_type(self) -> str:
        """The type of the right answer."""
        return f"{self.body['type']}_ok"


@dataclass(frozen=True, slots=True, repr=False)
class Judgement(Verdict):
    """The verdict on a workload, and its figures."""

    figures: Mapping[str, str] = field(default_factory=dict)
    """Remarkable numbers, by what they measure."""
    measures: Mapping[str, float] = field(default_factory=dict)
    """Those for which a lab can set a limit."""


class Workload:
    """The base of all workloads. One object serves one run."""

    has_last_requests = False
    """Whether clients ask once more at the end, when all faults are over."""

    def __init__(self, options: Options, rng: random.Random) -> None:
        self.options = options
        self.rng = rng

    def preparation(self) -> Request | None:
        """Return what each node is asked once after ``init``, before anything else."""
        return None

    def next_request(self, client: str) -> Request:
        """Choose what a client asks next."""
        raise NotImplementedError

    def follow_up(self, client: str, request: Request, answer: Any) -> Request | None:
        """Return what the client asks at once after this answer."""
        return None

    def last_request(self, client: str) -> Request | None:
        """Return what a client asks at the end; None if it knows all."""
        return None

    def judge(self, operations: Sequence[Operation]) -> Judgement:
        """Judge all operations of a run."""
        raise NotImplementedError


def field_of(body: Body, name: str, kind: type | tuple[type, ...] = object) -> Any:
    """Return a field of an answer. Raises Malformed if it is missing, or of another type."""
    if name not in body:
        raise Malformed(f'the answer {body.get("type")} has no "{name}": {short(body)}')
    value = body[name]
    if not isinstance(value, kind) or (isinstance(value, bool) and kind is int):
        raise Malformed(f'"{name}" of the answer {body.get("type")} has the wrong type: {short(value)}')
    return value


def answered(operations: Sequence[Operation], function: str) -> list[Operation]:
    """Return the operations of this kind that were answered."""
    return [one for one in operations if one.function == function and one.outcome is Outcome.OK]


def unjudged(operations: Sequence[Operation], *functions: str) -> tuple[str, ...]:
    """Return why nothing is decided if no operation of one of these kinds was answered.

    Without any operation, the run is a script, which has checks of its own.
    """
    missing = [name for name in functions if operations and not answered(operations, name)]
    return tuple(f'no "{name}" has succeeded, so there is nothing to judge' for name in missing[:1])


def perhaps(operations: Sequence[Operation], function: str) -> list[Operation]:
    """Return the operations of this kind of which nobody knows whether they happened."""
    return [one for one in operations if one.function == function and one.outcome is Outcome.UNKNOWN]


def short(value: object) -> str:
    """Return a value as text of limited length."""
    text = repr(value)
    return text if len(text) <= 100 else f"{text[:97]}..."


def listed(values: Sequence[object]) -> str:
    """Return the first values as text, and how many more there are."""
    rest = len(values) - SHOWN_MAX
    text = ", ".join(short(value) for value in values[:SHOWN_MAX])
    return f"{text} and {rest} more" if rest > 0 else text


def moment(seconds: float) -> str:
    """Return a time of the run as text."""
    return f"{seconds:.2f} s"
