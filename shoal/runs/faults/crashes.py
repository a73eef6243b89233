"""Kills a container at a crash point, or with a power failure of its data folders."""

import asyncio
import json
from collections.abc import Awaitable, Callable
from contextlib import closing
from dataclasses import dataclass

from msgspec.structs import replace

from shoal.docker.deployment.tracker import DockerClient
from shoal.node.chaos.durations import span
from shoal.node.disk_faults.crash_points import CrashPointSpec
from shoal.node.errors import Conflict, NodeError
from shoal.node.model.gaps import Gap
from shoal.node.tasks import TaskScope
from shoal.runs.faults.record import ROUNDING_S, Fault, FaultHistory
from shoal.runs.faults.tried_points import TriedCrashPoints
from shoal.scenario.schema.crash_point import CrashPoint
from shoal.scenario.schema.model import KillStep
from shoal.testbed.failure_facts import FailureFacts
from shoal.testbed.interface import ArmedCrashPoint, DataFolderFaultInjector, StepFailed, Testbed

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
    tried: TriedCrashPoints

    async def execute_step(self, number: int, step: KillStep, seed: str) -> None:
        """Kill a container, or arm its crash point. Raises StepFailed and Unsupported."""
        was_down = self.tried.is_down(step.container)
        try:
            if (placed := self.docker.containers.get(step.container)) is None:
                raise StepFailed(f'there is no container "{step.container}"', FailureFacts("no container"))
            folders = await self.testbed.data_folders(placed.node, step.container)
        except (StepFailed, NodeError) as error:
            refused = self.record.record_fault_start(number, step)
            self.record.record_failed_injection(refused, str(error))
            if isinstance(error, Conflict):
                refused.why_not_tried = (
                    f"{step.container} gets no power failures or crash points, because {error}"
                )
                if step.optional:  # otherwise the step fails
                    remedy = "give it a volume of its own, or add both kinds to the `without` of `chaos`"
                    self.testbed.gaps().record(Gap("dropped", refused.why_not_tried, remedy))
            facts = error.facts if isinstance(error, StepFailed) else FailureFacts.of_error(error)
            raise StepFailed(str(error), facts) from None
        armed = (
            await folders.arm_crash_point(step.point, seed, self.tried.names_to_leave_out(step))
            if step.point
            else None
        )
        fault = self.record.record_fault_start(number, step)
        fault.is_armed = armed is not None
        crash = (
            self._kill_at_crash_point(fault, step, folders, armed, was_down=was_down)
            if armed
            else self._kill_now(fault, step, folders)
        )
        crashing = self.tasks.start(crash, f"crash of {step.container}")
        if step.point and step.point.sweep:
            self.tried.record_sweep_kill(crashing)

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
        self,
        fault: Fault,
        step: KillStep,
        folders: DataFolderFaultInjector,
        armed: ArmedCrashPoint,
        *,
        was_down: bool,
    ) -> None:
        wanted = step.point
        assert wanted is not None, "only a step with a point is armed"
        until = fault.began + wanted.within
        with closing(armed):
            point = await _wait_for_crash_point(fault, until, armed, self.testbed)
            is_healed, fault.is_armed = not fault.is_armed, False
            kills = point is not None
            if wanted.sweep and not is_healed:
                kills = self.tried.record_sweep_result(step.container, was_down=was_down, is_hit=kills)
            if not kills:
                waited = span(round(min(self.testbed.now(), until) - fault.began, 1))
                self.record.record_failed_injection(
                    fault,
                    f"{step.container} did not come to this point within {waited}: "
                    "check `call` and `file`, add writes, or make `within` longer",
                )
                return
            reached = None
            if point is not None:
                self.tried.record_hit(point)
                reached = CrashPoint(
                    when=point.when, call=point.call, file=point.file, nth=point.nth, within=wanted.within
                )
                fault.notes.append(_advice_to_repeat(reached, fault.began))
            step = replace(step, point=reached)
            fault.step, fault.began = step, self.testbed.now()
            await self._kill_now(fault, step, folders)

    async def _kill_now(self, fault: Fault, step: KillStep, folders: DataFolderFaultInjector) -> None:
        try:
            await self.kill(fault, step)
        except StepFailed as error:
            self.record.record_failed_injection(fault, str(error))
            return
        if step.power:
            fault.powerless = (step.container,)
            fault.losses[step.container] = loss = folders.cut_power(step.disk)
            fault.why_not_tried = loss.why_not_tried


async def _wait_for_crash_point(
    fault: Fault, until: float, armed: ArmedCrashPoint, testbed: Testbed
) -> CrashPointSpec | None:
    """Wait until a container reaches its crash point, and return the exact disk call; None if it does not."""
    while fault.is_armed and testbed.now() < until - ROUNDING_S and armed.reached_crash_point() is None:
        await testbed.sleep_until(min(until, testbed.now() + POLL_S))
    armed.disarm()
    return armed.reached_crash_point()


def _advice_to_repeat(point: CrashPoint, armed_at: float) -> str:
    keys = f"when: {point.when}, call: {point.call}, file: {json.dumps(point.file)}, nth: {point.nth}"
    if point.within > CrashPoint().within:
        keys += f", within: {span(point.within)}"
    return f"to repeat it, give a kill at {armed_at:.1f} s `point: {{{keys}}}`"
