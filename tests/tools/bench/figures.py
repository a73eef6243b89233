"""What a benchmark is, and how its rounds become a ratio, a confidence interval and a verdict."""

import math
import statistics
from collections.abc import Callable
from contextlib import AbstractContextManager
from dataclasses import dataclass, field

Figures = float | dict[str, float]
"""What one way measures in one round. The key "cpu" of the way "release" is the figure "release.cpu"."""
Ways = dict[str, Callable[[], Figures]]
ROUNDS_MIN, ROUNDS_MAX = 6, 40
TAIL = 2**-ROUNDS_MIN
"""The greatest chance that the true median lies beyond one given end of its confidence interval."""
COST_MAX = 1.1
"""The guard against regression: a time or a size may be at most this many times that of the release."""
RATE_MIN = 1 / COST_MAX
"""The same guard for a rate."""
OK, MISSED, UNCLEAR, NOT_MEASURED = "ok", "MISSED", "unclear", "not measured"
COLUMNS = ("", "ratio", "interval", "rounds", "target", "verdict", "value", "compared with")


def median_interval(values: list[float]) -> tuple[float, float]:
    """Return a confidence interval of the median; for fewer than ROUNDS_MIN values, just their range.

    Each value lies below the true median with a chance of one half, whatever the distribution. So the
    binomial distribution says how many values can be left out at each end.
    """
    count, left_out = len(values), 0
    while sum(math.comb(count, below) for below in range(left_out + 2)) <= TAIL * 2**count:
        left_out += 1
    ordered = sorted(values)
    return ordered[left_out], ordered[-1 - left_out]


@dataclass
class Measured:
    """The figures of a benchmark, one for each round, and why some are missing."""

    figures: dict[str, list[float]] = field(default_factory=dict)
    errors: dict[str, str] = field(default_factory=dict)
    """By way. The key "" stands for the whole benchmark."""


@dataclass(frozen=True)
class Row:
    """The ratio of the figure ``value`` to ``baseline``, with ``least``, ``most`` or both as its target.

    A row whose baseline is the release guards against regression. Without a baseline, it only has a value.
    """

    what: str
    unit: str
    value: str = "checkout"
    baseline: str = "release"
    least: float = -math.inf
    most: float = math.inf
    is_on_page: bool = True
    """Whether the manual has the row. Of a guard it shows only the value, as a cost."""

    @property
    def is_guard(self) -> bool:
        return self.baseline.startswith("release")

    @property
    def is_comparison(self) -> bool:
        """Whether the baseline is a peer or a physical limit."""
        return bool(self.baseline) and not self.is_guard

    @property
    def target(self) -> str:
        if math.isfinite(self.least) and math.isfinite(self.most):
            return f"{self.least:g} to {self.most:g}"
        if math.isfinite(self.least):
            return f"at least {number(self.least)}"
        return f"at most {number(self.most)}" if math.isfinite(self.most) else ""

    def error(self, measured: Measured) -> str:
        """Return why the row has no ratio, or "" if it has one."""
        for way in self.value.partition(".")[0], self.baseline.partition(".")[0], "":
            if way in measured.errors:
                return measured.errors[way]
        for name in filter(None, (self.value, self.baseline)):
            figures = measured.figures.get(name)
            if not figures or not all(0 < figure < math.inf for figure in figures):
                return f"{name} has no positive figure in some round"
        return ""

    def ratios(self, measured: Measured) -> list[float]:
        """Return the ratio of each round."""
        pairs = zip(measured.figures[self.value], measured.figures[self.baseline], strict=True)
        return [value / baseline for value, baseline in pairs]

    def verdict(self, measured: Measured) -> str:
        """Return ok if all of the interval meets the target, MISSED if none of it does; "" without one."""
        if self.error(measured):
            return NOT_MEASURED
        if not self.target:
            return ""
        ratios = self.ratios(measured)
        low, high = median_interval(ratios)
        if high < self.least or low > self.most:
            return MISSED
        return OK if self.least <= low and high <= self.most and len(ratios) >= ROUNDS_MIN else UNCLEAR

    def cells(self, measured: Measured) -> tuple[str, ...]:
        """Return the texts of COLUMNS."""
        if self.error(measured):
            return self.what, "", "", "", self.target, NOT_MEASURED, "", ""
        if not self.baseline:
            figures = measured.figures[self.value]
            value = f"{number(statistics.median(figures))} {self.unit}"
            return self.what, "", "", str(len(figures)), "", "", value, ""
        ratios = self.ratios(measured)
        interval = " to ".join(map(number, median_interval(ratios))) if len(ratios) > 1 else ""
        medians = (statistics.median(measured.figures[name]) for name in (self.value, self.baseline))
        ratio, values = (
            number(statistics.median(ratios)),
            (f"{number(median)} {self.unit}" for median in medians),
        )
        return self.what, ratio, interval, str(len(ratios)), self.target, self.verdict(measured), *values


@dataclass(frozen=True)
class Benchmark:
    """Rows that share a set-up. ``ways`` builds it, and gives the measurements that take turns."""

    name: str
    ways: Callable[[], AbstractContextManager[Ways]]
    rows: tuple[Row, ...]
    budget_s: int = 120
    """After ROUNDS_MIN rounds, no round begins later than this after the first, even if a row is unclear."""
    timeout_s: int = 900
    """The time that the set-up and one round may take."""
    shares_core: bool = False
    """Whether the ways run at the same time on one core (rounds.py). They must measure only CPU time."""
    is_default: bool = True
    """If false, its rounds take so long that it runs only when it is named."""

    @property
    def needs_release(self) -> bool:
        return any(row.is_guard for row in self.rows)

    @property
    def rounds_min(self) -> int:
        """The fewest rounds that can decide its rows. Without a target, there is nothing to decide."""
        return ROUNDS_MIN if any(row.target for row in self.rows) else 1

    def is_decided(self, measured: Measured) -> bool:
        """Return whether no row is unclear."""
        return all(row.verdict(measured) != UNCLEAR for row in self.rows)


@dataclass(frozen=True)
class Section:
    """Benchmarks with a common method. The page has the title and the method if a row is a comparison."""

    title: str
    method: str
    benchmarks: tuple[Benchmark, ...]


def number(value: float) -> str:
    """Return three significant digits, without an exponent."""
    return f"{value:,.0f}" if abs(value) >= 100 else f"{value:.3g}"
