"""Waits until a system serves its ready clients, and creates a store for each workload.

A store gets the first name that is free, such as shoal_set_1. So nothing is ever deleted or overwritten, and
no deletion that has timed out can arrive in the middle of a run.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial

from shoal.judge import Outcome
from shoal.machine import timeouts
from shoal.scenario.docker.client import DockerClient
from shoal.scenario.docker.stores import Login, WorkloadStore
from shoal.scenario.ready.connection import CallResult, ServerConnection
from shoal.scenario.ready.logins import find_logins
from shoal.scenario.ready.session import AccessDenied, LoginUnusable, NoEffect, RoleHidden, Session
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.scenario.worlds.failure_facts import FailureFacts
from shoal.scenario.worlds.testbed import StepFailed, Testbed, Unsupported

START_S = 120.0
"""How long a system may take until it serves all clients."""
DENIED_S = 10.0
"""How long all servers may reject the credentials. Their users may not have been created yet."""
ARRIVAL_S = 15.0
"""How long a store may take to reach all members. One older than their replication may never do so."""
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
    logins = {name: await find_logins(spec, name, docker) for name in spec.source_containers}
    system = _StartingSystem(spec, logins, testbed, docker)
    try:
        number = 0
        while True:
            number = await system.wait_for_free_number(number + 1)
            store, login = await system.create_store(number)
            if accepted := await system.wait_for_arrival(store, login):
                return WorkloadStore(spec, store, accepted)
    finally:
        system.disconnect()


def _store_name(spec: ScenarioTraffic, number: int) -> str:
    return f"shoal_{spec.model.replace('-', '_')}_{number}"


def _first_free_number(least: int, session: Session) -> int:
    numbers = itertools.count(least)
    return next(number for number in numbers if not session.has_store(_store_name(session.spec, number)))


def _require_store(store: str, session: Session) -> None:
    if not session.has_store(store):
        raise NoEffect(f"{store} was created, but has not arrived here: do the servers form one cluster?")


class _StartingSystem:
    """Repeats calls to a system that may not be up yet. All share one deadline, and then raise StepFailed."""

    def __init__(
        self,
        spec: ScenarioTraffic,
        logins: Mapping[str, Sequence[Login]],
        testbed: Testbed,
        docker: DockerClient,
    ) -> None:
        self._spec, self._own_logins, self._testbed, self._docker = spec, logins, testbed, docker
        self._all_logins = list(itertools.chain(*logins.values()))
        self._connections: dict[tuple[str, Login], ServerConnection] = {}
        self._deadline = timeouts.Deadline(START_S)

    async def wait_for_free_number(self, least: int) -> int:
        """Wait until every member answers, if only with a rejection. Return the number for a new store."""
        for name, own in self._own_logins.items():
            while True:
                _, result = await self._call(name, own, partial(_first_free_number, least))
                if result.outcome is Outcome.OK or isinstance(result.error, LoginUnusable):
                    least = result.value or least
                    break
                await self._pause({name: result})
        return least

    async def create_store(self, least: int) -> tuple[str, Login]:
        """Create a store through the first member that can. Return its name, and the login that was used."""
        names: dict[str, str] = {}  # by database, so that an attempt after a timeout creates no second store

        def create(session: Session) -> str:
            if (database := session.login.database) not in names:
                names[database] = _store_name(self._spec, _first_free_number(least, session))
            session.create_store(names[database])
            return names[database]

        denial = timeouts.Deadline(DENIED_S)
        while True:
            failures: dict[str, CallResult] = {}
            for name, own in self._own_logins.items():
                # An election can choose a member whose own settings have no credentials.
                login, result = await self._call(name, [*own, *self._all_logins], create)
                if result.outcome is Outcome.OK:
                    return result.value, login
                failures[name] = result
            if not all(isinstance(failure.error, AccessDenied) for failure in failures.values()):
                denial.restart()
            if denial.is_over():
                raise self._failure(failures)
            await self._pause(failures)

    async def wait_for_arrival(self, store: str, creator: Login) -> dict[str, Login] | None:
        """Return the login with which each member sees the store; None if it has not arrived in time."""
        accepted, arrival = {}, timeouts.Deadline(ARRIVAL_S)
        for name, own in self._own_logins.items():
            logins = [replace(login, database=creator.database) for login in (creator, *own)]
            while True:
                accepted[name], result = await self._call(name, logins, partial(_require_store, store))
                if result.outcome is Outcome.OK:
                    break
                await self._pause({name: result})
                if arrival.is_over():
                    return None
        return accepted

    def disconnect(self) -> None:
        """End all connections."""
        for connection in self._connections.values():
            connection.disconnect()

    async def _call(
        self, name: str, logins: Sequence[Login], work: Callable[[Session], object]
    ) -> tuple[Login, CallResult]:
        """Do ``work`` with the first login that a member serves, or else return its first rejection."""
        rejections = []
        for login in dict.fromkeys(logins):
            if (name, login) not in self._connections:
                connection = ServerConnection(self._spec, name, login, self._testbed, self._docker)
                self._connections[name, login] = connection
            result = await self._connections[name, login].call(work, ATTEMPT_S)
            if isinstance(result.error, Unsupported):
                raise StepFailed(result.said, FailureFacts("no ready client", is_unknown=True))
            if not isinstance(result.error, LoginUnusable):
                return login, result
            rejections.append((login, result))
        return rejections[0]

    async def _pause(self, failures: Mapping[str, CallResult]) -> None:
        if self._deadline.is_over():
            raise self._failure(failures)
        await self._testbed.sleep_until(self._testbed.now() + POLL_S)

    def _failure(self, failures: Mapping[str, CallResult]) -> StepFailed:
        rejections = [each.error for each in failures.values() if isinstance(each.error, LoginUnusable)]
        if rejections:
            problem, advice = "rejects its client", "set the workload's `user` or `password`"
            if not any(isinstance(error, AccessDenied) for error in rejections):
                advice += ", or its `database`"
        else:
            problem = f"is not ready after {START_S:g} s"
            advice = "look at the server's log, and at the workload's `port` and `to`"
        said = "; ".join(f'in {name}, "{failure.said}"' for name, failure in failures.items())
        problem = f"{self._spec.system} {problem}"
        facts = FailureFacts(problem, is_unknown=not all(map(self._is_mistake_of_scenario, rejections)))
        return StepFailed(f"{problem} ({said}): {advice}", facts)

    def _is_mistake_of_scenario(self, rejection: LoginUnusable) -> bool:
        """Return whether the server has rejected credentials of which Shoal has guessed no part."""
        given = self._spec.user or "", self._spec.password
        is_given = all((login.user, login.password) == given for login in self._all_logins)
        return is_given and isinstance(rejection, AccessDenied) and not isinstance(rejection, RoleHidden)
