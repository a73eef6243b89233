"""Finds the addresses that a container or a service has, as another container sees them."""

from http import HTTPStatus
from ipaddress import ip_address, ip_network

from shoal.docker import api
from shoal.docker.api.containers import Endpoint
from shoal.docker.api.errors import EngineApiError
from shoal.docker.deployment.tracker import DockerClient
from shoal.testbed.failure_facts import FailureFacts
from shoal.testbed.interface import StepFailed, Testbed
from shoal.testbed.snapshot import SwarmSnapshot

_UNKNOWN = FailureFacts("addresses", is_unknown=True)


class AddressFinder:
    """Asks the Engine API of the hosts. Its methods raise StepFailed if a host does not answer."""

    def __init__(self, testbed: Testbed, docker: DockerClient) -> None:
        self._testbed, self._docker = testbed, docker

    async def all_addresses(self, source: str, target: str, snapshot: SwarmSnapshot) -> list[str]:
        """Return the addresses at which the container ``source`` could try to reach ``target``."""
        if source not in self._docker.containers:
            return []
        here, placed = self._docker.containers[source].node, self._docker.containers.get(target)
        if placed is None or placed.node not in snapshot.nodes or placed.node in snapshot.frozen:
            return _addresses_in_store(target, snapshot)
        endpoints = await self._endpoints_of(target)
        if "host" in endpoints:
            return [await self._lan_address_of(placed.node)]
        addresses = [address for endpoint in endpoints.values() for address in endpoint.addresses]
        if here == placed.node:
            return addresses
        # Each host has its own 172.17.0.2. From here, such an address leads to another container.
        bridges = [
            network for network in snapshot.networks if (network.driver, network.scope) == ("bridge", here)
        ]
        local = [ip_network(subnet, strict=False) for bridge in bridges for subnet in bridge.subnets]
        return [
            address for address in addresses if not any(ip_address(address) in subnet for subnet in local)
        ]

    async def addresses_by_network(self, target: str) -> dict[str, set[str]]:
        """Return a container's addresses by the network's id."""
        return {
            endpoint.network_id: set(endpoint.addresses)
            for endpoint in (await self._endpoints_of(target)).values()
        }

    async def _endpoints_of(self, name: str) -> dict[str, Endpoint]:
        if (placed := self._docker.containers.get(name)) is None or placed.node not in self._docker.living:
            return {}
        shown = await self._read(placed.node, api.containers.inspect(name))
        if shown and (mode := shown.host_config.network_mode).startswith("container:"):
            shown = await self._read(placed.node, api.containers.inspect(mode.partition(":")[2]))
        return shown.network_settings.networks if shown and shown.state.running else {}

    async def _lan_address_of(self, node: str) -> str:
        if (info := await self._read(node, api.system.info())) and info.swarm.node_addr:
            return info.swarm.node_addr
        raise StepFailed(f"{node} is in no swarm, so its address is unknown: write the address", _UNKNOWN)

    async def _read[Result](self, node: str, call: api.Call[Result]) -> Result | None:
        try:
            return await api.send(self._testbed, node, call)
        except EngineApiError as error:
            if error.status == HTTPStatus.NOT_FOUND:
                return None
            raise StepFailed(f"{node} did not tell the addresses: {error}", _UNKNOWN) from None


def _addresses_in_store(name: str, snapshot: SwarmSnapshot) -> list[str]:
    """Return the addresses that a container, or the tasks of a service, have in networks between hosts."""
    tasks = {task.id for task in snapshot.tasks if task.service_name == name}
    networks = {
        network.id for network in snapshot.networks if network.driver != "bridge" and not network.ingress
    }
    own = (endpoint for endpoint in snapshot.endpoints if endpoint.name == name or endpoint.task in tasks)
    return [address for endpoint in own if endpoint.network in networks for address in endpoint.addresses]
