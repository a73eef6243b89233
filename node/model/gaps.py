"""Defines Gap: the record that Shoal has not done something as it was asked, or as Docker would.

Shoal does what it is asked, or refuses before anything starts. A layer that can do neither records a gap.
It does not decide what follows from that: shoal/scenario/results/gaps.py does, for verdicts and grades.
"""

import math
from collections.abc import Iterable, Iterator, Mapping
from typing import Literal

import msgspec

from shoal.system.decoding import prepared

GAPS_MAX = 1000
"""The most gaps that a log keeps of each kind."""
EVENT = "run.gap"
"""The event with which a node writes a gap to its log."""

type GapKind = Literal["dropped", "lacking", "imitated", "trouble"]
"""What a gap means for a run:

* "dropped": a limit, a key or a part of a fault had no effect, so the program had an easier time than it
  should have had. A pass proves nothing, but a failure counts.
* "lacking": the program was denied something that Docker would give it. A failure proves nothing, but a pass
  counts.
* "imitated": something else stood in for what was asked. Neither counts.
* "trouble": Shoal or the machine went wrong, as with a timeout or a full disk. Neither counts.
"""


class Gap(msgspec.Struct, frozen=True):
    """One difference between what the user has asked for and what Shoal has done."""

    kind: GapKind
    what: str
    """What is missing, with the name of the container, key or host."""
    remedy: str = ""
    """How to get a decision; "" if ``what`` says so."""
    since: float = -math.inf
    """The time in the run from which the gap can explain a finding."""

    @property
    def prevents_pass(self) -> bool:
        """Whether a run with this gap is at best undecided."""
        return self.kind != "lacking"

    @property
    def may_cause_failure(self) -> bool:
        """Whether a right program could fail because of this gap."""
        return self.kind != "dropped"

    def as_event_fields(self) -> dict[str, str]:
        """Return the fields of the log event ``EVENT``."""
        return {"kind": self.kind, "what": self.what, "remedy": self.remedy}

    @classmethod
    def from_event_fields(cls, fields: Mapping[str, object]) -> Gap:
        """Return the gap that a log event ``EVENT`` records."""
        known = {name: fields.get(name, "") for name in ("kind", "what", "remedy")}
        return msgspec.convert(known, prepared(cls))

    def __str__(self) -> str:
        return f"{self.what}: {self.remedy}" if self.remedy else self.what


class GapLog:
    """The gaps of one run, each once, in the order in which they were first recorded."""

    def __init__(self, gaps: Iterable[Gap] = ()) -> None:
        self._gaps: dict[tuple[GapKind, str], Gap] = {}
        self._counts: dict[GapKind, int] = {}
        self.extend(gaps)

    def record(self, gap: Gap) -> None:
        """Add a gap. The limit is for each kind, so that a flood of one kind cannot hide another."""
        key = gap.kind, str(gap)
        count = self._counts.get(gap.kind, 0)
        if key not in self._gaps and count < GAPS_MAX:
            self._gaps[key] = gap
            self._counts[gap.kind] = count + 1

    def extend(self, gaps: Iterable[Gap]) -> None:
        """Add several gaps."""
        for gap in gaps:
            self.record(gap)

    def withdraw(self, gap: Gap) -> None:
        """Remove a gap that the user has accepted, if it is recorded."""
        if self._gaps.pop((gap.kind, str(gap)), None) is not None:
            self._counts[gap.kind] -= 1

    def __iter__(self) -> Iterator[Gap]:
        return iter(tuple(self._gaps.values()))

    def __len__(self) -> int:
        return len(self._gaps)
