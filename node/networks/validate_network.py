"""Checks the request of `docker network create`, with the engine's error messages.

It looks at the request alone. Whether the name, the subnet and the driver are available is checked later
(controller.py, node/state/transactions.py). Source: moby api/types/network/ipam.go (ValidateIPAM)
and libnetwork/network.go (validateConfiguration).
"""

import re
from collections.abc import Iterator
from ipaddress import IPv6Network, ip_address, ip_network

from .. import errors
from ..drivers.options import parse_gratuitous_arp_schedule
from ..errors import Forbidden, InvalidParameter, join_error_messages
from ..model.address import format_ip, parse_cidr, parse_ip
from ..model.ids import ALIAS_LABEL
from ..model.network import DEFAULT_IPAM, NULL_IPAM, NetworkSpec, Subnet
from ..state import swarm_errors
from ..state.pools import Block

OPERATOR_FIELDS = (
    "configuration network can only contain network specific fields. Network operator fields like "
    "[ ingress | internal | attachable | scope ] are not supported."
)
NO_IPV6_ON_OVERLAYS = (
    "IPv6 on overlay networks is not supported, because it does not work in Docker either: its hosts choose "
    "different subnets, and services get no IPv6 address. Leave out --ipv6, or use bridge, macvlan or ipvlan"
)
RESERVED_IPV6 = IPv6Network("::/80")
"""It holds the loopback address, and the addresses that stand for IPv4 ones (RFC 4291 section 2.5)."""
SWARM_NAME_LENGTH_MAX = 63
_SWARM_NAME = re.compile(r"[A-Za-z0-9](?:[A-Za-z0-9_-]*[A-Za-z0-9])?")


def validate_network(spec: NetworkSpec) -> None:
    """Validate the options of `docker network create`, without comparing them with existing networks.

    Depending on the problem, raises InvalidParameter, Forbidden, Failed or NotImplemented.
    """
    checked = spec.subnets + (spec.subnets6 if spec.enable_ipv6 else ())  # the engine skips the others, too
    problems = [problem for subnet in checked for problem in _subnet_problems(subnet)]
    if problems:
        raise InvalidParameter(f"invalid network config:\n{join_error_messages(problems)}")
    if not spec.name.strip():
        raise InvalidParameter("invalid name: name is empty")
    _check_config_only_and_config_from(spec)
    parse_gratuitous_arp_schedule(spec.options)
    if not spec.config_only:
        check_ip_versions(spec)


def check_ip_versions(spec: NetworkSpec, *, is_plugin: bool = False) -> None:
    """Reject IPv4 and IPv6 settings that a network's driver, IPAM driver or scope does not support.

    Raises InvalidParameter or NotImplemented.
    """
    if not spec.enable_ipv4 and (spec.driver == "overlay" or spec.scope == "swarm"):
        raise InvalidParameter("IPv4 cannot be disabled in a Swarm scoped network")
    if not (spec.enable_ipv4 or spec.enable_ipv6 or spec.driver in ("macvlan", "ipvlan")):
        raise InvalidParameter("IPv4 or IPv6 must be enabled")
    if spec.enable_ipv6 and spec.driver == "overlay":
        raise errors.NotImplemented(NO_IPV6_ON_OVERLAYS)
    if spec.enable_ipv6 and (is_plugin or spec.ipam_driver not in (DEFAULT_IPAM, NULL_IPAM)):
        raise errors.NotImplemented(
            "IPv6 is not supported for plugins: leave out --ipv6, or use the built-in drivers"
        )


def validate_swarm_network(spec: NetworkSpec) -> None:
    """Validate a swarm network's name and ingress options (swarmkit: controlapi/network.go).

    Raises InvalidParameter or NotImplemented.
    """
    if spec.ingress and spec.driver != "overlay":
        raise swarm_errors.unimplemented_error(
            "only overlay driver is currently supported for ingress network"
        )
    if spec.ingress and spec.attachable:
        raise swarm_errors.invalid_argument_error("ingress network cannot be attachable")
    if ALIAS_LABEL not in spec.labels:  # else it stands for a bridge network, which can have any name
        validate_swarm_name(spec.name)


def validate_swarm_name(name: str) -> None:
    """Raise InvalidParameter if a swarm network's name is not a valid DNS label.

    The checks run in the same order as in Docker (swarmkit: manager/controlapi/common.go,
    validateAnnotations).
    """
    if not _SWARM_NAME.fullmatch(name):
        reason = "name must be valid as a DNS name component"
    elif len(name) > SWARM_NAME_LENGTH_MAX:
        reason = f"name must be {SWARM_NAME_LENGTH_MAX} characters or fewer"
    else:
        return
    raise swarm_errors.invalid_argument_error(reason)


def _check_config_only_and_config_from(spec: NetworkSpec) -> None:
    """Reject options that conflict with --config-only or --config-from. Raises Forbidden."""
    if spec.config_only and (spec.ingress or spec.internal or spec.attachable or spec.scope):
        raise Forbidden(OPERATOR_FIELDS)
    if not spec.config_from:
        return
    if spec.config_only:
        raise Forbidden("a configuration network cannot depend on another configuration network")
    given = spec.subnets or spec.subnets6 or spec.labels or spec.ipam_options
    if given or spec.enable_ipv6 or not spec.enable_ipv4 or spec.ipam_driver != "default":
        raise Forbidden(
            "user specified configurations are not supported if the network depends on "
            "a configuration network"
        )
    if spec.options:
        raise Forbidden(
            "network driver options are not supported if the network depends on a configuration network"
        )


def _subnet_problems(asked: Subnet) -> Iterator[str]:
    parsed = _parse_cidr_block(asked.subnet)
    if parsed is None:
        yield f"invalid subnet {asked.subnet}: invalid CIDR block notation"
        return
    subnet, has_host_bits = parsed
    shown = _normalize_cidr(asked.subnet)
    if has_host_bits:
        yield f"invalid subnet {shown}: it should be {subnet}"
    elif subnet.version == 6 and subnet.overlaps(RESERVED_IPV6):
        yield f"invalid subnet {shown}: it overlaps {RESERVED_IPV6}, which is reserved"
    if asked.range:
        yield from _ip_range_problems(asked.range, subnet, shown)
    if asked.gateway:
        for problem in _address_problems(asked.gateway, subnet, shown):
            yield f"invalid gateway {asked.gateway}: {problem}"
    for name, address in asked.auxiliary.items():
        for problem in _address_problems(address, subnet, shown):
            yield f"invalid auxiliary address {name}: {problem}"


def _ip_range_problems(text: str, subnet: Block, shown: str) -> Iterator[str]:
    parsed = _parse_cidr_block(text)
    if parsed is None:
        yield f"invalid ip-range {text}: invalid CIDR block notation"
        return
    block, has_host_bits = parsed
    if block.version != subnet.version:
        yield f"invalid ip-range {text}: parent subnet is an IPv{subnet.version} block"
        return
    if block.prefixlen < subnet.prefixlen:
        yield f"invalid ip-range {text}: CIDR block is bigger than its parent subnet {shown}"
    if has_host_bits:
        yield f"invalid ip-range {text}: it should be {block}"
    if not subnet.overlaps(block):
        yield f"invalid ip-range {text}: parent subnet {shown} doesn't contain ip-range"


def _address_problems(text: str, subnet: Block, shown: str) -> Iterator[str]:
    """Yield an error message if ``text`` is not a valid IP address within ``subnet``."""
    try:
        address = ip_address(parse_ip(text))
    except ValueError:
        yield "invalid address"
        return
    if address.version != subnet.version:
        yield f"parent subnet is an IPv{subnet.version} block"
    elif address not in subnet:
        yield f"parent subnet {shown} doesn't contain this address"


def _parse_cidr_block(text: str) -> tuple[Block, bool] | None:
    """Parse CIDR notation into (network, whether host bits were set as in "10.0.0.1/24"); None if invalid."""
    if not re.fullmatch(r"[^/]*/(0|[1-9][0-9]{0,2})", text):
        return None
    try:
        address, length = parse_cidr(text)
    except ValueError:
        return None
    network = ip_network(f"{format_ip(address)}/{length}", strict=False)
    return network, address != network.network_address.packed


def _normalize_cidr(text: str) -> str:
    """Rewrite a valid CIDR string with its address in canonical notation, keeping any host bits."""
    address, length = parse_cidr(text)
    return f"{format_ip(address)}/{length}"
