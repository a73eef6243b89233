"""Finds the servers that have a workload's store, with their data folders and their settings.

A server outside `from`, such as one behind a proxy, is a member if the new store arrives there.
"""

import dataclasses
from collections.abc import Callable, Iterable

from msgspec.structs import replace

from shoal.databases.catalog import SYSTEMS
from shoal.databases.credentials import Login
from shoal.databases.processes import server_processes
from shoal.databases.session import NoEffect, Session
from shoal.docker.deployment.processes import read_processes, read_unwatched_files
from shoal.docker.deployment.stores import Member, WorkloadStore
from shoal.docker.deployment.tracker import DockerClient
from shoal.runs.ready_clients.access import ServerAccess
from shoal.runs.ready_clients.data_places import data_places
from shoal.runs.ready_clients.outer_settings import read_outer_settings
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.scenario.schema.containers import normalize_folder_paths
from shoal.system.machine import timeouts
from shoal.testbed.interface import Testbed

ARRIVAL_S = 1.0
"""How long the store may take to reach a server outside `from`. That may belong to another cluster."""
POLL_S = 0.25


class MemberSearch:
    """Looks among ``containers`` for the members of one workload's store."""

    def __init__(
        self, spec: ScenarioTraffic, containers: Iterable[str], testbed: Testbed, docker: DockerClient
    ) -> None:
        self._spec, self._testbed, self._docker = spec, testbed, docker
        self._direct = () if spec.to else spec.source_containers
        """The containers whose clients connect to a port in the same container."""
        self._candidates = [name for name in containers if name not in self._direct]
        self._others = ServerAccess(replace(spec, source=(), to="", port=None), testbed, docker)
        self._older_stores: dict[str, list[str]] = {}

    async def find_other_servers(self) -> tuple[str, ...]:
        """Return the containers outside `from` that run the system's server now."""
        servers = tuple([name for name in self._candidates if await self._runs_server(name)])
        self._others.spec = replace(self._others.spec, source=servers)
        return servers

    async def note_older_stores(self, list_stores: Callable[[Session], list[str]]) -> None:
        """Ask the other servers for their stores, since one of the same name would prove nothing."""
        await self._others.read_logins()
        for name, own in self._others.own_logins.items():
            attempt = await self._others.call(name, own, list_stores)
            self._older_stores[name] = attempt.result.value or []

    async def find_members(self, store: WorkloadStore, access: ServerAccess) -> dict[str, Member]:
        """Return the members of a store that all clients see. ``access`` leads to the clients' servers."""
        others = await self._find_store_in_others(store)
        servers = [name for name in self._direct if await self._runs_server(name)]
        # A server whose program is unknown looks like a proxy, but has no servers behind it.
        direct = servers if servers or others else self._direct
        members = {
            name: await self._describe(name, Member(store.ports[name], store.logins[name]), access)
            for name in direct
        }
        return members | {
            name: await self._describe(name, other, self._others) for name, other in others.items()
        }

    def disconnect(self) -> None:
        """End all connections."""
        self._others.disconnect()

    async def _runs_server(self, name: str) -> bool:
        return bool(server_processes(self._spec.system, await read_processes(self._docker, name)))

    async def _find_store_in_others(self, store: WorkloadStore) -> dict[str, Member]:
        found, deadline = {}, timeouts.Deadline(ARRIVAL_S)
        known: Login = next(iter(store.logins.values()))
        for name, own in self._others.own_logins.items():
            logins = [dataclasses.replace(login, database=known.database) for login in (known, *own)]
            while store.name not in self._older_stores[name]:
                attempt = await self._others.call(
                    name, logins, lambda server: server.require_store(store.name)
                )
                if attempt.is_ok:
                    found[name] = Member(attempt.port, attempt.login)
                if not isinstance(attempt.result.error, NoEffect) or deadline.is_over():
                    break
                await self._testbed.sleep_until(self._testbed.now() + POLL_S)
        return found

    async def _describe(self, name: str, member: Member, access: ServerAccess) -> Member:
        """Add the data folders and the settings to a member, as far as they can be read."""
        system, processes = self._spec.system, await read_processes(self._docker, name)
        inspected = await self._docker.try_inspect(name)
        if not (processes.processes and inspected):
            return member
        data = normalize_folder_paths(self._docker.containers[name].spec.data)
        asked = await access.call(name, [member.login], lambda server: server.read_settings())
        outer = await read_outer_settings(system, name, processes, self._testbed, self._docker)
        written = (
            await read_unwatched_files(self._docker, name) if SYSTEMS[system].closes_data_files else None
        )
        places = tuple(
            data_places(system, name, processes, inspected, data, written.ages_s if written else ())
        )
        return dataclasses.replace(member, places=places, settings=(asked.result.value or {}) | outer)
