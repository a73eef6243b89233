"""Confirms that a failed run repeats, and defines what a search needs from the result of a run."""

from collections.abc import Callable
from typing import Any, Protocol, Self, cast

from msgspec.structs import replace

from shoal.judge.verdict import Line, Verdict
from shoal.report.difference import first_difference


class SeededRun(Protocol):
    """The interface that a search over seeds needs from the result of a scenario or a Maelstrom test.

    A result must also be a msgspec Struct with a field ``replay_differs``, where a replay's first difference
    is stored.
    """

    @property
    def seed(self) -> int:
        """The seed that reproduces the run."""

    @property
    def verdict(self) -> Verdict:
        """Whether the run has passed, has failed or is undecided."""

    @property
    def run_log(self) -> tuple[Line, ...]:
        """The log of the run, which is compared with a replay's log to check that the run repeats.

        It is kept only for a run that has failed on virtual time.
        """

    def as_interrupted(self) -> Self:
        """Return the result as Ctrl-C leaves it, which never passes."""


def confirm_by_replay[RunT: SeededRun](run: RunT, play_again: Callable[[], SeededRun]) -> RunT:
    """Replay a failed run to check that it is reproducible.

    Return the run, with the first difference between the two logs, if any, in its field ``replay_differs``.
    """
    if not run.run_log:
        return run
    differs = first_difference(run.run_log, play_again().run_log)
    return cast("RunT", replace(cast("Any", run), run_log=(), replay_differs=differs))
