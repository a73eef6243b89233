"""Defines the base class of Maelstrom workloads, their requests and verdicts, and response parsing.

A client gets a request from the workload, sends it to a node, and records the parsed response in the history.
The workload can react with a follow-up request. At the end of the run, it judges the history.
"""

import random
from collections.abc import Callable, Hashable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from shoal.course.maelstrom.messages import Body, MalformedMessage
from shoal.judge.by_model.table import judge
from shoal.judge.by_model.terms import JudgeOptions
from shoal.judge.history import Operation
from shoal.judge.values import short_repr
from shoal.judge.verdict import Verdict

TIMEOUT_S = 5.0
"""The default timeout of a client's request."""
LAST_READ = "last read"


@dataclass(frozen=True, slots=True)
class Options:
    """The options of a run that workloads use."""

    nodes: tuple[str, ...]
    concurrency: int
    """The number of clients."""
    topology: str = "grid"
    latency_s: float = 0.0
    """The mean latency of the network."""
    key_count: int | None = None
    """How many keys are in use at the same time."""
    max_txn_length: int = 4
    """The most operations in one transaction."""
    max_writes_per_key: int = 16
    consistency_models: tuple[str, ...] = ("strict-serializable",)


def ignore_response_body(body: Body) -> None:
    """Do nothing. This is the default response parser, for requests whose response carries no result."""


@dataclass(frozen=True, slots=True)
class Request:
    """A request for a client to send, with the details needed to record the operation in the history."""

    function: str
    """The operation's name in the history."""
    body: Body
    key: Hashable = ""
    argument: Any = None
    read_answer: Callable[[Body], Any] = ignore_response_body
    """Extracts the operation's result from the response's body. Raises MalformedMessage."""
    timeout_s: float = TIMEOUT_S
    refusals: Mapping[int, Any] = field(default_factory=dict)
    """Error codes that count as a successful operation, each with the result to record."""

    @property
    def answer_type(self) -> str:
        """The message type of a successful response."""
        return f"{self.body['type']}_ok"


@dataclass(frozen=True, slots=True, repr=False)
class VerdictWithStatistics(Verdict):
    """The verdict on a workload, with its statistics."""

    figures: Mapping[str, str] = field(default_factory=dict)
    """Statistics for the report, as text, by label."""
    measures: Mapping[str, float] = field(default_factory=dict)
    """Numeric statistics, on which a lab can set limits."""


class Workload:
    """The base class of Maelstrom workloads, which generate client requests and judge the history.

    Each run creates its own instance.
    """

    has_last_requests = False
    """Whether clients make final reads after all faults are healed."""
    model = ""
    """The name of the model by which the history is judged (judge/by_model/table.py), or ""."""

    def __init__(self, options: Options, rng: random.Random) -> None:
        self.options = options
        self.rng = rng

    @classmethod
    def make_judge_options(cls, options: Options) -> JudgeOptions:
        """Return the options for judging this workload, which say what consistency the nodes must provide."""
        return JudgeOptions(is_eventual=cls.has_last_requests)

    def setup_request(self) -> Request | None:
        """Return the setup request that each node gets right after ``init``, if there is one."""
        return None

    def next_request(self, client: str) -> Request:
        """Return the client's next request."""
        raise NotImplementedError

    def request_for(self, body: Body) -> Request:
        """Return the request for the body of a `send` step. Raises ValueError."""
        raise ValueError(f"this workload cannot send {short_repr(body)}")

    def follow_up_request(self, client: str, request: Request, answer: Any) -> Request | None:
        """Handle a response, and return the request that the client sends right after it, if any."""
        return None

    def begin_final_reads(self) -> None:
        """Prepare for the reads that check the nodes' state after all faults have healed.

        A run can make several rounds of such reads, and calls this method before each round.
        """

    def next_final_read(self, client: str) -> Request | None:
        """Return the client's next request in the final reads, or None when it is done."""
        return None

    def judge_history(self, operations: Sequence[Operation]) -> VerdictWithStatistics:
        """Judge all operations of a run."""
        judged = judge(self.model, mark_final_reads(operations), self.make_judge_options(self.options))
        return VerdictWithStatistics(judged.verdict.findings, judged.verdict.undecided, judged.figures)


def require_response_field(body: Body, name: str, kind: type | tuple[type, ...] = object) -> Any:
    """Return a field of a response. Raises MalformedMessage if it is missing, or not of type ``kind``."""
    if name not in body:
        raise MalformedMessage(f'the answer {body.get("type")} has no "{name}": {short_repr(body)}')
    value = body[name]
    if not isinstance(value, kind) or (isinstance(value, bool) and kind not in (bool, object)):
        raise MalformedMessage(
            f'"{name}" of the answer {body.get("type")} has the wrong type: {short_repr(value)}'
        )
    return value


def mark_final_reads(operations: Sequence[Operation]) -> list[Operation]:
    """Convert the reads made at the end of a run to the representation that shoal.judge expects.

    Each "last read" operation becomes a "read" with ``phase="final"``. Other operations are unchanged.
    """
    return [
        replace(operation, function="read", phase="final") if operation.function == LAST_READ else operation
        for operation in operations
    ]
