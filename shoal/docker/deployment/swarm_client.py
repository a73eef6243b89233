"""Creates and changes the services and nodes of a swarm through the Engine API of its managers."""

from collections.abc import Callable, Collection
from functools import partial
from http import HTTPStatus
from typing import Any

from shoal.docker import api
from shoal.docker.api.errors import EngineApiError
from shoal.docker.api.swarm import Version, VersionedSpec
from shoal.docker.deployment.service_body import apply_update_to_service_spec, service_create_request_body
from shoal.docker.deployment.service_state import ServiceState, service_state
from shoal.scenario.schema import swarm_steps as steps
from shoal.scenario.schema.services import ScenarioService
from shoal.system.machine import timeouts
from shoal.testbed.failure_facts import FailureFacts
from shoal.testbed.interface import StepFailed, Testbed

ANSWER_S = 2.0
"""The timeout of the request that tests whether a node is a manager."""
OUTDATED = "update out of sequence"
"""SwarmKit's error for a version conflict: the service or node changed between read and write."""
TRIES = 10


class SwarmClient:
    """Sends the requests of `docker service` and `docker node` commands to a swarm manager.

    ``living`` holds the names of the nodes that are up. The caller keeps it up to date.
    """

    def __init__(self, testbed: Testbed, living: Collection[str]) -> None:
        self._testbed = testbed
        self._living = living

    async def execute_step(self, step: steps.SwarmStep) -> None:
        """Execute a step that creates, changes or removes a service or node. Raises EngineApiError."""
        manager = step.on or await self._find_manager()
        match step:
            case steps.CreateServiceStep():
                await self.create_service(step.name, step.service, manager)
            case steps.UpdateServiceStep():
                await self._modify_service(
                    manager, step.service, lambda spec: apply_update_to_service_spec(spec, step)
                )
            case steps.ScaleStep():
                await self._modify_service(
                    manager, step.service, lambda spec: _set_replica_count(spec, step.replicas)
                )
            case steps.RollbackStep():
                await self._modify_service(manager, step.service, lambda _: None, rolls_back=True)
            case steps.RemoveServiceStep():
                await api.send(self._testbed, manager, api.services.remove(step.service))
            case steps.UpdateNodeStep():
                await self._modify_spec(
                    manager,
                    api.swarm.read_node_spec(step.node),
                    lambda spec: _apply_update_to_node_spec(spec, step),
                    partial(api.swarm.update_node, step.node),
                )
            case steps.RemoveNodeStep():
                await api.send(self._testbed, manager, api.swarm.remove_node(step.node, force=step.force))
            case _:
                raise AssertionError(f"{type(step).__name__} is no command")

    async def create_service(self, name: str, spec: ScenarioService, manager: str = "") -> None:
        """Create a service and its missing secrets, as `docker service create -d`. Raises EngineApiError."""
        manager = manager or await self._find_manager()
        secrets = {}
        for secret, text in spec.secrets.items():
            try:
                stored = await api.send(
                    self._testbed, manager, api.swarm.create_secret(secret, text.encode())
                )
            except EngineApiError as error:
                if error.status != HTTPStatus.CONFLICT:
                    raise
                stored = await api.send(self._testbed, manager, api.swarm.inspect_secret(secret))
            secrets[secret] = stored.id
        body = service_create_request_body(name, spec, secrets)
        await api.send(self._testbed, manager, api.services.create(body))

    async def read_service_state(self, service: str) -> ServiceState:
        """Return the state of a service. Raises StepFailed if it cannot be read."""
        manager = await self._find_manager()
        of_service = {"service": {service: True}}
        services = await self._try_read(
            manager, api.services.ls(status=True, filters={"name": {service: True}})
        )
        tasks = await self._try_read(manager, api.services.tasks(of_service))
        up_to_date = await self._try_read(
            manager, api.services.tasks(of_service | {"_up-to-date": {"true": True}})
        )
        nodes = await self._try_read(manager, api.swarm.nodes())
        if services is None or tasks is None or up_to_date is None or nodes is None:
            raise StepFailed(
                f"there is no service {service}, or {manager} does not answer",
                FailureFacts("service not readable"),
            )
        for listed in services:
            if listed.spec.name == service:
                return service_state(listed, tasks, up_to_date, nodes)
        reason = "has not heard of it yet"
        try:
            await self._read(manager, api.services.inspect(service))
        except EngineApiError as error:
            if error.status == HTTPStatus.NOT_FOUND:
                raise StepFailed(f"there is no service {service}", FailureFacts("no service")) from None
            reason = "cannot reach the store"
        raise StepFailed(f"service {service}: {manager} {reason}", FailureFacts("service not readable"))

    async def require_converged(self, service: str) -> None:
        """Raise StepFailed unless all wanted tasks of a service run, and no others."""
        state = await self.read_service_state(service)
        if not state.is_converged:
            raise StepFailed(str(state), FailureFacts("not converged"))

    async def _read[Result](self, node: str, call: api.Call[Result]) -> Result:
        """Read from a manager's own view, which needs no store. Only if that finds nothing, ask again."""
        try:
            return await api.send(self._testbed, node, call.stale())
        except EngineApiError as error:
            if error.status != HTTPStatus.NOT_FOUND:
                raise
        return await api.send(self._testbed, node, call)

    async def _try_read[Result](self, node: str, call: api.Call[Result]) -> Result | None:
        try:
            return await self._read(node, call)
        except EngineApiError:
            return None

    async def _find_manager(self) -> str:
        """Return the name of a swarm manager that responds. If none does, fall back to the first node."""
        for node in self._living:
            try:
                async with timeouts.timeout(ANSWER_S):
                    if await self._try_read(node, api.swarm.inspect()):
                        return node
            except TimeoutError:
                continue
        return self._testbed.node_names()[0]

    async def _modify_service(
        self, manager: str, name: str, change: Callable[[dict[str, Any]], None], *, rolls_back: bool = False
    ) -> None:
        write = partial(api.services.update, name, rolls_back=rolls_back)
        await self._modify_spec(manager, api.services.read_spec(name), change, write)

    async def _modify_spec(
        self,
        manager: str,
        read: api.Call[VersionedSpec],
        change: Callable[[dict[str, Any]], None],
        write: Callable[[dict[str, Any], Version], api.Call[None]],
    ) -> None:
        """Read, modify and write the spec of a service or node. Retry on a version conflict."""
        for attempt in range(1, TRIES + 1):
            current = await self._read(manager, read)
            change(current.spec)
            try:
                await api.send(self._testbed, manager, write(current.spec, current.version))
            except EngineApiError as error:
                if OUTDATED not in str(error) or attempt == TRIES:
                    raise
            else:
                return


def _set_replica_count(spec: dict[str, Any], replicas: int) -> None:
    spec["Mode"]["Replicated"] = {"Replicas": replicas}


def _apply_update_to_node_spec(spec: dict[str, Any], step: steps.UpdateNodeStep) -> None:
    if step.availability is not None:
        spec["Availability"] = step.availability
    if step.role is not None:
        spec["Role"] = step.role
    labels = {**(spec.get("Labels") or {}), **step.labels}
    spec["Labels"] = {name: value for name, value in labels.items() if value is not None}
