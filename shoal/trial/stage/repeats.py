"""Has the first copy repeat in the user's real folders what a further copy has seen in its view."""

from collections.abc import Iterable, Sequence

from shoal.trial.judge.recorder import ResultRecorder
from shoal.trial.judge.views import StopHabits
from shoal.trial.plan.experiment import Experiment
from shoal.trial.plan.schedule import Schedule


class Repeats:
    """Knows which results come from a view, and which suspicions wait for the first copy."""

    def __init__(self, schedule: Schedule, recorder: ResultRecorder) -> None:
        self._schedule, self._recorder = schedule, recorder
        self.habits_in_views, self.real_habits = StopHabits(), StopHabits()
        self._from_views: dict[str, Experiment] = {}
        self._suspicions: dict[Experiment, Sequence[Experiment]] = {}
        """For each experiment that has shown harm in a view, the earlier ones that may have added to it."""

    def note_result_from_view(self, experiment: Experiment) -> None:
        """Note that the row of an experiment rests on tests in a view."""
        self._from_views[experiment.name] = experiment

    def note_suspicion(self, experiment: Experiment, earlier: Sequence[Experiment]) -> None:
        """Note that an experiment has shown harm in a view, after some ``earlier`` experiments."""
        self._suspicions[experiment] = earlier

    def settle_suspicion(self, experiment: Experiment, *, is_explained: bool) -> None:
        """Take the first copy's result. Harm that it lacks may be the sum of several faults, as a leak is."""
        earlier = self._suspicions.pop(experiment, None)
        if earlier is not None and not is_explained:
            self._recorder.add_notes(
                f'"{experiment.name}" looked broken on a further copy, but not in your real folders'
            )
            self.withdraw(other.name for other in earlier)

    def put_back(self, experiments: Iterable[Experiment]) -> None:
        """Take back the rows that some experiments have, and let any copy make those again."""
        for experiment in experiments:
            if any(row.name == experiment.name for row in self._recorder.result.rows):
                self._from_views.pop(experiment.name, None)
                self._recorder.withdraw_row(experiment.name)
                self._schedule.put_back(experiment)

    def withdraw(self, names: Iterable[str]) -> None:
        """Take back the rows that views have given some experiments, and let the first copy make those."""
        for name in names:
            if experiment := self._from_views.pop(name, None):
                self._recorder.withdraw_row(name)
                self._schedule.leave_to_first_copy(experiment)
