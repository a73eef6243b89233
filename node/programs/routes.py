"""Changes a container's routes, for `ip route` and `route`, with the errors of BusyBox and Linux."""

import errno
import re
from collections.abc import Sequence
from dataclasses import dataclass, replace
from ipaddress import IPv4Interface, IPv6Interface, ip_interface

from ..model.address import format_ip, is_link_local, parse_ip
from ..stack.errors import os_error
from ..stack.interface import LOOPBACK, is_loopback
from ..stack.routes import Route
from ..stack.stack import IpStack
from .options import UnsupportedUsage, WrongUsage, whole
from .process import Process

ACTIONS = ("add", "append", "change", "chg", "delete", "get", "prepend", "replace")
METRIC_MAX = 2**32 - 1
INCOMPLETE = 'command line is not complete, try "help"'
_KEYWORDS = ("src", "via", "scope", "protocol", "table", "dev", "to", "metric", "onlink")
_UNSUPPORTED = """
advmss anycast as blackhole broadcast congctl cwnd dsfield encap expires features from hoplimit inet inet6
initcwnd initrwnd local mtu multicast nat nexthop nhid oif preference priority prohibit quickack realms
reordering rto_min rttvar ssthresh throw tos unicast unreachable vrf weight window
"""
"""The other keywords of a route in BusyBox or iproute2."""


@dataclass(frozen=True, slots=True)
class RouteRequest:
    """The route that an `ip route` or `route` command asks to add, change or delete."""

    target: IPv4Interface | IPv6Interface
    gateway: bytes | None
    interface: str
    metric: int = 0
    source: bytes | None = None
    protocol: str = "boot"

    @property
    def destination_network(self) -> tuple[bytes, int]:
        """The route's destination network, as its packed network address and its prefix length."""
        return self.target.network.network_address.packed, self.target.network.prefixlen


def expand_abbreviated_keyword(word: str, keywords: Sequence[str]) -> str:
    """Expand an abbreviation: return the first of ``keywords`` that starts with ``word``, or "" if none."""
    return next((keyword for keyword in keywords if word and keyword.startswith(word)), "")


def check_may_configure_network(process: Process, usage: str) -> None:
    """Check that a process may change its container's network configuration.

    Raises OSError (EPERM) if the process lacks CAP_NET_ADMIN, and UnsupportedUsage if the container shares
    the emulated host's network (`--network host`).
    """
    if not process.is_network_admin:
        raise os_error(errno.EPERM)
    if process.sandbox.stack.forwarding:
        raise UnsupportedUsage(f"{usage} in the network of a host")


def run_route_action(process: Process, action: str, words: Sequence[str], version: int) -> None:
    """Run `ip route ACTION WORDS...`, for an action such as add, delete or get.

    ``version`` is 4 or 6 if the option -4 or -6 was given, and otherwise 0. Raises OSError, UnsupportedUsage.
    """
    stack = process.sandbox.stack
    if not words:
        raise WrongUsage(INCOMPLETE)
    if action == "get":
        if list(words[:-1]) not in ([], ["to"]):
            raise UnsupportedUsage(f"route get {' '.join(words)}")
        process.stdout.write(_describe_route_to(stack, parse_address(words[-1], version)))
        return
    check_may_configure_network(process, f"route {action}")
    change_route(stack, "change" if action == "chg" else action, _parse_route_request(stack, words, version))


def change_route(stack: IpStack, action: str, request: RouteRequest) -> None:
    """Add, append, prepend, change, replace or delete a route. Raises OSError, UnsupportedUsage."""
    if request.gateway is not None and not any(request.gateway):
        request = replace(request, gateway=None)
    if request.interface == LOOPBACK or (request.gateway is not None and is_loopback(request.gateway)):
        raise UnsupportedUsage("a route through lo")
    if request.target.version == 4 and request.target.ip != request.target.network.network_address:
        raise os_error(errno.EINVAL)
    if action == "delete":
        _delete_route(stack, request)
    else:
        _add_route(stack, request, action)


def _parse_keywords(words: Sequence[str]) -> dict[str, str]:
    """Parse `ip route` arguments such as `via 10.0.0.1 dev eth0` into a dict of values by keyword.

    The route's destination is stored under the key "to". Raises UnsupportedUsage.
    """
    given, rest = dict[str, str](), list(words)
    while rest:
        word = rest.pop(0)
        keyword = expand_abbreviated_keyword(word, _KEYWORDS)
        if keyword == "onlink":
            given[keyword] = ""
        elif keyword:
            if not rest:
                raise WrongUsage(INCOMPLETE)
            given[keyword] = rest.pop(0)
        elif expand_abbreviated_keyword(word, _UNSUPPORTED.split()) or given.get("via") in ("inet", "inet6"):
            raise UnsupportedUsage(f"the route {' '.join(words)}")
        elif "to" in given:
            raise WrongUsage(f'either "to" is duplicate, or "{word}" is garbage')
        else:
            given["to"] = word
    return given


def _parse_route_request(stack: IpStack, words: Sequence[str], version: int) -> RouteRequest:
    """Parse "PREFIX [via ADDRESS] [dev INTERFACE] [metric NUMBER] ...", in any order.

    Raises UnsupportedUsage.
    """
    given = _parse_keywords(words)
    supported = {
        "table": ("main", "254"),
        "protocol": ("boot", "static"),
        "scope": ("global",) if "via" in given else ("link",),
    }
    if "to" not in given or any(given.get(key, values[0]) not in values for key, values in supported.items()):
        raise UnsupportedUsage(f"the route {' '.join(words)}")
    if given["to"] == "default" and ":" in given.get("via", ""):
        version = version or 6
    target = parse_prefix(given["to"], version)
    gateway, source = (
        parse_address(given[key], target.version) if key in given else None for key in ("via", "src")
    )
    interface = given.get("dev", "")
    if "dev" in given and interface not in stack.interfaces:
        raise WrongUsage(f"can't find device '{interface}'")
    if "onlink" in given and not (
        gateway and interface and stack.routes.on_link_interface(gateway, interface)
    ):
        raise UnsupportedUsage("onlink for a gateway that is no neighbour")
    metric = whole(given.get("metric", "0"), METRIC_MAX, "metric")
    return RouteRequest(target, gateway, interface, metric, source, given.get("protocol", "boot"))


def parse_prefix(text: str, version: int) -> IPv4Interface | IPv6Interface:
    """Parse "default", "10.1.0.0/16", "10.1/16" or "10.1.0.0/255.255.0.0". Raises WrongUsage."""
    if text in ("default", "all", "any"):
        return ip_interface("::/0" if version == 6 else "0.0.0.0/0")
    address, slash, mask = text.partition("/")
    is_short = re.fullmatch(r"\d+(\.\d+){0,2}", address)
    padded = ".".join([*address.split("."), "0", "0", "0"][:4]) if is_short else address
    try:
        parsed = ip_interface(padded + slash + mask)
    except ValueError:
        parsed = None
    # Python also takes an inverted mask, and a zone.
    is_valid = parsed and "%" not in text and ("." not in mask or mask == str(parsed.netmask))
    if parsed is None or not is_valid or version not in (0, parsed.version):
        raise WrongUsage(f'an inet prefix is expected rather than "{address}"')
    return parsed


def parse_address(text: str, version: int) -> bytes:
    """Parse an address of the given IP version; version 0 accepts both. Raises WrongUsage."""
    try:
        address = parse_ip(text)
    except ValueError:
        address = b""
    if not address or version not in (0, 4 if len(address) == 4 else 6):
        raise WrongUsage(f'an inet address is expected rather than "{text}"')
    return address


def _add_route(stack: IpStack, request: RouteRequest, action: str) -> None:
    """Add a route, or replace the first route with the same network and metric. Raises OSError."""
    if request.source is not None and not stack.own.is_local(request.source):
        raise os_error(errno.EINVAL)
    interface = _outgoing_interface(stack, request)
    route = Route(
        *request.destination_network,
        request.gateway,
        interface,
        request.source,
        request.protocol,
        request.metric,
    )
    present = [
        old
        for old in stack.routes.routes_to_subnet(*request.destination_network)
        if old.effective_metric == route.effective_metric
    ]
    if (present and action == "add") or route in present[1:]:
        raise os_error(errno.EEXIST)
    if not present and action == "change":
        raise os_error(errno.ENOENT)
    if present and action in ("change", "replace"):
        stack.routes.delete(present[0])
    stack.routes.insert(route, is_first=action != "append")


def _outgoing_interface(stack: IpStack, request: RouteRequest) -> str:
    """Return the name of the outgoing interface for a new route.

    Raises OSError if no interface fits, for example because the gateway is not directly reachable.
    """
    gateway = request.gateway
    if gateway is None:
        if not request.interface:
            raise os_error(errno.ENODEV)
        return request.interface
    is_ipv6 = len(gateway) != 4
    if stack.own.is_group(gateway) or (
        is_ipv6 and (stack.own.is_local(gateway) or (is_link_local(gateway) and not request.interface))
    ):
        raise os_error(errno.EINVAL)
    if not (interface := stack.routes.on_link_interface(gateway, request.interface)):
        raise os_error(errno.EHOSTUNREACH if is_ipv6 else errno.ENETUNREACH)
    return interface


def _delete_route(stack: IpStack, request: RouteRequest) -> None:
    """Delete the first route that matches all fields given in the request. Raises OSError ESRCH."""
    for route in stack.routes.routes_to_subnet(*request.destination_network):
        if (
            request.gateway in (None, route.gateway)
            and request.interface in ("", route.interface)
            and request.metric in (0, route.effective_metric)
            and request.source in (None, route.source)
            and request.protocol in ("boot", route.protocol)
        ):
            stack.routes.delete(route)
            return
    raise os_error(errno.ESRCH)


def _describe_route_to(stack: IpStack, address: bytes) -> str:
    """Return the output of `ip route get`. Raises OSError ENETUNREACH."""
    path, shown = stack.output.resolve_route_to(address), format_ip(address)
    local = "local " if path.interface.name == LOOPBACK else ""
    via = f" via {format_ip(path.next_hop)}" if path.next_hop != address else ""
    return f"{local}{shown}{via} dev {path.interface.name} src {format_ip(path.source)} \n"
