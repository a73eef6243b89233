"""Reads the devices, addresses, routes and queueing disciplines of a namespace from rtnetlink(7)."""

from __future__ import annotations

import struct
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

from ..stack.interface import InterfaceAddress
from ..stack.routes import Route

_GET_LINK, _GET_ADDRESS, _GET_ROUTE, _GET_QDISC = 18, 22, 26, 38
_HEADER_BYTES = {_GET_LINK: 16, _GET_ADDRESS: 8, _GET_ROUTE: 12, _GET_QDISC: 20}
_DUMP_REQUEST, _ERROR, _DONE = 0x301, 2, 3
_MESSAGE = struct.Struct("=IHHII")
_LINK_MAC, _LINK_NAME, _LINK_MTU, _LINK_PARENT, _LINK_MASTER, _LINK_INFO = 1, 3, 4, 5, 10, 18
_KIND, _INFO_DATA, _MACVLAN_MODE, _MODE_BRIDGE = 1, 2, 1, 4
_ADDRESS, _LOCAL_ADDRESS = 1, 2
_DESTINATION, _DEVICE, _GATEWAY, _METRIC = 1, 4, 5, 6
_IPV4, _MAIN_TABLE, _BY_KERNEL, _UNICAST = 2, 254, 2, 1


@dataclass(slots=True)
class Device:
    """A network device in the kernel."""

    name: str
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


def read_network(send: Callable[[bytes], object], receive: Callable[[], bytes]) -> KernelNetwork:
    """Ask the kernel through the two functions of a netlink socket. Raises OSError."""

    def dump(kind: int) -> Iterator[tuple[bytes, dict[int, bytes]]]:
        size = _HEADER_BYTES[kind]
        send(_MESSAGE.pack(_MESSAGE.size + size, kind, _DUMP_REQUEST, 0, 0) + bytes(size))
        return ((body[:size], _attributes(body[size:])) for body in _messages(receive))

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
    return KernelNetwork({device.name: device for device in devices.values()}, routes)


def _devices(links: dict[int, tuple[bytes, dict[int, bytes]]]) -> dict[int, Device]:
    names = {index: _text(values[_LINK_NAME]) for index, (_, values) in links.items()}
    devices = {}
    for index, (head, values) in links.items():
        info = _attributes(values.get(_LINK_INFO, b""))
        kind = _text(info.get(_KIND, b""))
        mode = _attributes(info[_INFO_DATA]).get(_MACVLAN_MODE) if kind == "macvlan" else None
        devices[index] = Device(
            name=names[index],
            mac=values.get(_LINK_MAC, b""),
            mtu=_number(values.get(_LINK_MTU)),
            kind=kind,
            is_up=bool(_number(head[8:12]) & 1),
            parent="" if kind == "veth" else names.get(_number(values.get(_LINK_PARENT)), ""),
            master=names.get(_number(values.get(_LINK_MASTER)), ""),
            is_macvlan_bridge=_number(mode) == _MODE_BRIDGE,
        )
    return devices


def _messages(receive: Callable[[], bytes]) -> Iterator[bytes]:
    """Yield the messages of a dump. A kernel that lacks the subject answers with an error, and has none."""
    while True:
        data, at = receive(), 0
        while at < len(data):
            length, kind, *_ = _MESSAGE.unpack_from(data, at)
            if kind in (_DONE, _ERROR):
                return
            yield data[at + _MESSAGE.size : at + length]
            at += length + -length % 4


def _attributes(data: bytes) -> dict[int, bytes]:
    values, at = {}, 0
    while at < len(data):
        length, kind = struct.unpack_from("=HH", data, at)
        values[kind & 0x3FFF] = data[at + 4 : at + length]
        at += length + -length % 4
    return values


def _number(data: bytes | None) -> int:
    return int(struct.unpack("=I", data)[0]) if data else 0


def _text(data: bytes) -> str:
    return data.rstrip(b"\0").decode(errors="replace")
