"""Defines the faults of an agent's watches and clocks. store.py and clock.py apply them."""

from dataclasses import dataclass

from ...errors import InvalidParameter
from ..kinds import Kind, Plane

CLOCK_RATE_MIN, CLOCK_RATE_MAX = 0.01, 100.0
CLOCK_OFFSET_S_MAX = 366 * 86_400.0


@dataclass(frozen=True)
class StalledWatch(Kind):
    """A fault that withholds the store's watch events while it is active. Reads and writes still work."""

    planes = (Plane.STORE,)
    breaks_connections = True

    def describe(self) -> str:
        """Return the phrase that describes this fault to users."""
        return "no watch events from the store"


@dataclass(frozen=True)
class ClockSkew(Kind):
    """A fault that multiplies a clock's speed by ``rate``, and shifts its wall time by ``offset_s``."""

    planes = (Plane.CLOCK,)
    breaks_connections = True

    rate: float = 1.0
    offset_s: float = 0.0

    def __post_init__(self) -> None:
        if not CLOCK_RATE_MIN <= self.rate <= CLOCK_RATE_MAX:
            raise InvalidParameter(
                f"a clock runs {CLOCK_RATE_MIN:g} to {CLOCK_RATE_MAX:g} times as fast, not {self.rate:g}"
            )
        if not abs(self.offset_s) <= CLOCK_OFFSET_S_MAX:
            raise InvalidParameter("a clock is at most a year ahead or behind")

    def describe(self) -> str:
        """Describe the clock's rate and offset for users."""
        return f"clocks run {self.rate:g} times as fast, {self.offset_s:+g}s"
