"""Defines the facts on how late Shoal and the machine were in a live run. distortions.py judges them."""

from collections.abc import Sequence
from typing import NamedTuple

from shoal.node.model.delays import DelayTotals

REMEDY = "free some cores, use fewer hosts or less traffic, or play it on virtual time"


class Period(NamedTuple):
    """A span of a run, in seconds since its start."""

    began: float
    ended: float
    what: str = ""
    waited_s: float = 0.0
    """How long the run's processes may have waited for a processor in it, all together."""

    def overlap_s(self, other: Period) -> float:
        """Return how long both periods last at once."""
        return max(0.0, min(self.ended, other.ended) - max(self.began, other.began))


class OwnDelays(NamedTuple):
    """What a live run has recorded about delays that were not part of its scenario."""

    packets: DelayTotals = DelayTotals()
    stalls: Sequence[Period] = ()
    """When a host or the run itself stood still. ``what`` is the sentence that says so."""
    busy: Sequence[Period] = ()
    """When no processor was free, and other work had a good share of them."""
    saturated: Sequence[Period] = ()
    """When the host ``what`` never waited for work, while packets were delayed or limited."""
