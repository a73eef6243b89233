"""Executes steps on a testbed, and keeps the record of their faults."""

from __future__ import annotations

from collections.abc import Callable

from shoal.node.errors import InvalidParameter, NodeError
from shoal.node.tasks import TaskScope
from shoal.scenario.docker.client import DockerClient, error_message, is_done
from shoal.scenario.docker.swarm_client import SwarmClient
from shoal.scenario.faults.counter import FaultCounter
from shoal.scenario.faults.damage import damage
from shoal.scenario.faults.lifecycle import Lifecycle
from shoal.scenario.faults.record import Fault, FaultRecord
from shoal.scenario.observers.expectations import Expectations
from shoal.scenario.play.exec_step import run_exec
from shoal.scenario.play.progress import Progress, WaitFailed
from shoal.scenario.schema import model
from shoal.scenario.schema.fault_steps import StoreMemberLostStep
from shoal.scenario.schema.injections import injections
from shoal.scenario.schema.step import FaultStep
from shoal.scenario.schema.swarm_steps import SwarmStep
from shoal.scenario.worlds.testbed import Outcome, Testbed, Unsupported, problem_of

RETURN_S = 0.001
"""`heal` cuts the time of a lost store member down to this."""


class StepFailed(Exception):
    """A step failed, or had an unexpected result.

    ``output`` is what its command printed.
    """

    def __init__(self, text: str, output: str = "") -> None:
        super().__init__(text)
        self.output = output


class Skipped(Exception):
    """An optional step was refused."""


class StepExecutor:
    """Executes the steps of one run. ``not_returned`` is called if a kill or a pause cannot be undone."""

    def __init__(
        self,
        testbed: Testbed,
        docker: DockerClient,
        progress: Progress,
        record: FaultRecord,
        tasks: TaskScope,
        not_returned: Callable[[Fault, str], None],
    ) -> None:
        self._testbed, self._docker, self._progress = testbed, docker, progress
        self._swarm = SwarmClient(testbed, docker.living)
        self.record = record
        self.allows_local = False
        """Whether the user's command line lets steps run commands on her own machine."""
        self.counter = FaultCounter(testbed, docker, self.record)
        self.expectations = Expectations(testbed, docker)
        self.lifecycle = Lifecycle(testbed, docker, self.record, self.counter, tasks, not_returned)

    async def do(self, number: int, step: model.AnyStep, seed: int = 0) -> str:
        """Execute a step. Return its command's output, or a fault's warnings.

        Raises StepFailed, Skipped and Unsupported; Undecided if a watch did not answer in time.
        """
        problem = ""
        match step:
            case FaultStep() | model.DiskStep():
                return await self._fault(number, step)
            case model.HealStep():
                await self.heal(step)
            case model.LifecycleStep():
                if (problem := await self.lifecycle.do(number, step, seed)) and step.optional:
                    raise Skipped(problem)
            case model.CommandStep():
                if (problem := await self.lifecycle.command(number, step)) and step.optional:
                    raise Skipped(problem)
            case model.DamageStep():
                return await self._damage(number, step, f"{seed}/{step.id}")
            case model.ExpectStep():
                problem = await self.expectations.check(step)
            case model.WaitStep():
                await self._wait(step)
            case model.ExecStep(local=True) if not self.allows_local:
                raise Unsupported("only `play --allow-local` runs a command on your own machine")
            case model.ExecStep():
                problem, output = await run_exec(step, self._testbed, self._docker, self.record)
                if problem and not step.may_fail:
                    raise StepFailed(problem, output)
                return output
            case SwarmStep():
                problem = _mismatch(await self._swarm.do(step), step.fails)
            case _:
                problem = _mismatch(await self._request(step), getattr(step, "fails", ""))
        if problem:
            raise StepFailed(problem)
        return ""

    async def _wait(self, step: model.WaitStep) -> None:
        try:
            await self._progress.wait(step)
        except WaitFailed as error:
            raise (Skipped if step.optional else StepFailed)(str(error)) from None

    # -- faults -----------------------------------------------------------------------------------

    async def _fault(self, number: int, step: FaultStep | model.DiskStep) -> str:
        fault, said = self.record.begin(number, step), ""
        try:
            if isinstance(step, model.DiskStep):
                fault.touched = await self._disturb_disk(step)
            elif isinstance(step, StoreMemberLostStep):
                await self._testbed.lose_store_member(step.member, step.lasts)
            else:
                said = await self._inject(fault, step)
        except (NodeError, Unsupported) as error:
            if not fault.shares:
                self.record.discard(fault)
            if isinstance(error, Unsupported):
                raise
            raise StepFailed(problem_of(error, self._testbed)) from None
        finally:
            fault.expires = self._testbed.now() + step.lasts
        return said

    async def _damage(self, number: int, step: model.DamageStep, seed: str) -> str:
        fault = self.record.begin(number, step)
        is_done, said = await damage(step, self._testbed, self._docker, seed)
        (fault.notes if is_done else fault.warnings).append(said)
        self.record.close(fault, "time" if is_done else "refusal")
        return said

    async def _inject(self, fault: Fault, step: FaultStep) -> str:
        homes = {name: (placed.node,) for name, placed in self._docker.containers.items()}
        warnings = []
        for node, injection in injections(step, self._testbed.nodes(), homes):
            fault.planes = injection.scope.planes
            if warning := await self._testbed.inject(node, injection):
                fault.warnings.append(warning)
                warnings.append(f"{node}: {warning}")
            await self.counter.injected(fault, node)
        return "\n".join(warnings)

    async def _disturb_disk(self, step: model.DiskStep) -> Callable[[], int]:
        if bool(step.node) == bool(step.container) or not (step.delay > 0 or step.error):
            raise InvalidParameter(
                "a fault of a disk needs a node or a container, and delay, full or failing"
            )
        placed = self._docker.containers.get(step.container)
        if placed is None and step.container:
            raise InvalidParameter(f'there is no container "{step.container}"')
        return await self._testbed.disturb_disk(step.node if placed is None else placed.node, step)

    async def heal(self, heal: model.HealStep) -> None:
        """End the faults that a `heal` names, or all that have `for`. Raises StepFailed."""
        faults = [fault for fault in self.record.in_force() if heal.ends(fault.step)]
        away = [fault for fault in faults if isinstance(fault.step, model.LifecycleStep | model.CommandStep)]
        try:
            # A frozen node takes no call, so it returns first. A container needs its host, so it is last.
            for fault in away:
                if isinstance(fault.step, model.PauseStep) and fault.step.node:
                    await self.record.undo(fault, "heal")
            await self._testbed.heal(heal.ids)
            for fault in self.record.in_force():
                if fault in faults and fault not in away:
                    if isinstance(fault.step, StoreMemberLostStep):
                        await self._testbed.lose_store_member(fault.step.member, RETURN_S)
                    self.record.close(fault, "heal")
            for fault in sorted(away, key=_undone_after):
                await self.record.undo(fault, "heal")
        except NodeError as error:
            raise StepFailed(problem_of(error, self._testbed)) from None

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
            case model.RemoveStep() | model.StopStep():
                removes = isinstance(step, model.RemoveStep)
                for fault in self.lifecycle.faults_of("", step.container):
                    if removes or isinstance(fault.step, model.PauseStep):
                        self.record.close(fault, "step")
                return await (
                    docker.remove(step.container) if removes else docker.change(step.container, "stop")
                )
            case model.ConnectStep():
                return await docker.change_network(step.container, step.network, "connect")
            case model.DisconnectStep():
                return await docker.change_network(step.container, step.network, "disconnect")
        raise AssertionError(f"{type(step).__name__} is no request")


def _undone_after(fault: Fault) -> tuple[bool, bool]:
    """Sort nodes first, then containers, and then the commands that run in them."""
    return not getattr(fault.step, "node", ""), isinstance(fault.step, model.CommandStep)


def _mismatch(outcome: Outcome, fails: str) -> str:
    """Return an error message unless a request succeeded, or failed as expected."""
    if is_done(outcome):
        return fails and f'it succeeded, but it was to fail with "{fails}"'
    error = error_message(outcome)
    if not fails:
        return error
    return "" if fails in error else f'it was to fail with "{fails}", but the error is: {error}'
