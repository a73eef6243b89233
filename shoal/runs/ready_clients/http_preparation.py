"""Waits until the replicas of an HTTP store answer, and chooses the prefix of a workload's keys.

Unlike the other systems, such a store is not trusted to say which names are taken, or to replicate one: that
is what the workload tests. So the prefix is random. In the guest kernel, random bytes come from the seed.
"""

import secrets
from collections.abc import Callable

from shoal.databases.credentials import Login
from shoal.databases.session import NoEffect, NotANumber, NotServing, Session
from shoal.docker.deployment.stores import Member, WorkloadStore
from shoal.docker.deployment.tracker import DockerClient
from shoal.judge import Outcome
from shoal.runs.ready_clients.connection import CallResult, ServerConnection
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.scenario.workload_models.base import Request
from shoal.system.machine import timeouts
from shoal.testbed.failure_facts import FailureFacts
from shoal.testbed.interface import StepFailed, Testbed, Unsupported

ATTEMPT_S = 5.0
"""The timeout of a single call. A server that is starting can accept a connection and not answer it."""
FIRST_WRITE_S = 10.0
"""How long the clients wait for a store that answers to confirm a write, as after its first election."""
POLL_S = 0.25
PROBED_KEY = 0
"""The keys of the clients begin at 1."""


class StoreNotReady(StepFailed):
    """A replica has not answered in time. The workload's description may be to blame."""

    def __init__(self, problem: str, details: str) -> None:
        self.seen = f"{problem} ({details})"
        advice = "look at the server's log, and at the workload's `port`"
        super().__init__(f"{self.seen}: {advice}", FailureFacts(problem, is_unknown=True))


async def prepare_http_store(
    spec: ScenarioTraffic, testbed: Testbed, docker: DockerClient, within_s: float
) -> WorkloadStore:
    """Return a new store, once the server of each route answers. Raises StepFailed."""
    name, deadline = f"shoal{secrets.token_hex(4)}", timeouts.Deadline(within_s)
    place = "at" if spec.fails_over else "in"

    async def call(route: str, work: Callable[[Session], object]) -> CallResult:
        own, container = (
            (spec.towards(route), spec.source_containers[0]) if spec.fails_over else (spec, route)
        )
        connection = ServerConnection(own, container, Login(), testbed, docker)
        try:
            result = await connection.call(work, ATTEMPT_S)
        finally:
            connection.disconnect()
        if isinstance(result.error, Unsupported):
            raise StepFailed(result.said, FailureFacts("no ready client", is_unknown=True))
        return result

    def read(session: Session) -> object:
        return session.read(name, PROBED_KEY, may_lag=True)

    async def try_write() -> str:
        """Return "" once a replica confirms a write, and otherwise what the last one has said."""
        refusal = ""
        for route in spec.routes:
            result = await call(route, lambda session: session.write(name, PROBED_KEY, Request("write", 0)))
            if result.outcome is Outcome.OK:
                return ""
            refusal = f'{place} {route}, "{result.said}"'
        return refusal

    for route in spec.routes:
        while not _is_answer(result := await call(route, read)):
            if deadline.is_over():
                problem = f"the HTTP store is not ready after {within_s:g} s"
                raise StoreNotReady(problem, f'{place} {route}, port {spec.port}, "{result.said}"')
            await testbed.sleep_until(testbed.now() + POLL_S)
    deadline = timeouts.Deadline(FIRST_WRITE_S)
    while (refusal := await try_write()) and not deadline.is_over():
        await testbed.sleep_until(testbed.now() + POLL_S)
    servers = spec.targets or spec.source_containers
    members = dict.fromkeys(servers, Member(spec.port or 0, Login()))
    logins = dict.fromkeys(spec.routes, Login())
    return WorkloadStore(spec, name, logins, members=members, refused_write=refusal)


def _is_answer(read: CallResult) -> bool:
    """Return whether a server has answered a read. If the answer is wrong, the workload will show that."""
    if isinstance(read.error, NotServing):
        return False
    return read.outcome is Outcome.OK or isinstance(read.error, NoEffect | NotANumber)
