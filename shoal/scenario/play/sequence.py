"""Executes steps sequentially in a world that is already running, and leaves it running."""

from __future__ import annotations

import json
from collections.abc import Sequence

from shoal.judge.verdict import Finding, Verdict
from shoal.node.tasks import TaskScope
from shoal.scenario.docker.client import DockerClient
from shoal.scenario.docker.commands import PlacedContainer
from shoal.scenario.docker.set_up import set_up
from shoal.scenario.observers.expectations import Expectations, dropped
from shoal.scenario.play.step_executor import StepExecutor, StepFailed
from shoal.scenario.schema import model
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.scenario.schema.containers import ScenarioContainer
from shoal.scenario.schema.descriptions import describe
from shoal.scenario.schema.roles import roles_of
from shoal.scenario.workload.traffic import Traffic
from shoal.scenario.worlds.testbed import Testbed


async def prepare(scenario: model.Scenario, testbed: Testbed) -> str:
    """Set up a scenario and execute its steps. Return the first error message, or ""."""
    if problem := await set_up(scenario, testbed, DockerClient(testbed)):
        return problem
    verdict = await do_steps(scenario.timeline, testbed)
    return next(iter([*(one.sentence for one in verdict.findings), *verdict.undecided]), "")


async def find_containers(testbed: Testbed) -> tuple[DockerClient, dict[str, None]]:
    """Return a client that tracks all existing containers, whoever created them, and the responding nodes.

    If containers share a name, prefer a running one, and then the one on the first node.
    """
    docker, living = DockerClient(testbed), dict[str, None]()
    for node in testbed.nodes():
        listed = await testbed.request(node, "GET", "/containers/json?all=1")
        if listed.code != 200:
            continue
        living[node] = None
        for container in json.loads(listed.text):
            name, runs = min(container["Names"], key=len).lstrip("/"), container["State"] == "running"
            if name not in docker.containers or (runs and not docker.containers[name].expected):
                docker.containers[name] = PlacedContainer(node, ScenarioContainer(on=node), expected=runs)
    return docker, living


async def do_steps(
    steps: Sequence[model.AnyStep], testbed: Testbed, traffic: Sequence[ScenarioTraffic] = ()
) -> Verdict:
    """Execute steps until one fails, with ``traffic`` in the background.

    A step starts after the previous one has finished, and not before its time, which counts from this call.
    Faults stay active after the last step, but timed kills and pauses are undone.
    """
    problems: list[str] = []
    bugs: list[BaseException] = []
    docker, living = await find_containers(testbed)
    tasks = TaskScope(lambda _, error: bugs.append(error))
    executor = StepExecutor(testbed, docker, living, tasks, lambda _, text: problems.append(text))
    counts_drops = any(isinstance(step, model.ExpectStep) and (step.drops or step.no_drops) for step in steps)
    expectations = Expectations(
        testbed, docker, living, dropped(await testbed.snapshot()) if counts_drops else {}
    )
    requests = Traffic(testbed, docker, tasks, lambda what, text: problems.append(f"{what}: {text}"))
    for number, spec in enumerate(traffic):
        requests.start(number, spec)
    begun = testbed.now()
    try:
        for number, step in enumerate(steps):
            await testbed.sleep_until(begun + step.at)
            if problem := await _do(number, step, executor, expectations):
                return Verdict((Finding("step", problem, testbed.now()),))
        verdict = await requests.finish()
        verdict = sum((one.result().verdict for one in requests.workloads), verdict)
    finally:
        await tasks.close()
        await executor.lifecycle.return_all()
        if bugs:
            raise bugs[0]
    return Verdict(tuple(Finding("step", problem, testbed.now()) for problem in problems[:1])) + verdict


async def _do(number: int, step: model.AnyStep, executor: StepExecutor, expectations: Expectations) -> str:
    if isinstance(step, model.ExpectStep):
        return await expectations.check(step)
    if isinstance(step, model.WaitStep) or roles_of(step):
        return f"{describe(step)}: there is no watch here to look up a role"
    try:
        await executor.do(number, step)
    except StepFailed as problem:
        return f"{describe(step)}: {problem}"
    return ""
