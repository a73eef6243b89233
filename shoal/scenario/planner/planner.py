"""Runs the fault experiments of `shoal try` on a Compose project, one after the other.

It first runs the user's tests without faults, and plans the experiments from the calls that it sees.
Experiments share the running project until an experiment fails. That experiment is repeated on a freshly
started project to verify the failure, and the project is restarted again for the next experiment.
"""

from __future__ import annotations

import math
import time
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager, AsyncExitStack
from dataclasses import dataclass
from typing import Literal, Protocol, TypeAlias

from msgspec.structs import replace

from shoal.node.chaos.durations import span
from shoal.scenario.compose.project import DeployableComposeProject
from shoal.scenario.planner.baseline import (
    FaultFreeBaseline,
    measure_baseline,
    require_tests_pass_again,
    wait_until_tests_pass,
)
from shoal.scenario.planner.classification import UNTOUCHED
from shoal.scenario.planner.job_trial import KillWorkerMidJobTrial
from shoal.scenario.planner.plan import Experiment, plan_experiments
from shoal.scenario.planner.probes import find_health_probes
from shoal.scenario.planner.stage import ExperimentsStopped, ProjectUnderTest, Tests
from shoal.scenario.planner.trial import FAULT_S_MIN, FaultExperimentTrial
from shoal.scenario.results.experiments import TESTS, CallGraph, ExperimentResultRow, TryCommandResult
from shoal.scenario.schema import model
from shoal.scenario.schema.background import SETTLE_S
from shoal.scenario.schema.values import Seconds

FailOn: TypeAlias = Literal["broken", "hangs", "fails"]
ROUNDS_MIN, ROUNDS_MAX = 3, 12
"""How often a fault is repeated to confirm it: a leak may need as many faults as it had at first."""
OWN_S = 3.0
"""Shoal's overhead for each experiment, used in the first estimate of the remaining time."""
BUSY = "this machine was too busy at times, so tests may have failed or hung meanwhile because of that"
LASTING = ("stays broken", "crashes")


@dataclass(frozen=True, slots=True, kw_only=True)
class TryCommandOptions:
    """The options of `shoal try`."""

    command: tuple[str, ...] = ()
    folder: str = ""
    """The working directory of the test command on the user's machine."""
    tester: str = ""
    """The service in which the test command runs, or "" to run it on the user's machine."""
    services: tuple[str, ...] = ()
    fail_on: FailOn = "broken"
    settle_s: float = SETTLE_S
    budget_s: float = math.inf


class ExperimentProgressListener(Protocol):
    """Receives progress reports from the planner."""

    def show_progress(self, text: str) -> None:
        """Show a line of progress text to the user."""

    def on_experiment_started(self, name: str, number: int, count: int, left_s: float) -> None:
        """Show that an experiment begins, with an estimate of the remaining time."""

    def on_experiment_finished(self, row: ExperimentResultRow) -> None:
        """Show the result of an experiment."""


class FaultExperimentRunner:
    """Plans and runs the fault experiments of `shoal try` on a Compose project.

    Even after an interrupt, ``result`` has the results so far, and ``scenarios`` reproduce the failures.
    """

    def __init__(
        self,
        scenario: model.Scenario,
        project: DeployableComposeProject,
        options: TryCommandOptions,
        progress: ExperimentProgressListener,
    ) -> None:
        self.scenario, self.project, self._options, self._progress = scenario, project, options, progress
        self.result = TryCommandResult(title=scenario.title, command=options.command)
        self.scenarios: dict[str, model.Scenario] = {}
        """The scenario that reproduces each failed experiment, by the experiment's name."""
        self._began = time.monotonic()
        self._stage: ProjectUnderTest | None = None
        """The running project, or None if the next trial needs a fresh start."""
        self._trials = 0
        """The number of trials since the last fresh start."""
        self._clean_runs = 0
        """How often in a row the tests were seen to pass without a fault."""
        self._running = AsyncExitStack()
        self._start: Callable[[], AbstractAsyncContextManager[ProjectUnderTest]]
        self._baseline: FaultFreeBaseline

    async def run(self, start: Callable[[], AbstractAsyncContextManager[ProjectUnderTest]]) -> None:
        """Plan and run all fault experiments, and store their outcomes in ``self.result``.

        The callback ``start`` returns a context manager that starts a fresh copy of the Compose project. If
        that raises ExperimentsStopped, the experiments end, and the result records the reason.
        """
        self._start = start
        async with self._running:
            try:
                await self._run_experiments(await self._measure_baseline_and_plan_experiments())
            except ExperimentsStopped as error:
                self.result = replace(self.result, stopped=str(error), output=error.output)
            finally:
                self.result = replace(self.result, lasted_s=round(time.monotonic() - self._began, 1))

    def add_notes(self, *notes: str) -> None:
        """Add remarks for the user to the result of `shoal try`, skipping duplicates."""
        self.result = replace(self.result, notes=tuple(dict.fromkeys((*self.result.notes, *notes))))

    async def _measure_baseline_and_plan_experiments(self) -> list[Experiment]:
        options, project = self._options, self.project
        self._stage = stage = await self._running.enter_async_context(self._start())
        self._progress.show_progress("Running the tests without a fault")
        self._baseline = baseline = await measure_baseline(
            stage, await self._choose_tests(stage), options.settle_s, options.tester
        )
        self._clean_runs = stage.passes
        hosts = {
            name: tuple(project.hosts_of(name))
            for name in project.services_in_dependency_order
            if project.hosts_of(name)
        }
        graph = CallGraph(services=hosts, links=baseline.links)
        self.result = replace(self.result, graph=graph)
        unseen = [
            name for name in hosts if project.services_in_dependency_order[name].get("network_mode") == "host"
        ]
        self.add_notes(
            *(f"the calls of {name} are not seen, because it uses its host's network" for name in unseen)
        )
        if not stage.calls.is_complete:
            self.add_notes("there were too many packets to see all, so the call graph may lack a link")
        is_reached = any(link.caller == TESTS and link.is_used for link in graph.links)
        if options.command and not (is_reached or options.tester or unseen):
            raise ExperimentsStopped(
                "the tests pass, but they have not reached a published port of the project each time: "
                "point them at localhost:PORT, switch off their cache, or run them in a service with --in"
            )
        jobs = [name for name in hosts if baseline.jobs.issuperset(project.containers_of(name))]
        experiments, notes = plan_experiments(
            project,
            graph,
            jobs=jobs,
            chosen=options.services,
            tester=options.tester,
            workers=baseline.workers,
        )
        self.add_notes(*notes)
        if not experiments:
            raise ExperimentsStopped("no service is left that could get a fault")
        self.result = replace(
            self.result, left_out=tuple(experiment.blank_result_row.name for experiment in experiments)
        )
        return experiments

    async def _choose_tests(self, stage: ProjectUnderTest) -> Tests:
        options = self._options
        step = model.ExecStep(at=Seconds(), command=options.command)
        if options.tester:
            return {"": replace(step, container=next(iter(self.project.containers_of(options.tester))))}
        if options.command:
            return {"": replace(step, local=True, folder=options.folder)}
        probes = await find_health_probes(stage, self.project, options.settle_s)
        self.add_notes(f"without your tests, this checks less; it has used only: {', '.join(probes)}")
        return probes

    async def _run_experiments(self, experiments: list[Experiment]) -> None:
        began, budget_s = time.monotonic(), self._options.budget_s
        guess_s = FAULT_S_MIN + 2 * self._baseline.took_s + OWN_S
        for done, experiment in enumerate(experiments):
            now = time.monotonic()
            left_s = self._began + budget_s - now
            if left_s < guess_s:
                raise ExperimentsStopped(
                    f"the time budget of {span(budget_s)} is spent: raise --budget, or choose with --service"
                )
            each_s = (now - began + 3 * guess_s) / (done + 3)  # the guess counts as three experiments
            left_s = min(left_s, each_s * (len(experiments) - done))
            self._progress.on_experiment_started(
                experiment.blank_result_row.name, done + 1, len(experiments), left_s
            )
            self._progress.on_experiment_finished(await self._run_experiment(experiment))

    async def _run_experiment(self, experiment: Experiment) -> ExperimentResultRow:
        is_brief, earlier = bool(self.scenarios), self.result.rows
        _, row = await self._run_trial(experiment, is_brief=is_brief)
        self.result = replace(self.result, left_out=self.result.left_out[1:])
        if row.is_bad or row.effect == "undecided":
            self.result = replace(self.result, rows=(*earlier, _mark_failure_not_reproduced(row)))
            self._progress.show_progress(f"{row.name}: {row.reasons[0]}. Repeating it from a fresh start")
            row = await self._reproduce_failure_after_restart(experiment, row, was_brief=is_brief)
        self.result = replace(self.result, rows=(*earlier, row))
        return row

    async def _reproduce_failure_after_restart(
        self, experiment: Experiment, first: ExperimentResultRow, *, was_brief: bool
    ) -> ExperimentResultRow:
        rounds: list[tuple[FaultExperimentTrial, ExperimentResultRow]] = []
        for _ in range(min(max(ROUNDS_MIN, self._trials), ROUNDS_MAX)):
            trial, row = await self._run_trial(experiment)
            rounds.append((trial, row))
            if row.is_bad:
                await self._rule_out_flaky_tests(1 + sum(made.test_run_count for made, _ in rounds))
                self.scenarios[row.name] = _reproducing_scenario(self.scenario, self._baseline, rounds)
                if experiment.waits_for_job:
                    self.add_notes(
                        f'the scenario of "{row.name}" kills by the clock, and can miss a short job: '
                        f"check your repair with --service {experiment.service}"
                    )
                repeated = (f"it took this fault {len(rounds)} times",) if rounds[1:] else ()
                return replace(row, reasons=(*row.reasons, *repeated))
            is_only_slow = was_brief and row.recovered_s
            if row.effect == "undecided" or first.reasons == (UNTOUCHED,) or is_only_slow:
                return row
            if self._stage is None:  # nothing can pile up
                break
        if first.is_bad and not was_brief:
            return _mark_failure_not_reproduced(first)
        self.add_notes(
            f"{row.name} was worse after earlier faults than from a fresh start: {first.reasons[0]}"
        )
        return row

    async def _rule_out_flaky_tests(self, runs: int) -> None:
        """Raise ExperimentsStopped unless the user's tests pass ``runs`` times in a row without a fault.

        This rules out tests that fail merely because of data that their own earlier runs have left behind.
        """
        if runs > self._clean_runs:
            stage = await self._restart_project()
            while stage.passes < runs:
                await require_tests_pass_again(stage, self._baseline.tests)
            self._clean_runs = runs

    async def _restart_project(self) -> ProjectUnderTest:
        await self._running.aclose()
        self._trials = 0
        self._stage = await self._running.enter_async_context(self._start())
        try:
            await wait_until_tests_pass(self._stage, self._baseline.tests, self._options.settle_s)
        except ExperimentsStopped as error:
            reason = f"after a fresh start, {error}. Bind mounts and external volumes keep their data"
            raise ExperimentsStopped(reason, error.output) from None
        return self._stage

    async def _run_trial(
        self, experiment: Experiment, *, is_brief: bool = False
    ) -> tuple[FaultExperimentTrial, ExperimentResultRow]:
        stage = self._stage or await self._restart_project()
        kind = KillWorkerMidJobTrial if experiment.waits_for_job else FaultExperimentTrial
        trial = kind(stage, self._baseline, experiment, self._options.settle_s, is_brief)
        row = await trial.run_experiment()
        self._trials += 1
        row = replace(row, is_bad=counts_as_failure(row, self._options, self.result.graph))
        if row.effect not in LASTING and (excuses := trial.infrastructure_failure_causes()):
            self.add_notes(BUSY)
            if row.is_bad:
                row = replace(row, effect="undecided", is_bad=False, reasons=excuses)
        if row.is_bad or row.effect == "undecided" or row.silent_callers:
            self._stage = None
        return trial, row


def counts_as_failure(row: ExperimentResultRow, options: TryCommandOptions, graph: CallGraph) -> bool:
    """Return whether the result of an experiment counts as a failure under `--fail-on`."""
    if options.fail_on == "fails":
        return row.effect not in ("unaffected", "undecided")
    if options.fail_on == "hangs" and row.effect == "hangs meanwhile":
        # No timeout of the application helps if the service that the tests call is itself away.
        testers = TESTS, options.tester
        if row.caller:
            return row.caller not in testers
        return not any(link.caller in testers and link.callee == row.service for link in graph.links)
    return row.effect in LASTING


def _mark_failure_not_reproduced(row: ExperimentResultRow) -> ExperimentResultRow:
    if not row.is_bad:
        return row
    reason = f'it was "{row.effect}" once, but no fresh start has confirmed that'
    return replace(row, effect="undecided", is_bad=False, reasons=(reason, *row.reasons))


def _reproducing_scenario(
    base: model.Scenario,
    baseline: FaultFreeBaseline,
    rounds: list[tuple[FaultExperimentTrial, ExperimentResultRow]],
) -> model.Scenario:
    """Return a scenario that reproduces a failed experiment.

    It repeats the faults and test runs of ``rounds``: all attempts since the project was last restarted.
    """
    last, bad = rounds[-1]
    ready = Seconds(math.ceil(last.settle_s + baseline.took_s))
    steps: list[model.AnyStep] = [
        replace(step, within=ready, blocks=True) for step in baseline.tests.values()
    ]
    at = 0.0
    for trial, row in rounds:
        steps += trial.reproducing_steps(at, is_strict=bad.effect not in LASTING)
        at += math.ceil(row.took_s)
    settle = None if last.settle_s == SETTLE_S else Seconds(last.settle_s)
    return replace(base, title=f"{base.title}, {bad.name}", timeline=tuple(steps), settle=settle)
