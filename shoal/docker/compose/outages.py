"""Records when the containers of a Compose project go down, and when they come back."""

import asyncio
import re
from collections.abc import Callable

from msgspec.structs import replace

from shoal.docker import api
from shoal.docker.api.containers import ListedContainer
from shoal.docker.api.errors import EngineApiError
from shoal.docker.deployment.tracker import DockerClient
from shoal.node.tasks import TaskScope
from shoal.scenario.results.result import Outage, ServiceResult, StateChange
from shoal.testbed.interface import Testbed

POLL_S = 0.25
STATES_MAX = 100
"""How many states of one outage are kept. The last one is always the newest."""
NO_HOST = "without its host"
DONE = "exited (0)"
UP = ("running", "healthy")


def parse_container_state(listed: ListedContainer) -> str:
    """Return a container's state from its entry in `docker ps`, such as "healthy" or "exited (1)"."""
    state, detail = listed.state, re.search(r"\((?:health: )?(.+?)\)", listed.status)
    if detail and state == "exited":
        return f"exited ({detail[1]})"
    return detail[1] if detail and state == "running" else state


def with_updated_state_and_outages(service: ServiceResult, state: str, at: float) -> ServiceResult:
    """Return a container's record with its new state, and with an outage begun or ended if needed.

    A one-off job that had already succeeded when it was first polled does not count as an outage.
    """
    outages = service.outages
    if outages and outages[-1].ended is None:
        if state in UP:
            outages = (*outages[:-1], replace(outages[-1], ended=at))
        elif state != service.state:
            later = (*outages[-1].later[: STATES_MAX - 1], StateChange(at, state))
            outages = (*outages[:-1], replace(outages[-1], later=later))
    elif state not in UP and (service.state in UP or (not service.state and state != DONE)):
        outages = (*outages, Outage(began=at, why=state))
    return replace(service, state=state, outages=outages)


class ContainerOutageRecorder:
    """Polls the containers of a Compose project, and records when each goes down and comes back.

    The callback ``say`` receives a progress message whenever a container's state changes.
    """

    def __init__(
        self,
        testbed: Testbed,
        docker: DockerClient,
        say: Callable[[str], None],
        is_away: Callable[[str], bool],
    ) -> None:
        self.services: dict[str, ServiceResult] = {}
        self._testbed, self._docker, self._say, self._is_away = testbed, docker, say, is_away
        self._following: dict[str, asyncio.Task[None]] = {}

    async def start_polling(self, tasks: TaskScope) -> None:
        """Poll each host once, and then keep polling in the background."""
        for name, placed in self._docker.containers.items():
            if placed.service:
                self.services[name] = ServiceResult(name=name, node=placed.node, state="")
        for node in sorted({service.node for service in self.services.values()}):
            await self._poll_host(node)
            self._following[node] = tasks.start(self._poll_forever(node), f"services on {node}")

    async def stop_polling(self) -> None:
        """Stop the background polling, and poll each host a last time."""
        for node, task in self._following.items():
            task.cancel()
            await self._poll_host(node)

    async def _poll_forever(self, node: str) -> None:
        testbed = self._testbed
        asked_at = testbed.now()
        while True:
            await testbed.sleep_until(testbed.now() + POLL_S)
            await testbed.wait_for_change(node, testbed.now() - asked_at)
            asked_at = testbed.now()
            await self._poll_host(node)

    async def _poll_host(self, node: str) -> None:
        asking = asyncio.ensure_future(self._list_containers(node))
        try:
            # A frozen host gets no second request, for each one holds a thread.
            while (await asyncio.wait([asking], timeout=POLL_S))[1]:
                if self._is_away(node):  # else it is only slow
                    self._record_states(node, None, self._testbed.now())
            answer = asking.result()
            if not isinstance(answer, EngineApiError):
                self._record_states(node, answer, self._testbed.now())
            elif not answer.is_late:
                self._record_states(node, None, self._testbed.now())
        finally:
            asking.cancel()

    async def _list_containers(self, node: str) -> list[ListedContainer] | EngineApiError:
        """Return a host's containers. An error is returned too, because nobody may wait for this any more."""
        try:
            return await api.send(self._testbed, node, api.containers.ps(ended=True))
        except EngineApiError as error:
            return error

    def _record_states(self, node: str, listed: list[ListedContainer] | None, at: float) -> None:
        """Record the states of a host's containers. ``listed`` is None if the host is away."""
        states = {container.name: parse_container_state(container) for container in listed or ()}
        for name, service in self.services.items():
            state = states.get(name, NO_HOST if listed is None else "removed")
            if service.node == node and state != service.state:
                self.services[name] = with_updated_state_and_outages(service, state, at)
                if service.state:
                    self._say(f"{name} on {node}: {state}")
