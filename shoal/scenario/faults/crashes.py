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
from shoal.scenario.faults.record import Fault, FaultRecord
from shoal.scenario.schema.crash_point import CrashPoint
from shoal.scenario.schema.model import KillStep
from shoal.scenario.worlds.testbed import ArmedPoint, DataFolders, Testbed

POLL_S = 0.05
"""The program stands still at the point, so this delays the kill, but does not move it."""


@dataclass(frozen=True, slots=True)
class Crashes:
    """Executes the `kill` steps with `point` or `power`."""

    testbed: Testbed
    docker: DockerClient
    record: FaultRecord
    tasks: TaskScope
    kill: Callable[[Fault, KillStep], Awaitable[str]]
    start_again: Callable[[Fault, KillStep], Awaitable[None]]

    async def do(self, number: int, step: KillStep, seed: str) -> str:
        """Kill a container, or arm its crash point. Return an error message, or "". Raises Unsupported."""
        if (placed := self.docker.containers.get(step.container)) is None:
            return self._refuse(self.record.begin(number, step), f'there is no container "{step.container}"')
        try:
            folders = await self.testbed.data_folders(placed.node, step.container)
        except NodeError as error:
            return self._refuse(self.record.begin(number, step), str(error))
        armed = await folders.arm(step.point, seed) if step.point else None
        fault = self.record.begin(number, step)
        fault.is_armed = armed is not None
        crash = self._at_point(fault, step, folders, armed) if armed else self._now(fault, step, folders)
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
        return "; ".join(fault.warnings)

    async def _at_point(self, fault: Fault, step: KillStep, folders: DataFolders, armed: ArmedPoint) -> None:
        with closing(armed):
            if (reached := await _reached_step(fault, step, armed, self.testbed)) is None:
                self.record.close(fault, "refusal")
                return
            fault.step, fault.began = reached, self.testbed.now()
            await self._now(fault, reached, folders)

    async def _now(self, fault: Fault, step: KillStep, folders: DataFolders) -> None:
        if refusal := await self.kill(fault, step):
            self._refuse(fault, refusal)
        elif step.power:
            fault.losses = [folders.cut_power(step.disk)]

    def _refuse(self, fault: Fault, reason: str) -> str:
        fault.warnings.append(reason)
        self.record.close(fault, "refusal")
        return reason


async def _reached_step(fault: Fault, step: KillStep, armed: ArmedPoint, testbed: Testbed) -> KillStep | None:
    """Return the step with the point that was reached, or None. The fault's notes say which."""
    assert step.point is not None, "only a step with a point is armed"
    until = fault.began + step.point.within
    while fault.is_armed and testbed.now() < until and armed.reached() is None:
        await testbed.sleep_until(min(until, testbed.now() + POLL_S))
    armed.disarm()
    fault.is_armed = False
    if (point := armed.reached()) is None:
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
