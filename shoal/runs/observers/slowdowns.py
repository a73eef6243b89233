"""Keeps the periods of a run in which Shoal or the machine stalled or was slow."""

from dataclasses import dataclass

PERIODS_MAX = 1000
"""The most stalls that are recorded. Further stalls only extend the last record."""


@dataclass(slots=True)
class InfrastructureSlowdown:
    """A period in which Shoal or the machine stalled or was slow. Times are seconds since the start."""

    began: float
    ended: float
    what: str
    """What happened, without its time."""
    remedy: str
    is_fault: bool = False
    """Whether it acted like an unplanned fault, which can explain any later finding, and not like a delay."""
    is_load: bool = False
    """Whether the machine was only slow, and nothing stood still."""
    is_stall: bool = False
    """Whether a host, or the run itself, stood still."""

    def __str__(self) -> str:
        if round(self.began, 1) == round(self.ended, 1):
            return f"{self.what} at {self.began:z.1f} s"
        return f"{self.what} from {self.began:z.1f} to {self.ended:z.1f} s"


class SlowdownLog:
    """The slowdowns of one run. checks/parties.py decides which findings they may explain."""

    def __init__(self) -> None:
        self.periods: list[InfrastructureSlowdown] = []
        self.lapses: dict[str, InfrastructureSlowdown] = {}
        """The hosts that have lost their lease without a fault. Then the run cannot pass."""

    def record(self, trouble: InfrastructureSlowdown) -> InfrastructureSlowdown:
        """Record a stall of Shoal or the machine, and return the stored record.

        The caller updates the record's end time for as long as the stall continues.
        """
        if len(self.periods) < PERIODS_MAX:
            self.periods.append(trouble)
        last = self.periods[-1]
        last.ended, last.is_fault = trouble.ended, last.is_fault or trouble.is_fault
        last.is_load &= trouble.is_load
        last.is_stall |= trouble.is_stall
        return last

    def has_any_since(self, since: float) -> bool:
        """Return whether Shoal or the machine has stalled or been slow after this time."""
        return any(trouble.ended >= since for trouble in self.periods)
