"""The stub programs route and ifconfig, which imitate those of BusyBox."""

import errno
import os
from collections.abc import Sequence
from ipaddress import IPv4Address, IPv4Interface, IPv4Network, ip_interface

from ..model.address import format_ip, parse_ip
from ..stack.errors import os_error
from ..stack.inspect import InterfaceSnapshot
from ..stack.interface import LOOPBACK, Interface
from ..stack.routes import Route
from . import routes
from .interfaces import lower_mtu
from .options import UnsupportedUsage, WrongUsage, read, whole
from .process import Process
from .resolve import address_of

_USAGE = "usage: route [-n] [-A inet6] add|del [-net|-host] TARGET [netmask MASK] [gw GATEWAY] [[dev] IFACE]"
_HEADER = (
    "Kernel IP routing table\nDestination     Gateway         Genmask         Flags Metric Ref    Use Iface\n"
)
_KINDS = ("-net", "-host")
_KEYWORDS = {
    "netmask": "netmask", "gw": "gw", "gateway": "gw", "metric": "metric", "dev": "dev", "device": "dev",
}  # fmt: skip
_UNSUPPORTED = ("mss", "window", "irtt", "reject", "mod", "dyn", "reinstate")
_VERSIONS = {"inet": 4, "inet6": 6}


async def route(process: Process) -> int:
    """Run `route [-n] [-A inet6] [{ add | del } [-net | -host] TARGET [KEYWORD VALUE ...] [INTERFACE]]`."""
    kind = next((word for word in process.arguments if word in _KINDS), "")
    others = tuple(word for word in process.arguments if word not in _KINDS)
    options = read(process.with_arguments(others), "nA:")
    family = options.given.get("-A", "inet")
    if family not in _VERSIONS or (family == "inet6" and not options.words):
        raise UnsupportedUsage(f"-A {family}")
    stack = process.sandbox.stack
    if not options.words:
        listed = [row for row in stack.routes.list_routes() if len(row.destination) == 4]
        process.stdout.write(
            _HEADER + "".join(_format_route_row(row, is_numeric="-n" in options) for row in listed)
        )
        return 0
    action, *words = options.words
    if action not in ("add", "del", "delete") or not words:
        raise WrongUsage(_USAGE)
    try:
        routes.check_may_configure_network(process, action)
        request = await _parse_route_request(process, kind, words, _VERSIONS[family])
        routes.change_route(stack, "prepend" if action == "add" else "delete", request)
    except OSError as error:
        call = "SIOCADDRT" if action == "add" else "SIOCDELRT"
        return process.fail(f"route: {call}: {os.strerror(error.errno or 0)}")
    return 0


def _parse_route_keywords(words: Sequence[str]) -> dict[str, str]:
    """Parse arguments of the route command, such as `gw 10.0.0.1 metric 5`, into a dict.

    Raises UnsupportedUsage.
    """
    given, rest = dict[str, str](), list(words)
    while rest:
        word = rest.pop(0)
        if word in _UNSUPPORTED:
            raise UnsupportedUsage(word)
        key = _KEYWORDS.get(word, "dev")  # only the last word can name the interface without "dev"
        if key in given or (word in _KEYWORDS) != bool(rest):
            raise WrongUsage(_USAGE)
        given[key] = rest.pop(0) if rest else word
    return given


async def _parse_route_request(
    process: Process, kind: str, words: Sequence[str], version: int
) -> routes.RouteRequest:
    """Parse the arguments of `route add` or `route del`, resolving any host names in them.

    ``kind`` is "-net", "-host" or "". Raises NameNotResolved, OSError, UnsupportedUsage.
    """
    given = _parse_route_keywords(words[1:])
    host, _, length = words[0].partition("/")
    if "netmask" in given and (length or version == 6):
        raise WrongUsage(_USAGE)
    if host == "default":
        address = routes.parse_prefix(host, version).packed
    else:
        address = parse_ip(await address_of(process, host))
    mask = length or given.get("netmask", "")
    is_host = kind == "-host" or (not kind and host != "default")
    bits = 8 * len(address)
    target = routes.parse_prefix(f"{format_ip(address)}/{mask or (bits if is_host else 0)}", version)
    if version == 4 and is_host and target.network.prefixlen not in (0, bits):
        raise WrongUsage(f"netmask {int(target.hostmask):08x} and host route conflict")
    if version == 4 and mask and target.ip != target.network.network_address:
        raise WrongUsage("netmask and route address conflict")
    if version == 4 and is_host:
        target = IPv4Interface(address)
    if "dev" in given and given["dev"] not in process.sandbox.stack.interfaces:
        raise os_error(errno.ENODEV)
    gateway = routes.parse_address(await address_of(process, given["gw"]), version) if "gw" in given else None
    metric = whole(given.get("metric", "0" if version == 4 else "1"), routes.METRIC_MAX, "metric")
    return routes.RouteRequest(target, gateway, given.get("dev", ""), metric)


def _format_route_row(row: Route, *, is_numeric: bool) -> str:
    network = IPv4Network((row.destination, row.prefix))
    target = network.network_address if row.prefix or is_numeric else "default"
    gateway = IPv4Address(row.gateway or 0) if row.gateway or is_numeric else "*"
    flags = f"U{'G' if row.gateway else ''}{'H' if row.prefix == 32 else ''}"
    addresses = "".join(f"{address!s:<16}" for address in (target, gateway, network.netmask))
    return f"{addresses}{flags:<6}{row.metric:<6} 0        0 {row.interface}\n"


async def ifconfig(process: Process) -> int:
    """Show or configure network interfaces.

    Usage: ifconfig [-a] [INTERFACE [ADDRESS netmask MASK | ADDRESS/LENGTH] [add PREFIX] [mtu BYTES] [up]]
    """
    name, *words = read(process, "a", until_word=True).words or ("",)
    if ":" in name:
        raise UnsupportedUsage(f"the alias {name}")
    views = [
        view for view in process.sandbox.describe_network_namespace().interfaces if name in ("", view.name)
    ]
    if not views:
        raise WrongUsage(f"{name}: error fetching interface information: Device not found")
    if words:
        routes.check_may_configure_network(process, " ".join(words))
        _configure_interface(process.sandbox.stack.interfaces[name], words)
    else:
        process.stdout.write("".join(map(_format_interface, sorted(views, key=lambda view: view.name))))
    return 0


def _configure_interface(interface: Interface, words: list[str]) -> None:
    """Apply ifconfig arguments such as `mtu 1400` to an interface, in order.

    Raises OSError, UnsupportedUsage.
    """
    is_ethernet = interface.name != LOOPBACK
    while words:
        match words:
            case ["up" | "inet", *rest]:
                pass  # an interface is always up
            case ["mtu", size, *rest]:
                lower_mtu(interface, size)
            case ["add", prefix, *rest] if is_ethernet and ":" in prefix:
                interface.add_address(str(routes.parse_prefix(prefix, 6)))
            case [address, "netmask", mask, *rest] if is_ethernet and address[:1].isdigit():
                _replace_address(interface, f"{address}/{mask}")
            case [prefix, *rest] if is_ethernet and "/" in prefix and ":" not in prefix:
                _replace_address(interface, prefix)
            case _:
                raise UnsupportedUsage(" ".join(words))
        words = rest


def _replace_address(interface: Interface, prefix: str) -> None:
    """Replace an interface's first IPv4 address with ``prefix``, an address such as "10.0.0.2/24".

    As on Linux, the routes that depend on the old address are removed.
    """
    wanted = str(routes.parse_prefix(prefix, 4))
    present = [
        f"{format_ip(own.address)}/{own.prefix}" for own in interface.addresses if len(own.address) == 4
    ]
    if wanted not in present:
        if present:
            interface.remove_address(present[0])
        interface.add_address(wanted)


def _format_interface(view: InterfaceSnapshot) -> str:
    is_loopback = view.name == LOOPBACK
    link = "Local Loopback" if is_loopback else f"Ethernet  HWaddr {view.mac.upper()}"
    lines = [f"{view.name:<9} Link encap:{link}  "]
    for own in view.addresses:
        if (address := ip_interface(own.cidr)).version == 4:
            broadcast = f"  Bcast:{own.broadcast}" if own.broadcast else ""
            lines.append(f"inet addr:{address.ip}{broadcast}  Mask:{address.netmask}")
        else:
            lines.append(f"inet6 addr: {own.cidr} Scope:{own.scope.title()}")
    running = " RUNNING" if view.has_carrier else ""
    flags = "LOOPBACK RUNNING" if is_loopback else f"BROADCAST{running} MULTICAST"
    lines += [
        f"UP {flags}  MTU:{view.mtu}  Metric:1",
        f"RX packets:{view.received.packets} errors:0 dropped:{view.received.dropped}",
        f"TX packets:{view.sent.packets} errors:0 dropped:{view.sent.dropped}",
        f"RX bytes:{view.received.bytes}  TX bytes:{view.sent.bytes}",
    ]
    return "\n          ".join(lines) + "\n\n"
