"""Well-known libraries from PyPI, unmodified, in programs as their documentation shows them.

No problem was found in pycrdt 0.14.13. pysyncobj 0.3.17 lost no confirmed change, but some seeds show this:

- An operation that fails with LEADER_CHANGED can be committed by the next leader, against the documentation.
  A retry then applies it twice.
- `get` reads the member's own copy, so it can be stale. That is by design.
- A member logs "state machine may have diverged" when it replaces entries with identical ones.

`python -m tests.tools.programs_under_test pysyncobj --seeds 1-1000` lists those seeds.
`--seeds 5 --story` prints one run.
"""

from collections.abc import Callable
from dataclasses import dataclass

from tests.tools.programs_under_test.faults import crash, cut, freeze, lose, skew, slow
from tests.tools.programs_under_test.run import Run, Setup, play
from tests.tools.programs_under_test.verdicts import judge_pycrdt, judge_pysyncobj

ALL = (cut, crash, freeze, skew, slow, lose)


@dataclass(frozen=True, slots=True)
class Library:
    """A library in use, and what is known of it."""

    setup: Setup
    judge: Callable[[Run], dict[str, str]]
    """Returns what is found, each kind with a sentence."""
    known: tuple[str, ...] = ()
    """What it does in some seeds."""

    def play(self, seed: int) -> Run:
        """Play a seed."""
        return play(self.setup, seed)


LIBRARIES = {
    "pysyncobj": Library(
        Setup(("pysyncobj_member.py", "0"), "add:counter,write:value,read:value", ALL),
        judge_pysyncobj,
        known=("failed, but has happened", "stale read", "warning"),
    ),
    "pycrdt": Library(Setup(("pycrdt_member.py",), "add:items", ALL, begin_s=1.0), judge_pycrdt),
}
