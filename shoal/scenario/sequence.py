"""Does steps one after the other, in a world that exists already and goes on afterwards."""

from __future__ import annotations

import json
from collections.abc import Sequence

from shoal.judge.verdict import Finding, Verdict
from shoal.node.tasks import TaskScope
from shoal.scenario import model
from shoal.scenario.commands import PlacedContainer
from shoal.scenario.containers import ScenarioContainer, ScenarioTraffic
from shoal.scenario.descriptions import describe
from shoal.scenario.docker_client import DockerClient
from shoal.scenario.expectations import Expectations, dropped
from shoal.scenario.set_up import set_up
from shoal.scenario.step_executor import StepExecutor, StepFailed
from shoal.scenario.testbed import Testbed
from shoal.scenario.traffic import Traffic


async def prepare(scenario: model.Scenario, testbed: Testbed) -> str:
    """Create all that a scenario has, and do its steps. Return what went wrong, or ""."""
    if problem := await set_up(scenario, testbed, DockerClient(testbed)):
        return problem
    verdict = await do_steps(scenario.timeline, testbed)
    return next(iter([*(one.sentence for one in verdict.findings), *verdict.undecided]), "")


async def find_containers(testbed: Testbed) -> tuple[DockerClient, dict[str, None]]:
    """Return a user who knows all containers, whoever has made them; and the nodes that answer.

    Of containers with the same name, one that runs counts, and then the one on the first node.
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
    """Do steps until one fails, while ``traffic`` flows.

    A step begins when the one before it is over, and not before its time, which counts from now. Faults go
    on after the last step. What was frozen or killed for a while returns then.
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
        tasks.start(requests.run(number, spec), f"traffic {number}")
    begun = testbed.now()
    try:
        for number, step in enumerate(steps):
            await testbed.sleep_until(begun + step.at)
            if problem := await _do(number, step, executor, expectations):
                return Verdict((Finding("step", problem, testbed.now()),))
        verdict = await requests.finish()
    finally:
        await tasks.close()
        await executor.return_all()
        if bugs:
            raise bugs[0]
    return Verdict(tuple(Finding("step", problem, testbed.now()) for problem in problems[:1])) + verdict


async def _do(number: int, step: model.AnyStep, executor: StepExecutor, expectations: Expectations) -> str:
    if isinstance(step, model.ExpectStep):
        return await expectations.check(step)
    try:
        await executor.do(number, step)
    except StepFailed as problem:
        return f"{describe(step)}: {problem}"
    return ""
