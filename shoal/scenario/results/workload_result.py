"""Defines the result of a workload: its operations, what was lost, and the times without a success."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from typing import Any, Literal, TypeAlias

import msgspec

from shoal.judge import Operation, Outcome, Verdict

Kind: TypeAlias = Literal["write", "read"]
Phase: TypeAlias = Literal["first", "run", "final"]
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
    """What a read returned. A result has only the size of a set."""
    began: float
    ended: float
    """When the response arrived, or the client stopped waiting; ``began`` if that is not known."""
    outcome: Literal["ok", "failed", "unknown"]
    said: str = ""
    """The output of a command that was not confirmed, or why it has none."""
    phase: Phase = "run"
    """The first read comes before the clients start, and the final reads after all faults."""
    is_lost: bool = False
    """It is a confirmed write that the final reads lack."""
    container: str = ""
    """Where its command ran."""
    is_unreadable: bool = False
    """Its command exited with 0, and printed neither a response nor an error message."""

    @property
    def value(self) -> Any:
        """The value that it writes. The argument of a compare-and-set has the old value first."""
        return self.argument[-1] if isinstance(self.argument, tuple) else self.argument

    def judged(self) -> Operation:
        """Return it as the judge takes it."""
        end = math.inf if self.outcome == "unknown" else self.ended
        outcome, result = Outcome(self.outcome), self.result
        return Operation(self.client, self.function, "", self.argument, result, self.began, end, outcome)


class Silence(msgspec.Struct, frozen=True, kw_only=True):
    """A time in which clients tried to write, or to read, and none succeeded."""

    kind: Kind
    began: float
    ended: float


class Risk(msgspec.Struct, frozen=True, kw_only=True):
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
    """How many of them the final reads lack; None if that is not known."""
    doubled: int = 0
    """How many values a read of a set has returned more than once."""
    operations: tuple[OperationResult, ...] = ()
    outages: tuple[Silence, ...] = ()
    risks: tuple[Risk, ...] = ()
    notes: tuple[str, ...] = ()
    """What limits the figures, without changing the verdict."""

    def __repr__(self) -> str:
        return f"<{self.name}, {self.verdict.word}: {self.sentence}>"

    def as_json(self) -> dict[str, Any]:
        """Return the fields of `--json`."""
        plain = msgspec.to_builtins(msgspec.structs.replace(self, verdict=Verdict()))
        return {**plain, **self.verdict.as_json()}


def silences(operations: Sequence[OperationResult], every_s: float = 0.0) -> Iterator[Silence]:
    """Yield the times without a successful write, and without a successful read.

    Such a time begins only once a client tries, and is longer than two pauses of ``every_s``.
    """
    for kind in KINDS:
        some = [one for one in operations if one.kind == kind and one.phase == "run"]
        some.sort(key=lambda one: one.ended)
        succeeded, tried = -math.inf, math.inf
        for one in some:
            tried = min(tried, one.began)
            if one.outcome == "ok" or one is some[-1]:
                if one.ended - (began := max(succeeded, tried)) >= max(SILENCE_S, 2 * every_s):
                    yield Silence(kind=kind, began=began, ended=one.ended)
                succeeded, tried = one.ended, math.inf


def with_silences(sentence: str, outages: Sequence[Silence]) -> str:
    """Append the longest time without a write, and the longest without a read, to a sentence."""
    for kind in KINDS:
        if longest := max((one.ended - one.began for one in outages if one.kind == kind), default=0.0):
            sentence += f"; no {kind} succeeded for {longest:.{0 if longest >= 10 else 1}f} s"
    return sentence
