"""Draws a pair of bugs from a seed, accepts the first, and checks what passes."""

import random
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from shoal.scenario.results.failure_ids import failure_id
from shoal.scenario.results.result import Result
from tests.tools.known_truth.histories.front_ends import FRONT_ENDS, judged
from tests.tools.known_truth.histories.store import BUGS, CAN_BE_FREQUENT, Bug, Store

WITH_KEYS = ("register", "cas-register", "list-append")
"""The workloads that can have several keys. Any printed history can."""
SAME_ANSWERS = {("rollback", "stale"), ("wipe", "blank")}
"""A loss that is overwritten after one read gives the same answers as one wrong read."""


@dataclass(frozen=True)
class Case:
    seed: int
    model: str
    front_end: str
    keys: int
    clients: int
    known: Bug
    other: Bug
    is_other_first: bool

    def judge(self, bugs: Sequence[Bug], variant: str, accepted: Sequence[str] = ()) -> Result:
        store = Store(self.model, self.keys, self.clients, f"{self.seed}/{variant}")
        calls = store.play([*bugs], last_rounds=1 if self.front_end == "workload" else 12)
        return judged(self.front_end, self.model, calls, accepted)


class Trial(NamedTuple):
    """One history that was judged with an accepted bug."""

    what: str
    must_pass: bool
    result: Result

    @property
    def is_broken(self) -> bool:
        return self.result.passed != self.must_pass


def drawn(seed: int) -> Case:
    rng = random.Random(seed)
    model, front_end = [*BUGS][seed % len(BUGS)], rng.choices(FRONT_ENDS, (5, 3, 1))[0]
    keys = rng.choice((1, 2, 4)) if model in WITH_KEYS or (front_end != "workload" and model != "lock") else 1
    names = [name for name in BUGS[model] if keys > 1 or name != "other-key"]
    # Without final reads, nothing proves a loss in a model that allows lag, so it has no id to accept.
    is_provable = front_end == "workload" or model not in ("total-queue", "list-append")
    first = rng.choice([name for name in names if is_provable or name not in ("drop", "rollback", "wipe")])
    second = rng.choice([name for name in names if name != first])
    known, other = (
        Bug(name, rng.randint(1, keys), rng.choice(("read", "write", "anything"))) for name in (first, second)
    )
    known = replace(known, is_frequent=first in CAN_BE_FREQUENT and rng.random() < 0.4)
    # A frozen store can show no further bug.
    is_other_first = first == "frozen" or (second != "frozen" and rng.random() < 0.3)
    clients = rng.choice((2, 3) if model == "lock" else (1, 2, 4))
    return Case(seed, model, front_end, keys, clients, known, other, is_other_first)


def ids_of_doubts(result: Result) -> list[str]:
    """Return the ids that an undecided run offers for answers that fit both a stale read and a loss."""
    return re.findall(r"--accept (\S+@or-lost)", " ".join(result.verdict.undecided))


def trials(case: Case) -> Iterator[Trial]:
    """Yield the histories of a case, each judged with the ids that the known bug has got in another one."""
    known, other = case.known, case.other
    # A read that follows shows that the store has lost nothing.
    first = case.judge([replace(known, then="read", is_frequent=False)], "first")
    ids = [*map(failure_id, first.verdict.findings)]
    yield Trial("the bug, not accepted", False, first)
    yield Trial("the right twin", True, case.judge([], "first", ids))
    again = case.judge([known], "again", ids)
    if doubts := ids_of_doubts(again):
        again = case.judge([known], "again", [*ids, *doubts])
    yield Trial("the accepted bug", True, again)
    if (known.name, other.name) in SAME_ANSWERS and case.model.endswith("register"):
        other = replace(other, then="read")
    yield Trial("another bug", False, case.judge([other], "other", ids))
    both = [other, known] if case.is_other_first else [known, other]
    yield Trial("both bugs", False, case.judge(both, "both", ids))
