"""Looks for a smaller version of a failed Maelstrom run: a shorter time, fewer faults, fewer requests.

Smaller settings are accepted if the run's first finding has the same kind, such as "lost write", as in the
original run. A lab's scripted steps are never removed, because the remaining steps could then fail a correct
program.
"""

import math
from collections.abc import Callable, Generator, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial

from shoal.course.maelstrom.result import IN_CONTAINERS, REAL, Result
from shoal.course.maelstrom.run import BROKEN, FLOOD, MaelstromRunCallbacks
from shoal.course.maelstrom.settings import Settings
from shoal.course.maelstrom.transcript import RecordedRun
from shoal.engines.search.shrinking import BaseShrinker
from shoal.judge.verdict import Finding
from shoal.scenario.results.fault_effects import counted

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

Play = Callable[[Settings, int, MaelstromRunCallbacks], Result]


@dataclass(frozen=True, slots=True)
class ShrinkResult:
    """The smallest run that was found to fail."""

    settings: Settings
    played: RecordedRun
    changed: dict[str, str]
    """The options of `shoal maelstrom test` that differ from the first run, with their values."""
    sentence: str
    """A sentence that says how much smaller the run became, or why it was not shrunk."""


def shrink(
    settings: Settings, first: RecordedRun, play: Play, seeds: Sequence[int], progress: Callable[[str], None]
) -> ShrinkResult:
    """Search for smaller settings with which the failed run ``first`` still fails in the same way.

    Each smaller variant is played with the seed of the smallest failure so far, and then with the other
    ``seeds``.
    """
    if reason := _describe_why_unshrinkable(settings, first.result):
        return ShrinkResult(settings, first, {}, f"Nothing is shrunk, because {reason}.")
    shrinker = _FailingRunShrinker(settings, first, play, seeds, progress)
    shrinker.shrink_failing_case(settings)
    progress("")
    runs = counted(shrinker.runs, "run")
    smaller, best = shrinker.settings, shrinker.best
    if best is first:
        return ShrinkResult(settings, first, {}, f"No smaller run has failed in the same way, in {runs}.")
    before = _as_command_line_options(settings)
    changed = {
        name: value for name, value in _as_command_line_options(smaller).items() if value != before[name]
    }
    sizes = f"from {_describe_run_size(settings, first.result)} to {_describe_run_size(smaller, best.result)}"
    return ShrinkResult(smaller, best, changed, f"Shrunk in {runs}, {sizes}.")


class _FailingRunShrinker(BaseShrinker[Settings, RecordedRun]):
    def __init__(
        self,
        settings: Settings,
        first: RecordedRun,
        play: Play,
        seeds: Sequence[int],
        progress: Callable[[str], None],
    ) -> None:
        assert first.result.earliest_finding is not None, "only a failed run is shrunk"
        super().__init__(first.result.earliest_finding, RUNS_MAX, SECONDS_MAX)
        self.settings, self.best = settings, first
        self._play, self._seeds, self._progress = play, seeds, progress

    def _shrink_passes(self) -> Sequence[Callable[[Settings], Settings]]:
        return [
            partial(self._first_failing_candidate, smaller)
            for smaller in (
                _with_shorter_time,
                _with_fewer_fault_kinds,
                _with_lower_request_rate,
                _with_rarer_faults,
            )
        ]

    def _first_failing_candidate(
        self, candidates: Callable[[Settings, Finding], Iterator[Settings]], settings: Settings
    ) -> Settings:
        return next(filter(self._still_fails, candidates(settings, self._failure)), settings)

    def _play_candidate(self, candidate: Settings) -> Generator[RecordedRun]:
        so_far = _describe_run_size(self.settings, self.best.result)
        for seed in dict.fromkeys((self.best.result.seed, *self._seeds)):
            self._progress(f"shrinking: run {self.runs + 1} of at most {RUNS_MAX}; so far {so_far}")
            yield RecordedRun.play_and_record(partial(self._play, candidate, seed))

    def _reproduced_finding(self, candidate: Settings, outcome: RecordedRun) -> Finding | None:
        is_smaller = _run_size_sort_key(candidate, outcome.result) < _run_size_sort_key(
            self.settings, self.best.result
        )
        return outcome.result.earliest_finding if is_smaller else None

    def _accept_candidate(self, candidate: Settings, outcome: RecordedRun) -> None:
        self.settings, self.best = candidate, outcome


def _describe_why_unshrinkable(settings: Settings, result: Result) -> str:
    if result.earliest_finding is None:
        return "the run has no finding"
    if result.clock in (REAL, IN_CONTAINERS):
        return "a run in real time does not repeat"
    if result.replay_differs:
        return "the run does not repeat"
    return FIXED.get(
        result.earliest_finding.kind, "" if settings.time_limit_s else "the run is only a script"
    )


def _with_shorter_time(settings: Settings, finding: Finding) -> Iterator[Settings]:
    """Yield copies of a failed run's settings with shorter time limits, as candidates for shrinking.

    The first candidate stops just after the requests involved in ``finding``. That can be long before the
    failure was detected, because a lost write shows up only in the reads at the end of a run.
    """
    limit = settings.time_limit_s
    begins = sorted(operation.begin for operation in finding.operations)
    ends = (*(math.floor(at) + 1 for at in (*begins[-1:], finding.at)), limit // 4, limit // 2)
    return (replace(settings, time_limit_s=float(end)) for end in ends if TIME_LIMIT_S_MIN <= end < limit)


def _with_fewer_fault_kinds(settings: Settings, finding: Finding) -> Iterator[Settings]:
    """Yield settings with fewer kinds of fault: with none, with each kind alone, and without each kind."""
    kinds = settings.faults
    alone = ((kind,) for kind in kinds)
    without = (kinds[:at] + kinds[at + 1 :] for at in range(len(kinds)))
    return (replace(settings, faults=some) for some in ((), *alone, *without) if len(some) < len(kinds))


def _with_lower_request_rate(settings: Settings, finding: Finding) -> Iterator[Settings]:
    rates = (round(settings.rate / part, 1) for part in (4, 2))
    return (replace(settings, rate=rate) for rate in rates if rate >= RATE_MIN)


def _with_rarer_faults(settings: Settings, finding: Finding) -> Iterator[Settings]:
    if settings.faults and 4 * settings.fault_interval_s <= settings.time_limit_s:
        yield replace(settings, fault_interval_s=2 * settings.fault_interval_s)


def _run_size_sort_key(settings: Settings, result: Result) -> tuple[float, ...]:
    return settings.time_limit_s, len(settings.faults), settings.rate, len(result.faults)


def _describe_run_size(settings: Settings, result: Result) -> str:
    requests = f"{counted(len(result.operations), 'request')} in {settings.time_limit_s:g} s"
    return f"{requests} with {counted(len(result.faults), 'fault event')}" if result.faults else requests


def _as_command_line_options(settings: Settings) -> dict[str, str]:
    """Return the time limit, request rate and fault settings as command-line options.

    Numbers are not rounded, so that the options reproduce the run exactly.
    """
    return {
        "--time-limit": str(float(settings.time_limit_s)).removesuffix(".0"),
        "--rate": str(float(settings.rate)).removesuffix(".0"),
        "--nemesis": ",".join(settings.faults),
        "--nemesis-interval": str(float(settings.fault_interval_s)).removesuffix(".0"),
    }
