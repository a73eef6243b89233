"""What a benchmark is, and how its rounds become a ratio, a spread and a verdict."""

from __future__ import annotations

import math
import statistics
from collections.abc import Callable
from contextlib import AbstractContextManager
from dataclasses import dataclass, field

Figures = float | dict[str, float]
"""What one way measures in one round. The key "cpu" of the way "release" is the figure "release.cpu"."""
Ways = dict[str, Callable[[], Figures]]
ROUNDS_MIN = 3
"""Fewer rounds show too little of the spread to meet a target."""
COST_MAX = 1.1
"""The guard against regression: a time or a size may be at most this many times that of the release."""
RATE_MIN = 1 / COST_MAX
"""The same guard for a rate."""
OK, MISSED, UNCLEAR, NOT_MEASURED = "ok", "MISSED", "unclear", "not measured"
COLUMNS = ("", "ratio", "spread", "target", "verdict", "value", "compared with")


@dataclass
class Measured:
    """The figures of a benchmark, one for each round, and why some are missing."""

    figures: dict[str, list[float]] = field(default_factory=dict)
    errors: dict[str, str] = field(default_factory=dict)
    """By way. The key "" stands for the whole benchmark."""


@dataclass(frozen=True)
class Row:
    """The ratio of the figure ``value`` to ``baseline``, with ``least`` or ``most`` as its target."""

    what: str
    unit: str
    value: str = "checkout"
    baseline: str = "release"
    least: float = -math.inf
    most: float = math.inf

    @property
    def target(self) -> str:
        if math.isfinite(self.least):
            return f"at least {number(self.least)}"
        return f"at most {number(self.most)}" if math.isfinite(self.most) else ""

    def error(self, measured: Measured) -> str:
        """Return why the row has no ratio, or "" if it has one."""
        for way in self.value.partition(".")[0], self.baseline.partition(".")[0], "":
            if way in measured.errors:
                return measured.errors[way]
        for name in self.value, self.baseline:
            figures = measured.figures.get(name)
            if not figures or not all(0 < figure < math.inf for figure in figures):
                return f"{name} has no positive figure in some round"
        return ""

    def ratios(self, measured: Measured) -> list[float]:
        """Return the ratio of each round."""
        pairs = zip(measured.figures[self.value], measured.figures[self.baseline], strict=True)
        return [value / baseline for value, baseline in pairs]

    def verdict(self, measured: Measured) -> str:
        """Return ok if all rounds meet the target, MISSED if none does, and "" without a target."""
        if self.error(measured):
            return NOT_MEASURED
        if not self.target:
            return ""
        met = [self.least <= ratio <= self.most for ratio in self.ratios(measured)]
        if not any(met):
            return MISSED
        return OK if all(met) and len(met) >= ROUNDS_MIN else UNCLEAR

    def cells(self, measured: Measured) -> tuple[str, ...]:
        """Return the texts of COLUMNS."""
        if self.error(measured):
            return self.what, "", "", self.target, NOT_MEASURED, "", ""
        ratios = self.ratios(measured)
        spread = f"{number(min(ratios))} to {number(max(ratios))}" if len(ratios) > 1 else "one round"
        medians = (statistics.median(measured.figures[name]) for name in (self.value, self.baseline))
        ratio, values = (
            number(statistics.median(ratios)),
            (f"{number(median)} {self.unit}" for median in medians),
        )
        return self.what, ratio, spread, self.target, self.verdict(measured), *values


@dataclass(frozen=True)
class Benchmark:
    """Rows that share a set-up. ``ways`` builds it, and gives the measurements that take turns."""

    name: str
    ways: Callable[[], AbstractContextManager[Ways]]
    rows: tuple[Row, ...]
    rounds: int = ROUNDS_MIN
    timeout_s: int = 900

    @property
    def needs_release(self) -> bool:
        return any(row.baseline.startswith("release") for row in self.rows)


@dataclass(frozen=True)
class Section:
    """A heading of the page, the method of its rows, and their benchmarks."""

    title: str
    method: str
    benchmarks: tuple[Benchmark, ...]


def number(value: float) -> str:
    """Return three significant digits, without an exponent."""
    return f"{value:,.0f}" if abs(value) >= 100 else f"{value:.3g}"
