"""Builds EndpointSettings: a container's settings in each network (moby: api/types/network/endpoint.go).

For a container that is not running, the assigned addresses and endpoint ids are blank. Settings that the user
chose, such as aliases, are still shown.
"""

from collections.abc import Callable, Mapping
from typing import Any

from ...model import times
from ...model.container import ContainerRecord, dns_names
from ...model.network import DEFAULT_BRIDGE, PREDEFINED_NAMES, EndpointRecord, EndpointSpec
from ...model.times import NEVER

Endpoints = Mapping[str, EndpointRecord]
"""A container's endpoints by network name; empty while it does not run."""
NetworkId = Callable[[str], str]
"""Returns the id of the network with this name; empty if the network does not exist any more."""


def settings_by_network(
    container: ContainerRecord, endpoints: Endpoints, network_id: NetworkId
) -> dict[str, Any]:
    """Build NetworkSettings.Networks for `docker inspect`: a container's settings in each of its networks.

    The networks are sorted by name.
    """
    started = container.state.started
    shown = {}
    for name, spec in sorted(container.networks.items()):
        endpoint = endpoints.get(name)
        settings = _endpoint_settings(spec, endpoint)
        if (
            endpoint is None
            and started != NEVER
            and times.parse_rfc3339(started) >= times.parse_rfc3339(spec.connected or NEVER)
        ):
            settings["NetworkID"] = network_id(name)
        if endpoint is not None and (known := network_id(name)) and endpoint.network.startswith(known):
            settings["NetworkID"] = known  # of a swarm network, also if this node has a part of its own
        if started == NEVER:
            settings["MacAddress"] = spec.mac
        if name not in PREDEFINED_NAMES and (started != NEVER or spec.connected):
            settings["DNSNames"] = list(dns_names(container, spec))
        if container.spec.task and endpoint is not None and name not in PREDEFINED_NAMES:
            # The swarm allocated the address, so it is shown as a static one.
            settings["IPAMConfig"] = {"IPv4Address": settings["IPAddress"]}
        shown[name] = settings
    return shown


def networks_for_docker_ps(
    container: ContainerRecord, endpoints: Endpoints, network_id: NetworkId
) -> dict[str, Any]:
    """Build a container's per-network settings for `docker ps` (NetworkSettings.Networks).

    Unlike in `docker inspect`, the links, aliases, DNS names and driver options are always null.
    """
    shown = settings_by_network(container, endpoints, network_id)
    for settings in shown.values():
        settings |= {"Links": None, "Aliases": None, "DriverOpts": None, "DNSNames": None}
    return shown


def _endpoint_settings(spec: EndpointSpec, endpoint: EndpointRecord | None) -> dict[str, Any]:
    """Build the JSON that describes a container's connection to one network (EndpointSettings).

    The field DNSNames is left null for the caller to fill in.
    """
    address, _, prefix = endpoint.address.partition("/") if endpoint else ("", "", "")
    address6, _, prefix6 = endpoint.address6.partition("/") if endpoint else ("", "", "")
    return {
        "IPAMConfig": _requested_addresses(spec) or _json_value_for_empty_field(spec, "IPAMConfig", {}),
        "Links": list(spec.links) or None,
        "Aliases": list(spec.aliases) or _json_value_for_empty_field(spec, "Aliases", []),
        "MacAddress": endpoint.mac if endpoint else "",
        "DriverOpts": spec.driver_options or _json_value_for_empty_field(spec, "DriverOpts", {}),
        "GwPriority": spec.gateway_priority,
        "NetworkID": endpoint.network if endpoint else "",
        "EndpointID": endpoint.id if endpoint else "",
        "Gateway": endpoint.gateway if endpoint else "",
        "IPAddress": address,
        "IPPrefixLen": int(prefix or 0),
        "IPv6Gateway": endpoint.gateway6 if endpoint else "",
        "GlobalIPv6Address": address6,
        "GlobalIPv6PrefixLen": int(prefix6 or 0),
        "DNSNames": None,
    }


def _requested_addresses(spec: EndpointSpec) -> dict[str, Any]:
    """Build an endpoint's IPAMConfig JSON: the static IP addresses that the user requested, if any."""
    shape = {"IPv4Address": spec.address, "IPv6Address": spec.address6, "LinkLocalIPs": list(spec.link_local)}
    return {key: value for key, value in shape.items() if value}


def _json_value_for_empty_field(spec: EndpointSpec, key: str, empty: Any) -> Any:
    return empty if key in spec.blank else None


def default_bridge_fields(endpoints: Endpoints) -> dict[str, Any]:
    """Return the top-level fields of a container's NetworkSettings, such as IPAddress and Gateway.

    Docker copies them from the container's endpoint on the default bridge network.
    """
    settings = _endpoint_settings(EndpointSpec(), endpoints.get(DEFAULT_BRIDGE))
    keys = (
        "EndpointID",
        "Gateway",
        "GlobalIPv6Address",
        "GlobalIPv6PrefixLen",
        "IPAddress",
        "IPPrefixLen",
        "IPv6Gateway",
        "MacAddress",
    )
    return {key: settings[key] for key in keys}
