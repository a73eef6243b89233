"""Serves tests that pass only on fresh data, as they get it from a script that ends with `down`.

New containers would also repair what a fault has broken. So after a fault, the tests first run on the used
data. The project is renewed only if they pass, or fail just as they do there without a fault.
"""

from collections.abc import Awaitable, Callable
from dataclasses import replace

from shoal.trial.evidence.baseline import FaultFreeBaseline
from shoal.trial.evidence.breakage import failure_signature
from shoal.trial.evidence.runs import UserTestsResult
from shoal.trial.findings import NotTested
from shoal.trial.stage.stage import POLL_S, Stage

RunTests = Callable[[], Awaitable[UserTestsResult]]
LISTEN_S = 60.0
"""How long a renewed service gets to open its ports. After that, the tests show what is wrong."""
NEEDS_FRESH_DATA = "the tests pass only on fresh data"
LATER_HARM = NotTested(
    "harm that only a later run of the tests would show",
    f"{NEEDS_FRESH_DATA}, so each run gets new containers: let the tests clean up their data",
)


async def renew_used_data(stage: Stage) -> None:
    """Give the project new containers and empty volumes, if the tests have run. Raises ExperimentsStopped."""
    if stage.renew is None or not stage.has_used_data:
        return
    stage.renewed_at.append(stage.now())
    await stage.renew()
    stage.has_used_data = False
    if stage.engine:
        stage.engine.set_faulted(has_fault=False)
    ports = {flow.callee: flow.port for flow in stage.calls.connections() if flow.is_accepted}
    deadline = stage.now() + LISTEN_S
    for name, addresses in (await stage.addresses()).items():
        port = ports.get(stage.run.docker.containers[name].service)
        while (
            port and addresses and stage.now() < deadline and not await stage.is_listening(addresses[0], port)
        ):
            await stage.sleep(POLL_S)


async def needs_fresh_data(stage: Stage, run_tests: RunTests) -> bool:
    """After a pass and a failure, return whether a renewal leads to a pass and a failure again."""
    if stage.renew is None:
        return False
    await renew_used_data(stage)
    return not (await run_tests()).problem and bool((await run_tests()).problem)


def is_recovery_proven(stage: Stage) -> bool:
    """Return whether the tests have passed since the latest fault, so that a renewal hides nothing."""
    return bool(stage.passed_at) and not stage.run.executor.record.had_fault_since(stage.passed_at[-1])


async def run_without_blaming_used_data(
    stage: Stage, baseline: FaultFreeBaseline, run_tests: RunTests
) -> UserTestsResult:
    """Run the tests. If they fail as they always do on used data, repeat them on fresh data."""
    on_used_data, has_used_data = baseline.run_on_used_data, stage.has_used_data
    run = await run_tests()
    if on_used_data is None or not (has_used_data and run.problem):
        return run
    if failure_signature(run, baseline.usual) != failure_signature(on_used_data, baseline.usual):
        return run
    if stage.run.executor.record.had_fault_since(run.began):
        return replace(run, doubt=run.doubt or NEEDS_FRESH_DATA)
    await renew_used_data(stage)
    return await run_tests()
