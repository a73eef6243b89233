"""Bugs that people write into distributed programs, planted into right ones.

A bug is a piece of a program's text, and what stands in its place. So the wrong program differs from the
right one in this piece only.
"""

import shutil
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path

from tests.tools.programs_under_test.faults import crash, cut, fail, freeze, lose, skew, slow
from tests.tools.programs_under_test.run import PROGRAMS, Run, Setup, play
from tests.tools.programs_under_test.verdicts import damaged, two_leaders, wrong_sum, wrong_value

SEEDS_MAX = 200
"""A bug must show within so many seeds."""


@dataclass(frozen=True, slots=True)
class Bug:
    """A bug, and what finds it."""

    description: str
    file: str
    right: str
    wrong: str
    setup: Setup
    judge: Callable[[Run], str]
    """Returns what is wrong with a run; "" if nothing is."""

    def play(self, seed: int, *, is_planted: bool = True) -> Run:
        """Play a seed, with the bug or without it."""
        setup = self.setup if is_planted else replace(self.setup, may_crash=False)
        with _programs(self if is_planted else None) as programs:
            return play(setup, seed, programs)

    def find(self) -> int:
        """Return the first seed that shows the bug; 0 if none of SEEDS_MAX does."""
        return next((seed for seed in range(1, SEEDS_MAX + 1) if self.judge(self.play(seed))), 0)


@contextmanager
def _programs(bug: Bug | None) -> Iterator[Path]:
    """Copy the programs, and plant a bug into the copy."""
    with tempfile.TemporaryDirectory() as folder:
        programs = Path(folder) / "programs"
        shutil.copytree(PROGRAMS, programs, ignore=shutil.ignore_patterns("__pycache__"))
        if bug is not None:
            file = programs / bug.file
            text = file.read_text()
            assert bug.right in text, f"{file.name} has changed, and the bug does not fit any more"
            file.write_text(text.replace(bug.right, bug.wrong))
        yield programs


BUGS = {
    "vote-forgotten": Bug(
        "A member that starts again has forgotten whom it gave its vote.",
        "election.py",
        'term, vote = load("/vote", (0, None))',
        'term, vote = load("/vote", (0, None))[0], None',
        Setup(("election.py",), "", (cut, crash), clients=0, begin_s=0.5, work_s=30),
        two_leaders,
    ),
    "acknowledged-early": Bug(
        "A write is acknowledged before a majority has it.",
        "register.py",
        'majority("keep", [number + 1, value])',
        "keep([number + 1, value])",
        Setup(("register.py",), "read:x,write:x", (cut, crash, freeze, skew, slow, lose), begin_s=0.5),
        wrong_value,
    ),
    "counted-twice": Bug(
        "A request that is sent again counts twice.",
        "counter.py",
        'result(keeper, "count", "", identity)',
        'result(keeper, "count", "", str(uuid.uuid4()))',
        Setup(("counter.py",), "add:x", (cut, freeze, skew, slow, lose), begin_s=0.5),
        wrong_sum,
    ),
    "lease-by-the-clock": Bug(
        "The holder of a lease trusts its clock, and nobody checks whether the lease has ended.",
        "lease.py",
        "if lease != self.lease:",
        "if lease > self.lease:",
        Setup(("lease.py",), "add:x", (cut, freeze, skew, slow, lose), begin_s=0.5),
        wrong_sum,
    ),
    "not-synced": Bug(
        "A member acknowledges what is only in the memory of its host.",
        "durable.py",
        "os.fsync(",
        "os.fstat(",
        Setup(("register.py",), "read:x,write:x", (cut, fail), begin_s=0.5, may_crash=True),
        damaged,
    ),
}
