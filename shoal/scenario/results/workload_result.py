"""Defines the result of a workload: its operations, its lost writes, and its periods of unavailability."""

import math
from collections.abc import Iterator, Sequence
from typing import Any, Literal, NamedTuple

import msgspec

from shoal.judge import Finding, Isolation, Operation, Outcome, Verdict
from shoal.judge.by_model.databases import level_forbids_anomaly
from shoal.judge.history import Phase
from shoal.judge.isolation.anomalies import (
    Anomaly,
    ExplainedDependency,
    describe_client_and_time,
    describe_transaction_steps,
)
from shoal.scenario.results.stores import StoreResult

type Kind = Literal["write", "read"]
KINDS: tuple[Kind, ...] = ("write", "read")
SILENCE_S = 1.0
"""A shorter time without a success is not reported."""


class OperationResult(msgspec.Struct, frozen=True, kw_only=True):
    """One operation of one client. Times are seconds since the timeline began."""

    client: str
    function: str
    kind: Kind
    argument: Any = None
    result: Any = None
    """The value that a read returned. For a list of values, the final result keeps only the size here."""
    began: float
    ended: float
    """When the response arrived, or the client stopped waiting; ``began`` if that is not known."""
    outcome: Literal["ok", "failed", "unknown"]
    said: str = ""
    """The output of a command that was not confirmed, or why it has none."""
    phase: Phase = "run"
    """The first read comes before the clients start, and the final reads after all faults. Markers, and
    the reads after them, come last."""
    is_lost: bool = False
    """Whether it is a confirmed write that is missing from the final reads."""
    container: str = ""
    """Where its command ran."""
    is_unreadable: bool = False
    """Its command exited with 0, and printed neither a response nor an error message."""
    key: Any = None
    values: tuple[Any, ...] | None = None
    """The whole result, where ``result`` has its size. `--json` leaves it out."""
    server: str = ""
    """For the judge: ``target``, or the server that has answered a ready client about a register."""
    target: str = ""
    """The server that the client has asked last, if `to` is a list."""
    due: float | None = None
    """When the client wanted to send it, if `rate` has set a time. The judge uses only ``began``."""
    wait_s: float = 0.0
    """How much of its duration was Shoal's own delay. A wait for a free client is not."""
    is_refused: bool = False
    """Whether it has failed because its condition was false, as a compare-and-set can. That is an answer."""
    is_standby: bool = False
    """Whether it has only shown that the client's own container is a follower. That is no load."""

    @property
    def route(self) -> str:
        """The name of the route on which it has reached the system."""
        return self.target or self.container

    @property
    def has_values(self) -> bool:
        """Whether this operation is a read that returned a list of values."""
        return self.argument is None and isinstance(self.result, tuple)

    @property
    def value(self) -> Any:
        """The value that the operation writes. For a compare-and-set, this is the new value."""
        return self.argument[-1] if isinstance(self.argument, tuple) else self.argument

    def to_judge_operation(self) -> Operation:
        """Convert this result into the Operation type of the judge."""
        end = math.inf if self.outcome == "unknown" else self.ended
        result = self.result if self.values is None else self.values
        outcome, key = Outcome(self.outcome), "" if self.key is None else self.key
        return Operation(
            self.client,
            self.function,
            key,
            self.argument,
            result,
            self.began,
            end,
            outcome,
            self.server,
            self.phase,
        )


class UnsentOperation(msgspec.Struct, frozen=True):
    """An operation that `rate` has asked for, and for which no client was free in time."""

    due: float
    ended: float
    """When its timeout was over."""
    wait_s: float = 0.0
    """How much of that time was Shoal's own delay."""


class UnavailabilityPeriod(msgspec.Struct, frozen=True, kw_only=True):
    """A time in which clients tried to write, or to read, and none succeeded."""

    kind: Kind
    began: float
    ended: float
    is_slow: bool = False
    """Whether all operations in the period succeeded slowly, so that it is no outage."""


class ShownTransaction(NamedTuple):
    """A transaction of an anomaly, in words."""

    client_and_time: str
    steps: tuple[str, ...]


class AnomalyResult(msgspec.Struct, frozen=True, kw_only=True):
    """One example of a transaction isolation anomaly, with the transactions involved, for the report."""

    name: str
    sentence: str
    is_forbidden: bool
    """Whether the isolation level that the system claims forbids this anomaly."""
    transactions: tuple[ShownTransaction, ...]
    """T1, T2 and so on."""
    links: tuple[ExplainedDependency, ...]
    """For a cycle, from each transaction to the next."""

    @classmethod
    def of(cls, anomaly: Anomaly, levels: Sequence[str]) -> AnomalyResult:
        """Convert an isolation anomaly into its report form, noting whether any of ``levels`` forbids it."""
        return cls(
            name=anomaly.name,
            sentence=anomaly.sentence,
            is_forbidden=any(level_forbids_anomaly(name, anomaly.name) for name in levels),
            transactions=tuple(
                ShownTransaction(
                    describe_client_and_time(operation), tuple(describe_transaction_steps(operation))
                )
                for operation in anomaly.operations
            ),
            links=anomaly.links,
        )


class UnwrittenValue(msgspec.Struct, frozen=True, kw_only=True):
    """A value that a ready client has got in a complete reply, although no client had sent it."""

    client: str
    key: int | None
    shown: str
    """The value for a message: quoted unless it is a number, and shortened."""
    is_number: bool
    began: float
    ended: float
    """The times of the operation, which may have failed afterwards."""
    server: str = ""
    lacks: str = ""
    """The place at which the reply should have had a value. Then ``shown`` is the whole reply."""

    def to_finding(self) -> Finding:
        """Return the finding, with one of the judge's kinds."""
        who, preposition = (
            (f"{self.server} answered", "for") if self.server else (f"{self.client} read", "from")
        )
        place = "" if self.key is None else f" {preposition} key {self.key}"
        problem = f"which has no value at {self.lacks}" if self.lacks else "which nobody wrote"
        sentence = f"{who} {self.shown}{place} at {self.ended:.2f} s, {problem}"
        return Finding("value from nowhere" if self.is_number else "malformed answer", sentence, self.ended)


class MissedRecovery(NamedTuple):
    """The finding of the rule `recovery`, as it is stored with a history."""

    sentence: str
    at: float


class WorkloadVerdictInputs(msgspec.Struct, frozen=True, kw_only=True):
    """The settings and circumstances that `shoal judge` needs to judge a workload's operations again."""

    containers: tuple[str, ...]
    isolation: str
    every_s: float
    settle_s: float
    stopped: str
    has_leftovers: bool
    """The stored name of ``cannot_be_judged``. It also covers stray output of a client."""
    has_final_reads: bool
    down: tuple[str, ...]
    unsettled: str
    may_differ: bool = False
    not_recovered: tuple[MissedRecovery, ...] = ()
    is_intact: bool = False
    is_excused: bool = False
    """Whether a problem of Shoal or of the machine can explain the workload's findings."""
    unwritten_values: tuple[UnwrittenValue, ...] = ()
    """Those that are findings beside the judge's."""


class WriteCountsAroundFault(msgspec.Struct, frozen=True, kw_only=True):
    """How many writes were confirmed before, during and after the fault of one step."""

    step: int
    before: int
    during: int
    after: int

    def __str__(self) -> str:
        return f"confirmed writes: {self.before:,} before, {self.during:,} during, {self.after:,} after"


class WorkloadResult(msgspec.Struct, frozen=True, kw_only=True):
    """What the clients of one workload did, and what that says about the system."""

    name: str
    model: str
    sentence: str
    """The verdict in one sentence: "37 of 412 confirmed writes were lost; no write succeeded for 11 s"."""
    verdict: Verdict
    began: float
    ended: float
    """When the clients stopped. The final reads come later."""
    confirmed: int
    """The number of confirmed writes."""
    lost: int | None
    """How many confirmed writes are missing from the final reads; None if that is not known."""
    doubled: int = 0
    """How many values a read of a set has returned more than once."""
    operations: tuple[OperationResult, ...] = ()
    outages: tuple[UnavailabilityPeriod, ...] = ()
    risks: tuple[WriteCountsAroundFault, ...] = ()
    notes: tuple[str, ...] = ()
    """Remarks on the figures that do not change the verdict."""
    anomalies: tuple[AnomalyResult, ...] = ()
    allows: tuple[str, ...] = ()
    """The strongest levels of isolation that the transactions have."""
    basis: WorkloadVerdictInputs | None = None
    store: StoreResult | None = None
    """The servers behind a ready client."""
    traffic: int | None = None
    """Its position in `traffic`, from 0; None for a history that a program has printed."""
    targets: tuple[str, ...] = ()
    """The servers of `to`."""
    unsent: tuple[UnsentOperation, ...] = ()
    overhead_s: float | None = None
    """How much of each duration can be the start of a command, or the relay through the client's host. It is
    measured for a workload that has `rate` or `latency`."""

    def __repr__(self) -> str:
        return f"<{self.name}, {self.verdict.word}: {self.sentence}>"

    def as_json(self) -> dict[str, Any]:
        """Return the workload's result as the dict that the `--json` option prints."""
        short = (
            msgspec.structs.replace(
                operation,
                due=None if operation.due is None else round(operation.due, 6),
                began=round(operation.began, 6),
                ended=round(operation.ended, 6),
                values=None,
            )
            for operation in self.operations
        )
        plain = msgspec.to_builtins(msgspec.structs.replace(self, verdict=Verdict(), operations=(*short,)))
        return {**plain, **self.verdict.as_json()}


def with_isolation_anomalies(
    result: WorkloadResult, found: Isolation | None, levels: Sequence[str]
) -> WorkloadResult:
    """Add the judge's transaction anomalies to a result. ``levels`` are the claimed isolation levels."""
    if found is None:
        return result
    anomalies = tuple(AnomalyResult.of(anomaly, levels) for anomaly in found.shown(*levels))
    return msgspec.structs.replace(result, anomalies=anomalies, allows=found.strongest)


def periods_without_success(
    operations: Sequence[OperationResult], every_s: float = 0.0
) -> Iterator[UnavailabilityPeriod]:
    """Yield the periods in which no write succeeded, and the periods in which no read succeeded.

    A period begins only once a client tries. It must last at least a second, and at least twice ``every_s``,
    the interval between a client's operations.
    """
    for kind in KINDS:
        of_kind = [
            operation for operation in operations if operation.kind == kind and operation.phase == "run"
        ]
        of_kind.sort(key=lambda operation: operation.ended)
        succeeded, tried, is_slow = -math.inf, math.inf, True
        for operation in of_kind:
            tried, is_slow = min(tried, operation.began), is_slow and operation.outcome == "ok"
            if operation.outcome == "ok" or operation is of_kind[-1]:
                if operation.ended - (began := max(succeeded, tried)) >= max(SILENCE_S, 2 * every_s):
                    yield UnavailabilityPeriod(
                        kind=kind, began=round(began, 6), ended=round(operation.ended, 6), is_slow=is_slow
                    )
                succeeded, tried, is_slow = operation.ended, math.inf, True


def append_longest_outages(sentence: str, outages: Sequence[UnavailabilityPeriod]) -> str:
    """Append the longest periods without a successful write, and without a successful read, to a sentence.

    A period in which operations were merely slow is mentioned only if there was no period of failures.
    """
    for kind in KINDS:
        periods = (
            (not outage.is_slow, outage.ended - outage.began) for outage in outages if outage.kind == kind
        )
        is_outage, longest = max(periods, default=(False, 0.0))
        if longest:
            what = f"no {kind} succeeded for" if is_outage else f"{kind}s were slow: an answer took"
            sentence += f"; {what} {longest:.{0 if longest >= 10 else 1}f} s"
    return sentence
