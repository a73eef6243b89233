"""Shrinks the settings of a failed run: a shorter time, fewer faults, fewer requests.

A candidate counts if its first finding is of the same kind. A script is never changed: without one of its
steps, its expectations would be wrong for a right program too.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Generator, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial

from shoal.judge.verdict import Finding
from shoal.maelstrom.result import IN_CONTAINERS, REAL, Result
from shoal.maelstrom.run import BROKEN, FLOOD, Watch
from shoal.maelstrom.settings import Settings
from shoal.maelstrom.transcript import Played
from shoal.scenario.results.fault_effects import counted
from shoal.search.shrinking import Shrinking

RUNS_MAX = 40
SECONDS_MAX = 60.0
"""No candidate starts after this real time."""
TIME_LIMIT_S_MIN, RATE_MIN = 1.0, 0.5
FIXED: dict[str, str] = {
    BROKEN: "a broken program ends the run at once",
    FLOOD: "a flood ends the run at once",
    "not available": "with fewer requests, their share would say less",
}
"""The kinds of finding that are not shrunk, each with the reason."""

Play = Callable[[Settings, int, Watch], Result]


@dataclass(frozen=True, slots=True)
class Shrunk:
    """The smallest run that was found to fail."""

    settings: Settings
    played: Played
    changed: dict[str, str]
    """The options of `shoal maelstrom test` that differ from the first run, with their values."""
    sentence: str
    """What was gained, or why nothing was."""


def shrink(
    settings: Settings, first: Played, play: Play, seeds: Sequence[int], progress: Callable[[str], None]
) -> Shrunk:
    """Shrink a run that has failed. A candidate gets the best run's seed, then the other ``seeds``."""
    if reason := _why_not(settings, first.result):
        return Shrunk(settings, first, {}, f"Nothing is shrunk, because {reason}.")
    shrinker = _Shrinker(settings, first, play, seeds, progress)
    shrinker.smallest(settings)
    progress("")
    runs = counted(shrinker.runs, "run")
    smaller, best = shrinker.settings, shrinker.best
    if best is first:
        return Shrunk(settings, first, {}, f"No smaller run has failed in the same way, in {runs}.")
    before = _options(settings)
    changed = {name: value for name, value in _options(smaller).items() if value != before[name]}
    sizes = f"from {_size(settings, first.result)} to {_size(smaller, best.result)}"
    return Shrunk(smaller, best, changed, f"Shrunk in {runs}, {sizes}.")


class _Shrinker(Shrinking[Settings, Played]):
    def __init__(
        self,
        settings: Settings,
        first: Played,
        play: Play,
        seeds: Sequence[int],
        progress: Callable[[str], None],
    ) -> None:
        assert first.result.first_mistake is not None, "only a failed run is shrunk"
        super().__init__(first.result.first_mistake, RUNS_MAX, SECONDS_MAX)
        self.settings, self.best = settings, first
        self._play, self._seeds, self._progress = play, seeds, progress

    def _passes(self) -> Sequence[Callable[[Settings], Settings]]:
        return [
            partial(self._first_failing, smaller) for smaller in (_shorter, _fewer_kinds, _slower, _rarer)
        ]

    def _first_failing(
        self, candidates: Callable[[Settings, Finding], Iterator[Settings]], settings: Settings
    ) -> Settings:
        return next(filter(self._still_fails, candidates(settings, self._failure)), settings)

    def _attempts(self, candidate: Settings) -> Generator[Played, None, None]:
        so_far = _size(self.settings, self.best.result)
        for seed in dict.fromkeys((self.best.result.seed, *self._seeds)):
            self._progress(f"shrinking: run {self.runs + 1} of at most {RUNS_MAX}; so far {so_far}")
            yield Played.by(partial(self._play, candidate, seed))

    def _failure_of(self, candidate: Settings, outcome: Played) -> Finding | None:
        is_smaller = _rank(candidate, outcome.result) < _rank(self.settings, self.best.result)
        return outcome.result.first_mistake if is_smaller else None

    def _keep(self, candidate: Settings, outcome: Played) -> None:
        self.settings, self.best = candidate, outcome


def _why_not(settings: Settings, result: Result) -> str:
    if result.first_mistake is None:
        return "the run has no finding"
    if result.clock in (REAL, IN_CONTAINERS):
        return "a run in real time does not repeat"
    if result.replay_differs:
        return "the run does not repeat"
    return FIXED.get(result.first_mistake.kind, "" if settings.time_limit_s else "the run is only a script")


def _shorter(settings: Settings, finding: Finding) -> Iterator[Settings]:
    """End soon after the finding, or after its requests: final reads show what was lost long before."""
    limit = settings.time_limit_s
    begins = sorted(one.begin for one in finding.operations)
    ends = (*(math.floor(at) + 1 for at in (*begins[-1:], finding.at)), limit // 4, limit // 2)
    return (replace(settings, time_limit_s=float(end)) for end in ends if TIME_LIMIT_S_MIN <= end < limit)


def _fewer_kinds(settings: Settings, finding: Finding) -> Iterator[Settings]:
    """Keep no kind of fault, then one, then all but one."""
    kinds = settings.faults
    alone = ((kind,) for kind in kinds)
    without = (kinds[:at] + kinds[at + 1 :] for at in range(len(kinds)))
    return (replace(settings, faults=some) for some in ((), *alone, *without) if len(some) < len(kinds))


def _slower(settings: Settings, finding: Finding) -> Iterator[Settings]:
    rates = (round(settings.rate / part, 1) for part in (4, 2))
    return (replace(settings, rate=rate) for rate in rates if rate >= RATE_MIN)


def _rarer(settings: Settings, finding: Finding) -> Iterator[Settings]:
    if settings.faults and 4 * settings.fault_interval_s <= settings.time_limit_s:
        yield replace(settings, fault_interval_s=2 * settings.fault_interval_s)


def _rank(settings: Settings, result: Result) -> tuple[float, ...]:
    return settings.time_limit_s, len(settings.faults), settings.rate, len(result.faults)


def _size(settings: Settings, result: Result) -> str:
    requests = f"{counted(len(result.operations), 'request')} in {settings.time_limit_s:g} s"
    return f"{requests} with {counted(len(result.faults), 'fault event')}" if result.faults else requests


def _options(settings: Settings) -> dict[str, str]:
    """Numbers keep all their digits, so that the options give the same run."""
    return {
        "--time-limit": str(float(settings.time_limit_s)).removesuffix(".0"),
        "--rate": str(float(settings.rate)).removesuffix(".0"),
        "--nemesis": ",".join(settings.faults),
        "--nemesis-interval": str(float(settings.fault_interval_s)).removesuffix(".0"),
    }
