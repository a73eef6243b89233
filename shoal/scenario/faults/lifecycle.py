"""Kills, pauses and starts nodes and containers, and undoes a step with `for` when its time is over."""

from __future__ import annotations

from collections.abc import Callable
from typing import cast

from shoal.node.errors import NodeError
from shoal.node.tasks import TaskScope
from shoal.scenario.compose.empty_disk import replace_service
from shoal.scenario.docker.client import DockerClient, Verb, error_message, is_done, ok
from shoal.scenario.schema import model
from shoal.scenario.worlds.testbed import Testbed

CONFLICT = 409

NotReturned = Callable[[model.LifecycleStep, str], None]
"""A callback for a step with `for` whose node or container failed to come back: (step, error message)."""


class Lifecycle:
    """Executes the steps `kill`, `start`, `pause` and `restart`.

    It keeps ``living`` up to date: the names of the nodes that must be alive.
    """

    def __init__(
        self,
        testbed: Testbed,
        docker: DockerClient,
        living: dict[str, None],
        tasks: TaskScope,
        not_returned: NotReturned,
    ) -> None:
        self._testbed = testbed
        self._docker = docker
        self._living = living
        self._tasks = tasks
        self._not_returned = not_returned
        self._away: dict[str, model.KillStep | model.PauseStep] = {}
        """Name of a node or container -> the step whose `for` has not expired yet."""

    async def do(self, step: model.LifecycleStep) -> str:
        """Execute a step, and schedule its undoing if it has `for`. Return an error message, or ""."""
        if not (isinstance(step, model.PauseStep) or (isinstance(step, model.KillStep) and step.lasts)):
            return await self._change(step)
        until, earlier = self._testbed.now() + step.lasts, self._away.get(step.subject)
        self._away[step.subject] = step  # before the change: the run can be interrupted during it
        if refusal := await self._change(step):
            self._away.pop(step.subject, None)
            if earlier is not None:
                self._away[step.subject] = earlier
            return refusal
        self._tasks.start(self._return_at(step, until), f"return of {step.subject}")
        return ""

    async def _change(self, step: model.LifecycleStep) -> str:
        try:
            return await (self._change_container(step) if step.container else self._change_node(step))
        except NodeError as error:
            return str(error)

    async def _change_node(self, step: model.LifecycleStep) -> str:
        node = step.node
        if isinstance(step, model.StartStep) == (node in self._living):
            return f"{node} runs already" if node in self._living else f"{node} is down"
        match step:
            case model.KillStep():
                self._living.pop(node, None)
                self._docker.node_ended(node)
                self._docker.down_nodes.add(node)
                await self._testbed.kill(node)
            case model.StartStep():
                await self._testbed.start(node)
                self._living[node] = None
                self._docker.down_nodes.discard(node)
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
        else:
            outcome = await self._docker.change(name, cast("Verb", type(step).__struct_config__.tag))
        return "" if is_done(outcome) else error_message(outcome)

    # -- returning --------------------------------------------------------------------------------

    async def _return_at(self, step: model.KillStep | model.PauseStep, at: float) -> None:
        await self._testbed.sleep_until(at)
        if self._away.get(step.subject) is step:
            del self._away[step.subject]
            await self._return(step)

    async def _return(self, step: model.KillStep | model.PauseStep) -> None:
        """Undo a kill or pause, unless another step has started, stopped or removed its subject meanwhile."""
        refusal = ""
        if step.container and step.container not in self._docker.containers:
            return
        if isinstance(step, model.KillStep):
            if step.node not in self._living:
                refusal = await self._change(
                    model.StartStep(at=step.at, node=step.node, container=step.container)
                )
        elif step.node:
            await self._testbed.resume(step.node)
        elif self._docker.containers[step.container].node in self._living:
            outcome = await self._docker.change(step.container, "unpause")
            is_over = ok(outcome) or outcome.code == CONFLICT or "is not paused" in outcome.text
            refusal = "" if is_over else error_message(outcome)
        if refusal:
            self._not_returned(step, f"{step.subject} has not come back: {refusal}")

    async def return_all(self) -> None:
        """Undo all timed kills and pauses now."""
        while self._away:
            await self._return(self._away.popitem()[1])
