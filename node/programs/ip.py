"""The stub programs ip and conntrack.

ip shows a container's interfaces, routes and neighbours, and changes its interfaces and routes. conntrack
lists and deletes the connections in a host's NAT table.
"""

import itertools
import os
from collections.abc import Sequence
from dataclasses import replace

from ..model.address import format_ip
from ..model.network import address_family_of
from ..stack.inspect import InterfaceSnapshot, NeighborSnapshot, RouteSnapshot
from ..stack.translation.flow import Flow
from ..wire import ipv4
from . import routes
from .interfaces import change_address, run_ip_link_set
from .options import UnsupportedUsage, WrongUsage
from .process import Process

PROTOCOLS = {"icmp": ipv4.PROTOCOL_ICMP, "tcp": ipv4.PROTOCOL_TCP, "udp": ipv4.PROTOCOL_UDP}
NETLINK_CODE = 2
"""The exit code after an error of the kernel. After a wrong command line, it is 1."""
_SHOW = ("list", "show", "lst")
_ACTIONS = {
    "address": ("add", "delete", *_SHOW),
    "route": (*routes.ACTIONS, *_SHOW),
    "link": ("set", *_SHOW),
    "neighbour": _SHOW,
}
"""The supported actions of each object. An abbreviation means the first object or action that it fits."""
_UNSUPPORTED = """
add addrlabel afstats change chg delete flush fou get help ila ioam l2tp macsec maddress monitor mptcp mroute
mrule netconf netns nexthop ntable property replace restore rule save showdump sr stats tcp_metrics test token
tunnel tuntap vrf xfrm xstats
"""
"""The other objects and actions of BusyBox or iproute2."""
_LIFETIME = "       valid_lft forever preferred_lft forever\n"


async def ip(process: Process) -> int:
    """Run `ip [-4 | -6 | -f FAMILY] [-br] { address | link | route | neighbour } [ACTION ...]`."""
    words, version, is_brief = list(process.arguments[1:]), 0, False
    while words and words[0].startswith("-"):
        match words:
            case ["-4", *rest] | ["-f" | "-family", "inet", *rest]:
                version = 4
            case ["-6", *rest] | ["-f" | "-family", "inet6", *rest]:
                version = 6
            case ["-br" | "-brief", *rest]:
                is_brief = True
            case _:
                raise UnsupportedUsage(words[0])
        words = rest
    if not words:
        raise WrongUsage(routes.INCOMPLETE)
    kind = _expand_abbreviation(words.pop(0).replace("neighbor", "neighbour"), tuple(_ACTIONS))
    has_action = words and words[0] not in ("dev", *process.sandbox.stack.interfaces)
    action = _expand_abbreviation(words.pop(0), _ACTIONS[kind]) if has_action else "show"
    if action in _SHOW:
        return _run_show_command(
            process, kind, words[1:] if words[:1] == ["dev"] else words, version, is_brief=is_brief
        )
    try:
        if kind == "route":
            routes.run_route_action(process, action, words, version)
        elif kind == "address":
            change_address(process, action, words, version)
        else:
            run_ip_link_set(process, words)
    except OSError as error:
        return process.fail(f"ip: RTNETLINK answers: {os.strerror(error.errno or 0)}", NETLINK_CODE)
    return 0


def _expand_abbreviation(word: str, keywords: Sequence[str]) -> str:
    """Expand an abbreviated keyword of the ip command, such as "a" for "address".

    Raises UnsupportedUsage if the word abbreviates none of ``keywords``.
    """
    if keyword := routes.expand_abbreviated_keyword(word, keywords):
        return keyword
    if routes.expand_abbreviated_keyword(word, _UNSUPPORTED.split()):
        raise UnsupportedUsage(word)
    raise WrongUsage(f"invalid argument '{word}' to 'ip'")


def _run_show_command(process: Process, kind: str, words: list[str], version: int, *, is_brief: bool) -> int:
    """Print the output of `ip KIND show`, where ``kind`` is "address", "link", "route" or "neighbour".

    ``words`` may name one interface to show. Return the exit code. Raises UnsupportedUsage.
    """
    view = process.sandbox.describe_network_namespace()
    bridges = process.sandbox.bridges
    interfaces = list(view.interfaces)
    for veth in _host_side_veth_interfaces(view.interfaces, bridges):
        interfaces.append(veth if process.sandbox.has_carrier_at_veth(veth.name) else veth.without_carrier())
    masters = {name: bridge for bridge, veths in bridges.items() for name in veths}
    if len(words) > 1 or (words and all(words[0] != interface.name for interface in interfaces)):
        raise UnsupportedUsage(f"{kind} {' '.join(words)}")
    if version and kind == "address":
        interfaces = _filter_by_ip_version(interfaces, version)
    lines: list[tuple[str, str]]
    if kind == "route":
        lines = [
            (route.interface, _format_route(route))
            for route in view.routes
            if route.version == (version or 4)
        ]
    elif kind == "neighbour":
        lines = [
            (neighbor.interface, _format_neighbor(neighbor))
            for neighbor in view.neighbors
            if version in (0, address_family_of(neighbor.address))
        ]
    elif is_brief:
        lines = [(interface.name, _format_interface_briefly(interface)) for interface in interfaces]
    else:
        lines = [
            (
                interface.name,
                _format_interface(
                    interface, masters.get(interface.name, ""), with_addresses=kind == "address"
                ),
            )
            for interface in interfaces
        ]
    process.stdout.write("".join(text for interface, text in lines if words in ([], [interface])))
    return 0


def _filter_by_ip_version(interfaces: Sequence[InterfaceSnapshot], version: int) -> list[InterfaceSnapshot]:
    """Return the interfaces that have addresses of an IP version, without their other addresses."""
    chosen = [
        replace(
            interface,
            addresses=tuple(own for own in interface.addresses if address_family_of(own.cidr) == version),
        )
        for interface in interfaces
    ]
    return [interface for interface in chosen if interface.addresses]


def _host_side_veth_interfaces(
    interfaces: Sequence[InterfaceSnapshot], bridges: dict[str, dict[str, str]]
) -> list[InterfaceSnapshot]:
    """Return an interface for the host side of each container's veth pair, for `ip link` on a host.

    Their interface indexes follow the highest index in ``interfaces``.
    """
    index = itertools.count(max(interface.index for interface in interfaces) + 1)
    return [
        replace(bridge, index=next(index), name=name, mac=mac, addresses=())
        for bridge in interfaces
        for name, mac in bridges.get(bridge.name, {}).items()
    ]


def _interface_display_name(interface: InterfaceSnapshot) -> str:
    parent_link = f"if{interface.peer_index}" if interface.peer_index else interface.parent_link
    return f"{interface.name}@{parent_link}" if parent_link else interface.name


def _format_interface(view: InterfaceSnapshot, master: str, *, with_addresses: bool) -> str:
    name = _interface_display_name(view)
    flags, master = ",".join(view.flags), master and f" master {master}"
    text = (
        f"{view.index}: {name}: <{flags}> mtu {view.mtu} qdisc noqueue{master} state {view.state} \n"
        f"    link/{view.link} {view.mac} brd {view.broadcast_mac}\n"
    )
    if not with_addresses:
        return text
    for address in view.addresses:
        if address_family_of(address.cidr) == 6:
            text += f"    inet6 {address.cidr} scope {address.scope} \n{_LIFETIME}"
            continue
        broadcast = f" brd {address.broadcast}" if address.broadcast else ""
        text += f"    inet {address.cidr}{broadcast} scope {address.scope} {view.name}\n{_LIFETIME}"
    return text


def _format_interface_briefly(interface: InterfaceSnapshot) -> str:
    addresses = " ".join(address.cidr for address in interface.addresses)
    return f"{_interface_display_name(interface):<16} {interface.state:<14} {addresses} \n"


def _format_route(route: RouteSnapshot) -> str:
    to = route.destination.removesuffix("/32" if route.version == 4 else "/128")
    via = f" via {route.gateway}" if route.gateway else ""
    protocol = "" if route.protocol == "boot" else f" proto {route.protocol}"
    if route.version == 6:
        return f"{to}{via} dev {route.interface}{protocol} metric {route.metric} pref medium\n"
    scope = f" scope {route.scope}" if route.scope == "link" else ""
    source = f" src {route.source}" if route.source else ""
    metric = f" metric {route.metric}" if route.metric else ""
    return f"{to}{via} dev {route.interface}{protocol}{scope}{source}{metric} \n"


def _format_neighbor(neighbor: NeighborSnapshot) -> str:
    mac = f" lladdr {neighbor.mac}" if neighbor.mac else ""
    return f"{neighbor.address} dev {neighbor.interface}{mac} {neighbor.state} \n"


async def conntrack(process: Process) -> int:
    """List or delete NAT entries: `conntrack { -L | -D } [-p PROTOCOL] [--dport PORT]`."""
    action, *words = process.arguments[1:] or ("no action",)
    wanted = dict(zip(words[::2], words[1::2], strict=False))
    if action not in ("-L", "-D") or len(words) % 2 or not wanted.keys() <= {"-p", "--dport"}:
        raise UnsupportedUsage(" ".join((action, *words)))
    translator, now = process.sandbox.stack.rules.translator, process.sandbox.clock.now()
    count = 0
    rows = translator.unexpired_connections(now) if translator is not None else ()
    for row in rows:
        name = next(name for name, number in PROTOCOLS.items() if number == row.flow.protocol)
        to = str(row.flow.destination[1])
        if wanted.get("-p", name) != name or wanted.get("--dport", to) != to or row.other is None:
            continue
        count += 1
        unreplied = "" if row.other.has_packets else " [UNREPLIED]"
        process.stdout.write(
            f"{name:<8} {row.flow.protocol} {int(row.expiry - now)} {_format_nat_flow(row.flow)}{unreplied} "
            f"{_format_nat_flow(row.other.flow)}\n"
        )
        if action == "-D" and translator is not None:
            translator.remove_connection(row)
    process.stderr.write(f"conntrack: {count} connections {'shown' if action == '-L' else 'deleted'}\n")
    return 0 if count or action == "-L" else 1


def _format_nat_flow(flow: Flow) -> str:
    (source, sport), (destination, dport) = flow.source, flow.destination
    return f"src={format_ip(source)} dst={format_ip(destination)} sport={sport} dport={dport}"
