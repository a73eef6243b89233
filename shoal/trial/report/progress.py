"""Words the progress of `shoal try`, with a line for each fault that has been tested."""

from collections.abc import Callable

from shoal.judge.values import counted
from shoal.trial.findings import TryFinding
from shoal.trial.labels import for_display
from shoal.trial.report.groups import shared_cause
from shoal.trial.report.summary import finding_headline, format_duration
from shoal.trial.result import ExperimentResultRow


class ProgressLines:
    """Implements ExperimentProgressListener. ``set_status`` gets the fault that is being tested now."""

    def __init__(self, print_line: Callable[[str], None], set_status: Callable[[str], None]) -> None:
        self._print_line, self._set_status = print_line, set_status
        self._running = ""
        self._finished = 0
        self._shown_causes: set[object] = set()

    def show_progress(self, text: str) -> None:
        self._set_status("")
        self._print_line(for_display(text))
        self._set_status(for_display(self._running))

    def on_planned(self, count: int, with_selection: int, expected_s: float) -> None:
        time = f"{round(expected_s / 60)} min" if expected_s >= 90 else format_duration(expected_s)
        selected = ""
        if with_selection:
            selected = f"; {with_selection} of them with only the tests that cause their call"
        self.show_progress(f"Making {counted(count, 'experiment')}, in about {time} on one copy{selected}")

    def on_experiment_started(self, name: str) -> None:
        self._running = name
        self._set_status(for_display(name))

    def on_experiment_finished(self, row: ExperimentResultRow, left: int, left_s: float) -> None:
        self._finished += 1
        self._running = "" if self._running == row.name else self._running
        left_s = round(left_s, -1)
        estimate = f", about {format_duration(left_s)} left" if left_s > 0 else ""
        self.show_progress(
            f"[{self._finished}/{self._finished + left}{estimate}] {row.name}: {row.effect_text}"
        )

    def on_finding(self, finding: TryFinding) -> None:
        if (cause := shared_cause(finding)) not in self._shown_causes:
            self._shown_causes.add(cause)
            self.show_progress(finding_headline(finding))
