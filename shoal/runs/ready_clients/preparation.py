"""Waits until a system serves its ready clients, and creates a store for each workload.

A store gets the first name that is free, such as shoal_set_1. So nothing is ever deleted or overwritten, and
no deletion that has timed out can arrive in the middle of a run.
"""

import itertools
from collections.abc import Iterable, Mapping
from dataclasses import replace
from functools import partial
from typing import NamedTuple

from shoal.databases.catalog import HTTP
from shoal.databases.session import AccessDenied, LoginUnusable, RoleHidden, Session, WorkloadOptions
from shoal.docker.deployment.stores import WorkloadStore
from shoal.docker.deployment.tracker import DockerClient
from shoal.runs.ready_clients.access import Attempt, ServerAccess
from shoal.runs.ready_clients.http_preparation import prepare_http_store
from shoal.runs.ready_clients.members import MemberSearch
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.system.machine import timeouts
from shoal.testbed.failure_facts import FailureFacts
from shoal.testbed.interface import StepFailed, Testbed

START_S = 120.0
"""How long a system may take until it serves all clients."""
DENIED_S = 10.0
"""How long all servers may reject the credentials. Their users may not have been created yet."""
ARRIVAL_S = 15.0
"""How long a store may take to reach all members. One older than their replication may never do so."""
POLL_S = 0.25


class _NewStore(NamedTuple):
    name: str
    shards: tuple[str, ...]


async def prepare_stores(traffic: Iterable[ScenarioTraffic], testbed: Testbed, docker: DockerClient) -> None:
    """Create a store for each workload that has `system`, for ``take_store``. Raises StepFailed."""
    for spec in traffic:
        if spec.system:
            docker.unused_stores.append(await prepare_store(spec, testbed, docker, list(docker.containers)))


async def take_store(spec: ScenarioTraffic, testbed: Testbed, docker: DockerClient) -> WorkloadStore:
    """Return the store that was prepared for a workload, or create one now. Raises StepFailed."""
    for store in docker.unused_stores:
        if store.spec == spec.for_deployment():
            docker.unused_stores.remove(store)
            return store
    # In the middle of a run, the hosts of other containers may be frozen.
    return await prepare_store(spec, testbed, docker, spec.targets or spec.source_containers)


async def prepare_store(
    spec: ScenarioTraffic,
    testbed: Testbed,
    docker: DockerClient,
    containers: Iterable[str],
    within_s: float | None = None,
) -> WorkloadStore:
    """Create a workload's store, and look for its members among ``containers``. Raises StepFailed."""
    spec, within_s = spec.for_deployment(), START_S if within_s is None else within_s
    if spec.system == HTTP:
        return await prepare_http_store(spec, testbed, docker, within_s)
    access, members = ServerAccess(spec, testbed, docker), MemberSearch(spec, containers, testbed, docker)
    system = _StartingSystem(access, testbed, within_s)
    try:
        number = 0
        while True:
            await access.read_logins(await members.find_other_servers())
            number = await system.wait_for_free_number(number + 1)
            # Only now do all servers run, with the settings that their entrypoints have written.
            await access.read_logins(await members.find_other_servers())
            await members.note_older_stores(partial(_stores_from, 1))
            creation = await system.create_store(number)
            if arrivals := await system.wait_for_arrival(creation):
                name, shards = creation.result.value
                logins = {route: arrival.login for route, arrival in arrivals.items()}
                ports = {route: arrival.port for route, arrival in arrivals.items()}
                store = WorkloadStore(spec, name, logins, ports, shards)
                return replace(store, members=await members.find_members(store, access))
    finally:
        access.disconnect()
        members.disconnect()


def _store_name(spec: WorkloadOptions, number: int) -> str:
    return f"shoal_{spec.model.replace('-', '_')}_{number}"


def _first_free_number(least: int, session: Session) -> int:
    numbers = itertools.count(least)
    return next(number for number in numbers if not session.has_store(_store_name(session.spec, number)))


def _stores_from(least: int, session: Session) -> list[str]:
    """Return the names of a server's stores, up to the first gap in their numbers."""
    return [_store_name(session.spec, number) for number in range(least, _first_free_number(least, session))]


class _StartingSystem:
    """Repeats calls to a system that may not be up yet. All share one deadline, and then raise StepFailed."""

    def __init__(self, access: ServerAccess, testbed: Testbed, within_s: float) -> None:
        self._access, self._spec, self._testbed = access, access.spec, testbed
        self._within_s, self._deadline = within_s, timeouts.Deadline(within_s)

    async def wait_for_free_number(self, least: int) -> int:
        """Wait until every member answers, if only with a rejection. Return the number for a new store."""
        for name, own in self._access.own_logins.items():
            while True:
                attempt = await self._access.call(name, own, partial(_first_free_number, least))
                if attempt.is_ok or isinstance(attempt.result.error, LoginUnusable):
                    least = attempt.result.value or least
                    break
                await self._pause({name: attempt})
        return least

    async def create_store(self, least: int) -> Attempt:
        """Create a store through the first member that can. The result's value is a _NewStore."""
        names: dict[str, str] = {}  # by database, so that an attempt after a timeout creates no second store

        def create(session: Session) -> _NewStore:
            if (database := session.login.database) not in names:
                names[database] = _store_name(self._spec, _first_free_number(least, session))
            session.create_store(names[database])
            return _NewStore(names[database], session.shards)

        denial = timeouts.Deadline(DENIED_S)
        while True:
            failures: dict[str, Attempt] = {}
            for name, own in self._access.own_logins.items():
                attempt = await self._access.call(name, [*own, *self._access.all_logins], create)
                if attempt.is_ok:
                    return attempt
                failures[name] = attempt
            if not all(isinstance(failure.result.error, AccessDenied) for failure in failures.values()):
                denial.restart()
            if denial.is_over():
                raise self._failure(failures)
            await self._pause(failures)

    async def wait_for_arrival(self, creation: Attempt) -> dict[str, Attempt] | None:
        """Return the call with which each route has shown the store; None if it has not come in time."""
        arrivals, deadline = {}, timeouts.Deadline(ARRIVAL_S)
        store: str = creation.result.value.name
        for name, own in self._access.own_logins.items():
            logins = [replace(login, database=creation.login.database) for login in (creation.login, *own)]
            while True:
                arrivals[name] = await self._access.call(
                    name, logins, lambda server: server.require_store(store)
                )
                if arrivals[name].is_ok:
                    break
                await self._pause({name: arrivals[name]})
                if deadline.is_over():
                    return None
            # Of the ports of a proxy, only this one is known to lead to the primary.
            if len(self._spec.targets) == 1:
                arrivals[name] = arrivals[name]._replace(port=creation.port)
        return arrivals

    async def _pause(self, failures: Mapping[str, Attempt]) -> None:
        if self._deadline.is_over():
            raise self._failure(failures)
        await self._testbed.sleep_until(self._testbed.now() + POLL_S)

    def _failure(self, failures: Mapping[str, Attempt]) -> StepFailed:
        errors = [failure.result.error for failure in failures.values()]
        rejections = [error for error in errors if isinstance(error, LoginUnusable)]
        if rejections:
            problem, advice = "rejects its client", "set the workload's `user` or `password`"
            if not any(isinstance(error, AccessDenied) for error in rejections):
                advice += ", or its `database`"
        else:
            problem = f"is not ready after {self._within_s:g} s"
            advice = "look at the server's log, and at the workload's `port` and `to`"
        place = "at" if self._spec.fails_over else "in"
        said = "; ".join(f'{place} {name}, "{failure.result.said}"' for name, failure in failures.items())
        problem = f"{self._spec.system} {problem}"
        facts = FailureFacts(problem, is_unknown=not all(map(self._is_mistake_of_scenario, rejections)))
        return StepFailed(f"{problem} ({said}): {advice}", facts)

    def _is_mistake_of_scenario(self, rejection: LoginUnusable) -> bool:
        """Return whether the server has rejected credentials of which Shoal has guessed no part."""
        given = self._spec.user or "", self._spec.password
        is_given = all((login.user, login.password) == given for login in self._access.all_logins)
        return is_given and isinstance(rejection, AccessDenied) and not isinstance(rejection, RoleHidden)
