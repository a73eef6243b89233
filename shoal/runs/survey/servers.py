"""Watches a project until its servers have started, and recognizes them."""

import asyncio
from collections import Counter
from collections.abc import Callable, Sequence

from shoal.databases.catalog import IN_HANDSHAKE_ORDER, SYSTEMS, family_of
from shoal.databases.processes import managed_system_in, only_coordinates, ports_to_try, systems_in
from shoal.databases.record import Database
from shoal.docker.deployment.processes import read_processes
from shoal.docker.deployment.tracker import DockerClient
from shoal.node.model.processes import ContainerProcesses
from shoal.runs.ready_clients.probing import PortProbe
from shoal.runs.survey.grouping import group_servers
from shoal.runs.survey.handshakes import Answer, recognize
from shoal.scenario.results.survey import FoundStore
from shoal.system.machine import timeouts
from shoal.testbed.interface import Testbed

POLL_S = 1.0
QUIET_S = 3.0
"""For how long nothing must change in a project that looks complete."""
LONG_QUIET_S = 35.0
"""Likewise while something may still come. Scripts that form a cluster often begin with `sleep 30`."""
START_S = 240.0
"""A project with a container that restarts for ever never gets quiet. It is surveyed as it is by then."""
PORTS_MAX = 8
"""How many ports of a container are asked. A silent port costs a timeout for each protocol."""
ATTEMPTS_MAX = 2
"""How often a port of an unknown program is asked while the project starts."""


class ServerFinder:
    """Knows what listens in each container of a project. Its methods raise Unsupported."""

    def __init__(self, testbed: Testbed, docker: DockerClient, say: Callable[[str], None]) -> None:
        self._testbed, self._docker, self._say = testbed, docker, say
        self.names = sorted(name for name, placed in docker.containers.items() if placed.service)
        self.containers: dict[str, ContainerProcesses] = {}
        self.servers: dict[str, Answer] = {}
        self.calls: set[tuple[str, str]] = set()
        """Each (caller, callee)."""
        self.expected: dict[str, str] = {}
        """The system of each container that has run a server's program, or its manager."""
        self._attempts: Counter[tuple[str, int]] = Counter()

    async def wait_for_stores(self) -> list[FoundStore]:
        """Return the stores once the project has stopped changing, or after START_S."""
        deadline, quiet_since, earlier = timeouts.Deadline(START_S), timeouts.now(), None
        while True:
            stores = await self.look()
            state = stores, [(bool(own.processes), own.ports) for own in self.containers.values()]
            if state != earlier:
                earlier, quiet_since = state, timeouts.now()
            needed_s = LONG_QUIET_S if self._may_be_incomplete(stores) else QUIET_S
            if timeouts.now() - quiet_since >= needed_s or deadline.is_over():
                return stores
            await self._testbed.sleep_until(self._testbed.now() + POLL_S)

    async def look(self) -> list[FoundStore]:
        """Read the processes and the calls, ask the servers, and return the stores as they are now."""
        processes = await asyncio.gather(*(read_processes(self._docker, name) for name in self.names))
        self.containers = dict(zip(self.names, processes, strict=True))
        await asyncio.gather(*map(self._ask_container, self.names))
        contacts = (await self._testbed.read_container_output(with_lines=False)).contacts
        self.calls = {
            (contact.caller, contact.callee)
            for contact in contacts
            if not (contact.is_lookup_only or contact.is_sharing_only)
        }
        return group_servers(self._with_own_parts(), self.calls)

    async def speaks(self, name: str, system: str) -> bool:
        """Return whether any port of a container answers as a system does."""
        ports = self.containers[name].ports[:PORTS_MAX]
        return any(await asyncio.gather(*(self._ask_port(name, port, family_of(system)) for port in ports)))

    def _with_own_parts(self) -> dict[str, Answer]:
        """Take an unknown program for a server of its own, unless a known server of its family runs too."""
        known = {SYSTEMS[answer.system].family for answer in self.servers.values() if answer.part == "member"}
        return {
            name: answer._replace(part="member")
            if answer.part == "proxy" and SYSTEMS[answer.system].family not in known
            else answer
            for name, answer in self.servers.items()
        }

    async def _ask_container(self, name: str) -> None:
        container, answer = self.containers[name], None
        if not container.processes:  # it has exited
            self.servers.pop(name, None)
            return
        systems, managed = systems_in(container), managed_system_in(container)
        if systems or managed:
            self.expected[name] = managed or systems[0]
        # Known servers are asked each time, because MongoDB learns only later that it is an arbiter.
        for system in systems:
            for port in [port for port in ports_to_try(system, container) if port in container.ports]:
                answer = answer or await self._ask_port(name, port, family_of(system))
        if answer and only_coordinates(
            answer.system, container
        ):  # with a password, it does not tell its role
            answer = answer._replace(part="coordinator")
        if name not in self.expected and name not in self.servers:
            answer = await self._ask_unknown_program(name)
        if answer and answer != self.servers.get(name):
            self.servers[name] = answer
            self._say(f"{name} answers as {answer.system}")

    async def _ask_unknown_program(self, name: str) -> Answer | None:
        ports = self.containers[name].ports[:PORTS_MAX]
        ports = [port for port in ports if self._attempts[name, port] < ATTEMPTS_MAX]
        self._attempts.update((name, port) for port in ports)
        answers = await asyncio.gather(*(self._ask_port(name, port, IN_HANDSHAKE_ORDER) for port in ports))
        answer = next(filter(None, answers), None)
        return answer._replace(part="proxy") if answer and answer.part == "member" else answer

    async def _ask_port(self, name: str, port: int, records: Sequence[Database]) -> Answer | None:
        return await recognize(PortProbe(name, port, self._testbed, self._docker), records)

    def _may_be_incomplete(self, stores: Sequence[FoundStore]) -> bool:
        """Return whether a server may still start, or join a cluster."""
        if self.expected.keys() - self.servers.keys():
            return True
        if any(container.processes and not container.ports for container in self.containers.values()):
            return True
        placed = {name for store in stores for name in (*store.members, *store.coordinators)}
        has_stray = any(
            answer.part in ("coordinator", "router") and name not in placed
            for name, answer in self.servers.items()
        )
        return has_stray or len({store.system for store in stores}) < len(stores)
