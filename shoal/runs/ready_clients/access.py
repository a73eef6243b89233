"""Finds the port and the login with which each server of a system answers, by trying its settings."""

import itertools
from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from shoal.databases.credentials import Login
from shoal.databases.processes import ports_to_try
from shoal.databases.session import LoginUnusable, NoEffect, Session
from shoal.docker.deployment.processes import read_processes
from shoal.docker.deployment.tracker import DockerClient
from shoal.judge import Outcome
from shoal.runs.ready_clients.connection import CallResult, ServerConnection
from shoal.runs.ready_clients.logins import find_logins
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.testbed.failure_facts import FailureFacts
from shoal.testbed.interface import StepFailed, Testbed, Unsupported

ATTEMPT_S = 5.0
"""The timeout of a single call. A server that is starting can accept a connection and not answer it."""


class Attempt(NamedTuple):
    """The result of a call, with the port and the login that it has used."""

    port: int
    login: Login
    result: CallResult

    @property
    def is_ok(self) -> bool:
        """Whether the call has succeeded."""
        return self.result.outcome is Outcome.OK


class ServerAccess:
    """Calls the server at the end of each route of a workload, which may still be starting."""

    def __init__(self, spec: ScenarioTraffic, testbed: Testbed, docker: DockerClient) -> None:
        self.spec, self._testbed, self._docker = spec, testbed, docker
        self.own_logins: dict[str, list[Login]] = {}
        """By route: the credentials in the settings of its server."""
        self._further_logins: list[Login] = []
        self._working_ports: dict[str, int] = {}
        self._rejected: set[tuple[str, int, Login]] = set()
        self._connections: dict[tuple[str, int, Login], ServerConnection] = {}

    @property
    def all_logins(self) -> list[Login]:
        """The credentials of all servers. An election can choose a member whose own settings have none."""
        return [*itertools.chain(*self.own_logins.values()), *self._further_logins]

    async def read_logins(self, further_servers: Iterable[str] = ()) -> None:
        """Read the settings of the servers, and of those that may lie behind a proxy. Raises StepFailed."""
        for name in self.spec.routes:
            container = self._server_of(name) or self._client_of(name)
            self.own_logins[name] = await find_logins(self.spec, container, self._docker)
        self._further_logins = [
            login for name in further_servers for login in await find_logins(self.spec, name, self._docker)
        ]

    async def call(self, name: str, logins: Sequence[Login], work: Callable[[Session], object]) -> Attempt:
        """Do ``work`` at the first port that lets it succeed, or else return the most telling failure.

        Raises StepFailed if the host cannot connect a ready client.
        """
        failures = []
        for port in await self._ports_of(name):
            attempt = await self._call_port(name, port, logins, work)
            if attempt.is_ok:
                self._working_ports[name] = port
                return attempt
            failures.append(attempt)
        return max(failures, key=lambda failure: isinstance(failure.result.error, LoginUnusable | NoEffect))

    def disconnect(self) -> None:
        """End all connections."""
        for connection in self._connections.values():
            connection.disconnect()

    def _server_of(self, name: str) -> str:
        """Return the container that a route leads to; "" if its name in `to` is no container."""
        server = name if self.spec.fails_over else self.spec.target or name
        return server if not self.spec.to or server in self._docker.containers else ""

    def _client_of(self, name: str) -> str:
        """Return a container in which a route begins."""
        return self.spec.source_containers[0] if self.spec.fails_over else name

    async def _ports_of(self, name: str) -> list[int]:
        if self.spec.port:
            return [self.spec.port]
        ports = ports_to_try(self.spec.system, await read_processes(self._docker, self._server_of(name)))
        return sorted(ports, key=lambda port: port != self._working_ports.get(name))

    async def _call_port(
        self, name: str, port: int, logins: Sequence[Login], work: Callable[[Session], object]
    ) -> Attempt:
        """Do ``work`` with the first login that a port serves, or else return its first rejection."""
        rejections = []
        # Rejected logins come last. Their connections could keep a round-robin proxy from the primary.
        for login in sorted(dict.fromkeys(logins), key=lambda login: (name, port, login) in self._rejected):
            if (name, port, login) not in self._connections:
                spec = self.spec.towards(name) if self.spec.fails_over else self.spec
                self._connections[name, port, login] = ServerConnection(
                    replace(spec, port=port), self._client_of(name), login, self._testbed, self._docker
                )
            connection = self._connections[name, port, login]
            result = await connection.call(work, ATTEMPT_S)
            if isinstance(result.error, Unsupported):
                raise StepFailed(result.said, FailureFacts("no ready client", is_unknown=True))
            if isinstance(result.error, NoEffect):  # a proxy may lead the next connection to the primary
                connection.disconnect()
            if not isinstance(result.error, LoginUnusable):
                return Attempt(port, login, result)
            self._rejected.add((name, port, login))
            rejections.append(Attempt(port, login, result))
        return min(rejections, key=lambda rejection: logins.index(rejection.login))
