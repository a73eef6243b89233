"""Drives every search: plays the seeds, keeps the worst run, confirms and shrinks it, and survives Ctrl-C.

A command says what to play in a SearchRequest, and how to play it in a SeedPlayer. Work that needs every run,
and no worst one, uses the same two with `open_runs`.
"""

import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Generator, Iterator, Sequence
from concurrent.futures import Executor
from contextlib import closing, contextmanager
from dataclasses import dataclass, replace

from shoal.engines.progress import Progress
from shoal.engines.search.pools.dask_pool import dask_executor
from shoal.engines.search.replays import SeededRun
from shoal.engines.search.seeds import SearchOptions, SeedSearch, format_runs_per_hour
from shoal.judge.verdict import Verdict
from shoal.report.seeds import HasVerdict, VerdictTally


@dataclass(frozen=True, slots=True)
class SearchRequest:
    """Which seeds to play, where, and when to stop."""

    seeds: Sequence[int]
    limits: SearchOptions | None = None
    """None for a single run, which has no search's progress or summary."""
    is_endless: bool = False
    """Whether only a time budget limits the search, and no number of seeds."""
    shrinks: bool = False
    scheduler: str = ""
    """The address of a Dask scheduler; "" to play on this machine."""
    insecure: bool = False

    @property
    def planned(self) -> int | None:
        """The number of seeds, if it limits the search."""
        return None if self.is_endless else len(self.seeds)


@dataclass(frozen=True, slots=True)
class PlayedRun[RunT: SeededRun, Record = None]:
    """A run's result, and what was recorded for its report. Only the worst run keeps its record."""

    result: RunT
    record: Record | None = None

    @property
    def verdict(self) -> Verdict:
        """The verdict of the result."""
        return self.result.verdict


class SeedPlayer[RunT: SeededRun, Record = None, Smaller = None](ABC):
    """Plays, confirms, shrinks and names the runs of one test. ``Smaller`` is what shrinking finds."""

    accepted_ids: Sequence[str] = ()
    """The known failures that a search counts, and does not stop at."""

    @abstractmethod
    def play(self, seed: int) -> PlayedRun[RunT, Record]:
        """Play one seed on this machine."""

    def play_seeds(
        self, seeds: Sequence[int], machines: Executor | None
    ) -> Generator[PlayedRun[RunT, Record]]:
        """Yield a run for each seed, in order. A player that can work in parallel also uses ``machines``."""
        return (self.play(seed) for seed in seeds)

    def with_details(self, worst: PlayedRun[RunT, Record]) -> PlayedRun[RunT, Record]:
        """Return the worst run of a search with all that its report needs, which may take a replay."""
        return worst

    def confirm(self, result: RunT) -> RunT:
        """Return a result with what replays tell about it, such as whether its failure repeats."""
        return result

    def shrink(self, worst: PlayedRun[RunT, Record]) -> Smaller | None:
        """Look for a smaller case that ends like a run that has not passed."""
        return None

    def knows_unfinished_run(self) -> bool:
        """Return whether the seed that an interrupt has cut short has left anything to report."""
        return True

    @abstractmethod
    def unfinished_run(self, seed: int) -> PlayedRun[RunT, Record]:
        """Return what is known of the seed that an interrupt has cut short."""

    @abstractmethod
    def replay_command(self, result: RunT) -> str:
        """Return the shell command that repeats a run."""


class SearchDriver[RunT: SeededRun, Record = None, Smaller = None]:
    """Carries out a request, and knows at each moment which run to report. ``say`` prints the summary."""

    def __init__(
        self,
        player: SeedPlayer[RunT, Record, Smaller],
        request: SearchRequest,
        progress: Progress,
        say: Callable[[str], None],
    ) -> None:
        self.request = request
        self.search: SeedSearch[RunT] | None = None
        self.worst: PlayedRun[RunT, Record] | None = None
        """The worst run, once all seeds are played."""
        self.smaller: Smaller | None = None
        self._player, self._progress, self._say = player, progress, say
        self._runs = VerdictTally[PlayedRun[RunT, Record]]()

    def run(self) -> None:
        """Play the seeds, confirm the worst run, and shrink it if that is requested."""
        player, request = self._player, self.request
        if request.limits is None:
            self.worst = player.play(request.seeds[0])
        else:
            self._search_seeds(SeedSearch(request.planned, request.limits))
            self.worst = self._runs.worst_run
            self.worst = player.with_details(self.worst)
        self.worst = replace(self.worst, result=player.confirm(self.worst.result))
        if request.shrinks and self.worst.verdict.word != "passed":
            self.smaller = player.shrink(self.worst)

    def run_to_report(self, *, is_interrupted: bool) -> PlayedRun[RunT, Record]:
        """Return the worst run so far. A seed that was cut short counts, and an interrupt never passes."""
        worst = self.worst
        if worst is None:
            played = self._runs.counts.total()
            # An empty result must not replace a finished run, with its logs and its recording.
            if played < len(self.request.seeds) and (not played or self._player.knows_unfinished_run()):
                self._runs.count_run(self._player.unfinished_run(self.request.seeds[played]))
            worst = self.worst = self._runs.worst_run
        return replace(worst, result=worst.result.as_interrupted()) if is_interrupted else worst

    def _search_seeds(self, search: SeedSearch[RunT]) -> None:
        """Play seeds until the search is over, and print its summary, even after Ctrl-C."""
        self.search, search.accepted.ids = search, self._player.accepted_ids
        try:
            with open_runs(self._player, self.request, self._progress.status) as runs:
                for result in search.yield_runs_until_limit(self._keep_worst_run(runs)):
                    for group in search.groups.values():
                        if group.first is result and search.options.keeps_going:
                            self._progress.log(f"seed {result.seed} has failed: {group.failure_description}")
        except BaseException:
            search.is_interrupted = True
            raise
        finally:
            if search.run_count:
                self._say("\n".join(search.summary_lines(self._player.replay_command)))

    def _keep_worst_run(self, runs: Iterator[PlayedRun[RunT, Record]]) -> Generator[RunT]:
        for played in runs:
            self._runs.count_run(played)
            yield played.result


@contextmanager
def open_runs[RunT: SeededRun, Record, Smaller](
    player: SeedPlayer[RunT, Record, Smaller], request: SearchRequest, status: Callable[[str], None]
) -> Iterator[Iterator[PlayedRun[RunT, Record]]]:
    """Give the runs of all seeds as they arrive, from this machine or from Dask. Leaving ends the play."""
    with dask_executor(request.scheduler, insecure=request.insecure) as machines:
        runs = player.play_seeds(request.seeds, machines)
        with closing(iter_runs_showing_progress(runs, request.planned, status)) as shown:
            yield shown


def iter_runs_showing_progress[Run: HasVerdict](
    runs: Generator[Run], planned: int | None, status: Callable[[str], None]
) -> Generator[Run]:
    """Yield each of ``runs`` unchanged, while showing how many seeds have run and failed."""
    began, failed = time.monotonic(), 0
    of_all = "" if planned is None else f" of {planned:,}"
    status("waiting for the result of the first seed")
    try:
        for count, run in enumerate(runs, start=1):
            if run.verdict.findings:
                failed += 1
            took_s = time.monotonic() - began
            status(
                f"{count:,}{of_all} seeds in {took_s:,.0f} s, {failed:,} failed, "
                f"{format_runs_per_hour(count, took_s)}"
            )
            yield run
    finally:
        runs.close()
        status("")
