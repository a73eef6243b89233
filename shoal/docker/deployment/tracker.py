"""Manages a scenario's networks and containers through the Engine API, on a live or simulated cluster."""

from collections.abc import Awaitable, Callable
from contextlib import AbstractAsyncContextManager, nullcontext
from http import HTTPStatus
from typing import Any, Literal

from shoal.docker import api
from shoal.docker.api.containers import Container
from shoal.docker.api.errors import EngineApiError
from shoal.docker.deployment.commands import ContainerCommandRunner, TrackedContainer
from shoal.docker.deployment.container_body import container_create_request_body
from shoal.docker.deployment.failures import ImageUnavailable
from shoal.docker.deployment.stores import WorkloadStore
from shoal.node.model.ids import ALIAS_LABEL
from shoal.node.model.reference import parse_image_reference
from shoal.scenario.schema.containers import ScenarioContainer, ScenarioNetwork
from shoal.testbed.interface import Testbed

Verb = Literal["start", "stop", "kill", "restart", "crash", "pause", "unpause"]
"""A lifecycle operation on a container. "crash" is a restart without a grace period."""


async def _do_nothing(_container: str) -> None:
    pass


class ContainerHooks:
    """What must happen beside the calls for a container. Only the services of Compose projects have any."""

    def around(self, name: str, verb: Verb) -> AbstractAsyncContextManager[None]:
        """Return the context in which a lifecycle operation is sent. It raises EngineApiError."""
        return nullcontext()

    async def copy_files(self, name: str) -> None:
        """Give a new container the files that the one which it replaces got before its start."""


class DockerClient(ContainerCommandRunner):
    """Sends the requests of the docker CLI, and tracks where each container is and whether it should run.

    A method that sends a call raises EngineApiError, unless it says what it returns instead.
    """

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
        self.gives_out_folders = False
        """Whether new containers get the folder /out."""
        self.before_removal: Callable[[str], Awaitable[None]] = _do_nothing
        """Gets the name of each container that is about to be removed with its files."""
        self.hooks = ContainerHooks()
        self.knows_all = True
        """Whether only this client has changed the swarm. If not, it cannot know what should be running."""

    async def discover_containers(self) -> None:
        """Discover all existing containers, whoever created them, and mark unresponsive nodes as down.

        If containers share a name, prefer a running container, and then the container on the first node.
        """
        self.knows_all = False
        for node in self._testbed.node_names():
            listed = await api.try_send(self._testbed, node, api.containers.ps(ended=True))
            if listed is None:
                del self.living[node]
                continue
            for container in listed:
                name, runs = container.name, container.state == "running"
                if name not in self.containers or (runs and not self.containers[name].expected):
                    self.containers[name] = TrackedContainer(node, ScenarioContainer(on=node), expected=runs)

    # -- networks ---------------------------------------------------------------------------------

    async def create_network(self, node: str, name: str, spec: ScenarioNetwork) -> None:
        """Create a network on a node, as `docker network create` does."""
        blocks = [
            {"Subnet": block.subnet, "IPRange": block.range, "Gateway": block.gateway}
            | ({"AuxiliaryAddresses": block.aux_addresses} if block.aux_addresses else {})
            for block in spec.subnets
        ]
        body: dict[str, Any] = {
            "Name": name,
            "Driver": spec.driver,
            "Attachable": spec.driver == "overlay" and not spec.ingress,
            "Ingress": spec.ingress,
            "Internal": spec.internal,
            "Options": spec.options,
            "IPAM": {"Config": blocks},
        }
        # A swarm reserves auxiliary addresses only in a network with this label.
        alias = spec.alias or (name if any(block.aux_addresses for block in spec.subnets) else "")
        if labels := spec.labels | ({ALIAS_LABEL: alias} if alias else {}):
            body["Labels"] = labels
        if spec.ipam_options:
            body["IPAM"]["Options"] = spec.ipam_options
        if not spec.enable_ipv4:  # a field would override the driver option of the same meaning
            body["EnableIPv4"] = False
        if spec.enable_ipv6 or spec.subnet6 or spec.range6 or spec.gateway6:
            body["EnableIPv6"] = True
        await api.send(self._testbed, node, api.networks.create(body))

    async def is_network_visible_on_node(self, node: str, name: str) -> bool:
        """Return whether the network ``name`` can be inspected through the Engine API of a node.

        A failed lookup is retried with `scope=swarm`, because a worker node otherwise hides the overlay
        networks that it does not use.
        """
        for scope in ("", "swarm"):
            if await api.try_send(self._testbed, node, api.networks.inspect(name, scope=scope).stale()):
                return True
        return False

    async def remove_network(self, node: str, name: str) -> None:
        """Remove a network, as `docker network rm` does."""
        await api.send(self._testbed, node, api.networks.remove(name))

    # -- containers -------------------------------------------------------------------------------

    async def run_container(self, name: str, spec: ScenarioContainer) -> None:
        """Create and start a container, as `docker run -d` does. Pull the image if it is missing."""
        body = container_create_request_body(
            spec, watches_volumes=self.watches_volumes, has_out_folder=self.gives_out_folders
        )
        create = api.containers.create(body, name)
        try:
            await api.send(self._testbed, spec.on, create)
        except EngineApiError as error:
            if error.status != HTTPStatus.NOT_FOUND or not str(error).startswith("No such image"):
                raise
            await self._pull_image(spec.on, spec.image)
            await api.send(self._testbed, spec.on, create)
        await api.send(self._testbed, spec.on, api.containers.start(name))
        self.containers[name] = TrackedContainer(spec.on, spec, list(spec.joined_networks))

    async def _pull_image(self, node: str, image: str) -> None:
        try:
            await api.send(self._testbed, node, api.images.pull(str(parse_image_reference(image))))
        except EngineApiError as error:
            if error.status in (HTTPStatus.FORBIDDEN, HTTPStatus.NOT_FOUND):
                raise ImageUnavailable(str(error), error.status) from None
            raise

    async def change_state(self, name: str, verb: Verb) -> None:
        """Send a request such as start, stop or kill for a container, and track whether it should now run."""
        placed = self.containers[name]
        was_expected = placed.expected
        if verb in ("kill", "stop"):
            placed.expected = False
        grace_s = None
        # The call names a container's own grace period, so that the transport waits long enough.
        if verb == "stop" and (shown := await self.try_inspect(name)):
            grace_s = shown.config.stop_timeout
        try:
            async with self.hooks.around(name, verb):
                if verb not in ("kill", "stop", "unpause"):
                    placed.expected = True
                await self.send_to_host_of(name, lifecycle_call(name, verb, grace_s))
        except EngineApiError:
            if verb not in ("stop", "unpause"):
                placed.expected = was_expected
            raise

    async def recreate_container(self, name: str) -> None:
        """Remove a container and run a new one from the same spec, so that its files are lost."""
        placed = self.containers[name]
        try:
            await self.remove_container(name)
            await self.run_container(name, placed.spec)
        except EngineApiError:
            self.containers[name] = placed
            raise
        self.containers[name], placed.expected = placed, True

    async def remove_container(self, name: str) -> None:
        """Remove a container, as `docker rm -f` does, and delete the volumes of its data folders."""
        await self.before_removal(name)
        placed = self.containers.pop(name)
        removal = api.containers.remove(name, force=True, volumes=bool(placed.spec.data))
        await api.send(self._testbed, placed.node, removal)

    async def connect_or_disconnect_network(
        self, name: str, network: str, verb: Literal["connect", "disconnect"]
    ) -> None:
        """Connect a container to a network, or disconnect it."""
        placed = self.containers[name]
        await api.send(self._testbed, placed.node, api.networks.change_connection(network, verb, name))
        if verb == "connect" and network not in placed.networks:
            placed.networks.append(network)

    async def container_addresses(self, name: str) -> tuple[str, ...]:
        """Return a container's addresses, IPv4 first; none if it is unknown or its node does not answer."""
        if name not in self.containers or (shown := await self.try_inspect(name)) is None:
            return ()
        endpoints = shown.network_settings.networks.values()
        addresses = [*(each.address for each in endpoints), *(each.address6 for each in endpoints)]
        return tuple(filter(None, addresses))

    async def inspect(self, name: str) -> Container:
        """Return a container as `docker inspect` shows it."""
        return await self.send_to_host_of(name, api.containers.inspect(name))

    async def try_inspect(self, name: str) -> Container | None:
        """Return a container as `docker inspect` shows it; None if it is gone, or its node is silent."""
        try:
            return await self.inspect(name)
        except EngineApiError:
            return None

    async def send_to_host_of[Result](self, name: str, call: api.Call[Result]) -> Result:
        """Send a call to the node that has a container, and return its result."""
        return await api.send(self._testbed, self.containers[name].node, call)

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
    shown = await docker.try_inspect(name)
    return shown is not None and shown.state.restarting


def lifecycle_call(name: str, verb: Verb, grace_s: int | None = None) -> api.Call[None]:
    """Return the call that applies a lifecycle operation to a container."""
    if verb == "crash":
        return api.containers.change_state(name, "restart", grace_s=0)
    return api.containers.change_state(name, verb, grace_s)
