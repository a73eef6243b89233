"""ip: shows the interfaces, routes and neighbours of a container, and changes its routes.

conntrack: lists and deletes the connections in a host's NAT table.
"""

from __future__ import annotations

import itertools
from collections.abc import Sequence
from dataclasses import replace

from ..model.address import format_ip
from ..model.network import family_of
from ..stack.inspect import InterfaceView, NeighborView, RouteView
from ..stack.translation.flow import Flow
from ..wire import ipv4
from . import routes
from .options import Refusal
from .process import Process

PROTOCOLS = {"icmp": ipv4.PROTOCOL_ICMP, "tcp": ipv4.PROTOCOL_TCP, "udp": ipv4.PROTOCOL_UDP}
_OBJECTS = ("address", "link", "route", "neighbour")
_LIFETIME = "       valid_lft forever preferred_lft forever\n"


async def ip(process: Process) -> int:
    """ip [-4|-6] [-br] { addr | link | route | neigh } [show [dev] INTERFACE]; routes.py has the rest"""
    words = list(process.arguments[1:])
    options = list(itertools.takewhile(("-br", "-4", "-6").__contains__, words))
    del words[: len(options)]
    is_brief, version = "-br" in options, 6 if "-6" in options else 4 if "-4" in options else 0
    wanted = words.pop(0).replace("neighbor", "neighbour") if words else "nothing"
    kind = next((name for name in _OBJECTS if name.startswith(wanted)), "")
    if not kind:
        raise Refusal(wanted)
    if kind == "route" and words and words[0]:
        for action in routes.ACTIONS:
            if action.startswith(words[0]):
                return routes.act(process, action, words[1:], version)
    for word in ("show", "dev"):
        if words[:1] == [word]:
            del words[0]
    view = process.sandbox.inspect()
    bridges = process.sandbox.bridges
    interfaces = [*view.interfaces, *_veths(view.interfaces, bridges)]
    masters = {veth: bridge for bridge, veths in bridges.items() for veth in veths}
    if len(words) > 1 or (words and all(words[0] != one.name for one in interfaces)):
        raise Refusal(f"{kind} {' '.join(words)}")
    if version and kind == "address":
        interfaces = _of_version(interfaces, version)
    lines: list[tuple[str, str]]
    if kind == "route":
        lines = [(route.interface, _route(route)) for route in view.routes if route.version == (version or 4)]
    elif kind == "neighbour":
        lines = [
            (each.interface, _neighbor(each))
            for each in view.neighbors
            if version in (0, family_of(each.address))
        ]
    elif is_brief:
        lines = [(one.name, _brief(one)) for one in interfaces]
    else:
        lines = [
            (one.name, _interface(one, masters.get(one.name, ""), with_addresses=kind == "address"))
            for one in interfaces
        ]
    process.stdout.write("".join(text for interface, text in lines if words in ([], [interface])))
    return 0


def _of_version(interfaces: Sequence[InterfaceView], version: int) -> list[InterfaceView]:
    """Return the interfaces that have addresses of one IP version, with only those."""
    chosen = [
        replace(one, addresses=tuple(own for own in one.addresses if family_of(own.cidr) == version))
        for one in interfaces
    ]
    return [one for one in chosen if one.addresses]


def _veths(interfaces: Sequence[InterfaceView], bridges: dict[str, dict[str, str]]) -> list[InterfaceView]:
    """Return the host's ends of its containers' veth pairs, numbered after its other interfaces."""
    index = itertools.count(max(one.index for one in interfaces) + 1)
    return [
        replace(bridge, index=next(index), name=name, mac=mac, addresses=())
        for bridge in interfaces
        for name, mac in bridges.get(bridge.name, {}).items()
    ]


def _title(one: InterfaceView) -> str:
    parent_link = f"if{one.peer_index}" if one.peer_index else one.parent_link
    return f"{one.name}@{parent_link}" if parent_link else one.name


def _interface(one: InterfaceView, master: str, *, with_addresses: bool) -> str:
    flags, master = ",".join(one.flags), master and f" master {master}"
    text = (
        f"{one.index}: {_title(one)}: <{flags}> mtu {one.mtu} qdisc noqueue{master} state {one.state} \n"
        f"    link/{one.link} {one.mac} brd {one.broadcast_mac}\n"
    )
    for address in one.addresses if with_addresses else ():
        if family_of(address.cidr) == 6:
            text += f"    inet6 {address.cidr} scope {address.scope} \n{_LIFETIME}"
            continue
        broadcast = f" brd {address.broadcast}" if address.broadcast else ""
        text += f"    inet {address.cidr}{broadcast} scope {address.scope} {one.name}\n{_LIFETIME}"
    return text


def _brief(one: InterfaceView) -> str:
    addresses = " ".join(address.cidr for address in one.addresses)
    return f"{_title(one):<16} {one.state:<14} {addresses} \n"


def _route(route: RouteView) -> str:
    to = route.destination.removesuffix("/32" if route.version == 4 else "/128")
    via = f" via {route.gateway}" if route.gateway else ""
    protocol = " proto kernel" if route.protocol == "kernel" else ""
    if route.version == 6:
        metric = 256 if protocol else 1024
        return f"{to}{via} dev {route.interface}{protocol} metric {metric} pref medium\n"
    scope = f" scope {route.scope}" if route.scope == "link" else ""
    source = f" src {route.source}" if route.source else ""
    return f"{to}{via} dev {route.interface}{protocol}{scope}{source} \n"


def _neighbor(neighbor: NeighborView) -> str:
    mac = f" lladdr {neighbor.mac}" if neighbor.mac else ""
    return f"{neighbor.address} dev {neighbor.interface}{mac} {neighbor.state} \n"


async def conntrack(process: Process) -> int:
    """conntrack { -L | -D } [-p PROTOCOL] [--dport PORT]"""
    action, *words = process.arguments[1:] or ("no action",)
    wanted = dict(zip(words[::2], words[1::2], strict=False))
    if action not in ("-L", "-D") or len(words) % 2 or not wanted.keys() <= {"-p", "--dport"}:
        raise Refusal(" ".join((action, *words)))
    translator, now = process.sandbox.stack.rules.translator, process.sandbox.clock.now()
    count = 0
    for row in translator.connections(now) if translator is not None else ():
        name = next(name for name, number in PROTOCOLS.items() if number == row.flow.protocol)
        to = str(row.flow.destination[1])
        if wanted.get("-p", name) != name or wanted.get("--dport", to) != to or row.other is None:
            continue
        count += 1
        unreplied = "" if row.other.has_packets else " [UNREPLIED]"
        process.stdout.write(
            f"{name:<8} {row.flow.protocol} {int(row.expiry - now)} {_ends(row.flow)}{unreplied} "
            f"{_ends(row.other.flow)}\n"
        )
        if action == "-D" and translator is not None:
            translator.end(row)
    process.stderr.write(f"conntrack: {count} connections {'shown' if action == '-L' else 'deleted'}\n")
    return 0 if count or action == "-L" else 1


def _ends(flow: Flow) -> str:
    (source, sport), (destination, dport) = flow.source, flow.destination
    return f"src={format_ip(source)} dst={format_ip(destination)} sport={sport} dport={dport}"
