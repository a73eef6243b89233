"""Builds the JSON of networks for `docker network ls` and `inspect` (moby: api/types/network/network.go).

A swarm network has two forms. If this node has an endpoint in it, it looks like a local network with
endpoints and peers. Otherwise it has no endpoints, and EnableIPv4 is always false (moby:
daemon/cluster/convert/network.go does not copy it).
"""

from collections.abc import Sequence
from typing import Any

from ...model.network import ANY_SUBNET, EndpointRecord, NetworkRecord, Subnet
from ...networks.network_services import ServiceInNetwork
from ...state.ipam import SERIAL_OPTION
from ...state.vni import VNI_OPTION

FIRST_MARK = 256
"""Docker's first firewall mark (fwmark) for a service's packets. Here it is only shown, as LocalLBIndex."""


def render_network_list_entry(network: NetworkRecord) -> dict[str, Any]:
    """Build one element of GET /networks, which shows no endpoints."""
    return _swarm_network_json(network) if network.scope == "swarm" else _local_network_json(network)


def render_network_inspect(
    network: NetworkRecord, attached: Sequence[EndpointRecord], peers: Sequence[tuple[str, str]]
) -> dict[str, Any]:
    """Build the JSON for `docker network inspect` (GET /networks/{id}).

    ``peers`` lists the name and IP address of each node that takes part in an overlay network.
    """
    if network.scope == "swarm" and not attached:
        return _swarm_network_json(network)
    shape = _local_network_json(network)
    shape["Containers"] = {
        endpoint.container or f"ep-{endpoint.id}": _endpoint_json(endpoint) for endpoint in attached
    }
    if peers:
        shape["Peers"] = [{"Name": name, "IP": address} for name, address in peers]
    return shape


def _local_network_json(network: NetworkRecord) -> dict[str, Any]:
    return {
        "Name": network.name,
        "Id": network.swarm_id or network.id,
        "Created": network.created,
        "Scope": "swarm" if network.swarm_id else network.scope,
        "Driver": network.driver,
        "EnableIPv4": network.enable_ipv4,
        "EnableIPv6": network.enable_ipv6,
        "IPAM": {
            "Driver": network.ipam_driver,
            "Options": _ipam_options(network),
            "Config": [_subnet_json(network, subnet) for subnet in _subnets_in_display_order(network)]
            or None,
        },
        "Internal": network.internal,
        "Attachable": network.attachable,
        "Ingress": network.ingress,
        "ConfigFrom": {"Network": network.config_from},
        "ConfigOnly": network.config_only,
        "Containers": {},
        "Options": _driver_options(network),
        "Labels": network.labels,
    }


def _swarm_network_json(network: NetworkRecord) -> dict[str, Any]:
    shape = _local_network_json(network)
    if network.node_local:
        shape |= {"IPAM": {"Driver": "", "Options": None, "Config": []}, "Options": None}
    return {
        **shape,
        "EnableIPv4": False,
        "Containers": None,
        "Labels": network.labels or None,
    }


def _ipam_options(network: NetworkRecord) -> dict[str, str] | None:
    """Return a network's IPAM options as `docker network inspect` shows them.

    A swarm network without options shows None. If it has options, Docker's option for serial address
    allocation is added to them.
    """
    if network.scope == "swarm":
        return {SERIAL_OPTION: "true", **network.ipam_options} if network.ipam_options else None
    return network.ipam_options


def _driver_options(network: NetworkRecord) -> dict[str, str]:
    if network.driver != "overlay" or not network.vnis:
        return network.options
    return {**network.options, VNI_OPTION: ",".join(str(vni) for vni in network.vnis)}


def _subnets_in_display_order(network: NetworkRecord) -> list[Subnet]:
    """Return a network's subnets in Docker's order: user-specified first, then automatically allocated.

    Source: moby daemon/network.go, buildIPAMResources.
    """
    subnets = [subnet for subnet in network.subnets if network.enable_ipv4 or subnet.subnet != ANY_SUBNET]
    return sorted([*subnets, *network.subnets6], key=lambda subnet: not subnet.given)


def _subnet_json(network: NetworkRecord, subnet: Subnet) -> dict[str, Any]:
    """Build the JSON of one subnet in a network's IPAM.Config.

    For a local network, the gateway is omitted if the user specified the subnet but not the gateway.
    """

    def original_spelling_of(text: str) -> str:
        return subnet.typed.get(text, text)

    shape: dict[str, Any] = {"Subnet": original_spelling_of(subnet.subnet)}
    if subnet.range:
        shape["IPRange"] = original_spelling_of(subnet.range)
    is_shown = subnet.gateway_given or not subnet.given or network.scope == "swarm"
    if subnet.gateway and is_shown:
        shape["Gateway"] = original_spelling_of(subnet.gateway)
    if subnet.auxiliary:
        shape["AuxiliaryAddresses"] = {
            name: original_spelling_of(text) for name, text in subnet.auxiliary.items()
        }
    return shape


def _endpoint_json(endpoint: EndpointRecord) -> dict[str, str]:
    return {
        "Name": endpoint.name,
        "EndpointID": endpoint.id,
        "MacAddress": endpoint.mac,
        "IPv4Address": endpoint.address,
        "IPv6Address": endpoint.address6,
    }


def render_network_services(entries: Sequence[ServiceInNetwork]) -> dict[str, Any]:
    """Build the Services field of `docker network inspect --verbose`, keyed by service name."""
    first_mark = FIRST_MARK - 1 if any(entry.service is None for entry in entries) else FIRST_MARK
    return {
        entry.service.spec.name if entry.service else "": {
            "VIP": entry.address,  # Docker 28 sends "<nil>" for none, which the command 29 cannot parse
            "Ports": _describe_ports(entry),
            "LocalLBIndex": first_mark + number if entry.service else 0,
            "Tasks": [
                {
                    "Name": endpoint.name,
                    "EndpointID": endpoint.id,
                    "EndpointIP": endpoint.address.partition("/")[0],
                    "Info": {"Host IP": host},
                }
                for endpoint, host in entry.tasks
            ],
        }
        for number, entry in enumerate(entries)
    }


def _describe_ports(entry: ServiceInNetwork) -> list[str]:
    if entry.service is None:
        return []
    return [f"Target: {port.target_port}, Publish: {port.published_port}" for port in entry.service.ports]
