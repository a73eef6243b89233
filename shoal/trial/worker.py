"""Makes experiments on one copy of the project, has their records judged, and publishes the results."""

from collections.abc import Callable

from shoal.trial.judge.conclusions import Judgement
from shoal.trial.judge.experiment import judge_experiment
from shoal.trial.judge.kinds import BROKEN_KINDS
from shoal.trial.judge.views import (
    counts_in_view,
    has_new_finding,
    is_wait_measured,
    may_stop_only_in_view,
    row_from_view,
)
from shoal.trial.plan.experiment import BESIDE_WAITS, Experiment, Method
from shoal.trial.procedures.diagnosis import related_history
from shoal.trial.procedures.harm import examine_harm
from shoal.trial.procedures.outages import plan_follow_ups
from shoal.trial.procedures.recovery import VIEW_WAIT_SHARE, recover
from shoal.trial.procedures.screening import Screening
from shoal.trial.procedures.table import carry_out, recording_failure
from shoal.trial.procedures.trial import Trial
from shoal.trial.records import Breakage, BrokenOff, FollowUps, KnownCause
from shoal.trial.stage.copies import ProjectCopy
from shoal.trial.stage.stage import POLL_S


class CopyWorker:
    """Takes experiments from the schedule for one copy, until none is left for it."""

    def __init__(
        self,
        copy: ProjectCopy,
        may_begin: Callable[[Experiment], bool],
        postponed: dict[Experiment, Judgement],
        *,
        may_postpone: bool,
    ) -> None:
        """``postponed`` has the judgement of each experiment that waits for another attempt."""
        self.copy, self._shared, self._may_begin = copy, copy.shared, may_begin
        self._screening = Screening(copy)
        self._unpublished: list[Trial] = []
        self._postponed, self._may_postpone = postponed, may_postpone

    @property
    def _has_view(self) -> bool:
        return self.copy.stage.has_view

    async def work(self) -> None:
        """Make experiments for as long as the schedule needs this copy. Raises ExperimentsStopped."""
        try:
            await self._follow_schedule()
        finally:
            self._screening.give_up()

    async def _follow_schedule(self) -> None:
        copy, schedule, screening = self.copy, self._shared.schedule, self._screening
        while self._unpublished or screening.needs_check or schedule.is_needed(copy.number):
            experiment = schedule.next_for(copy.number, has_waits=bool(self._unpublished))
            ends_waits = self._unpublished and not self._goes_beside_waits(experiment)
            if screening.needs_check and (experiment is None or ends_waits or screening.is_check_due):
                await screening.check()
            elif ends_waits:
                await self._finish_waits()
            elif experiment is None:
                await copy.stage.sleep(POLL_S)
            elif self._may_begin(experiment):
                schedule.begin(experiment, copy.number, self._shared.recorder.now())
                await self._make(experiment)
            else:
                schedule.pending.clear()

    def _goes_beside_waits(self, experiment: Experiment | None) -> bool:
        is_wait_short = self._unpublished[-1].experiment in self._shared.waited_out
        if is_wait_short or self._shared.baseline.run_on_used_data:  # a renewal would end the waits
            return False
        return experiment is not None and experiment.method in BESIDE_WAITS

    async def _make(self, experiment: Experiment) -> None:
        trial, recorder = await self._screening.make(experiment), self._shared.recorder
        record = trial.record if trial.selection or trial.record.runs else await carry_out(trial)
        self._screening.keep_unrepeated_harm(trial)
        while self._may_hide_more(trial):
            recorder.add_findings(judge_experiment(trial.case))
            await carry_out(trial)
        if self._may_view_be_broken(trial) and not (trial.is_waiting or trial.has_unexamined_harm):
            await self._rule_out_view(trial)
        if experiment.method is not Method.DROP_IDLE:
            self.copy.idle_connections = None  # it may have used or replaced them
        if record.runs:
            self.copy.history.append(experiment)
        follow_ups = plan_follow_ups(trial)
        if follow_ups and not self._needs_real_folders(trial, judge_experiment(trial.case)):
            known = len(recorder.result.findings)
            for follow_up in follow_ups:
                await self._make(follow_up)
            trial.note(FollowUps(recorder.result.findings[known:]))
        self._unpublished.append(trial)
        await self._publish_finished()

    def _may_view_be_broken(self, trial: Trial) -> bool:
        """Return whether a trial has ended with failed tests in a view, which no finding explains."""
        is_open = trial.has_failure_lasted and trial.selection is None  # else the whole command follows
        return self._has_view and is_open and not trial.record.all_of(KnownCause)

    async def _rule_out_view(self, trial: Trial) -> None:
        """Run the tests once more. A pass shows that the fault has made them fail, and not their view."""
        if self.copy.condition != "spoiled":
            self.copy.condition = "spoiled" if (await trial.run_tests()).problem else "works"

    def _may_hide_more(self, trial: Trial) -> bool:
        """Return whether the search for a new culprit has restarted others, which may be broken too."""
        latest = trial.record.all_of(Breakage)[-1:]
        if not (latest and latest[0].culprit and latest[0].innocent):
            return False
        findings = (confirmed.finding for confirmed in judge_experiment(trial.case).confirmed)
        return any(
            found.kind in BROKEN_KINDS and not self._shared.recorder.known(found.id) for found in findings
        )

    async def _finish_waits(self) -> None:
        copy, last = self.copy, self._unpublished[-1]
        async with recording_failure(last):
            while copy.waits:
                await copy.waits.pop(0)()
                if not self._has_view:
                    for trial in self._unpublished:  # a missing timeout ends the other waits on its link
                        self._shared.recorder.add_findings(judge_experiment(trial.case))
            if copy.condition == "works":
                await recover(last)
        copy.waits.clear()
        for trial in self._unpublished:
            if trial.is_waiting:
                trial.note(BrokenOff("Shoal could not end its wait"))
                trial.is_waiting = False
        await self._publish_finished()

    async def _publish_finished(self) -> None:
        while trial := next((trial for trial in self._unpublished if not trial.is_waiting), None):
            async with recording_failure(trial):
                await examine_harm(trial)
            self._unpublished = [other for other in self._unpublished if other is not trial]
            self._publish(trial)

    def _needs_real_folders(self, trial: Trial, judgement: Judgement) -> bool:
        if not self._has_view:
            return False
        if trial.has_unexamined_harm or self._may_view_be_broken(trial):
            return True
        repeats = self._shared.repeats
        if may_stop_only_in_view(trial.case, repeats.habits_in_views, repeats.real_habits):
            return True
        return not counts_in_view(judgement, trial.case)

    def _leave_to_first_copy(self, trial: Trial, judgement: Judgement) -> None:
        shared, experiment = self._shared, trial.experiment
        if trial.has_unexamined_harm or judgement.questions or has_new_finding(judgement, trial.case):
            shared.repeats.note_suspicion(experiment, related_history(trial))
        if is_wait_measured(judgement, trial.case):
            shared.waited_out.add(experiment)
        shared.say(f"{experiment.name}: to be repeated on the first copy, in your real folders")
        shared.leave_to_first_copy(experiment)

    def _publish(self, trial: Trial) -> None:
        shared, experiment = self._shared, trial.experiment
        judgement = judge_experiment(trial.case)
        doubts = [undecided.reason for undecided in judgement.undecided if undecided.may_repeat]
        shared.schedule.finish(experiment)
        habits = shared.repeats.habits_in_views if self._has_view else shared.repeats.real_habits
        habits.learn(trial.case)
        if doubts:
            self.copy.condition, self.copy.stage.is_doubted = "spoiled", True
        if self._needs_real_folders(trial, judgement):
            self._leave_to_first_copy(trial, judgement)
            return
        if doubts and self._may_postpone:
            shared.recorder.add_harm(judgement)
            shared.say(f"{experiment.name}: undecided so far; it is repeated at the end")
            self._postponed[experiment] = judgement
            return
        self._postponed.pop(experiment, None)
        shared.recorder.add_conclusions(judgement)
        shared.repeats.settle_suspicion(experiment, is_explained=_explains_suspicion(trial, judgement))
        if judgement.is_skipped:
            shared.recorder.take_off_plan(experiment.name)
            shared.say(f"{experiment.name}: skipped, because it was needless or has not met its target")
        else:
            self.copy.stage.experiments.append(experiment.name)
            if self._has_view:
                judgement.row = row_from_view(judgement.row, trial.case)
                shared.repeats.note_result_from_view(experiment)
            left_s = shared.schedule.left_s(shared.recorder.now())
            if self._may_postpone:
                left_s += sum(map(shared.schedule.estimate_s, self._postponed))
            shared.recorder.add_row(judgement.row, left_s)


def _explains_suspicion(trial: Trial, judgement: Judgement) -> bool:
    """Return whether the first copy has shown why an experiment looked broken on a further copy."""
    is_slow = (judgement.row.recovered_s or 0.0) >= VIEW_WAIT_SHARE * trial.options.settle_s / 2
    has_harm = (
        judgement.confirmed or judgement.undecided or judgement.questions or trial.record.all_of(KnownCause)
    )
    return bool(is_slow or has_harm or judgement.is_skipped)
