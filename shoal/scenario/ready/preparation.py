"""Waits until a system serves its ready clients, and creates a store for each workload.

A store gets the first name that is free, such as shoal_set_1. So nothing is ever deleted or overwritten, and
no deletion that has timed out can arrive in the middle of a run.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

from shoal.judge import Outcome
from shoal.machine import timeouts
from shoal.scenario.docker.client import DockerClient
from shoal.scenario.docker.stores import WorkloadStore
from shoal.scenario.ready.connection import CallResult, ServerConnection
from shoal.scenario.ready.logins import find_login
from shoal.scenario.ready.session import AccessDenied, NoEffect, Session
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.scenario.worlds.failure_facts import FailureFacts
from shoal.scenario.worlds.testbed import StepFailed, Testbed, Unsupported

START_S = 120.0
"""How long a system may take until it serves all clients."""
DENIED_S = 10.0
"""How long a server may reject the credentials. A replica may not have received its users yet."""
ATTEMPT_S = 5.0
POLL_S = 0.25


async def prepare_stores(traffic: Iterable[ScenarioTraffic], testbed: Testbed, docker: DockerClient) -> None:
    """Create a store for each workload that has `system`, for ``take_store``. Raises StepFailed."""
    for spec in traffic:
        if spec.system:
            docker.unused_stores.append(await _prepare_store(spec.for_deployment(), testbed, docker))


async def take_store(spec: ScenarioTraffic, testbed: Testbed, docker: DockerClient) -> WorkloadStore:
    """Return the store that was prepared for a workload, or create one now. Raises StepFailed."""
    for store in docker.unused_stores:
        if store.spec == spec.for_deployment():
            docker.unused_stores.remove(store)
            return store
    return await _prepare_store(spec.for_deployment(), testbed, docker)


async def _prepare_store(spec: ScenarioTraffic, testbed: Testbed, docker: DockerClient) -> WorkloadStore:
    containers = spec.source_containers
    logins = {name: await find_login(spec, name, docker) for name in containers}
    connections = {name: ServerConnection(spec, name, logins[name], testbed, docker) for name in containers}
    system = _StartingSystem(spec, connections, testbed)
    try:
        store: str = await system.repeat_until_success(containers, _first_free_name)
        await system.repeat_until_success(containers, lambda session: session.create_store(store))
        for name in containers:
            await system.repeat_until_success([name], lambda session: _require_store(session, store))
    finally:
        for connection in connections.values():
            connection.disconnect()
    return WorkloadStore(spec, store, logins)


def _first_free_name(session: Session) -> str:
    names = (f"shoal_{session.spec.model.replace('-', '_')}_{number}" for number in itertools.count(1))
    return next(itertools.filterfalse(session.has_store, names))


def _require_store(session: Session, store: str) -> None:
    if not session.has_store(store):
        raise NoEffect(f"{store} was created, but has not arrived here: do the servers form one cluster?")


class _StartingSystem:
    """Repeats calls to a system that may not be up yet. All calls share one deadline."""

    def __init__(
        self, spec: ScenarioTraffic, connections: Mapping[str, ServerConnection], testbed: Testbed
    ) -> None:
        self._spec, self._connections, self._testbed = spec, connections, testbed
        self._deadline = timeouts.Deadline(START_S)

    async def repeat_until_success(self, containers: Sequence[str], work: Callable[[Session], object]) -> Any:
        """Try ``work`` from each container in turn, and return its first result. Raises StepFailed."""
        denial = timeouts.Deadline(DENIED_S)
        while True:
            failures: dict[str, CallResult] = {}
            for name in containers:
                result = await self._connections[name].call(work, ATTEMPT_S)
                if result.outcome is Outcome.OK:
                    return result.value
                if isinstance(result.error, Unsupported):
                    raise StepFailed(result.said, FailureFacts("no ready client", is_unknown=True))
                failures[name] = result
            if not all(isinstance(failure.error, AccessDenied) for failure in failures.values()):
                denial.restart()
            if denial.is_over():
                raise self._failure("rejects its client", failures, "set the workload's `user` or `password`")
            if self._deadline.is_over():
                advice = "look at the server's log, and at the workload's `port` and `to`"
                raise self._failure(f"is not ready after {START_S:g} s", failures, advice)
            await self._testbed.sleep_until(self._testbed.now() + POLL_S)

    def _failure(self, problem: str, failures: Mapping[str, CallResult], advice: str) -> StepFailed:
        said = "; ".join(f'in {name}, "{failure.said}"' for name, failure in failures.items())
        problem = f"{self._spec.system} {problem}"
        return StepFailed(f"{problem} ({said}): {advice}", FailureFacts(problem))
