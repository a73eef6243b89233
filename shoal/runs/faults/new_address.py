"""Implements the `kill` option `new_address`, which restarts a container with different IP addresses.

A network assigns either the lowest free address, or the next address in sequence. While the container is
down, placeholder containers are therefore started until one of them gets the old address or a higher address.
Real deployments lose addresses to other containers in the same way.
"""

from collections.abc import Iterator
from ipaddress import ip_address

from shoal.docker.api.errors import EngineApiError
from shoal.docker.compose.names import CLIENT
from shoal.docker.deployment.container_body import FOREVER
from shoal.docker.deployment.tracker import DockerClient
from shoal.node.errors import Failed
from shoal.scenario.schema.containers import ScenarioContainer

PLACEHOLDERS_MAX = 32


async def dynamic_addresses(docker: DockerClient, name: str) -> dict[str, int]:
    """Return a container's dynamically assigned address in each network. Raises Failed if it has none."""
    try:
        shown = await docker.inspect(name)
    except EngineApiError as error:
        raise Failed(str(error)) from None
    addresses = {}
    for network, endpoint in shown.network_settings.networks.items():
        address = endpoint.address or endpoint.address6
        if address and address not in (endpoint.fixed_addresses or {}).values():
            addresses[network] = int(ip_address(address))
    if not addresses:
        raise Failed(f"{name} cannot get a new address: it has none of its own, or only fixed ones")
    return addresses


async def block_reuse_of_old_addresses(
    docker: DockerClient, name: str, addresses: dict[str, int], numbers: Iterator[int]
) -> None:
    """Start placeholder containers until a container cannot get its old addresses back. Raises Failed."""
    placed = docker.containers[name]
    # Beside a project's client, they do not race with the service for addresses when its host restarts.
    host = docker.containers.get(CLIENT, placed).node if placed.service else placed.node
    for _ in range(PLACEHOLDERS_MAX):
        placeholder = f"placeholder-{next(numbers)}"
        spec = ScenarioContainer(
            on=host, image="alpine:built-in", command=FOREVER, networks=tuple(addresses), restart="always"
        )
        try:
            await docker.run_container(placeholder, spec)
        except EngineApiError as error:
            raise Failed(f"no container can take the address of {name}: {error}") from None
        taken = await dynamic_addresses(docker, placeholder)
        addresses = {network: old for network, old in addresses.items() if taken[network] < old}
        if not addresses:
            return
    raise Failed(f"more than {PLACEHOLDERS_MAX} addresses below that of {name} are free: use a plain kill")
