"""Executes the steps of a timeline on a testbed, except expectations (expectations.py)."""

from __future__ import annotations

import json
from collections.abc import Callable

import msgspec

from shoal.node.errors import NodeError
from shoal.node.tasks import TaskScope
from shoal.scenario.docker.client import DockerClient, error_message, is_done
from shoal.scenario.docker.commands import COMMAND_S, TIMEOUT_S, last_line
from shoal.scenario.docker.swarm_client import SwarmClient
from shoal.scenario.faults.counter import FaultCounter
from shoal.scenario.faults.lifecycle import Lifecycle, NotReturned
from shoal.scenario.observers.expectations import RETRY_S
from shoal.scenario.schema import model
from shoal.scenario.schema.fault_steps import StoreMemberLostStep
from shoal.scenario.schema.injections import injections
from shoal.scenario.schema.step import FaultStep
from shoal.scenario.schema.swarm_steps import SwarmStep
from shoal.scenario.worlds.testbed import Outcome, Testbed

SAID_MAX = 4000
"""How many characters of a command's output are kept."""
QUOTED_MAX = 200
NOT_DONE = "not done: "


class StepFailed(Exception):
    """A step failed, or had an unexpected result.

    ``output`` is what its command printed.
    """

    def __init__(self, text: str, output: str = "") -> None:
        super().__init__(text)
        self.output = output


class StepExecutor:
    """Executes the steps of one run.

    It keeps ``living`` up to date: the names of the nodes that must be alive. ``not_returned`` is called
    if a timed kill or pause cannot be undone; by default, that raises StepFailed.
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
        self._swarm = SwarmClient(testbed, living)
        self._tasks = tasks
        self.faults = FaultCounter(testbed, docker, living)
        self.lifecycle = Lifecycle(testbed, docker, living, tasks, not_returned)

    async def do(self, number: int, step: model.AnyStep) -> str:
        """Execute a step. Return its command's output, a fault's warnings, or why it was skipped.

        Raises StepFailed and Unsupported.
        """
        match step:
            case StoreMemberLostStep():
                await self._testbed.lose_store_member(step.member, step.lasts)
                self.faults.done(number, step)
            case model.DiskStep():
                self.faults.done(number, step, await self._disturb_disk(step))
            case FaultStep():
                return await self._fault(number, step)
            case model.HealStep():
                try:
                    await self._testbed.heal(step.ids)
                except NodeError as error:
                    raise StepFailed(str(error)) from None
                self.faults.healed(step.ids)
            case model.LifecycleStep():
                refusal = await self.faults.lifecycle_step(number, step, self.lifecycle.do)
                if refusal and not step.optional:
                    raise StepFailed(refusal)
                return refusal and f"{NOT_DONE}{refusal}"
            case model.ExecStep():
                return await self._command(step)
            case SwarmStep():
                _check_outcome(await self._swarm.do(step), step.fails)
            case _:
                _check_outcome(await self._request(step), getattr(step, "fails", ""))
        return ""

    # -- faults -----------------------------------------------------------------------------------

    async def _fault(self, number: int, step: FaultStep) -> str:
        named = msgspec.structs.replace(step, id=step.id or f"step-{number}")
        homes = {name: (placed.node,) for name, placed in self._docker.containers.items()}
        warnings = []
        try:
            for node, injection in injections(named, self._testbed.nodes(), homes):
                if warning := await self._testbed.inject(node, injection):
                    warnings.append(f"{node}: {warning}")
                await self.faults.injected(number, step, node, injection, warning)
        except NodeError as error:
            raise StepFailed(str(error)) from None
        return "\n".join(warnings)

    async def _disturb_disk(self, step: model.DiskStep) -> Callable[[], int]:
        if bool(step.node) == bool(step.container) or not (step.delay > 0 or step.error):
            raise StepFailed("a fault of a disk needs a node or a container, and delay, full or failing")
        placed = self._docker.containers.get(step.container)
        if placed is None and step.container:
            raise StepFailed(f'there is no container "{step.container}"')
        return await self._testbed.disturb_disk(step.node if placed is None else placed.node, step)

    async def end_all(self) -> None:
        """End all faults, pauses and outages now."""
        await self.lifecycle.return_all()
        await self._testbed.heal()

    # -- what users do ----------------------------------------------------------------------------

    async def _request(self, step: model.AnyStep) -> Outcome:
        docker = self._docker
        match step:
            case model.CreateNetworkStep():
                return await docker.create_network(step.on, step.name, step.network)
            case model.RemoveNetworkStep():
                return await docker.remove_network(step.on, step.name)
            case model.RunStep():
                return await docker.run(step.name, step.container)
            case model.RemoveStep() | model.StopStep() | model.ConnectStep() | model.DisconnectStep():
                if step.container not in docker.containers:
                    return Outcome(-1, f"container {step.container} does not run")
        match step:
            case model.RemoveStep():
                return await docker.remove(step.container)
            case model.StopStep():
                return await docker.change(step.container, "stop")
            case model.ConnectStep():
                return await docker.change_network(step.container, step.network, "connect")
            case model.DisconnectStep():
                return await docker.change_network(step.container, step.network, "disconnect")
        raise AssertionError(f"{type(step).__name__} is no request")

    async def _command(self, step: model.ExecStep) -> str:
        """Run the command of an `exec` step. With `within`, retry until it gives the expected result."""
        deadline = self._testbed.now() + step.within
        while True:
            limit_s = max(RETRY_S, deadline - self._testbed.now()) + TIMEOUT_S if step.within else COMMAND_S
            outcome = await self._docker.execute(step.container, step.command, limit_s)
            output = outcome.text[:SAID_MAX]
            if outcome.code < 0 <= step.code:
                problem = f"it has no exit code: {last_line(output)}"
            elif outcome.code != step.code:
                problem = f"exit code {outcome.code}, not {step.code}: {last_line(output)}"
            elif step.prints not in outcome.text:
                problem = f'it did not print "{step.prints}": {last_line(output)}'
            elif step.prints_exactly is not None and _lines(outcome.text) != _lines(step.prints_exactly):
                problem = f"it printed {_quoted(outcome.text)}, not {_quoted(step.prints_exactly)}"
            else:
                return output
            if self._testbed.now() + RETRY_S > deadline:
                raise StepFailed(problem, output)
            await self._testbed.sleep_until(self._testbed.now() + RETRY_S)


def _lines(text: str) -> str:
    return text.rstrip("\r\n")


def _quoted(text: str) -> str:
    text = _lines(text)
    return json.dumps(text if len(text) <= QUOTED_MAX else f"{text[:QUOTED_MAX]}...", ensure_ascii=False)


def _check_outcome(outcome: Outcome, fails: str) -> None:
    """Raise StepFailed unless a request succeeded, or failed as expected."""
    if not fails and not is_done(outcome):
        raise StepFailed(error_message(outcome))
    if fails and is_done(outcome):
        raise StepFailed(f'it succeeded, but it was to fail with "{fails}"')
    if fails and fails not in error_message(outcome):
        raise StepFailed(f'it was to fail with "{fails}", but the error is: {error_message(outcome)}')
