"""Validates the settings of a container's endpoint, with the engine's error messages.

Source: moby daemon/container_operations.go (validateEndpointSettings).
"""

import re
from collections.abc import Iterable
from ipaddress import IPv4Address, IPv6Address, ip_address, ip_network

from ..errors import InvalidParameter, join_error_messages
from ..model.address import parse_ip, parse_mac
from ..model.network import FAMILIES, PREDEFINED_NAMES, EndpointSpec, NetworkRecord, Subnet

INTERFACE_OPTION = "com.docker.network.endpoint.ifname"
SYSCTLS_OPTION = "com.docker.network.endpoint.sysctls"
"""Driver options of an endpoint (moby: libnetwork/netlabel/labels.go)."""
_SYSCTL = re.compile(r"[^.]*\.(ipv4|ipv6|mpls)\.[^.]*\.(IFNAME|ifname)\..*", re.DOTALL)
LINK_LOCAL_MAX = 16
"""Maximum number of link-local addresses per endpoint."""


def find_endpoint_problems(network: NetworkRecord | None, name: str, spec: EndpointSpec) -> list[str]:
    """Return one error message for each problem in an endpoint's settings; empty if they are valid.

    ``name`` is the network as the user wrote it. ``network`` is None if it does not exist (yet).
    """
    problems: list[str] = []
    user_defined = name not in PREDEFINED_NAMES
    if (spec.address or spec.address6) and not user_defined:
        problems.append("user specified IP address is supported on user defined networks only")
    if spec.aliases and not user_defined:
        problems.append("network-scoped alias is supported only for containers in user defined networks")
    static = {family: text for family in FAMILIES if (text := spec.ip_for_family(family))}
    for family, text in static.items():
        if (address := _parse_address(text)) is None or address.version != family:
            problems.append(f"invalid IPv{family} address: {text}")
    problems += [
        f"invalid link-local IP address: {text}" for text in spec.link_local if _parse_address(text) is None
    ]
    if network is not None:
        for family, text in static.items():
            problems += _static_address_problems(text, network.subnets if family == 4 else network.subnets6)
    if len(spec.link_local) > LINK_LOCAL_MAX:
        problems.append(f"an endpoint has at most {LINK_LOCAL_MAX} link-local addresses")
    if SYSCTLS_OPTION in spec.driver_options:
        problems += _sysctl_problems(spec.driver_options[SYSCTLS_OPTION])
    if spec.mac and not _is_mac(spec.mac):
        problems.append(f"invalid MAC address {spec.mac}")
    return problems


def check_endpoint(network: NetworkRecord | None, name: str, spec: EndpointSpec) -> None:
    """Validate endpoint settings for `docker network connect`. Raises InvalidParameter."""
    if problems := find_endpoint_problems(network, name, spec):
        raise InvalidParameter(f"invalid endpoint settings:\n{join_error_messages(problems)}")


def check_endpoints(endpoints: Iterable[tuple[NetworkRecord | None, str, EndpointSpec]]) -> None:
    """Validate the endpoint settings of all networks for `docker create`. Raises InvalidParameter."""
    refused = [
        f"invalid config for network {name}: invalid endpoint settings:\n{join_error_messages(problems)}"
        for network, name, spec in endpoints
        if (problems := find_endpoint_problems(network, name, spec))
    ]
    if refused:
        raise InvalidParameter(join_error_messages(refused))


def _static_address_problems(text: str, subnets: tuple[Subnet, ...]) -> list[str]:
    address = _parse_address(text)
    given = [subnet for subnet in subnets if subnet.given]
    if not given:
        return [
            "user specified IP address is supported only when connecting to networks with user configured "
            "subnets"
        ]
    if address is not None and any(address in ip_network(subnet.subnet, strict=False) for subnet in given):
        return []
    return [f"no configured subnet or ip-range contain the IP address {text}"]


def _sysctl_problems(text: str) -> list[str]:
    """Return an error for each malformed interface sysctl."""
    wrong = [sysctl for sysctl in text.split(",") if not _SYSCTL.fullmatch(sysctl)]
    return [
        f"unrecognised network interface sysctl '{sysctl}'; represent 'net.X.Y.ethN.Z=V' as "
        "'net.X.Y.IFNAME.Z=V', 'X' must be 'ipv4', 'ipv6' or 'mpls'"
        for sysctl in wrong
    ]


def _parse_address(text: str) -> IPv4Address | IPv6Address | None:
    try:
        address = ip_address(parse_ip(text))
    except ValueError:
        return None
    return None if address.is_unspecified else address


def _is_mac(text: str) -> bool:
    try:
        parse_mac(text)
    except ValueError:
        return False
    return True
