"""Simulates users, who create, change and remove containers and networks on all nodes.

Their requests can fail: another user was faster, the store is not available, or a node is down. But a living
node must answer in time, and never with a bug.
"""

import json
import random
from collections.abc import Awaitable, Callable
from itertools import count, product
from typing import Any

from shoal.docker.api.errors import EngineApiError
from shoal.system.machine import timeouts
from shoal.testbed.interface import Outcome, Testbed
from tests.tools.nemesis.history import Absences, History

NETWORKS_MAX = 8
CONTAINERS_MAX = 8
"""On one node."""
NAMES_MAX = 40
"""For each user. With ever new names, the caches of the name server would take most of an hour to fill."""
SERVICES_MAX = 3
REPLICAS_MAX = 5
PAUSE_S = 0.3
PORTS = range(20_000, 20_008)
"""Only a few, so that there are conflicts."""
BUG = "a bug in the host"
PREFIX = "net-"


class Client:
    """Sends requests, and records wrong answers."""

    def __init__(
        self, name: str, testbed: Testbed, history: History, absences: Absences, seed: int, promised_s: float
    ) -> None:
        """``promised_s`` is the time in which a living node must answer."""
        self.name = name
        self.testbed = testbed
        self._history = history
        self._absences = absences
        self.rng = random.Random(f"{seed}/{name}")
        self._promised_s = promised_s
        self.numbers = count(1)

    async def _networks(self, node: str) -> list[str]:
        return [n["Name"] for n in await self._list(node, "/networks") if n["Name"].startswith(PREFIX)]

    async def _containers(self, node: str) -> list[str]:
        return [c["Names"][0].strip("/") for c in await self._list(node, "/containers/json?all=1")]

    async def _list(self, node: str, path: str) -> list[dict[str, Any]]:
        outcome = await self._ask(node, "GET", path)
        found: list[dict[str, Any]] = json.loads(outcome.text) if outcome.code == 200 else []
        return found

    async def _ask(self, node: str, method: str, path: str, body: object = None) -> Outcome:
        began = self.testbed.now(), timeouts.now()
        try:
            response = await self.testbed.request(node, method, path, body)
        except EngineApiError as error:
            outcome = Outcome(error.status or -1, str(error))
        else:
            is_error = response.status >= 400
            text = str(EngineApiError.of_response(response)) if is_error else response.body.decode()
            outcome = Outcome(response.status, text)
        whom = f" {body['Container']}" if isinstance(body, dict) and "Container" in body else ""
        self._check(node, f"{method} {path}{whom}", began, outcome)
        return outcome

    def _check(self, node: str, asked: str, began: tuple[float, float], outcome: Outcome) -> None:
        """``began`` is the time of the testbed, and that of timeouts, which allows for a busy machine."""
        took = self.testbed.now() - began[0]
        said = "" if 0 <= outcome.code < 400 else f" {outcome.text}"
        self._history.add(self.name, f"{node} {asked}: {outcome.code}{said} ({took:.3f} s)")
        if BUG in outcome.text:
            self._history.find(f"{node} {asked}: {outcome.text}")
        if self._absences.touch(node, began[0]):
            return
        if outcome.code < 0 and "exec" not in asked:
            self._history.find(f"{node} is alive, but does not answer {asked}: {outcome.text}")
        if timeouts.now() - began[1] > self._promised_s:
            self._history.find(f"{node} is alive, but needs {took:.1f} s for {asked}")


class User(Client):
    """Sends random requests, one after the other."""

    async def work(self, until: float) -> None:
        """Send requests until this time."""
        acts: dict[Callable[[str], Awaitable[None]], int] = {
            self._legacy_create_network: 3,
            self._remove_network: 4,
            self._run: 8,
            self._remove: 3,
            self._change_connection: 5,
            self._restart: 1,
            self._create_service: 2,
            self._update_service: 3,
            self._remove_service: 1,
            self._ping: 4,
            self._inspect: 1,
        }
        while self.testbed.now() < until:
            (act,) = self.rng.choices([*acts], [*acts.values()])
            await act(self.rng.choice(self.testbed.node_names()))
            await self.testbed.sleep_until(self.testbed.now() + self.rng.uniform(0.0, PAUSE_S))

    # -- what they do -----------------------------------------------------------------------------

    async def _legacy_create_network(self, node: str) -> None:
        if len(await self._networks(node)) < NETWORKS_MAX:
            name = f"{PREFIX}{self.rng.randrange(2 * NETWORKS_MAX)}"  # sometimes it exists already
            body = {"Name": name, "Driver": "overlay", "Attachable": True}
            await self._ask(node, "POST", "/networks/create", body)

    async def _remove_network(self, node: str) -> None:
        if networks := await self._networks(node):
            await self._ask(node, "DELETE", f"/networks/{self.rng.choice(networks)}")

    async def _run(self, node: str) -> None:
        networks = await self._networks(node)
        if not networks or len(await self._containers(node)) >= CONTAINERS_MAX:
            return
        name = f"{self.name}-{next(self.numbers) % NAMES_MAX}"
        port = self.rng.choice(PORTS)
        bindings = {"80/tcp": [{"HostPort": str(port)}]} if self.rng.random() < 0.3 else {}
        host = {
            "NetworkMode": self.rng.choice(networks),
            "PortBindings": bindings,
            "RestartPolicy": {"Name": self.rng.choice(("always", "no"))},
        }
        body = {"Image": "alpine", "Cmd": ["sleep", "100000"], "HostConfig": host}
        if (await self._ask(node, "POST", f"/containers/create?name={name}", body)).code == 201:
            await self._ask(node, "POST", f"/containers/{name}/start")

    async def _remove(self, node: str) -> None:
        if containers := await self._containers(node):
            await self._ask(node, "DELETE", f"/containers/{self.rng.choice(containers)}?force=1")

    async def _change_connection(self, node: str) -> None:
        """Connect a container to a network, or disconnect it."""
        (verb,) = self.rng.choices(("connect", "disconnect"), (3, 2))
        networks, containers = await self._networks(node), await self._containers(node)
        if networks and containers:
            container, network = self.rng.choice(containers), self.rng.choice(networks)
            await self._ask(node, "POST", f"/networks/{network}/{verb}", {"Container": container})

    async def _restart(self, node: str) -> None:
        if containers := await self._containers(node):
            await self._ask(node, "POST", f"/containers/{self.rng.choice(containers)}/restart?t=1")

    async def _create_service(self, node: str) -> None:
        if networks := await self._networks(node):
            template = {
                "ContainerSpec": {"Image": "alpine", "Args": ["sleep", "100000"], "StopGracePeriod": 10**9},
                "Networks": [{"Target": self.rng.choice(networks)}],
            }
            port = {"TargetPort": 80, "PublishedPort": self.rng.choice(PORTS)}
            body = {
                "Name": f"service-{self.rng.randrange(SERVICES_MAX)}",  # sometimes it exists already
                "TaskTemplate": template,
                "Mode": {"Replicated": {"Replicas": self.rng.randrange(REPLICAS_MAX)}},
                "EndpointSpec": {"Ports": [port] if self.rng.random() < 0.3 else []},
            }
            await self._ask(node, "POST", "/services/create", body)

    async def _update_service(self, node: str) -> None:
        """Scale a service, and sometimes replace its tasks."""
        if services := await self._list(node, "/services"):
            service = self.rng.choice(services)
            spec, version = service["Spec"], service["Version"]["Index"]
            spec["Mode"]["Replicated"]["Replicas"] = self.rng.randrange(REPLICAS_MAX)
            spec["TaskTemplate"]["ForceUpdate"] += self.rng.randrange(2)
            await self._ask(node, "POST", f"/services/{service['ID']}/update?version={version}", spec)

    async def _remove_service(self, node: str) -> None:
        if services := await self._list(node, "/services"):
            await self._ask(node, "DELETE", f"/services/{self.rng.choice(services)['ID']}")

    async def _ping(self, node: str) -> None:
        """Ping a container in the same network. Only packets after the first can take the fast path."""
        sources = await self._list(node, "/containers/json")
        targets = await self._list(self.rng.choice(self.testbed.node_names()), "/containers/json")
        pairs = [
            (one["Names"][0].strip("/"), other["Names"][0].strip("/"))
            for one, other in product(sources, targets)
            if one["NetworkSettings"]["Networks"].keys() & other["NetworkSettings"]["Networks"].keys()
        ]
        if pairs:
            source, target = self.rng.choice(pairs)
            began = self.testbed.now(), timeouts.now()
            outcome = await self.testbed.exec_in_container(
                node, source, ("ping", "-c", "5", "-i", "0.1", "-W", "1", target)
            )
            self._check(node, f"exec {source} ping {target}", began, outcome)

    async def _inspect(self, node: str) -> None:
        await self._ask(node, "GET", "/info")
        await self._ask(node, "GET", "/nodes")
