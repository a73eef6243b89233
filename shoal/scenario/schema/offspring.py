"""Encodes in a seed that its run follows another seed's run for a while, and then draws other faults.

    7 000012 0035 0019    follows seed 12 up to its first fault from 3.5 s on; the 19th way to go on

So such a run is replayed, shrunk and reported by its seed, like any other.
"""

from __future__ import annotations

import re
from dataclasses import dataclass

PARENTS, TENTHS, NUMBERS = 10**6, 10**4, 10**4
"""The limits of the fields. The whole seed stays below 2**53, which JSON readers keep exactly."""


@dataclass(frozen=True, slots=True)
class Offspring:
    """The fields of such a seed. ``tenths`` is a time of the timeline, in tenths of a second."""

    parent: int
    tenths: int
    number: int

    @classmethod
    def of(cls, seed: int) -> Offspring | None:
        """Return the fields of a seed; None for an ordinary one."""
        fields = re.fullmatch(r"7(\d{6})(\d{4})(\d{4})", str(seed))
        return cls(*map(int, fields.groups())) if fields else None

    @property
    def seed(self) -> int:
        return int(f"7{self.parent:06}{self.tenths:04}{self.number:04}")


def parent_of(seed: int) -> int:
    """Return the seed that decides how a run begins: its parent, or itself."""
    offspring = Offspring.of(seed)
    return offspring.parent if offspring else seed
