"""Kills a container at a crash point, or with a power failure of its data folders."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Awaitable, Callable
from contextlib import closing
from dataclasses import asdict, dataclass

from msgspec.structs import replace

from shoal.node.chaos.durations import span
from shoal.node.errors import NodeError
from shoal.node.tasks import TaskScope
from shoal.scenario.docker.client import DockerClient
from shoal.scenario.faults.record import Fault, FaultHistory
from shoal.scenario.schema.crash_point import CrashPoint
from shoal.scenario.schema.model import KillStep
from shoal.scenario.worlds.failure_facts import FailureFacts
from shoal.scenario.worlds.testbed import ArmedCrashPoint, DataFolderFaultInjector, StepFailed, Testbed

POLL_S = 0.05
"""The polling interval for a crash point. The program stays stopped at the point until it is killed."""


@dataclass(frozen=True, slots=True)
class CrashInjector:
    """Executes the `kill` steps that wait for a crash point, or that emulate a container's power failure."""

    testbed: Testbed
    docker: DockerClient
    record: FaultHistory
    tasks: TaskScope
    kill: Callable[[Fault, KillStep], Awaitable[None]]
    start_again: Callable[[Fault, KillStep], Awaitable[None]]

    async def execute_step(self, number: int, step: KillStep, seed: str) -> None:
        """Kill a container, or arm its crash point. Raises StepFailed and Unsupported."""
        try:
            if (placed := self.docker.containers.get(step.container)) is None:
                raise StepFailed(f'there is no container "{step.container}"', FailureFacts("no container"))
            folders = await self.testbed.data_folders(placed.node, step.container)
        except (StepFailed, NodeError) as error:
            self.record.record_failed_injection(self.record.record_fault_start(number, step), str(error))
            facts = error.facts if isinstance(error, StepFailed) else FailureFacts.of_error(error)
            raise StepFailed(str(error), facts) from None
        armed = await folders.arm_crash_point(step.point, seed) if step.point else None
        fault = self.record.record_fault_start(number, step)
        fault.is_armed = armed is not None
        crash = (
            self._kill_at_crash_point(fault, step, folders, armed)
            if armed
            else self._kill_now(fault, step, folders)
        )
        crashing = self.tasks.start(crash, f"crash of {step.container}")

        async def undo() -> None:
            fault.is_armed = False
            await asyncio.wait([crashing])
            if fault.ended is None:
                await self.start_again(fault, step)

        if step.lasts:
            fault.undo = undo
        if armed is None:
            await asyncio.wait([crashing])
        if fault.warnings:
            raise StepFailed("; ".join(fault.warnings), FailureFacts("not killed"))

    async def _kill_at_crash_point(
        self, fault: Fault, step: KillStep, folders: DataFolderFaultInjector, armed: ArmedCrashPoint
    ) -> None:
        with closing(armed):
            if (reached := await _wait_for_crash_point(fault, step, armed, self.testbed)) is None:
                self.record.close(fault, "refusal")
                return
            fault.step, fault.began = reached, self.testbed.now()
            await self._kill_now(fault, reached, folders)

    async def _kill_now(self, fault: Fault, step: KillStep, folders: DataFolderFaultInjector) -> None:
        try:
            await self.kill(fault, step)
        except StepFailed as error:
            self.record.record_failed_injection(fault, str(error))
            return
        if step.power:
            fault.losses = [folders.cut_power(step.disk)]


async def _wait_for_crash_point(
    fault: Fault, step: KillStep, armed: ArmedCrashPoint, testbed: Testbed
) -> KillStep | None:
    """Wait until a container reaches the crash point of a `kill` step; return None if it does not.

    Otherwise return a copy of the step that names the exact disk call, so that the crash can be repeated.
    """
    assert step.point is not None, "only a step with a point is armed"
    until = fault.began + step.point.within
    while fault.is_armed and testbed.now() < until and armed.reached_crash_point() is None:
        await testbed.sleep_until(min(until, testbed.now() + POLL_S))
    armed.disarm()
    fault.is_armed = False
    if (point := armed.reached_crash_point()) is None:
        waited = span(round(min(testbed.now(), until) - fault.began, 1))
        fault.warnings.append(
            f"{step.container} did not come to this point within {waited}: "
            "check `call` and `file`, add writes, or make `within` longer"
        )
        return None
    keys = f"when: {point.when}, call: {point.call}, file: {json.dumps(point.file)}, nth: {point.nth}"
    if step.point.within > CrashPoint().within:
        keys += f", within: {span(step.point.within)}"
    fault.notes.append(f"to repeat it, give a kill at {fault.began:.1f} s `point: {{{keys}}}`")
    return replace(step, point=replace(step.point, **asdict(point)))
