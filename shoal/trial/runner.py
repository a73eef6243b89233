"""Runs `shoal try`: it measures the baseline, plans the experiments, and starts the copies that make them."""

import time
from collections.abc import Callable
from contextlib import AsyncExitStack
from functools import partial

from msgspec.structs import replace

from shoal.docker.compose.deploy import restart_policy
from shoal.docker.compose.project import DeployableComposeProject
from shoal.node.chaos.durations import span
from shoal.scenario.schema import model
from shoal.trial.evidence.baseline import FaultFreeBaseline
from shoal.trial.findings import NotTested
from shoal.trial.judge.conclusions import Judgement, Measured
from shoal.trial.judge.exits_and_comebacks import missing_restart_policy
from shoal.trial.judge.recorder import ResultRecorder
from shoal.trial.options import ExperimentProgressListener, TryCommandOptions
from shoal.trial.plan.choice import plan_experiments, running_services
from shoal.trial.plan.experiment import Experiment
from shoal.trial.plan.schedule import FIRST_COPY, Schedule
from shoal.trial.procedures.trial import HANG_S
from shoal.trial.result import TESTS, CallGraph
from shoal.trial.saved import confirmations, experiments_to_replay
from shoal.trial.stage.copies import Hosting, ProjectCopy, Shared
from shoal.trial.stage.fault_free import (
    RUN_S_MAX,
    measure_baseline,
    pass_with_all_stops,
    wait_until_tests_pass,
)
from shoal.trial.stage.final_check import checked_stage
from shoal.trial.stage.fresh_data import LATER_HARM
from shoal.trial.stage.further_copies import FurtherCopies
from shoal.trial.stage.probes import choose_tests
from shoal.trial.stage.repeats import Repeats
from shoal.trial.stage.selections import Selections
from shoal.trial.stage.stage import ExperimentsStopped, Inconclusive, Stage
from shoal.trial.stage.turns import Turns
from shoal.trial.worker import CopyWorker

WITHOUT_PLUGINS = (
    "the tests fail with Shoal's plugins for Python and Node.js, so they ran without: each experiment ran "
    "all tests, and Shoal saw no request to an application inside them"
)


class ExperimentRunner:
    """Plans and runs the experiments of `shoal try`. Even after an interrupt, ``recorder`` has a result."""

    def __init__(
        self,
        scenario: model.Scenario,
        project: DeployableComposeProject,
        options: TryCommandOptions,
        progress: ExperimentProgressListener,
        now: Callable[[], float] = time.monotonic,
    ) -> None:
        self.scenario, self.project, self.options, self._progress = scenario, project, options, progress
        self.recorder = ResultRecorder(scenario.title, options, progress, now)
        self._postponed: dict[Experiment, Judgement] = {}

    async def run(self, hosting: Hosting) -> None:
        """Plan and run all experiments. If they must stop early, the result records the reason."""
        try:
            async with AsyncExitStack() as running:
                further = FurtherCopies(hosting, self.options, self.recorder)
                first = await self._prepare_first_copy(hosting, running)
                await further.prepare(first)
                await further.work_beside(first, partial(self._work_on, may_postpone=True))
                await self._work_on(first, may_postpone=True)  # what the last checks of views have left
                await self._repeat_postponed(first)
        except (ExperimentsStopped, Inconclusive) as error:
            self.recorder.update(stopped=str(error))
            if isinstance(error, ExperimentsStopped):
                self.recorder.update(output=error.output, logs=error.logs)
        finally:
            for judgement in self._postponed.values():  # the run has ended before their second attempt
                self.recorder.add_conclusions(judgement)
                self.recorder.add_row(judgement.row)
            self.recorder.update(lasted_s=round(self.recorder.elapsed_s, 1))

    async def _prepare_first_copy(self, hosting: Hosting, running: AsyncExitStack) -> ProjectCopy:
        options, say = self.options, self._progress.show_progress
        start = partial(checked_stage, hosting.start_first_copy, self.recorder)
        stage = await running.enter_async_context(start())
        self.project, self.scenario = stage.project, replace(self.scenario, idle=stage.project.idle)
        say("Running the tests without a fault")
        tests = await choose_tests(stage, options)
        if "" in tests:
            self.recorder.update(command=tests[""].command)
        else:
            self.recorder.add_notes(
                f"without your tests, this checks less; it has used only: {', '.join(tests)}"
            )
        run_tests = partial(stage.run_tests, tests, RUN_S_MAX)
        first = await pass_with_all_stops(
            stage, partial(wait_until_tests_pass, stage, run_tests, options, say)
        )
        has_had_plugins, cpu_s, passes = stage.plugins is not None, hosting.used_cpu_s(), stage.passes
        baseline = await measure_baseline(stage, tests, first)
        cpu_s_per_run = (hosting.used_cpu_s() - cpu_s) / (stage.passes - passes)
        if has_had_plugins and not baseline.has_plugins:
            self.recorder.add_notes(WITHOUT_PLUGINS)
        if stage.engine:
            stage.engine.fix_project()
        if baseline.run_on_used_data:
            say("The tests pass only on fresh data, so each run gets new containers and empty volumes")
            self.recorder.add_gaps([LATER_HARM])
        experiments = self._plan(stage, baseline)
        if doubt := baseline.usual.runs[-1].doubt:
            say(f"Warning: {doubt}. No error counts while that lasts; its experiment is repeated")
        self.recorder.set_plan([experiment.name for experiment in experiments])
        selections = Selections(baseline, options)
        schedule = Schedule(experiments, baseline.took_s, options.outage_s, selections.expected_s)
        self._progress.on_planned(
            len(experiments),
            sum(any(selections.candidates(one)) for one in experiments),
            schedule.pending_s(),
        )
        shared = Shared(
            options=options,
            baseline=baseline,
            recorder=self.recorder,
            schedule=schedule,
            repeats=Repeats(schedule, self.recorder),
            selections=selections,
            turns=Turns(baseline.took_s + HANG_S),
            say=say,
            cpu_s_per_run=cpu_s_per_run,
        )
        return ProjectCopy(
            number=FIRST_COPY,
            shared=shared,
            start=start,
            running=running,
            stage=stage,
            exits_seen_until=stage.now(),
        )

    def _plan(self, stage: Stage, baseline: FaultFreeBaseline) -> list[Experiment]:
        options, project, recorder = self.options, self.project, self.recorder
        services = project.services_in_dependency_order
        hosts = {name: tuple(project.hosts_of(name)) for name in services if project.hosts_of(name)}
        recorder.update(graph=CallGraph(services=hosts, links=baseline.links))
        unseen = [name for name in hosts if services[name].get("network_mode") == "host"]
        if not stage.calls.is_complete_since(baseline.usual.runs[0].began):
            raise ExperimentsStopped("the tests cause too many calls to log them all: choose fewer tests")
        for name in options.services:
            if name not in hosts:
                raise ExperimentsStopped(f'there is no service "{name}": the tests start {", ".join(hosts)}')
        running = running_services(project, baseline.jobs)
        if stage.services_with_tests and baseline.unreached.issuperset(running):
            raise ExperimentsStopped(
                "the tests pass, but they have not reached a service of the project: "
                "point them at one, or switch off their cache and their mocks"
            )
        is_reached = any(link.caller == TESTS for link in baseline.links)
        if options.command and not (is_reached or stage.services_with_tests or unseen):
            raise ExperimentsStopped(
                "the tests pass, but they have not reached a published port of the project each time: "
                "point them at localhost:PORT, switch off their cache, or run them in a service with --in"
            )
        if stage.junit and stage.junit.problem:
            recorder.add_notes(stage.junit.problem)
        only_for_tests = baseline.services_with_tests & baseline.unreached  # such as `sleep infinity`
        for name in running:
            is_chosen = name in (options.services or services) and name not in only_for_tests
            if is_chosen and restart_policy(services[name]) == "no":
                recorder.add_finding(missing_restart_policy(name), ())
        plan = plan_experiments(project, baseline, options)
        if not plan.experiments:
            raise ExperimentsStopped("no service is left that could get a fault")
        if options.replayed is not None:
            return experiments_to_replay(options.replayed, plan.experiments)
        tried = {experiment.site.link for experiment in plan.experiments if experiment.site}
        sites = (site for site in baseline.usual.sites if site.link in tried and not site.is_fixture)
        recorder.add_measurements(Measured(site, {}) for site in sites)
        if stores := baseline.stores_of_tests:
            recorder.add_notes(
                f"the tests call {' and '.join(stores)} directly, which counts as an application inside the "
                f"tests: its calls are those of {project.idle[0] if project.idle else TESTS}"
            )
        recorder.add_gaps(NotTested(f"the calls of {name}", "it uses its host's network") for name in unseen)
        recorder.add_gaps(plan.not_tested)
        return plan.experiments

    async def _work_on(self, copy: ProjectCopy, *, may_postpone: bool) -> None:
        may_begin = partial(self._may_begin, copy.shared.schedule)
        await CopyWorker(copy, may_begin, self._postponed, may_postpone=may_postpone).work()

    async def _repeat_postponed(self, first: ProjectCopy) -> None:
        for experiment in self._postponed:
            first.shared.schedule.leave_to_first_copy(experiment)
        await self._work_on(first, may_postpone=False)

    def _may_begin(self, schedule: Schedule, experiment: Experiment) -> bool:
        """Announce an experiment, or return False if the run is to end instead."""
        recorder, options = self.recorder, self.options
        if options.replayed is not None and confirmations(options.replayed, recorder.result):
            return False
        left_s = options.budget_s - recorder.elapsed_s
        if left_s < schedule.estimate_s(experiment):
            recorder.update(
                stopped=f"the time budget of {span(options.budget_s)} allows no further experiment: "
                "raise --budget, or choose with --service"
            )
            return False
        self._progress.on_experiment_started(experiment.name)
        return True
