"""Makes an experiment with only the tests that cause its call, where that can show that nothing went wrong.

That is so if the tests get an error for the broken call, and then pass again. After anything else, the
experiment is made anew with the whole command. Since a fault can also harm what only other tests look at,
the whole command must pass before anything is restarted, and before the experiment counts for good.
"""

from shoal.trial.evidence.answers import has_met_error
from shoal.trial.evidence.runs import UserTestsResult
from shoal.trial.evidence.selection import Selection, is_worth_selecting, select_for
from shoal.trial.judge.conclusions import Judgement, OpenQuestion
from shoal.trial.judge.experiment import judge_experiment
from shoal.trial.plan.experiment import Experiment
from shoal.trial.procedures.exits import services_that_exited, watch_programs
from shoal.trial.procedures.table import carry_out, recording_failure
from shoal.trial.procedures.trial import NeedsAllTests, Trial
from shoal.trial.records import ExperimentRecord, ProgramsSeen
from shoal.trial.stage.copies import ProjectCopy
from shoal.trial.stage.selections import FAILED_CHECKS_MAX

CHECK_EVERY_RUNS = 4
"""The whole command runs at the latest after this many times its duration, or else after `--settle`."""


class Screening:
    """The experiments with selected tests on one copy."""

    def __init__(self, copy: ProjectCopy) -> None:
        self._copy, self._shared, self._selections = copy, copy.shared, copy.shared.selections
        self._unchecked: list[Experiment] = []
        """The experiments that have a row, although the whole command has not passed since."""
        self._harm: dict[Experiment, list[OpenQuestion]] = {}
        """What a selection has shown, while its experiment is made with all tests."""
        self._since: float | None = None
        """When the first selection ran that the whole command has not followed yet."""

    @property
    def needs_check(self) -> bool:
        """Whether selections have run since the whole command."""
        return self._since is not None

    @property
    def is_check_due(self) -> bool:
        """Whether harm that ends by itself could escape a later run of the whole command."""
        limit_s = max(self._shared.options.settle_s, CHECK_EVERY_RUNS * self._shared.baseline.took_s)
        return self._since is not None and self._copy.stage.now() >= self._since + limit_s

    async def make(self, experiment: Experiment) -> Trial:
        """Return a finished trial, which has a selection or runs, or else a new trial for a ready copy."""
        trial = Trial(self._copy, ExperimentRecord(experiment))
        if selection := await self._find_selection(experiment):
            trial.selection = selection
            has_decided = await _is_decided_by_selection(trial)
            if trial.selection is None:  # the whole command has passed under its fault
                self._unchecked, self._since = [], None
                return trial
            if trial.record.runs:
                self._selections.note_attempt(experiment, has_decided=has_decided)
            if has_decided:
                self._unchecked.append(experiment)
                return trial
            return await self._start_again(trial)
        self._selections.needing_all_tests.add(experiment)
        await self.check()
        return trial

    async def _find_selection(self, experiment: Experiment) -> Selection | None:
        usual, runs = self._shared.baseline.usual, self._selections.runs
        whole = usual.runs[-1]
        has_slow_fixtures = False
        for tests in self._selections.candidates(experiment):
            if tests and has_slow_fixtures:
                continue
            if tests not in runs:
                await self._begin_selections()
                runs[tests] = await self._run_twice_on_error(tests)
            if (run := runs[tests]).problem:
                continue
            took_s = sum(test.ended - test.began for test in run.timeline.tests)
            if tests and not is_worth_selecting(took_s, whole):
                has_slow_fixtures = True
                continue
            assert experiment.site is not None
            if selection := select_for(experiment.site, usual, run):
                await self._begin_selections()
                return selection
        return None

    async def _begin_selections(self) -> None:
        if self._since is None:
            await self._copy.make_ready()
            self._since = self._copy.stage.now()

    async def _start_again(self, first: Trial) -> Trial:
        """Return a trial with all tests. It keeps the exits that were seen, which rest on no test."""
        copy, trial = self._copy, Trial(self._copy, ExperimentRecord(first.experiment))
        self._selections.needing_all_tests.add(first.experiment)
        first.update_periods()
        harm = judge_experiment(first.case).questions
        async with recording_failure(trial):
            if has_exited := await services_that_exited(first):
                await watch_programs(first, 0.0)
                trial.record.observations += first.record.all_of(ProgramsSeen)[-1:]
            await self.check(has_suspect=True)
            if has_exited:
                copy.condition = "spoiled"
        if copy.condition == "works" and not copy.stage.has_view:
            self._harm[trial.experiment] = harm
        return trial

    def keep_unrepeated_harm(self, trial: Trial) -> None:
        """Record the harm that a selection has shown, if all tests have then passed under that fault."""
        harm = self._harm.pop(trial.experiment, None)
        if harm and not any(run.problem for run in trial.record.runs):
            self._shared.recorder.add_harm(Judgement(row=trial.experiment.blank_result_row, questions=harm))

    async def check(self, *, has_suspect: bool = False) -> None:
        """Run the whole command if selections have run. If it fails, their experiments are made again.

        They then get all tests, unless another experiment is the suspect.
        """
        if self._since is None:
            return
        if self._copy.condition != "spoiled" and not (await self._run_twice_on_error()).problem:
            self._unchecked.clear()
        else:
            self._copy.condition = "spoiled"
            self._selections.failed_checks += 1
            if not has_suspect:
                self._selections.needing_all_tests.update(self._unchecked)
            if self._unchecked:
                self._shared.say("The whole command fails after selected tests: repeating their experiments")
            if self._selections.failed_checks == FAILED_CHECKS_MAX:
                self._shared.recorder.add_notes(
                    "later experiments ran all tests, because those kept failing after runs of selected tests"
                )
        self.give_up()

    async def _run_twice_on_error(self, only: tuple[str, ...] = ()) -> UserTestsResult:
        """Allow one run with errors, as from a pool's last broken connection, or behind a held reply."""
        copy = self._copy
        run = await copy.run_tests(only=only)
        if run.problem and has_met_error(run, self._shared.baseline.usual):
            await copy.finish_waits()
            run = await copy.run_tests(only=only)
        return run

    def give_up(self) -> None:
        """Take back the rows that the whole command has not confirmed."""
        self._shared.repeats.put_back(self._unchecked)
        self._unchecked, self._since = [], None


async def _is_decided_by_selection(trial: Trial) -> bool:
    try:
        await carry_out(trial)
    except NeedsAllTests:
        return False
    judgement = judge_experiment(trial.case)
    has_new_error = any(
        found.severity == "error" and found.id not in trial.case.known for found in judgement.findings
    )
    return not (has_new_error or judgement.undecided or judgement.questions)
