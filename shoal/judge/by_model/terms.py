"""Defines the options and the result types of the functions that judge a history."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

import msgspec

from shoal.judge.history import Operation
from shoal.judge.isolation.levels import Isolation
from shoal.judge.verdict import Finding, Verdict

type Operations = Sequence[Operation]


class JudgeOptions(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True, forbid_unknown_fields=True):
    """The guarantees that a system claims, and the step limit of the judge's search."""

    isolation: tuple[str, ...] = ("serializable",)
    """The isolation levels that the system claims for its transactions."""
    initial: Any = None
    """The value of a register before the first write."""
    is_eventual: bool = False
    """Whether reads of a set or counter may be stale. The final read of every replica must still be right."""
    may_differ: bool = False
    """It is enough if the final read of one replica has all writes."""
    steps_max: int | None = None
    """The step limit of the search for a linearization; None for the model's default."""


class FinalState(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The condition of the system under test during the final reads, such as which containers were down.

    The final reads were repeated until they had returned nothing new for ``settle_s`` seconds.
    """

    settle_s: float
    down: tuple[str, ...] = ()
    """The containers that do not run any more."""
    unsettled: str = ""
    """Why the final reads may not show what the system keeps, such as two leaders."""
    said: dict[str, str] = {}
    """For each container, the output of its last final read that did not succeed."""
    is_intact: bool = False
    """Whether it is known that nothing kept the replicas apart: no fault was left, and every server ran."""


class MissingWrites(NamedTuple):
    """The confirmed writes that are missing from the result of a read.

    Sometimes only their ``number`` is known, as with a counter. The tuple ``writes`` is then empty.
    """

    number: int
    writes: tuple[Operation, ...] = ()
    doubt: str = ""
    """Why writes may be lost even if ``number`` is 0."""


class ModelVerdict(NamedTuple):
    """The verdict on a history, with a summary and details such as lost writes and isolation anomalies."""

    verdict: Verdict
    sentence: str = ""
    """The verdict in one sentence. A model can leave it out where a finding or a reason says all."""
    isolation: Isolation | None = None
    lost: MissingWrites | None = None
    """The confirmed writes that are lost; None if the final reads cannot decide that."""
    doubled: int = 0
    """How many values one read has returned more than once."""
    headlines: tuple[Finding, ...] = ()
    """The first finding of each check, in one line."""
    figures: Mapping[str, str] = {}

    def __bool__(self) -> bool:
        return bool(self.verdict)  # as a tuple, it would pass every `assert`

    def require(self) -> None:
        """Raise AssertionError if the history is wrong, and Undecided if that cannot be told."""
        __tracebackhide__ = True
        self.verdict.require()


class WorkloadModelJudge(NamedTuple):
    """The functions and properties with which the histories of one model, such as "set", are judged."""

    of_history: Callable[[Operations, JudgeOptions], ModelVerdict]
    functions: Mapping[str, str]
    """The form of each function's value in a file, as jepsen.parse takes it; empty if it has no files."""
    missing: Callable[[Operations, Operation], MissingWrites] | None = None
    """Returns the confirmed writes that are missing, given the operations on a key and its final read."""
    shows_markers: Callable[[Operations, Operation, Operation], bool] | None = None
    """Returns whether a replica has the marker writes, given these and its reads before and after them."""
    has_lists: bool = False
    """Whether a read returns all values that were written."""
    has_order: bool = False
    """Whether all replicas must have these values in the same order."""
    has_initial: bool = False
    index_missing: Callable[[Operations], Callable[[Operation], MissingWrites]] | None = None
    """Takes the place of ``missing`` if the operations on other keys matter. It gets the whole history."""
    explain_missing: Callable[[Operations, Operation, Operation], str] | None = None
    """Tells why a write should be in the final read that lacks it, given the history, if time does not."""
    converges: bool = False
    """Whether the replicas may differ during the run, and promise only to agree at its end."""
