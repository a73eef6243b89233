"""Estimates a figure from its repetitions: the mean, and its 95 % confidence interval by Student's t."""

import math
from dataclasses import dataclass
from functools import cache

lazy from scipy.special import stdtrit


@dataclass(slots=True)
class Estimate:
    """The repetitions of one figure, summed up by Welford's method."""

    runs: int = 0
    """How many runs have a value."""
    not_recovered: int = 0
    """How many runs have no time to recover, because they never did."""
    _mean: float = 0.0
    _squares: float = 0.0

    def add(self, value: float) -> None:
        """Add the value of one run."""
        self.runs += 1
        distance = value - self._mean
        self._mean += distance / self.runs
        self._squares += distance * (value - self._mean)

    @property
    def mean(self) -> float | None:
        """The mean; None without a value, and if a run never recovered, which the mean would hide."""
        return self._mean if self.runs and not self.not_recovered else None

    @property
    def margin(self) -> float | None:
        """Half the width of the interval; None for fewer than two runs."""
        if self.mean is None or self.runs < 2:
            return None
        return _critical_value(self.runs - 1) * math.sqrt(self._squares / (self.runs - 1) / self.runs)

    @property
    def interval(self) -> tuple[float, float] | None:
        """The ends of the interval; None for fewer than two runs."""
        return None if (margin := self.margin) is None else (self._mean - margin, self._mean + margin)


@cache
def _critical_value(degrees_of_freedom: int) -> float:
    return float(stdtrit(degrees_of_freedom, 0.975))
