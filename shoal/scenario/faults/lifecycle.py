"""Kills, pauses and starts nodes and containers, and undoes a step with `for` when its time is over."""

from __future__ import annotations

import asyncio
import itertools
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from functools import partial
from typing import cast

from shoal.node.errors import NodeError
from shoal.node.tasks import TaskScope
from shoal.scenario.compose.empty_disk import replace_service
from shoal.scenario.docker.client import DockerClient, Verb, error_message, is_done, ok
from shoal.scenario.faults.counter import FaultCounter
from shoal.scenario.faults.crashes import Crashes
from shoal.scenario.faults.new_address import dynamic_addresses, occupy
from shoal.scenario.faults.record import ROUNDING_S, Fault, FaultRecord
from shoal.scenario.schema import model
from shoal.scenario.worlds.testbed import Testbed, problem_of

CONFLICT = 409
UNDO_S = 30.0
"""How long a failing `undo` is tried again: the system may still be changing its members."""


class Lifecycle:
    """Executes the steps `kill`, `start`, `pause`, `restart` and `command`, and records them as faults.

    ``not_returned`` gets the fault and a message if a node or container fails to come back.
    """

    def __init__(
        self,
        testbed: Testbed,
        docker: DockerClient,
        record: FaultRecord,
        counter: FaultCounter,
        tasks: TaskScope,
        not_returned: Callable[[Fault, str], None],
    ) -> None:
        self._testbed, self._docker, self._record, self._counter = testbed, docker, record, counter
        self._tasks, self._not_returned = tasks, not_returned
        self._halted: dict[str, float] = {}
        """The nodes that go down together, with the time at which they did."""
        self._placeholders = itertools.count(1)
        self._all_down = asyncio.Event()
        self._all_down.set()
        self._crashes = Crashes(testbed, docker, record, tasks, self._kill_container, self._return)

    @asynccontextmanager
    async def halted(self, nodes: Sequence[str]) -> AsyncIterator[None]:
        """Stop nodes at one instant. Their kills or pauses follow in the context, and none ends before it."""
        nodes = [node for node in dict.fromkeys(nodes) if node in self._docker.living]
        await asyncio.gather(*map(self._look_last, nodes))
        self._all_down.clear()
        try:
            self._halted = dict.fromkeys(nodes, self._testbed.now())
            await self._testbed.halt(nodes)
            yield
        finally:
            self._halted = {}
            self._all_down.set()

    async def _look_last(self, node: str) -> None:
        await self._testbed.inspect_disks(node)
        await self._counter.read(node)

    async def do(self, number: int, step: model.LifecycleStep, seed: int = 0) -> str:
        """Execute a step, and schedule its undoing if it has `for`. Return an error message, or ""."""
        if isinstance(step, model.KillStep) and step.container and (step.point or step.power):
            return await self._crashes.do(number, step, f"{seed}/{step.id}/{step.container}")
        earlier = self.faults_of(step.node, step.container)
        if isinstance(step, model.StartStep):
            earlier = [fault for fault in earlier if isinstance(fault.step, model.KillStep)]
            refusal = await self._change(step)
        else:
            refusal = await self._disturb(number, step)
        for fault in () if refusal else earlier:
            self._record.close(fault, "step")
        return refusal

    async def command(self, number: int, step: model.CommandStep) -> str:
        """Run the user's own fault, and schedule its `undo`. Return an error message, or ""."""

        async def undo() -> None:
            if problem := await self._docker.succeed(step.container, step.undo, UNDO_S, step.timeout):
                self._not_returned(fault, f"its undo has failed: {problem}")

        fault = self._record.begin(number, step)
        if problem := await self._docker.succeed(step.container, step.command, timeout_s=step.timeout):
            fault.warnings.append(problem)
            self._record.close(fault, "refusal")
        elif step.undo:
            fault.undo = undo
            self._tasks.start(self._return_at(fault, fault.began + step.lasts), f"undo of step {number}")
        else:
            self._record.close(fault, "time")
        return problem

    def faults_of(self, node: str, container: str) -> list[Fault]:
        """Return the kills and pauses of a node or of a container that are in force."""
        return [
            fault
            for fault in self._record.in_force()
            if isinstance(step := fault.step, model.KillStep | model.PauseStep)
            and (step.node, step.container) == (node, container)
            and not fault.is_armed
        ]

    async def _kill_container(self, fault: Fault, step: model.KillStep) -> str:
        """Kill a container for a fault that has begun, and schedule its return. Return an error, or ""."""
        earlier = [other for other in self.faults_of("", step.container) if other is not fault]
        if refusal := await self._change(step):
            return refusal
        for other in earlier:
            self._record.close(other, "step")
        if step.lasts:
            self._tasks.start(self._return_at(fault, fault.began + step.lasts), f"return of {step.subject}")
        return ""

    async def _disturb(self, number: int, step: model.LifecycleStep) -> str:
        if step.node and step.node not in self._halted:
            await self._look_last(step.node)
        there = [name for name, placed in self._docker.containers.items() if placed.node == step.node]
        fault, lasts = self._record.begin(number, step), model.duration_of(step)
        fault.began = self._halted.get(step.node, fault.began)
        fault.touched = lambda: len(there) if step.node else 1
        if lasts:  # before the change: the run can be interrupted during it
            fault.undo = partial(self._return, fault, step)
        if step.node and not isinstance(step, model.PauseStep):
            self._counter.node_ends(step.node, is_kill=isinstance(step, model.KillStep))
            for other in (other for name in there for other in self.faults_of("", name)):
                if isinstance(other.step, model.PauseStep):
                    self._record.close(other, "host")
        placed = self._docker.containers.get(step.container)
        host = placed.node if placed and not self._record.is_away(placed.node) else ""
        refusal = await self._change(step)
        if refusal and host and self._record.is_away(host):
            self._record.close(fault, "host")  # a later step has cut a slow restart short
            return ""
        if refusal:
            fault.warnings.append(refusal)
            self._record.close(fault, "refusal")
        elif isinstance(step, model.RestartStep):
            self._record.close(fault, "time")
        elif lasts:
            self._tasks.start(self._return_at(fault, fault.began + lasts), f"return of {step.subject}")
        if there and not refusal and isinstance(step, model.KillStep) and self._testbed.world == "live":
            fault.losses = [
                loss
                for name, loss in self._testbed.data_losses(step.node, step.disk).items()
                if name in there
            ]
        return refusal

    async def _change(self, step: model.LifecycleStep) -> str:
        try:
            return await (self._change_container(step) if step.container else self._change_node(step))
        except NodeError as error:
            return problem_of(error, self._testbed)

    async def _change_node(self, step: model.LifecycleStep) -> str:
        node = step.node
        if isinstance(step, model.StartStep) == (node in self._docker.living):
            return f"{node} runs already" if node in self._docker.living else f"{node} is down"
        match step:
            case model.KillStep():
                self._docker.living.pop(node, None)
                self._docker.node_ended(node)
                await self._testbed.kill(node)
            case model.StartStep():
                await self._testbed.start(node)
                self._docker.living[node] = None
            case model.RestartStep():
                self._docker.node_ended(node)
                await self._testbed.restart(node)
            case model.PauseStep():
                await self._testbed.pause(node)
        return ""

    async def _change_container(self, step: model.LifecycleStep) -> str:
        name = step.container
        if name not in self._docker.containers:
            return f'there is no container "{name}"'
        if isinstance(step, model.RestartStep) and step.loses_files:
            placed = self._docker.containers[name]
            outcome = await (
                replace_service(self._testbed, name, placed)
                if placed.service
                else self._docker.recreate(name)
            )
        elif isinstance(step, model.KillStep) and step.new_address:
            addresses = await dynamic_addresses(self._docker, name)
            if is_done(outcome := await self._docker.change(name, "kill")):
                await occupy(self._docker, name, addresses, self._placeholders)
        else:
            outcome = await self._docker.change(name, cast("Verb", type(step).__struct_config__.tag))
        return "" if is_done(outcome) else error_message(outcome)

    # -- returning --------------------------------------------------------------------------------

    async def _return_at(self, fault: Fault, at: float) -> None:
        await self._testbed.sleep_until(at)
        await self._all_down.wait()
        await self._record.undo(fault, "time")

    async def _return(self, fault: Fault, step: model.LifecycleStep) -> None:
        """Undo a kill or a pause."""
        refusal = ""
        if step.container and step.container not in self._docker.containers:  # it is being replaced
            return
        if isinstance(step, model.KillStep):
            refusal = await self._change(
                model.StartStep(at=step.at, node=step.node, container=step.container)
            )
        elif step.node:
            try:
                await self._testbed.resume(step.node)
            except NodeError as error:
                refusal = problem_of(error, self._testbed)
        else:
            outcome = await self._docker.change(step.container, "unpause")
            is_over = ok(outcome) or outcome.code == CONFLICT or "is not paused" in outcome.text
            refusal = "" if is_over else error_message(outcome)
        # A heal need not bring back a container that a later step has taken away, or its host.
        is_early = self._testbed.now() < fault.began + model.duration_of(step) - ROUNDING_S
        is_gone = step.container and (
            not self._docker.knows_all or self._docker.has_lost_host(step.container)
        )
        if refusal and not (is_early and is_gone):
            self._not_returned(fault, f"{step.subject} has not come back: {refusal}")
