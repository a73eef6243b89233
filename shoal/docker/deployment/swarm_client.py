"""Creates and changes the services and nodes of a swarm through the Engine API of its managers."""

import json
from base64 import b64encode
from collections.abc import Callable, Collection
from typing import Any
from urllib.parse import quote

from shoal.docker.deployment.service_body import apply_update_to_service_spec, service_create_request_body
from shoal.docker.deployment.service_state import ServiceState, service_state
from shoal.docker.deployment.tracker import ok
from shoal.scenario.schema import swarm_steps as steps
from shoal.scenario.schema.services import ScenarioService
from shoal.system.machine import timeouts
from shoal.testbed.failure_facts import FailureFacts
from shoal.testbed.interface import Outcome, StepFailed, Testbed

ANSWER_S = 2.0
"""The timeout of the request that tests whether a node is a manager."""
OUTDATED = "update out of sequence"
"""SwarmKit's error for a version conflict: the service or node changed between read and write."""
TRIES = 10
NOT_FOUND, EXISTS = 404, 409


class SwarmClient:
    """Sends the requests of `docker service` and `docker node` commands to a swarm manager.

    ``living`` holds the names of the nodes that are up. The caller keeps it up to date.
    """

    def __init__(self, testbed: Testbed, living: Collection[str]) -> None:
        self._testbed = testbed
        self._living = living

    async def execute_step(self, step: steps.SwarmStep) -> Outcome:
        """Execute a step that creates, changes or removes a swarm service or node, through a manager."""
        manager = step.on or await self._find_manager()
        match step:
            case steps.CreateServiceStep():
                return await self.create_service(step.name, step.service, manager)
            case steps.UpdateServiceStep():
                return await self._modify_spec(
                    manager,
                    f"/services/{quote(step.service)}",
                    lambda spec: apply_update_to_service_spec(spec, step),
                )
            case steps.ScaleStep():
                return await self._modify_spec(
                    manager,
                    f"/services/{quote(step.service)}",
                    lambda spec: _set_replica_count(spec, step.replicas),
                )
            case steps.RollbackStep():
                path = f"/services/{quote(step.service)}"
                return await self._modify_spec(manager, path, lambda spec: None, "&rollback=previous")
            case steps.RemoveServiceStep():
                return await self._testbed.request(manager, "DELETE", f"/services/{quote(step.service)}")
            case steps.UpdateNodeStep():
                return await self._modify_spec(
                    manager, f"/nodes/{quote(step.node)}", lambda spec: _apply_update_to_node_spec(spec, step)
                )
            case steps.RemoveNodeStep():
                force = "?force=1" if step.force else ""
                return await self._testbed.request(manager, "DELETE", f"/nodes/{quote(step.node)}{force}")
        raise AssertionError(f"{type(step).__name__} is no command")

    async def create_service(self, name: str, spec: ScenarioService, manager: str = "") -> Outcome:
        """Create a service as `docker service create -d` does, after creating any of its missing secrets."""
        manager = manager or await self._find_manager()
        secrets = {}
        for secret, text in spec.secrets.items():
            body = {"Name": secret, "Data": b64encode(text.encode()).decode()}
            outcome = await self._testbed.request(manager, "POST", "/secrets/create", body)
            if outcome.code == EXISTS:
                outcome = await self._testbed.request(manager, "GET", f"/secrets/{quote(secret)}")
            if not ok(outcome):
                return outcome
            secrets[secret] = json.loads(outcome.text)["ID"]
        body = service_create_request_body(name, spec, secrets)
        return await self._testbed.request(manager, "POST", "/services/create", body)

    async def read_service_state(self, service: str) -> ServiceState:
        """Return the state of a service. Raises StepFailed if it cannot be read."""
        manager = await self._find_manager()
        of_service = {"service": {service: True}}
        paths = (
            f"/services?status=1&filters={_encode_filters(name={service: True})}",
            f"/tasks?filters={_encode_filters(**of_service)}",
            f"/tasks?filters={_encode_filters(**of_service, **{'_up-to-date': {'true': True}})}",
            "/nodes",
        )
        answers = [await self._read(manager, path) for path in paths]
        if not all(ok(answer) for answer in answers):
            raise StepFailed(
                f"there is no service {service}, or {manager} does not answer",
                FailureFacts("service not readable"),
            )
        services, tasks, up_to_date, nodes = (json.loads(answer.text) for answer in answers)
        for listed in services:
            if listed["Spec"]["Name"] == service:
                return service_state(listed, tasks, up_to_date, nodes)
        if (current := await self._read(manager, f"/services/{quote(service)}")).code != NOT_FOUND:
            reason = "has not heard of it yet" if ok(current) else "cannot reach the store"
            raise StepFailed(f"service {service}: {manager} {reason}", FailureFacts("service not readable"))
        raise StepFailed(f"there is no service {service}", FailureFacts("no service"))

    async def require_converged(self, service: str) -> None:
        """Raise StepFailed unless all wanted tasks of a service run, and no others."""
        state = await self.read_service_state(service)
        if not state.is_converged:
            raise StepFailed(str(state), FailureFacts("not converged"))

    async def _read(self, node: str, path: str) -> Outcome:
        """Read from a manager's own view, which needs no store. Only if that finds nothing, ask again."""
        outcome = await self._testbed.request(node, "GET", f"{path}{'&' if '?' in path else '?'}stale=1")
        return await self._testbed.request(node, "GET", path) if outcome.code == NOT_FOUND else outcome

    async def _find_manager(self) -> str:
        """Return the name of a swarm manager that responds. If none does, fall back to the first node."""
        for node in self._living:
            try:
                async with timeouts.timeout(ANSWER_S):
                    if ok(await self._read(node, "/swarm")):
                        return node
            except TimeoutError:
                continue
        return self._testbed.node_names()[0]

    async def _modify_spec(
        self, manager: str, path: str, change: Callable[[dict[str, Any]], None], option: str = ""
    ) -> Outcome:
        """Read, modify and write the spec of a service or node. Retry on a version conflict."""
        for _ in range(TRIES):
            outcome = await self._read(manager, path)
            if not ok(outcome):
                return outcome
            current = json.loads(outcome.text)
            change(current["Spec"])
            version = f"?version={current['Version']['Index']}{option}"
            outcome = await self._testbed.request(manager, "POST", f"{path}/update{version}", current["Spec"])
            if OUTDATED not in outcome.text:
                break
        return outcome


def _encode_filters(**filters: dict[str, bool]) -> str:
    return quote(json.dumps(filters))


def _set_replica_count(spec: dict[str, Any], replicas: int) -> None:
    spec["Mode"]["Replicated"] = {"Replicas": replicas}


def _apply_update_to_node_spec(spec: dict[str, Any], step: steps.UpdateNodeStep) -> None:
    if step.availability is not None:
        spec["Availability"] = step.availability
    if step.role is not None:
        spec["Role"] = step.role
    labels = {**(spec.get("Labels") or {}), **step.labels}
    spec["Labels"] = {name: value for name, value in labels.items() if value is not None}
