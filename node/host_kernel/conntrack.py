"""Keeps a host's NAT table and the kernel's conntrack table in step.

So open connections survive when the kernel begins or stops to forward, `conntrack -L` shows them, and faults
still find the containers behind a translation. Source: linux/netfilter/nfnetlink_conntrack.h.
"""

import struct
from contextlib import suppress

from ..drivers.machine import HostNetworkHardware
from ..stack.translation.capacity import TranslationTableFull
from ..stack.translation.flow import End, Flow
from ..stack.translation.translator import NatFlowEntry
from ..wire import icmp
from ..wire.ipv4 import PROTOCOL_ICMP, PROTOCOL_TCP, PROTOCOL_UDP
from . import netlink_messages as netlink
from .netlink_messages import Attributes, NetlinkSocket, parse_attributes

_NEW, _GET, _DELETE = 0x100, 0x101, 0x102
_HEADER = struct.pack("!BBH", netlink.IPV4, 0, 0)
_ORIGINAL, _REPLY, _STATUS, _PROTOCOL_INFO, _NEW_SOURCE, _TIMEOUT, _NEW_DESTINATION = 1, 2, 3, 4, 6, 7, 13
_ADDRESSES, _PORTS = 1, 2
_PROTOCOL, _SOURCE_PORT, _DESTINATION_PORT, _ICMP_ID, _ICMP_TYPE, _ICMP_CODE = 1, 2, 3, 4, 5, 6
_ANSWERED, _CONFIRMED = 0x2 | 0x4, 0x8
_SYN_SENT, _ESTABLISHED, _TIME_WAIT = 1, 3, 7


class ConntrackMirror:
    """Copies connections between the two tables. ``events`` gets the kernel's new and ended connections."""

    def __init__(self, machine: HostNetworkHardware, link: NetlinkSocket, events: NetlinkSocket) -> None:
        self._link, self._events = link, events
        self._host, self._nat = machine.host, machine.firewall.translator
        self._shared: dict[Flow, NatFlowEntry] = {}
        """The connections that both tables have, by the flow of their first packet."""
        self._is_forwarding = False
        self._ask(_GET, netlink.DUMP, ())  # this raises if the kernel lacks the interface
        self._nat.on_removed, self._nat.on_proxied = self._delete_in_kernel, self._add_in_kernel

    def is_in_kernel(self, row: NatFlowEntry) -> bool:
        """Return whether the kernel translates the connection of an entry."""
        first = row.other if row.is_answer else row
        return first is not None and self._shared.get(first.flow) is first

    def hand_over(self) -> None:
        """Give the kernel the connections that the host forwards. Raises OSError."""
        self.read_events()
        self._is_forwarding, now = True, self._host.clock.now()
        in_kernel = dict(filter(None, map(_parse_connection, self._ask(_GET, netlink.DUMP, ()))))
        rows = {
            row.flow: row
            for row in self._nat.unexpired_connections(now)
            if len(row.client_address) == 4 and not self._is_opened_by_host(row.flow)
        }
        # An entry that is still right stays, because a packet may be on its way through the kernel.
        for first, reply in list(in_kernel.items()):
            answer = rows[first].other if first in rows else None
            if (
                self._is_routed(first, reply)
                and not self._is_opened_by_host(first)
                and (answer is None or answer.flow != reply)
            ):
                self._delete(first)
                del in_kernel[first]
                self.read_events()
        for first, row in rows.items():
            with suppress(FileExistsError):  # a socket of the host has the same ports
                self._ask(_NEW, netlink.CREATE, _describe_connection(row, now, is_new=first not in in_kernel))
                self._shared[first] = row

    def take_back(self) -> None:
        """Let the NAT table alone keep those connections.

        The kernel's entries stay for now: it would answer a packet that is still on its way with a reset.
        """
        self.read_events()
        self._is_forwarding = False
        self._shared = {flow: row for flow, row in self._shared.items() if self._is_opened_by_host(flow)}

    def read_events(self) -> None:
        """Apply the kernel's changes. It reports a connection before the first packet leaves."""
        try:
            for kind, body in netlink.receive_all(self._events):
                self._apply(kind, body)
        except OSError:  # the socket has overflowed
            for body in self._ask(_GET, netlink.DUMP, ()):
                self._apply(_NEW, body)

    def _apply(self, kind: int, body: bytes) -> None:
        if (connection := _parse_connection(body)) is None:
            return
        first, reply = connection
        if not (self._is_forwarding or self._is_opened_by_host(first)):
            return
        if kind == _DELETE:
            if (row := self._shared.pop(first, None)) is not None:
                self._nat.remove_connection(row)
        elif first not in self._shared and self._is_routed(first, reply):
            with suppress(TranslationTableFull):  # the kernel still translates it
                self._shared[first] = self._nat.adopt_connection(first, reply, self._host.clock.now())
                self._nat.record_rewrite(
                    self._shared[first], is_local=self._is_opened_by_host(first), is_new=True
                )

    def _is_opened_by_host(self, first: Flow) -> bool:
        return self._host.stack.own.is_local(first.source[0])

    def _is_routed(self, flow: Flow, reply: Flow) -> bool:
        """Return whether a connection is translated, or goes from one interface to another."""
        if reply != flow.reversed:
            return True
        stack, addresses = self._host.stack, (flow.source[0], flow.destination[0])
        if any(stack.own.is_local(address) or stack.own.is_group(address) for address in addresses):
            return False
        return len({route.interface for route in map(stack.routes.find_route, addresses) if route}) > 1

    def _add_in_kernel(self, row: NatFlowEntry) -> None:
        """Give the kernel a connection of the real machine, which Docker's rules would not masquerade."""
        if self._is_forwarding:
            self._delete(row.flow)
            self.read_events()
            with suppress(FileExistsError):  # a socket of the host has the same ports
                described = _describe_connection(row, self._host.clock.now(), is_new=True)
                self._ask(_NEW, netlink.CREATE, described)
                self._shared[row.flow] = row

    def _delete_in_kernel(self, row: NatFlowEntry) -> None:
        if self._shared.get(row.flow) is row:
            del self._shared[row.flow]
            self._delete(row.flow)

    def _delete(self, flow: Flow) -> None:
        with suppress(FileNotFoundError):  # it has expired
            self._ask(_DELETE, 0, [(_ORIGINAL, _describe_flow(flow, icmp.ECHO_REQUEST))])

    def _ask(self, kind: int, flags: int, attributes: Attributes) -> list[bytes]:
        return netlink.ask(self._link, netlink.message(kind, flags, _HEADER, attributes))

    def close(self) -> None:
        """Stop telling the kernel of changes."""
        self._shared.clear()
        self._is_forwarding = False


def _describe_connection(row: NatFlowEntry, now: float, *, is_new: bool) -> Attributes:
    is_answered = row.other is not None and row.other.has_packets
    attributes: list[tuple[int, int | Attributes]] = [
        (_ORIGINAL, _describe_flow(row.flow, icmp.ECHO_REQUEST)),
        (_REPLY, _describe_flow(row.flow.reversed, icmp.ECHO_REPLY)),  # the kernel applies the NAT to it
        (_TIMEOUT, int(row.expiry - now) + 1),
    ]
    if is_answered:
        attributes.append((_STATUS, _CONFIRMED | _ANSWERED))
    for kind, end in (_NEW_SOURCE, row.source), (_NEW_DESTINATION, row.destination):
        if end is not None and is_new:
            attributes.append((kind, [(1, end[0]), (2, end[0]), (3, [(1, _port(end)), (2, _port(end))])]))
    if row.flow.protocol == PROTOCOL_TCP:
        state = _ESTABLISHED if is_answered else _SYN_SENT
        attributes.append((_PROTOCOL_INFO, [(1, [(1, bytes([_TIME_WAIT if row.is_ending else state]))])]))
    return attributes


def _describe_flow(flow: Flow, icmp_type: int) -> Attributes:
    ports = [(_SOURCE_PORT, _port(flow.source)), (_DESTINATION_PORT, _port(flow.destination))]
    if flow.protocol == PROTOCOL_ICMP:
        ports = [(_ICMP_ID, _port(flow.source)), (_ICMP_TYPE, bytes([icmp_type])), (_ICMP_CODE, b"\0")]
    addresses = [(1, flow.source[0]), (2, flow.destination[0])]
    return [(_ADDRESSES, addresses), (_PORTS, [(_PROTOCOL, bytes([flow.protocol])), *ports])]


def _port(end: End) -> bytes:
    return end[1].to_bytes(2, "big")


def _parse_connection(body: bytes) -> tuple[Flow, Flow] | None:
    """Return the flows of the first packet and of the reply; None if the NAT table has no such kind."""
    if body[0] != netlink.IPV4:
        return None
    values = parse_attributes(body[len(_HEADER) :])
    first, reply = _parse_flow(values[_ORIGINAL]), _parse_flow(values[_REPLY])
    return (first, reply) if first and reply else None


def _parse_flow(data: bytes) -> Flow | None:
    parts = parse_attributes(data)
    addresses, ports = parse_attributes(parts[_ADDRESSES]), parse_attributes(parts[_PORTS])
    protocol = ports[_PROTOCOL][0]
    if protocol not in (PROTOCOL_ICMP, PROTOCOL_TCP, PROTOCOL_UDP):
        return None
    kinds = (_ICMP_ID, _ICMP_ID) if protocol == PROTOCOL_ICMP else (_SOURCE_PORT, _DESTINATION_PORT)
    source, destination = (int.from_bytes(ports[kind], "big") for kind in kinds)
    return Flow(protocol, (addresses[1], source), (addresses[2], destination))
