"""Extracts from a container's spec the ports that it exposes and the ports that the host should publish."""

from collections import Counter

from msgspec.structs import replace

from ..errors import Failed
from ..model.container import ContainerSpec
from ..model.network import ANY_IPV4, ANY_IPV6, PortPublishRequest

PORTS_MAX = 4096
"""Maximum number of published ports per container."""


def exposed_ports(spec: ContainerSpec) -> tuple[tuple[int, str], ...]:
    """Return the sorted (number, protocol) of each port that the container or its image exposes."""
    ports = {*spec.exposed_ports, *spec.port_bindings}
    return tuple(sorted(_parse_port(port) for port in ports))


def requested_ports(spec: ContainerSpec, default_address: str = "") -> tuple[PortPublishRequest, ...]:
    """Return the ports to publish for a container's `-p` and `-P`. Raises Failed if there are too many.

    Requests for a fixed host port come first, so that dynamic allocation cannot take those ports.
    ``default_address`` is the host address to use where the user gave none.
    """
    requests: list[PortPublishRequest] = []
    bound = {_parse_port(port): bindings for port, bindings in spec.port_bindings.items()}
    for (number, protocol), bindings in sorted(bound.items()):
        for address, host_port in bindings:
            first, _, last = host_port.partition("-")
            requests.append(
                PortPublishRequest(
                    number, protocol, address or default_address, int(first or 0), int(last or first or 0)
                )
            )
    if spec.publish_all:
        requests += [
            PortPublishRequest(number, protocol, default_address)
            for number, protocol in exposed_ports(spec)
            if (number, protocol) not in bound
        ]
    if len(requests) > PORTS_MAX:
        raise Failed(f"a container publishes at most {PORTS_MAX} ports here")
    return tuple(sorted(requests, key=lambda request: not has_fixed_host_port(request)))


def merge_ipv4_and_ipv6_wildcards(requests: tuple[PortPublishRequest, ...]) -> tuple[PortPublishRequest, ...]:
    """Merge each pair of equal requests for 0.0.0.0 and :: into one request without a host address."""
    left = Counter(requests)
    merged = []
    for request in requests:
        twins = [replace(request, host_address=address) for address in (ANY_IPV4, ANY_IPV6)]
        if request in twins and all(left[twin] for twin in twins):
            left.subtract(twins)
            merged.append(replace(request, host_address=""))
        elif left[request]:
            left[request] -= 1
            merged.append(request)
    return tuple(merged)


def has_fixed_host_port(request: PortPublishRequest) -> bool:
    """Return whether the request is for one fixed host port, as opposed to a range or any port."""
    return request.first == request.last != 0


def _parse_port(port: str) -> tuple[int, str]:
    """Split "80/tcp" into number and protocol; "80" means TCP."""
    number, _, protocol = port.partition("/")
    return int(number), protocol or "tcp"
