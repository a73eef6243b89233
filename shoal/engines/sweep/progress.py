"""Words the progress of a sweep, with the time that is left."""

import math
from collections.abc import Callable

from shoal.engines.progress import Progress
from shoal.engines.sweep.plan import PlannedRun
from shoal.report.tables import Row
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.planned import planned_duration_of


class SweepProgress:
    """Shows a line for each run. ``earlier`` runs are done already, and ``pending`` ones are to be played."""

    def __init__(self, progress: Progress, earlier: int, pending: int, clock: Callable[[], float]) -> None:
        self._progress, self._earlier, self._pending, self._clock = progress, earlier, pending, clock
        self._ends = [clock()]
        """When the sweep began, and when each of its runs ended."""

    def announce(self, about: str, in_real_time: Scenario | None) -> None:
        """Say what the sweep plays. If its runs take real time, one after the other, say how long."""
        self._progress.log(about)
        if self._earlier and not self._pending:
            self._progress.log("All runs are done already. A higher --repeat adds more.")
        elif self._earlier:
            self._progress.log(f"Resuming: {self._earlier:,} done, {self._pending:,} to play")
        if in_real_time and (took_s := self._pending * planned_duration_of(in_real_time)):
            self._progress.log(f"The timelines alone take about {format_duration(took_s)}")

    def show_run(self, run: PlannedRun, row: Row) -> None:
        """Show that a run has ended with this row of runs.csv."""
        self._ends.append(self._clock())
        played = len(self._ends) - 1
        text = f"[{self._earlier + played:,}/{self._earlier + self._pending:,}] {run}: {row['verdict']}"
        if left := self._pending - played:
            skipped = played // 3  # the first runs include the start of a cluster, or the packing of a guest
            pace_s = (self._ends[-1] - self._ends[skipped]) / (played - skipped)
            text += f", about {format_duration(left * pace_s)} left"
        if row["verdict"] == "passed":
            self._progress.status(text)
        else:
            self._progress.log(f"{text} ({row['verdict_reason']})")


def format_duration(seconds: float) -> str:
    """Round an estimated time up to seconds, or to minutes if it is long."""
    if seconds <= 90:
        return f"{math.ceil(seconds)} s"
    hours, minutes = divmod(math.ceil(seconds / 60), 60)
    return f"{hours} h {minutes} min" if hours else f"{minutes} min"
