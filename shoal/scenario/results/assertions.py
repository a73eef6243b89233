"""Defines what a run, or a whole search, has seen of the assertions of the Antithesis SDK."""

from collections.abc import Iterable, Iterator

import msgspec
from msgspec.structs import replace

from shoal.judge.values import counted

ASSERTIONS_MAX = 10_000
LINES_MAX = 50


class Assertion(msgspec.Struct, frozen=True, kw_only=True):
    """An Antithesis SDK assertion in the user's code, and whether any container reached or violated it."""

    message: str
    kind: str
    """The SDK's name for it, such as "Always" or "Sometimes"."""
    location: str = ""
    must_be_reached: bool
    is_reached: bool
    """Whether it was evaluated. A `sometimes` must also have been true."""
    is_broken: bool


class AssertionTally:
    """Accumulates for each Antithesis SDK assertion whether it was ever reached, and ever violated."""

    def __init__(self, assertions: Iterable[Assertion] = ()) -> None:
        self.known: dict[tuple[str, str], Assertion] = {}
        self.merge_reports(assertions)

    def merge_reports(self, assertions: Iterable[Assertion]) -> None:
        """Merge reports of assertions into the tally. At most ASSERTIONS_MAX distinct assertions are kept."""
        for new in assertions:
            key = new.kind, new.message
            if old := self.known.get(key):
                self.known[key] = replace(
                    old, is_reached=old.is_reached or new.is_reached, is_broken=old.is_broken or new.is_broken
                )
            elif len(self.known) < ASSERTIONS_MAX:
                self.known[key] = new

    def unreached_assertions(self) -> list[Assertion]:
        """Return the assertions that must be reached, but were not."""
        return [entry for entry in self.known.values() if entry.must_be_reached and not entry.is_reached]

    def summary_lines(self, label: str = "") -> Iterator[str]:
        """Yield a summary line with the total number of assertions, and how many were violated or unreached.

        If ``label`` is given, also list the unreached assertions, each on a line that begins with that label.
        """
        if not self.known:
            return
        unreached, broken = self.unreached_assertions(), sum(entry.is_broken for entry in self.known.values())
        first = "the first " if len(self.known) == ASSERTIONS_MAX else ""
        seen = f"{first}{counted(len(self.known), 'assertion')} of the Antithesis SDK"
        yield f"{seen}: {broken} broken, {len(unreached)} not reached"
        if label:
            for entry in unreached[:LINES_MAX]:
                yield f'  {label} {entry.kind} "{entry.message}" {entry.location}'.rstrip()
            if more := unreached[LINES_MAX:]:
                yield f"  and {len(more):,} more: --json has all"
