"""Manages a scenario's networks and containers through the Engine API, on a live or simulated cluster."""

import json
from typing import Any, Literal
from urllib.parse import quote

from shoal.docker.deployment.commands import ContainerCommandRunner, TrackedContainer, last_line
from shoal.docker.deployment.container_body import container_create_request_body
from shoal.docker.deployment.stores import WorkloadStore
from shoal.node.model.ids import ALIAS_LABEL
from shoal.node.model.reference import parse_image_reference
from shoal.scenario.schema.containers import ScenarioContainer, ScenarioNetwork
from shoal.testbed.failure_facts import FailureFacts
from shoal.testbed.interface import Outcome, Testbed

Verb = Literal["start", "stop", "kill", "restart", "crash", "pause", "unpause"]
"""A lifecycle operation on a container. "crash" is a restart without a grace period."""
PATHS = {"crash": "restart?t=0"}


class DockerClient(ContainerCommandRunner):
    """Sends the requests of the docker CLI, and tracks where each container is and whether it should run."""

    def __init__(self, testbed: Testbed) -> None:
        super().__init__(testbed)
        self.ended_nodes: set[str] = set()
        """The nodes that were killed or restarted."""
        self.found_passwords: dict[str, str] = {}
        """The passwords that ready clients have found in containers, by the names that mask them."""
        self.unused_stores: list[WorkloadStore] = []
        """The stores that the deployment has created for ready clients, until their workloads begin."""
        self.watches_volumes = False
        """Whether the volumes of new containers lose unsynced data, although `data` does not name them."""
        self.knows_all = True
        """Whether only this client has changed the swarm. If not, it cannot know what should be running."""

    async def discover_containers(self) -> None:
        """Discover all existing containers, whoever created them, and mark unresponsive nodes as down.

        If containers share a name, prefer a running container, and then the container on the first node.
        """
        self.knows_all = False
        for node in self._testbed.node_names():
            listed = await self._testbed.request(node, "GET", "/containers/json?all=1")
            if listed.code != 200:
                del self.living[node]
                continue
            for container in json.loads(listed.text):
                name, runs = min(container["Names"], key=len).lstrip("/"), container["State"] == "running"
                if name not in self.containers or (runs and not self.containers[name].expected):
                    self.containers[name] = TrackedContainer(node, ScenarioContainer(on=node), expected=runs)

    # -- networks ---------------------------------------------------------------------------------

    async def create_network(self, node: str, name: str, spec: ScenarioNetwork) -> Outcome:
        """Create a network on a node, as `docker network create` does."""
        blocks = [
            {"Subnet": spec.subnet, "IPRange": spec.range, "Gateway": spec.gateway},
            {"Subnet": spec.subnet6, "IPRange": spec.range6, "Gateway": spec.gateway6},
        ]
        body: dict[str, Any] = {
            "Name": name,
            "Driver": spec.driver,
            "Attachable": spec.driver == "overlay" and not spec.ingress,
            "Ingress": spec.ingress,
            "Internal": spec.internal,
            "Options": spec.options,
            "IPAM": {"Config": [block for block in blocks if any(block.values())]},
        }
        if spec.alias:
            body["Labels"] = {ALIAS_LABEL: spec.alias}
        if spec.ipam_options:
            body["IPAM"]["Options"] = spec.ipam_options
        if not spec.enable_ipv4:  # a field would override the driver option of the same meaning
            body["EnableIPv4"] = False
        if spec.enable_ipv6 or any(blocks[1].values()):
            body["EnableIPv6"] = True
        return await self._testbed.request(node, "POST", "/networks/create", body)

    async def is_network_visible_on_node(self, node: str, name: str) -> bool:
        """Return whether the network ``name`` can be inspected through the Engine API of a node.

        A failed lookup is retried with `scope=swarm`, because a worker node otherwise hides the overlay
        networks that it does not use.
        """
        for query in ("?stale=1", "?scope=swarm&stale=1"):
            if (await self._testbed.request(node, "GET", f"/networks/{quote(name)}{query}")).code == 200:
                return True
        return False

    async def remove_network(self, node: str, name: str) -> Outcome:
        """Remove a network, as `docker network rm` does."""
        return await self._testbed.request(node, "DELETE", f"/networks/{quote(name)}")

    # -- containers -------------------------------------------------------------------------------

    async def run_container(self, name: str, spec: ScenarioContainer) -> Outcome:
        """Create and start a container, as `docker run -d` does. Pull the image if it is missing."""
        create = (
            spec.on,
            "POST",
            f"/containers/create?name={quote(name)}",
            container_create_request_body(spec, watches_volumes=self.watches_volumes),
        )
        outcome = await self._testbed.request(*create)
        if outcome.code == 404 and error_message(outcome).startswith("No such image"):
            image = quote(str(parse_image_reference(spec.image)))
            outcome = await self._testbed.request(spec.on, "POST", f"/images/create?fromImage={image}")
            if ok(outcome):
                error = json.loads(outcome.text.splitlines()[-1]).get("error")
                outcome = Outcome(-1, error) if error else await self._testbed.request(*create)
            elif outcome.code in (403, 404):
                return Outcome(outcome.code, outcome.text, facts=FailureFacts("no image", is_certain=True))
        if outcome.code == 201:
            outcome = await self._testbed.request(spec.on, "POST", f"/containers/{quote(name)}/start")
        if ok(outcome):
            self.containers[name] = TrackedContainer(spec.on, spec, list(spec.joined_networks))
        return outcome

    async def change_state(self, name: str, verb: Verb) -> Outcome:
        """Send a request such as start, stop or kill for a container, and track whether it should now run."""
        placed = self.containers[name]
        was_expected = placed.expected
        if verb != "unpause":
            placed.expected = verb not in ("kill", "stop")
        path = await self._stop_path(name) if verb == "stop" else PATHS.get(verb, verb)
        outcome = await self.send_container_request(name, "POST", f"/{path}")
        if not is_success_or_unchanged(outcome) and verb not in ("stop", "unpause"):
            placed.expected = was_expected
        return outcome

    async def _stop_path(self, name: str) -> str:
        """Return the path of `docker stop`. It names a container's own grace period, for the timeout."""
        inspected = await self.send_container_request(name, "GET", "/json")
        grace_s = json.loads(inspected.text)["Config"].get("StopTimeout") if ok(inspected) else None
        return "stop" if grace_s is None else f"stop?t={grace_s}"

    async def recreate_container(self, name: str) -> Outcome:
        """Remove a container and run a new one from the same spec, so that its files are lost."""
        placed = self.containers[name]
        outcome = await self.remove_container(name)
        if ok(outcome):
            outcome = await self.run_container(name, placed.spec)
        self.containers[name] = placed
        placed.expected |= ok(outcome)
        return outcome

    async def remove_container(self, name: str) -> Outcome:
        """Remove a container, as `docker rm -f` does, and delete the volumes of its data folders."""
        placed = self.containers.pop(name)
        query = "force=1&v=1" if placed.spec.data else "force=1"
        return await self._testbed.request(placed.node, "DELETE", f"/containers/{quote(name)}?{query}")

    async def connect_or_disconnect_network(
        self, name: str, network: str, verb: Literal["connect", "disconnect"]
    ) -> Outcome:
        """Connect a container to a network, or disconnect it."""
        path = f"/networks/{quote(network)}/{verb}"
        placed = self.containers[name]
        outcome = await self._testbed.request(placed.node, "POST", path, {"Container": name})
        if verb == "connect" and ok(outcome) and network not in placed.networks:
            placed.networks.append(network)
        return outcome

    async def container_addresses(self, name: str) -> tuple[str, ...]:
        """Return a container's addresses, IPv4 first; none if it is unknown or its node does not answer."""
        if name not in self.containers:
            return ()
        outcome = await self.send_container_request(name, "GET", "/json")
        if outcome.code != 200:
            return ()
        networks = json.loads(outcome.text)["NetworkSettings"]["Networks"]
        return tuple(
            endpoint[key]
            for key in ("IPAddress", "GlobalIPv6Address")
            for endpoint in networks.values()
            if endpoint[key]
        )

    async def send_container_request(self, name: str, method: str, rest: str) -> Outcome:
        """Send an Engine API request for `/containers/{name}{rest}` to the node that has the container."""
        node = self.containers[name].node
        return await self._testbed.request(node, method, f"/containers/{quote(name)}{rest}")

    def on_node_down(self, node: str) -> None:
        """Record that a node went down, and stop expecting its containers to be running.

        Containers with the restart policy `always` or `unless-stopped` are still expected to come back.
        """
        self.ended_nodes.add(node)
        for placed in self.containers.values():
            if placed.node == node and placed.spec.restart not in ("always", "unless-stopped"):
                placed.expected = False


async def is_restarting(docker: DockerClient, name: str) -> bool:
    """Return whether a container has exited and is waiting to be restarted by its restart policy."""
    answer = await docker.send_container_request(name, "GET", "/json")
    return ok(answer) and bool(json.loads(answer.text)["State"]["Restarting"])


def ok(outcome: Outcome) -> bool:
    """Return whether a request succeeded."""
    return 200 <= outcome.code < 300


def is_success_or_unchanged(outcome: Outcome) -> bool:
    """Return whether an Engine API request succeeded, or was answered with 304 Not Modified."""
    return ok(outcome) or outcome.code == 304


def error_message(outcome: Outcome) -> str:
    """Return the error message of a failed request."""
    if outcome.code < 0:
        return outcome.text
    try:
        return str(json.loads(outcome.text)["message"])
    except ValueError, KeyError, TypeError:
        return f"HTTP {outcome.code}: {last_line(outcome.text)}"
