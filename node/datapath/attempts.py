"""Picks out the frames with which a sandbox tries to reach another: those that open a flow, and ARP or ND.

Sent frames are seen before any fault applies. Received frames only serve to recognise the replies to them.
"""

from collections.abc import Callable, Hashable

from ..model.contact_events import PROBE_BYTES
from ..wire import discovery, ethernet, ip, ipv4, tcp
from .segment import Port

RECENT_MAX = 16_384
"""The size limit of each cache. A full cache forgets its older half."""

_TCP, _UDP, _ICMP = ipv4.PROTOCOL_TCP, ipv4.PROTOCOL_UDP, ipv4.PROTOCOL_ICMP
_SYN, _SYN_ACK = tcp.SYN, tcp.SYN | tcp.ACK
_PLAIN_IPV4 = 0x45
"""The first byte of an IPv4 header without options. No ARP or IPv6 packet begins with it."""
_ECHO_REQUESTS = {4: b"\x08", 16: b"\x80"}
"""The ICMP type, by the length of the addresses."""
_ARP_REQUEST = b"\x00\x01"
_HEADERS_BYTES = 42
"""The length of a frame with ARP, or with IPv4 and an empty UDP or ICMP message."""


def is_probe(frame: bytes) -> bool:
    """Return whether a frame is one of Shoal's own pings, or the reply to one."""
    return len(frame) == _HEADERS_BYTES + PROBE_BYTES and frame[14] == _PLAIN_IPV4 and frame[23] == _ICMP


class AttemptDetector:
    """Watches the frames at a switchboard's ports.

    ``on_opened`` gets the port, the frame and its IP header. ``on_sought`` gets the port, the address of the
    neighbour, and whether it has answered. Both may be called repeatedly for the same attempt.
    """

    def __init__(
        self,
        on_opened: Callable[[Port, bytes, ip.IpHeaderFields], None],
        on_sought: Callable[[Port, bytes, bool], None],
    ) -> None:
        self._on_opened, self._on_sought = on_opened, on_sought
        self._handled: dict[Hashable, None] = {}
        """The UDP and ICMP flows of IPv4 whose frames need not be parsed again."""
        self._incoming_flows: dict[Hashable, None] = {}
        self._callers: dict[Hashable, None] = {}
        """Each port's name, with each address that has called it."""

    def forget_handled_flows(self) -> None:
        """Look at running flows again, because their addresses may have new holders."""
        self._handled.clear()

    def observe(self, port: Port, frame: bytes, is_outgoing: bool) -> None:
        """Look at a frame that the sandbox behind ``port`` sends or receives."""
        if len(frame) < _HEADERS_BYTES:
            return
        if frame[14] == _PLAIN_IPV4:  # nearly all frames return here
            if frame[23] == _TCP:
                if len(frame) < 48 or frame[47] & _SYN_ACK != _SYN:
                    return
            else:
                # The addresses are followed by the ports of UDP, or by the type of ICMP.
                flow = port.name, frame[26:38] if frame[23] == _UDP else frame[26:35]
                if flow in self._handled or is_probe(frame):
                    return
                _remember(self._handled, flow)
        elif frame[12:14] == ethernet.ARP:
            is_request = frame[20:22] == _ARP_REQUEST
            self._observe_discovery(port, frame, (frame[28:32], frame[38:42]), is_request, is_outgoing)
            return
        elif frame[20] == _TCP and len(frame) > 67 and frame[67] & _SYN_ACK != _SYN and frame[14] >> 4 == 6:
            return
        if (head := ip.peek_ip_header_in_frame(frame)) is not None and head.is_first:
            self._observe_packet(port, frame, head, is_outgoing)

    def _observe_packet(self, port: Port, frame: bytes, head: ip.IpHeaderFields, is_outgoing: bool) -> None:
        begin = ethernet.HEADER_BYTES + head.payload_at
        inner = frame[begin : begin + 14]
        if head.protocol == _TCP:
            opens = len(inner) == 14 and inner[13] & _SYN_ACK == _SYN
        elif head.protocol == _UDP and head.ports is not None:
            opens = self._may_open_udp_flow(port, head, head.ports, is_outgoing)
        elif discovery.is_ipv6_discovery_frame(frame):
            is_request = inner[0] == discovery.SOLICITATION
            self._observe_discovery(port, frame, discovery.sender_and_target(frame), is_request, is_outgoing)
            return
        else:
            opens = head.protocol == _ICMP and inner[:1] == _ECHO_REQUESTS[len(head.source)]
        if opens and is_outgoing:
            self._on_opened(port, frame, head)
        elif opens:
            _remember(self._callers, (port.name, head.source))

    def _may_open_udp_flow(
        self, port: Port, head: ip.IpHeaderFields, ports: tuple[int, int], is_outgoing: bool
    ) -> bool:
        source, destination = ports
        if not is_outgoing:
            _remember(self._incoming_flows, (port.name, destination, head.source, source))
            return True
        # Peers that use one port for everything have a single flow, in which both sides call.
        is_between_peers = source == destination
        return (
            is_between_peers or (port.name, source, head.destination, destination) not in self._incoming_flows
        )

    def _observe_discovery(
        self, port: Port, frame: bytes, addresses: tuple[bytes, bytes], is_request: bool, is_outgoing: bool
    ) -> None:
        sender, target = addresses
        if sender == target or not any(sender):
            return  # an announcement, or a check for a duplicate address
        if not is_outgoing and not is_request and not frame[0] & 1:
            self._on_sought(port, sender, True)
        # A unicast request only refreshes the cache, and a server seeks its callers in order to reply.
        elif is_outgoing and is_request and frame[0] & 1 and (port.name, target) not in self._callers:
            self._on_sought(port, target, False)


def _remember(cache: dict[Hashable, None], key: Hashable) -> None:
    cache.pop(key, None)
    if len(cache) >= RECENT_MAX:
        for old in list(cache)[: RECENT_MAX // 2]:
            del cache[old]
    cache[key] = None
