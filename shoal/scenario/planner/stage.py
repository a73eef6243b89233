"""Lets `shoal try` run the user's tests and inject faults in a running Compose project."""

from __future__ import annotations

import asyncio
import itertools
import json
import random
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Any, TypeAlias

from msgspec.structs import replace

from shoal.judge.verdict import Verdict
from shoal.scenario.docker.client import ok
from shoal.scenario.observers.calls import ServiceCallTracker
from shoal.scenario.play.run import Run, execute_steps_simultaneously
from shoal.scenario.results.failed_tests import failed_tests
from shoal.scenario.results.result import StepResult
from shoal.scenario.schema import model
from shoal.scenario.schema.targets import split_by_target
from shoal.scenario.schema.values import Seconds

Tests: TypeAlias = Mapping[str, model.ExecStep]
"""The test commands by name. The user's own test command has the empty name."""


class ExperimentsStopped(Exception):
    """The experiments cannot continue. If the tests are the reason, ``output`` is their output."""

    def __init__(self, reason: str, output: str = "") -> None:
        super().__init__(reason)
        self.output = output


@dataclass(frozen=True, slots=True)
class UserTestsResult:
    """The result of running the user's test suite once. Times are seconds on the testbed's clock."""

    began: float
    ended: float
    steps: tuple[model.ExecStep, ...]
    problem: str = ""
    """The first error of the tests, or "" if they passed."""
    failed_tests: tuple[str, ...] = ()
    output: str = ""
    found: Verdict = field(default_factory=Verdict)
    """The failure as the run has recorded it. It is not part of the run's verdict."""


class ProjectUnderTest:
    """A running Compose project in which `shoal try` injects faults and runs the user's tests."""

    def __init__(self, run: Run, calls: ServiceCallTracker) -> None:
        self.run, self.calls, self.now = run, calls, run.testbed.now
        self.passes = 0
        """How often the tests have passed."""
        self._numbers = itertools.count()

    async def sleep(self, seconds: float) -> None:
        """Sleep for this many seconds on the testbed's clock."""
        await self.run.testbed.sleep_until(self.now() + seconds)

    async def execute_step(self, step: model.AnyStep) -> list[StepResult]:
        """Execute a step, on all its targets at once."""
        steps = split_by_target(step, self.run.testbed.node_names(), random.Random(0))
        return await execute_steps_simultaneously(self.run, {next(self._numbers): single for single in steps})

    async def run_tests(self, tests: Tests, limit_s: float, without: Collection[str] = ()) -> UserTestsResult:
        """Run the user's test commands concurrently, each with a timeout of ``limit_s`` seconds.

        Commands that run in a container listed in ``without`` are skipped, unless that would skip all.
        """
        began, timeout = self.now(), Seconds(round(limit_s))
        elsewhere = {name: step for name, step in tests.items() if step.container not in without}
        steps = {name: replace(step, timeout=timeout) for name, step in (elsewhere or tests).items()}
        results = await asyncio.gather(
            *(self.run.execute_step(next(self._numbers), step) for step in steps.values())
        )
        failed = {name: done for name, done in zip(steps, results, strict=True) if done.problem}
        self.passes += not failed
        output = "\n".join(done.said.rstrip() for done in failed.values())
        return UserTestsResult(
            began,
            self.now(),
            tuple(steps.values()),
            problem=next((done.problem for done in failed.values()), ""),
            failed_tests=tuple(failed_tests(output) if "" in failed else failed),
            output=output,
            found=sum((self.run.log.pop_step_failures(done.number) for done in failed.values()), Verdict()),
        )

    async def inspect_containers(self) -> dict[str, Any]:
        """Return the `docker inspect` data of the Compose containers by name, skipping unreachable ones."""
        docker = self.run.docker
        names = [name for name, placed in docker.containers.items() if placed.service]
        answers = await asyncio.gather(
            *(docker.send_container_request(name, "GET", "/json") for name in names)
        )
        return {
            name: json.loads(answer.text) for name, answer in zip(names, answers, strict=True) if ok(answer)
        }

    async def exit_codes(self) -> dict[str, int]:
        """Return the exit code of each container that has ended, and that no restart policy will start."""
        states = {name: shown["State"] for name, shown in (await self.inspect_containers()).items()}
        return {name: state["ExitCode"] for name, state in states.items() if state["Status"] == "exited"}
