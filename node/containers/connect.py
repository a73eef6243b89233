"""`docker network connect` and `disconnect`: changes the networks of an existing container.

For a running container, the change takes effect at once. The container's record lists the networks to join
at its next start. The error messages are Docker's (moby: daemon/container_operations.go).
"""

import contextlib
from collections.abc import Callable
from dataclasses import dataclass

import msgspec

from ..errors import Conflict, Failed, Forbidden, InvalidParameter, NodeError, NotFound
from ..interfaces import Clock
from ..model.container import ContainerRecord
from ..model.network import EndpointSpec, NetworkRecord
from ..model.times import format_rfc3339
from ..networks.balancers import BalancerSandboxManager
from ..networks.validate_endpoint import check_endpoint
from .container_records import ContainerRecordStore
from .instances import ContainerInstance, ContainerInstanceRegistry
from .sandbox_builder import SandboxBuilder

SHARED_MODES = ("host", "container:")


@dataclass(eq=False, repr=False)
class ContainerNetworkConnector:
    """Connects containers to networks and disconnects them.

    The ``_find_network`` callback looks up a network by name or id, or raises NotFound.
    """

    _find_network: Callable[[str], NetworkRecord]
    _records: ContainerRecordStore
    _instances: ContainerInstanceRegistry
    _sandboxes: SandboxBuilder
    _balancers: BalancerSandboxManager
    _clock: Clock

    async def connect(self, network_term: str, term: str, spec: EndpointSpec) -> None:
        """Connect a container to a network. Raises NodeError."""
        network = self._find_network(network_term)
        check_endpoint(network, network.name, spec)
        container = self._records.find(term)
        instance = self._instances.get_or_create(container)
        _check_not_removing(container, instance)
        async with instance.lock:
            container = self._records.find(container.id)
            if network.name not in container.networks:
                _check_network_compatible(container, network)
            elif instance.running_sandbox is not None:
                raise _already_connected_error(container, network)
            elif network.scope == "local":
                return  # Docker keeps the first settings here, and the last in a swarm network
            if instance.running_sandbox is not None:
                await self._sandboxes.connect_network(container, instance.running_sandbox, network, spec)
            else:
                spec = msgspec.structs.replace(spec, connected=format_rfc3339(self._clock.wall()))
            await self._records.update_record(
                container.id, lambda c: self._copy_record_with_networks(c, {**c.networks, network.name: spec})
            )

    async def disconnect(self, network_term: str, term: str, *, force: bool) -> None:
        """Disconnect a container from a network. Raises NodeError."""
        network = self._find_network(network_term)
        try:
            container = self._records.find(term)
        except NotFound:
            if not force:
                raise
            # Only a balancer's endpoint is left: the reconciler removes those of removed containers.
            await self._balancers.force_off(network, term)
            return
        instance = self._instances.get_or_create(container)
        _check_not_removing(container, instance)
        async with instance.lock:
            container = self._records.find(container.id)
            if container.spec.network_mode == "host" and network.name == "host":
                raise InvalidParameter(
                    "cannot disconnect container from host network - "
                    "container was created in host network mode"
                )
            running = instance.running_sandbox
            if network.name not in container.networks:
                where = "network" if running is not None else "the network"
                raise Failed(f"container {container.id} is not connected to {where} {network.name}")
            left = {name: spec for name, spec in container.networks.items() if name != network.name}
            try:
                if running is not None and network.name in running.attachments:
                    await self._sandboxes.disconnect_network(container, running, network)
            finally:
                await self._records.update_record(
                    container.id, lambda c: self._copy_record_with_networks(c, left)
                )

    async def leave_swarm(self) -> None:
        """Disconnect all containers from swarm-scoped networks, because the node is leaving the swarm.

        This includes task containers (moby: daemon/cluster/noderunner.go, daemon/network.go).
        """
        for container in self._records.all_newest_first():
            for name in container.networks:
                with contextlib.suppress(NodeError):  # it may be removed concurrently
                    if self._find_network(name).scope == "swarm":
                        await self.disconnect(name, container.id, force=True)

    def _copy_record_with_networks(
        self, container: ContainerRecord, networks: dict[str, EndpointSpec]
    ) -> ContainerRecord:
        """Return a copy of a container's record that lists ``networks`` as the container's networks.

        The list of published ports is brought up to date as well.
        """
        state = msgspec.structs.replace(container.state, ports=self._sandboxes.published_ports(container))
        return msgspec.structs.replace(container, networks=networks, state=state)


def _already_connected_error(container: ContainerRecord, network: NetworkRecord) -> NodeError:
    if network.scope == "swarm":
        return Conflict(f"{container.name} is already attached to network {network.name}")
    return Forbidden(f"endpoint with name {container.name} already exists in network {network.name}")


def _check_not_removing(container: ContainerRecord, instance: ContainerInstance) -> None:
    """Raise Failed if the container is being removed."""
    if instance.removing:
        raise Failed(
            f"Container {container.id} is marked for removal and cannot be connected or disconnected "
            "to the network"
        )


def _check_network_compatible(container: ContainerRecord, network: NetworkRecord) -> None:
    """Raise InvalidParameter if the network conflicts with the container's network mode or networks."""
    if container.spec.network_mode.startswith(SHARED_MODES):
        raise InvalidParameter(
            "container sharing network namespace with another container or host cannot be connected "
            "to any other network"
        )
    if network.name == "host":
        raise InvalidParameter(
            "cannot connect container to host network - container must be created in host network mode"
        )
    if container.networks and ("none" in container.networks or network.name == "none"):
        raise InvalidParameter(
            "container cannot be connected to multiple networks with one of the networks in private "
            "(none) mode"
        )
