"""Plays and shrinks Maelstrom runs for the driver of searches, in `maelstrom test` and `lab replay`."""

from collections.abc import Callable, Mapping
from functools import partial

from shoal.course.maelstrom.play import must_run_in_real_time
from shoal.course.maelstrom.programs.invocation import ProgramInvocation
from shoal.course.maelstrom.result import REAL, VIRTUAL, Result
from shoal.course.maelstrom.run import QUIET, MaelstromRunCallbacks
from shoal.course.maelstrom.settings import Settings
from shoal.course.maelstrom.shrink import Play, ShrinkResult, shrink
from shoal.course.maelstrom.transcript import RecordedRun, Transcript
from shoal.engines.search.driver import PlayedRun, SeedPlayer
from shoal.scenario.results.result import INTERRUPTED

type MaelstromPlayedRun = PlayedRun[Result, Transcript]


class MaelstromPlayer(SeedPlayer[Result, Transcript, ShrinkResult]):
    """Plays a program with ``settings``, and records its messages.

    ``command_for`` returns the command line for a seed and for the options that shrinking has changed.
    """

    shrinking_seeds = 1
    """How many seeds to try for each shrunk run, because changing the faults changes what a seed produces."""

    def __init__(
        self,
        settings: Settings,
        program: ProgramInvocation,
        play: Play,
        command_for: Callable[[int, Mapping[str, str]], str],
        status: Callable[[str], None],
    ) -> None:
        self.settings, self.program = settings, program
        self.is_real_time = must_run_in_real_time(settings, program)
        self._play, self._command_for, self._status = play, command_for, status

    def play(self, seed: int, watch: MaelstromRunCallbacks = QUIET) -> MaelstromPlayedRun:
        recorded = RecordedRun.play_and_record(partial(self._play, self.settings, seed), watch)
        return PlayedRun(recorded.result, recorded.transcript)

    def shrink(self, worst: MaelstromPlayedRun) -> ShrinkResult | None:
        if not worst.result.mistakes:
            return None
        seeds = range(worst.result.seed, worst.result.seed + self.shrinking_seeds)
        return shrink(self.settings, self.as_shown(worst, None).played, self._play, seeds, self._status)

    def knows_unfinished_run(self) -> bool:
        return False

    def unfinished_run(self, seed: int) -> MaelstromPlayedRun:
        title, clock = self.settings.workload, REAL if self.is_real_time else VIRTUAL
        return PlayedRun(
            Result(title=title, seed=seed, clock=clock, verdict=INTERRUPTED, figures={}, faults=())
        )

    def replay_command(self, result: Result, changed: Mapping[str, str] | None = None) -> str:
        return self._command_for(result.seed, changed or {})

    def as_shown(self, whole: MaelstromPlayedRun, shrunk: ShrinkResult | None) -> ShrinkResult:
        """Return the run that a report shows: the smaller one if shrinking has found one, else the whole."""
        if shrunk is not None and shrunk.changed:
            return shrunk
        played = RecordedRun(whole.result, whole.record or Transcript())
        return ShrinkResult(self.settings, played, {}, shrunk.sentence if shrunk else "")
