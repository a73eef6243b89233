"""Reads the devices, addresses, routes and queueing disciplines of a namespace from rtnetlink(7)."""

import errno
import struct
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial

from ..stack.interface import InterfaceAddress
from ..stack.routes import Route
from . import netlink_messages as netlink
from .netlink_messages import NetlinkSocket, parse_attributes

_GET_LINK, _GET_ADDRESS, _GET_ROUTE, _GET_QDISC = 18, 22, 26, 38
_NEW_NEIGHBOR, _GET_NEIGHBOR, _GET_RULE = 28, 30, 34
_HEADER_BYTES = {
    _GET_NEIGHBOR: 12,
    _GET_RULE: 12,
    _GET_LINK: 16,
    _GET_ADDRESS: 8,
    _GET_ROUTE: 12,
    _GET_QDISC: 20,
}
_BRIDGE, _REACHABLE, _PERMANENT, _OF_MASTER = 7, 0x2, 0x80, 0x4
_LINK_MAC, _LINK_NAME, _LINK_MTU, _LINK_PARENT, _LINK_MASTER, _LINK_INFO = 1, 3, 4, 5, 10, 18
_KIND, _INFO_DATA, _MACVLAN_MODE, _MODE_BRIDGE = 1, 2, 1, 4
_ADDRESS, _LOCAL_ADDRESS = 1, 2
_DESTINATION, _DEVICE, _GATEWAY, _METRIC = 1, 4, 5, 6
_IPV4, _MAIN_TABLE, _BY_KERNEL, _UNICAST = 2, 254, 2, 1


@dataclass(slots=True)
class Device:
    """A network device in the kernel."""

    name: str
    index: int = 0
    mac: bytes = b""
    mtu: int = 1500
    kind: str = ""
    is_up: bool = True
    parent: str = ""
    """The device that a macvlan, ipvlan or VLAN device is built on."""
    master: str = ""
    is_macvlan_bridge: bool = False
    has_qdisc: bool = False
    addresses: list[InterfaceAddress] = field(default_factory=list)


@dataclass(frozen=True, slots=True)
class KernelNetwork:
    """The devices of a network namespace by name, and the IPv4 routes that were added to its main table."""

    devices: dict[str, Device]
    routes: list[Route]
    routing: frozenset[bytes] = frozenset()
    """The added routes of all kinds and tables, the rules, and fixed ARP entries. Only compare it."""


def teach_bridge(link: NetlinkSocket, port: Device, mac: bytes) -> None:
    """Let a bridge learn that a MAC address is behind one of its ports."""
    header = struct.pack("=B3xiHBx", _BRIDGE, port.index, _REACHABLE, _OF_MASTER)
    with suppress(OSError):  # the port is down, or has left the bridge
        netlink.ask(
            link, netlink.message(_NEW_NEIGHBOR, netlink.CREATE | netlink.REPLACE, header, [(2, mac)])
        )


def _dump(link: NetlinkSocket, kind: int) -> list[tuple[bytes, dict[int, bytes]]]:
    size = _HEADER_BYTES[kind]
    try:
        bodies = netlink.ask(link, netlink.message(kind, netlink.DUMP, bytes(size)))
    except OSError as error:
        if error.errno != errno.EOPNOTSUPP:  # a kernel that lacks the subject has no entries
            raise
        return []
    return [(body[:size], parse_attributes(body[size:])) for body in bodies]


def _read_routing(link: NetlinkSocket) -> frozenset[bytes]:
    entries = [entry for entry in _dump(link, _GET_ROUTE) if entry[0][5] != _BY_KERNEL]
    entries += _dump(link, _GET_RULE)
    found = [head[:8] + b"".join(values.values()) for head, values in entries if head[0] == _IPV4]
    for head, values in _dump(link, _GET_NEIGHBOR):
        if struct.unpack_from("=H", head, 8)[0] & _PERMANENT:
            found.append(values[_DESTINATION])
    return frozenset(found)


def read_network(link: NetlinkSocket) -> KernelNetwork:
    """Ask the kernel for the state of the network. Raises OSError."""
    dump = partial(_dump, link)
    devices = _devices({_number(head[4:8]): (head, values) for head, values in dump(_GET_LINK)})
    for head, values in dump(_GET_ADDRESS):
        address = values.get(_LOCAL_ADDRESS) or values.get(_ADDRESS)
        if address and (device := devices.get(_number(head[4:8]))):
            device.addresses.append(InterfaceAddress(address, head[1]))
    for head, values in dump(_GET_QDISC):
        if _text(values[_KIND]) not in ("noqueue", "noop") and (device := devices.get(_number(head[4:8]))):
            device.has_qdisc = True
    routes = []
    for head, values in dump(_GET_ROUTE):
        family, prefix, _, _, table, origin, _, kind = head[:8]
        device = devices.get(_number(values.get(_DEVICE)))
        if device and (family, table, kind) == (_IPV4, _MAIN_TABLE, _UNICAST) and origin != _BY_KERNEL:
            network, metric = values.get(_DESTINATION, bytes(4)), _number(values.get(_METRIC))
            routes.append(Route(network, prefix, values.get(_GATEWAY), device.name, metric=metric))
    return KernelNetwork({device.name: device for device in devices.values()}, routes, _read_routing(link))


def _devices(links: dict[int, tuple[bytes, dict[int, bytes]]]) -> dict[int, Device]:
    names = {index: _text(values[_LINK_NAME]) for index, (_, values) in links.items()}
    devices = {}
    for index, (head, values) in links.items():
        info = parse_attributes(values.get(_LINK_INFO, b""))
        kind = _text(info.get(_KIND, b""))
        mode = parse_attributes(info[_INFO_DATA]).get(_MACVLAN_MODE) if kind == "macvlan" else None
        devices[index] = Device(
            name=names[index],
            index=index,
            mac=values.get(_LINK_MAC, b""),
            mtu=_number(values.get(_LINK_MTU)),
            kind=kind,
            is_up=bool(_number(head[8:12]) & 1),
            parent="" if kind == "veth" else names.get(_number(values.get(_LINK_PARENT)), ""),
            master=names.get(_number(values.get(_LINK_MASTER)), ""),
            is_macvlan_bridge=_number(mode) == _MODE_BRIDGE,
        )
    return devices


def _number(data: bytes | None) -> int:
    return int(struct.unpack("=I", data)[0]) if data else 0


def _text(data: bytes) -> str:
    return data.rstrip(b"\0").decode(errors="replace")
