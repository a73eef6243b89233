"""Executes a scenario's steps in sequence on an existing cluster or simulation, and leaves that running."""

from collections.abc import Callable

from msgspec.structs import replace

from shoal.docker.deployment.commands import COMMAND_S
from shoal.docker.deployment.set_up import run_setup_commands, set_up
from shoal.docker.deployment.tracker import DockerClient
from shoal.judge.verdict import Verdict
from shoal.runs.background import is_background_step
from shoal.runs.checks.expectations import FailedProbe
from shoal.runs.checks.idle_faults import check_faults_had_effect
from shoal.runs.ready_clients.http_preparation import StoreNotReady
from shoal.runs.ready_clients.preparation import prepare_stores
from shoal.runs.run import Run
from shoal.scenario.results.result import SET_UP
from shoal.scenario.schema import model
from shoal.scenario.schema.descriptions import describe_step
from shoal.scenario.schema.roles import roles_of
from shoal.scenario.schema.site_members import steps_for_hosts
from shoal.scenario.schema.targets import with_one_target_per_step
from shoal.scenario.schema.values import Seconds
from shoal.testbed.failure_facts import FailureFacts
from shoal.testbed.interface import StepFailed, Testbed


async def set_up_and_execute_steps(scenario: model.Scenario, testbed: Testbed) -> None:
    """Set up a scenario and execute its steps. Raises StepFailed with the first error."""
    docker = DockerClient(testbed)
    await set_up(scenario, testbed, docker)
    await run_setup_commands(scenario, docker)
    run = Run(model.Scenario(title="", timeline=scenario.timeline), testbed)
    await _play_and_clean_up(run)
    if failure := run.log.first_failure():
        raise StepFailed(failure.sentence, FailureFacts.of_finding(failure))


async def execute_steps_and_judge(
    scenario: model.Scenario,
    testbed: Testbed,
    on_failed_probe: Callable[[FailedProbe], None] = lambda probe: None,
    seed: int = 0,
) -> Verdict:
    """Execute the steps of a scenario until one fails, with its traffic in the background.

    A step starts after the previous one has finished, and not before its time, which counts from this call.
    Faults stay active after the last step, but timed kills and pauses are undone.
    """
    is_whole = await _play_and_clean_up(run := Run(scenario, testbed, seed))
    if not is_whole and (probe := run.executor.expectations.failed_probe):
        on_failed_probe(probe)
    # The student decides where containers and routes are, so a right answer can avoid a lab's fault.
    return (await run.check_and_build_result(is_cut=not is_whole, leave_out=check_faults_had_effect)).verdict


async def _play_and_clean_up(run: Run) -> bool:
    try:
        if not await _prepare_ready_clients(run):
            return False
        await run.start_observers_and_traffic(shares_cluster=True)
        steps = (
            each for step in run.scenario.timeline for each in steps_for_hosts(step, run.testbed.topology)
        )
        on_hosts = replace(run.scenario, nodes=len(run.testbed.node_names()), timeline=tuple(steps))
        is_whole = await _execute_in_order(run, with_one_target_per_step(on_hosts, 0))
        if is_whole:
            await run.traffic.stop_and_do_final_reads(
                run.watches.describe_competing_leaders, is_intact=run.automatic.is_intact
            )
    finally:
        for fault in reversed(run.faults.active_faults()):
            if isinstance(fault.step, model.LifecycleStep | model.CommandStep) and model.fault_duration_of(
                fault.step
            ):
                await run.faults.undo_kill_or_pause(fault, "heal")
        await run.tasks.close()
    if run.crash is not None:
        raise run.crash
    return is_whole


async def _prepare_ready_clients(run: Run) -> bool:
    """Wait for the stores of ready clients, so that no fault comes first. Return whether they work.

    A lab's description of its store works with the teacher's solution. So a store that does not answer, or
    refuses all writes without any fault, fails the run, unless a slow machine can be the cause.
    """
    if not any(spec.system for spec in run.scenario.traffic):
        return True
    facts = FailureFacts("the store does not work", is_unknown=not run.testbed.has_virtual_time)
    await run.docker.discover_containers()
    try:
        await prepare_stores(run.scenario.traffic, run.testbed, run.docker)
    except StoreNotReady as error:
        run.log.fail_run("step", SET_UP, error.seen, facts)
        return False
    except StepFailed as error:
        run.log.fail_run("step", SET_UP, str(error), error.facts)
        return False
    for store in run.docker.unused_stores:
        if store.refused_write:
            run.log.fail_run("step", SET_UP, f"no replica confirms a write ({store.refused_write})", facts)
            return False
    return True


async def _execute_in_order(run: Run, scenario: model.Scenario) -> bool:
    """Execute the steps in order until a step fails. Return whether all steps were done."""
    begun = run.testbed.now()
    for number, step in enumerate(map(_with_default_exec_timeout, scenario.timeline)):
        await run.testbed.sleep_until(begun + step.at)
        if isinstance(step, model.WaitStep) or roles_of(step):
            run.log.fail_run(
                "step",
                describe_step(step),
                f"{describe_step(step)}: there is no watch here to look up a role",
                FailureFacts("no watch"),
            )
            return False
        if is_background_step(step):
            await run.background.start(number, step)
        # A lab says in its own words what it expects.
        elif (
            await run.execute_step(number, step, names_step=not isinstance(step, model.ExpectStep))
        ).problem:
            return False
    await run.background.wait_for_all()
    if scenario.lasts:
        await run.testbed.sleep_until(begun + scenario.lasts)
    return True


def _with_default_exec_timeout(step: model.AnyStep) -> model.AnyStep:
    """Return an `exec` step with the default `timeout` filled in, if it sets no time limit of its own.

    With an explicit timeout, a hanging command counts as a failure. Other steps are returned unchanged.
    """
    if isinstance(step, model.ExecStep) and step.timeout is None and not step.within:
        return replace(step, timeout=Seconds(COMMAND_S))
    return step
