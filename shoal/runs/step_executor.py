"""Executes steps on a testbed, and keeps the record of their faults."""

from collections.abc import Awaitable, Callable

from shoal.docker.api.errors import EngineApiError
from shoal.docker.deployment.failures import request_failure
from shoal.docker.deployment.swarm_client import SwarmClient
from shoal.docker.deployment.tracker import DockerClient
from shoal.node.errors import InvalidParameter, NodeError
from shoal.node.tasks import TaskScope
from shoal.runs.checks.expectations import ExpectStepChecker
from shoal.runs.exec_step import ExecStepRunner
from shoal.runs.faults.damage import damage_file
from shoal.runs.faults.hit_counter import FaultEffectCounter
from shoal.runs.faults.lateness import LatenessObserver
from shoal.runs.faults.lifecycle import LifecycleStepExecutor
from shoal.runs.faults.record import Fault, FaultHistory, NodeInjection
from shoal.runs.wait_step import WaitStepExecutor
from shoal.scenario.schema import model
from shoal.scenario.schema.fault_steps import PartitionStep
from shoal.scenario.schema.host_fault_steps import StoreMemberLostStep
from shoal.scenario.schema.injections import fault_injection_requests, node_groups_of
from shoal.scenario.schema.site_members import describe_outsiders, with_site_members
from shoal.scenario.schema.step import FaultStep
from shoal.scenario.schema.step_keys import expected_error_of, node_of
from shoal.scenario.schema.swarm_steps import RemoveNodeStep, SwarmStep
from shoal.testbed.failure_facts import INVALID_NETWORK, INVALID_REQUEST, FailureFacts
from shoal.testbed.interface import (
    StepFailed,
    Testbed,
    Unsupported,
    describe_error_and_record_timeout,
)

RETURN_S = 0.001
"""`heal` brings a lost store member back by shortening its outage to this time."""


class StepSkipped(Exception):
    """Raised if a step with `optional: true` could not be executed. This does not fail the run."""


class StepExecutor:
    """Executes the steps of one run. ``not_returned`` is called if a kill or a pause cannot be undone."""

    def __init__(
        self,
        testbed: Testbed,
        docker: DockerClient,
        progress: WaitStepExecutor,
        record: FaultHistory,
        tasks: TaskScope,
        not_returned: Callable[[Fault, str, FailureFacts], None],
    ) -> None:
        self.lateness = LatenessObserver(testbed)
        self._testbed, self._docker, self._progress = testbed, docker, progress
        self._swarm = SwarmClient(testbed, docker.living)
        self.record = record
        self._allows_local = False
        self.commands = ExecStepRunner(testbed, docker, record)
        self.counter = FaultEffectCounter(testbed, docker, self.record, self.lateness)
        self.expectations = ExpectStepChecker(testbed, docker)
        self.lifecycle = LifecycleStepExecutor(
            testbed, docker, self.record, self.counter, tasks, not_returned
        )

    def allow_local_commands(self) -> None:
        """Let steps run commands on the user's own machine. Only the user's command line may ask for it."""
        self._allows_local = True

    async def execute_step(self, number: int, step: model.AnyStep, seed: int = 0) -> str:
        """Execute a scenario step, and return its command's output or the warnings about its fault, if any.

        Raises StepFailed if the step fails, StepSkipped if an optional step fails, and Unsupported if the
        step is not possible in this run. Raises Undecided if a watch command did not answer in time.
        """
        match step:
            case FaultStep() | model.DiskStep():
                return await self._begin_fault(number, step)
            case model.HealStep():
                await self.execute_heal_step(step)
            case model.LifecycleStep() | model.CommandStep() | model.WaitStep():
                await self._execute_or_skip(number, step, seed)
            case model.DamageStep():
                return await self._damage_file(number, step, f"{seed}/{step.id}")
            case model.ExpectStep():
                await self._check_expectation(step)
            case model.ExecStep(local=True) if not self._allows_local:
                raise Unsupported("only `play --allow-local` runs a command on your own machine")
            case model.ExecStep():
                return await self.commands.run(number, step)
            case SwarmStep():
                await _check_request(self._swarm.execute_step(step), step)
            case _:
                await _check_request(self._send_docker_request(step), step)
        return ""

    async def _check_expectation(self, step: model.ExpectStep) -> None:
        try:
            await self.expectations.check(step)
        except StepFailed:
            if step.throughput:  # Shoal's lateness may be to blame
                await self.lateness.read_all()
            raise

    async def _execute_or_skip(
        self, number: int, step: model.LifecycleStep | model.CommandStep | model.WaitStep, seed: int
    ) -> None:
        """Execute a step that can be `optional`. If it is optional and fails, raise StepSkipped."""
        try:
            if isinstance(step, model.LifecycleStep):
                await self.lifecycle.execute_step(number, step, seed)
            elif isinstance(step, model.CommandStep):
                await self.lifecycle.run_fault_command(number, step)
            else:
                await self._progress.wait_for_condition(step)
        except StepFailed as error:
            if step.optional:
                raise StepSkipped(str(error)) from None
            raise

    # -- faults -----------------------------------------------------------------------------------

    async def _begin_fault(self, number: int, step: FaultStep | model.DiskStep) -> str:
        if step.is_baseline:  # its times are recorded all the same, to align the runs of a sweep
            self.record.record_fault_start(number, step).expires = self._testbed.now() + step.lasts
            return ""
        await self.lateness.before_step(step)
        fault, warnings = self.record.record_fault_start(number, step), ""
        try:
            if isinstance(step, model.DiskStep):
                fault.touched = await self._inject_disk_fault(step)
            elif isinstance(step, StoreMemberLostStep):
                await self._testbed.lose_store_member(step.member, step.lasts)
            else:
                warnings = await self._inject_fault_into_nodes(fault, step)
        except (NodeError, Unsupported) as error:
            if not fault.shares:
                self.record.discard_unaccepted_fault(fault)
            if isinstance(error, Unsupported):
                raise
            raise StepFailed(
                describe_error_and_record_timeout(error, self._testbed), FailureFacts.of_error(error)
            ) from None
        finally:
            fault.expires = self._testbed.now() + step.lasts
        return warnings

    async def _damage_file(self, number: int, step: model.DamageStep, seed: str) -> str:
        fault = self.record.record_fault_start(number, step)
        try:
            description = await damage_file(step, self._testbed, self._docker, seed)
        except StepFailed as error:  # this makes the fault idle, and does not fail the step
            self.record.record_failed_injection(fault, str(error))
            return str(error)
        fault.notes.append(description)
        self.record.close(fault, "time")
        return description

    async def _inject_fault_into_nodes(self, fault: Fault, step: FaultStep) -> str:
        if isinstance(step, PartitionStep) and step.spared is not None and not step.to:
            raise InvalidParameter("`except` leaves no container on the other side: name fewer")
        homes = {name: (placed.node,) for name, placed in self._docker.containers.items()}
        topology = self._testbed.topology
        aimed = with_site_members(step, topology)
        fault.step, fault.as_written = aimed, step
        warnings = [note] if (note := describe_outsiders(node_groups_of(aimed), topology)) else []
        for node, injection in fault_injection_requests(aimed, self._testbed.node_names(), homes):
            fault.injections.append(NodeInjection(node, injection))
            fault.planes = tuple(dict.fromkeys((*fault.planes, *injection.scope.planes)))
            if warning := await self._testbed.inject_fault(node, injection):
                fault.warnings.append(warning)
                warnings.append(f"{node}: {warning}")
            await self.counter.record_injection(fault, node, injection.scope)
        return "\n".join(warnings)

    async def _inject_disk_fault(self, step: model.DiskStep) -> Callable[[], int]:
        if bool(step.node) == bool(step.container) or not (step.delay_s > 0 or step.injected_errno):
            raise InvalidParameter(
                "a fault of a disk needs a node or a container, and delay, full or failing"
            )
        placed = self._docker.containers.get(step.container)
        if placed is None and step.container:
            raise InvalidParameter(f'there is no container "{step.container}"')
        return await self._testbed.inject_disk_fault(step.node if placed is None else placed.node, step)

    async def execute_heal_step(self, heal: model.HealStep) -> None:
        """End the faults whose ids a `heal` step lists or, without ids, all faults that have a duration.

        Raises StepFailed.
        """
        faults = [fault for fault in self.record.active_faults() if heal.ends_fault_of(fault.step)]
        away = [fault for fault in faults if isinstance(fault.step, model.LifecycleStep | model.CommandStep)]
        try:
            # A frozen node takes no call, so it returns first. A container needs its host, so it is last.
            for fault in away:
                if isinstance(fault.step, model.PauseStep) and fault.step.node:
                    await self.record.undo_kill_or_pause(fault, "heal")
            await self._testbed.end_faults(heal.ids)
            for fault in self.record.active_faults():
                if fault in faults and fault not in away:
                    if isinstance(fault.step, StoreMemberLostStep):
                        await self._testbed.lose_store_member(fault.step.member, RETURN_S)
                    self.record.close(fault, "heal")
            for fault in sorted(away, key=_fault_undo_sort_key):
                await self.record.undo_kill_or_pause(fault, "heal")
        except NodeError as error:
            raise StepFailed(
                describe_error_and_record_timeout(error, self._testbed), FailureFacts.of_error(error)
            ) from None

    # -- what users do ----------------------------------------------------------------------------

    async def _send_docker_request(self, step: model.AnyStep) -> None:
        """Send the request of a step. Raises EngineApiError."""
        docker = self._docker
        match step:
            case model.CreateNetworkStep():
                await docker.create_network(step.on, step.name, step.network)
            case model.RemoveNetworkStep():
                await docker.remove_network(step.on, step.name)
            case model.RunStep():
                await docker.run_container(step.name, step.container)
            case model.RemoveStep() | model.StopStep() | model.ConnectStep() | model.DisconnectStep() if (
                step.container not in docker.containers
            ):
                raise EngineApiError(f"container {step.container} does not run")
            case model.RemoveStep() | model.StopStep():
                removes = isinstance(step, model.RemoveStep)
                for fault in self.lifecycle.active_kills_and_pauses("", step.container):
                    if removes or isinstance(fault.step, model.PauseStep):
                        self.record.close(fault, "step")
                if removes:
                    await docker.remove_container(step.container)
                else:
                    await docker.change_state(step.container, "stop")
            case model.ConnectStep():
                await docker.connect_or_disconnect_network(step.container, step.network, "connect")
            case model.DisconnectStep():
                await docker.connect_or_disconnect_network(step.container, step.network, "disconnect")
            case _:
                raise AssertionError(f"{type(step).__name__} is no request")


def _fault_undo_sort_key(fault: Fault) -> tuple[bool, bool]:
    """Return the sort key for undoing faults: nodes first, then containers, then commands."""
    return not node_of(fault.step), isinstance(fault.step, model.CommandStep)


def _certain_statuses(step: model.AnyStep) -> tuple[int, ...]:
    """Return the error statuses of a step's request that a faster machine would give, too."""
    if isinstance(step, model.RemoveNetworkStep | RemoveNodeStep):  # it may be free a moment later
        return ()
    return INVALID_NETWORK if isinstance(step, model.CreateNetworkStep) else INVALID_REQUEST


async def _check_request(request: Awaitable[None], step: model.AnyStep) -> None:
    """Await a step's request. Raise StepFailed unless it succeeds or, with `fails`, fails with that error."""
    expected_error = expected_error_of(step)
    try:
        await request
    except EngineApiError as error:
        facts = request_failure(error, _certain_statuses(step))
        if not expected_error:
            raise StepFailed(str(error), facts) from None
        if expected_error not in str(error):
            reason = f'it was to fail with "{expected_error}", but the error is: {error}'
            raise StepFailed(reason, facts) from None
        return
    if expected_error:
        raise StepFailed(
            f'it succeeded, but it was to fail with "{expected_error}"', FailureFacts("succeeded")
        )
