"""Kills, pauses and starts nodes and containers, and undoes a kill or pause when its duration is over."""

import asyncio
import itertools
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace
from functools import partial
from typing import cast

from shoal.docker.api.errors import EngineApiError, with_container_name
from shoal.docker.compose.replacement import ContainerReplacer, recreate_with_empty_volumes
from shoal.docker.deployment.failures import request_failure
from shoal.docker.deployment.tracker import DockerClient, Verb
from shoal.node.errors import NodeError
from shoal.node.tasks import TaskScope
from shoal.runs.faults.crashes import CrashInjector
from shoal.runs.faults.hit_counter import FaultEffectCounter
from shoal.runs.faults.new_address import block_reuse_of_old_addresses, dynamic_addresses
from shoal.runs.faults.record import ROUNDING_S, Fault, FaultHistory
from shoal.runs.faults.spared_files import SparedFiles
from shoal.runs.faults.tried_points import TriedCrashPoints
from shoal.scenario.schema import model
from shoal.testbed.failure_facts import FailureFacts
from shoal.testbed.interface import StepFailed, Testbed, describe_error_and_record_timeout

CONFLICT = 409
UNDO_S = 30.0
"""How long a failing `undo` command is retried, since a membership change may still be going on."""


class LifecycleStepExecutor:
    """Executes the steps `kill`, `start`, `pause`, `restart` and `command`, and records them as faults.

    ``not_returned`` gets the fault, a message and the facts if a node or container fails to come back.
    """

    def __init__(
        self,
        testbed: Testbed,
        docker: DockerClient,
        record: FaultHistory,
        counter: FaultEffectCounter,
        tasks: TaskScope,
        not_returned: Callable[[Fault, str, FailureFacts], None],
    ) -> None:
        self._testbed, self._docker, self._record, self._counter = testbed, docker, record, counter
        self._tasks, self._not_returned = tasks, not_returned
        self._halted: dict[str, float] = {}
        """The nodes that go down together, with the time at which they did."""
        self._placeholders = itertools.count(1)
        self._all_down = asyncio.Event()
        self._all_down.set()
        self._replacer = ContainerReplacer(testbed, docker)
        self.spared_files = SparedFiles(testbed, docker, record)
        self.tried_points = TriedCrashPoints(record)
        self._crashes = CrashInjector(
            testbed, docker, record, tasks, self._kill_container, self._undo_fault, self.tried_points
        )

    @asynccontextmanager
    async def halt_nodes_together(self, nodes: Sequence[str]) -> AsyncIterator[None]:
        """Halt nodes at the same instant, so that the `with` body can kill or pause them together.

        Earlier kills and pauses whose duration ends meanwhile are undone only after the body has finished.
        """
        nodes = [node for node in dict.fromkeys(nodes) if node in self._docker.living]
        await asyncio.gather(*map(self.spared_files.look_before_kill, nodes))
        await asyncio.gather(*map(self._read_disks_and_counters, nodes))
        self._all_down.clear()
        try:
            self._halted = dict.fromkeys(nodes, self._testbed.now())
            await self._testbed.freeze_nodes_simultaneously(nodes)
            yield
        finally:
            self._halted = {}
            self._all_down.set()

    async def _read_disks_and_counters(self, node: str) -> None:
        await self._testbed.inspect_disks(node)
        await self._counter.read_before_stop(node)

    async def execute_step(self, number: int, step: model.LifecycleStep, seed: int = 0) -> None:
        """Kill, start, pause or restart a node or container, as a step says. Raises StepFailed.

        If the step has a duration (`for`), also schedule the restart or resumption of its target.
        """
        if isinstance(step, model.KillStep) and step.container and (step.point or step.power):
            await self._crashes.execute_step(number, step, f"{seed}/{step.id}/{step.container}")
            return
        earlier = self.active_kills_and_pauses(step.node, step.container)
        if isinstance(step, model.StartStep):
            earlier = [fault for fault in earlier if isinstance(fault.step, model.KillStep)]
            await self._apply_step_to_target(step)
        else:
            await self._begin_fault(number, step)
        for fault in earlier:
            self._record.close(fault, "step")

    async def run_fault_command(self, number: int, step: model.CommandStep) -> None:
        """Run the command of a user-defined fault, and schedule its `undo`. Raises StepFailed."""

        async def undo() -> None:
            try:
                await self._docker.run_until_success(step.container, step.undo, UNDO_S, step.timeout)
            except StepFailed as error:
                self._not_returned(fault, f"its undo has failed: {error}", error.facts)

        fault = self._record.record_fault_start(number, step)
        try:
            await self._docker.run_until_success(step.container, step.command, timeout_s=step.timeout)
        except StepFailed as error:
            self._record.record_failed_injection(fault, str(error))
            raise
        if step.undo:
            fault.undo = undo
            self._tasks.start(
                self._undo_fault_at_time(fault, fault.began + step.lasts), f"undo of step {number}"
            )
        else:
            self._record.close(fault, "time")

    def active_kills_and_pauses(self, node: str, container: str) -> list[Fault]:
        """Return the `kill` and `pause` faults that currently keep the given node or container down."""
        return [
            fault
            for fault in self._record.active_faults()
            if isinstance(step := fault.step, model.KillStep | model.PauseStep)
            and (step.node, step.container) == (node, container)
            and not fault.is_armed
        ]

    async def _kill_container(self, fault: Fault, step: model.KillStep) -> None:
        """Kill a step's container, and schedule its restart if the step has a duration. Raises StepFailed."""
        earlier = [other for other in self.active_kills_and_pauses("", step.container) if other is not fault]
        await self._apply_step_to_target(step)
        for other in earlier:
            self._record.close(other, "step")
        if step.lasts:
            self._tasks.start(
                self._undo_fault_at_time(fault, fault.began + step.lasts), f"return of {step.target_name}"
            )

    async def _begin_fault(self, number: int, step: model.LifecycleStep) -> None:
        if step.node and step.node not in self._halted:
            if isinstance(step, model.KillStep):
                await self.spared_files.look_before_kill(step.node)
            await self._read_disks_and_counters(step.node)
        hosted = [name for name, placed in self._docker.containers.items() if placed.node == step.node]
        fault, lasts = self._record.record_fault_start(number, step), model.fault_duration_of(step)
        fault.began = self._halted.get(step.node, fault.began)
        fault.touched = lambda: len(hosted) if step.node else 1
        if lasts:  # before the change: the run can be interrupted during it
            fault.undo = partial(self._undo_fault, fault, step)
        if step.node and not isinstance(step, model.PauseStep):
            self._counter.record_node_down(step.node, is_kill=isinstance(step, model.KillStep))
            for other in (other for name in hosted for other in self.active_kills_and_pauses("", name)):
                if isinstance(other.step, model.PauseStep):
                    self._record.close(other, "host")
        placed = self._docker.containers.get(step.container)
        host = placed.node if placed and not self._record.is_node_unavailable(placed.node) else ""
        if placed and isinstance(step, model.RestartStep) and step.new_container:
            fault.notes += await self._replacer.describe_files_at_risk(step.container)
        try:
            await self._apply_step_to_target(step)
        except StepFailed as error:
            if host and self._record.is_node_unavailable(host):
                self._record.close(fault, "host")  # a later step has cut a slow restart short
                return
            self._record.record_failed_injection(fault, str(error))
            raise
        if isinstance(step, model.RestartStep):
            self._record.close(fault, "time")
        elif lasts:
            self._tasks.start(
                self._undo_fault_at_time(fault, fault.began + lasts), f"return of {step.target_name}"
            )
        if hosted and isinstance(step, model.KillStep):
            by_container = self._testbed.data_losses(step.node, step.disk)
            fault.powerless = tuple(hosted)
            fault.losses = {name: loss for name, loss in by_container.items() if name in hosted}

    async def _apply_step_to_target(self, step: model.LifecycleStep) -> None:
        try:
            if step.container:
                await self._apply_step_to_container(step)
            else:
                await self._apply_step_to_node(step)
        except NodeError as error:
            raise StepFailed(
                describe_error_and_record_timeout(error, self._testbed), FailureFacts.of_error(error)
            ) from None

    async def _apply_step_to_node(self, step: model.LifecycleStep) -> None:
        node = step.node
        if isinstance(step, model.StartStep) == (node in self._docker.living):
            raise StepFailed(
                f"{node} runs already" if node in self._docker.living else f"{node} is down",
                FailureFacts("state of the node"),
            )
        match step:
            case model.KillStep():
                self._docker.living.pop(node, None)
                self._docker.on_node_down(node)
                await self._testbed.kill_node(node)
            case model.StartStep():
                await self._testbed.start(node)
                self._docker.living[node] = None
                await self._inject_active_faults(node)
            case model.RestartStep():
                self._docker.on_node_down(node)
                await self._testbed.restart_node(node)
                await self._inject_active_faults(node)
            case model.PauseStep():
                await self._testbed.pause_node(node)

    async def _inject_active_faults(self, node: str) -> None:
        """Give a node that has started the rest of each fault, because it keeps them only in memory."""
        for fault in self._record.active_faults():
            for injection in [part.request for part in fault.injections if part.node == node]:
                left_s = min(fault.expires - self._testbed.now(), injection.duration_s)
                if fault.ended is None and left_s > ROUNDING_S:
                    await self._testbed.inject_fault(node, replace(injection, duration_s=left_s))
                    await self._counter.record_injection(fault, node, injection.scope)

    async def _apply_step_to_container(self, step: model.LifecycleStep) -> None:
        name = step.container
        if name not in self._docker.containers:
            raise StepFailed(f'there is no container "{name}"', FailureFacts("no container"))
        try:
            await self._change_container(name, step)
        except EngineApiError as error:
            raise StepFailed(with_container_name(str(error), name), request_failure(error)) from None

    async def _change_container(self, name: str, step: model.LifecycleStep) -> None:
        if isinstance(step, model.RestartStep) and step.loses_files:
            placed = self._docker.containers[name]
            if placed.service:
                await self._docker.before_removal(name)
                await recreate_with_empty_volumes(self._testbed, self._docker, name)
            else:
                await self._docker.recreate_container(name)
        elif isinstance(step, model.RestartStep) and step.new_container:
            await self._replacer.replace_container(name)
        elif isinstance(step, model.KillStep) and step.new_address:
            addresses = await dynamic_addresses(self._docker, name)
            await self._docker.change_state(name, "kill")
            await block_reuse_of_old_addresses(self._docker, name, addresses, self._placeholders)
        else:
            await self._docker.change_state(name, cast("Verb", type(step).__struct_config__.tag))

    # -- returning --------------------------------------------------------------------------------

    async def _undo_fault_at_time(self, fault: Fault, at: float) -> None:
        await self._testbed.sleep_until(at)
        await self._all_down.wait()
        await self._record.undo_kill_or_pause(fault, "time")

    async def _undo_fault(self, fault: Fault, step: model.LifecycleStep) -> None:
        """Restart or resume the node or container that a fault has killed or paused.

        A failure to do so is not raised, but passed to the constructor's callback ``not_returned``.
        """
        if step.container and step.container not in self._docker.containers:  # it is being replaced
            return
        try:
            await self._start_or_resume(step)
        except StepFailed as error:
            # A heal need not bring back a container that a later step has taken away, or its host.
            is_early = self._testbed.now() < fault.began + model.fault_duration_of(step) - ROUNDING_S
            is_gone = step.container and (
                not self._docker.knows_all or self._docker.was_container_host_killed(step.container)
            )
            if not (is_early and is_gone):
                self._not_returned(fault, f"{step.target_name} has not come back: {error}", error.facts)

    async def _start_or_resume(self, step: model.LifecycleStep) -> None:
        """Start the target of a kill, or resume the target of a pause. Raises StepFailed."""
        if isinstance(step, model.KillStep):
            await self._apply_step_to_target(
                model.StartStep(at=step.at, node=step.node, container=step.container)
            )
        elif step.node:
            try:
                await self._testbed.resume_node(step.node)
            except NodeError as error:
                raise StepFailed(
                    describe_error_and_record_timeout(error, self._testbed), FailureFacts.of_error(error)
                ) from None
        else:
            try:
                await self._docker.change_state(step.container, "unpause")
            except EngineApiError as error:
                if error.status != CONFLICT and "is not paused" not in str(error):
                    raise StepFailed(str(error), request_failure(error)) from None
