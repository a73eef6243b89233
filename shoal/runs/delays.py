"""Tracks how far the execution of a scenario's steps lags behind their scheduled times, and why."""

from collections.abc import Iterator, Sequence

from shoal.scenario.results.fault_effects import counted
from shoal.scenario.results.result import StepResult
from shoal.scenario.schema import model
from shoal.scenario.schema.descriptions import describe_step

LATE_S = 0.5
"""A smaller delay is not reported: real steps take some time, and a seed adds some to simulated ones."""
CAUSES_SHOWN = 2
NOTES_MAX = 5


class ScheduleDelayTracker:
    """Tracks how far a scenario's steps are behind schedule, and how many seconds each cause contributes."""

    def __init__(self) -> None:
        self.behind_s = 0.0
        self._causes: dict[str, float] = {}

    def record_delay(self, behind_s: float, cause: str) -> None:
        """Record that the timeline is now ``behind_s`` seconds behind schedule.

        Added delay is attributed to ``cause``. Time that was made up is deducted from the most recent causes.
        """
        behind_s = max(0.0, behind_s)
        if behind_s > self.behind_s:
            self._causes[cause] = self._causes.get(cause, 0.0) + behind_s - self.behind_s
        gained_s, self.behind_s = self.behind_s - behind_s, behind_s
        while gained_s > 0 and self._causes:
            newest, seconds = self._causes.popitem()
            if seconds > gained_s:
                self._causes[newest] = seconds - gained_s
            gained_s -= seconds

    def describe_delay_causes(self) -> str:
        """Return the main causes of the delay; "" if the timeline is on time."""
        if self.behind_s < LATE_S:
            return ""
        largest, *others = sorted(self._causes, key=lambda cause: -self._causes[cause])[:CAUSES_SHOWN]
        return ", and ".join([largest, *(cause for cause in others if self._causes[cause] >= LATE_S)])


def describe_blocking_step(step: model.AnyStep) -> str:
    """Describe a slow step as the cause of a delay of the timeline."""
    cause = f'the timeline waited for "{describe_step(step)}"'
    if isinstance(step, model.ExecStep):
        cause += " (add `background: true` to run it during the faults)"
    return cause


def describe_late_faults(timeline: Sequence[model.AnyStep], results: Sequence[StepResult]) -> Iterator[str]:
    """Yield notes for the user about faults that began later than scheduled, one note per cause."""
    by_reason: dict[str, list[StepResult]] = {}
    for done in results:
        if done.why_late and not done.is_skipped and model.is_disruptive_step(timeline[done.number]):
            by_reason.setdefault(done.why_late, []).append(done)
    groups = list(by_reason.values())
    for first, *others in groups[:NOTES_MAX]:
        times = f"at {first.began:.1f} s instead of {timeline[first.number].at:.1f} s"
        more = f"; so did {counted(len(others), 'later fault')}" if others else ""
        yield f'"{first.what}" came late, {times}, because {first.why_late}{more}'
    if rest := sum(map(len, groups[NOTES_MAX:])):
        yield f"{counted(rest, 'more fault')} came late: --json has all"
