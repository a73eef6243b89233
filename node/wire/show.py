"""Formats frames as text, one line per header. Malformed packets are labelled as such."""

from ..model.address import format_ip, format_ipv4, format_mac
from . import arp, discovery, ethernet, icmp, ip, ipv4, ipv6, llc, tcp, udp, vlan
from .malformed import MalformedPacket

_UNREACHABLE = {
    icmp.NET_UNREACHABLE: "net",
    icmp.HOST_UNREACHABLE: "host",
    icmp.PROTOCOL_UNREACHABLE: "protocol",
    icmp.PORT_UNREACHABLE: "port",
    icmp.ADMINISTRATIVELY_PROHIBITED: "administratively prohibited",
}


def describe_layers(frame: bytes) -> list[str]:
    """Return one description per header of a frame, outermost first."""
    tags, untagged = vlan.split(frame)
    try:
        parsed = ethernet.parse(untagged)
    except MalformedPacket as error:
        return [f"malformed: {error}"]
    if untagged[12:14] in vlan.TYPES:
        return [f"malformed: a tagged frame of {len(frame)} bytes is too short for its tag"]
    shown = [f"{format_mac(parsed.source)} > {format_mac(parsed.destination)}"]
    shown += (f"VLAN {number}" for number in vlan.numbers_of(tags))
    if parsed.ethertype <= llc.LENGTH_MAX:
        return [*shown, llc.describe(parsed.payload)]
    if parsed.ethertype == ethernet.TYPE_ARP:
        return [*shown, _describe_arp(parsed.payload)]
    if parsed.ethertype in (ethernet.TYPE_IPV4, ethernet.TYPE_IPV6):
        return [*shown, *_describe_ip(parsed.payload, is_ipv6=parsed.ethertype == ethernet.TYPE_IPV6)]
    return [*shown, f"type 0x{parsed.ethertype:04x}, {len(parsed.payload)} bytes"]


def _describe_arp(data: bytes) -> str:
    try:
        packet = arp.parse(data)
    except MalformedPacket as error:
        return f"ARP malformed: {error}"
    if packet.operation == arp.REQUEST:
        return f"ARP who has {format_ipv4(packet.target_ip)}? tell {format_ipv4(packet.sender_ip)}"
    return f"ARP {format_ipv4(packet.sender_ip)} is at {format_mac(packet.sender_mac)}"


def _describe_ip(data: bytes, *, is_ipv6: bool) -> list[str]:
    name = "IPv6" if is_ipv6 else "IPv4"
    try:
        packet = ip.parse_ipv6(data) if is_ipv6 else ipv4.parse(data)
    except MalformedPacket as error:
        return [f"{name} malformed: {error}"]
    text = describe_ip_header(packet.source, packet.destination, packet.ttl)
    if packet.dont_fragment and not is_ipv6:
        text += " DF"
    if packet.is_fragment:
        more = "+" if packet.more_fragments else ""
        text += f" fragment {packet.identification}:{len(packet.payload)}@{packet.fragment_offset}{more}"
        if packet.fragment_offset:
            return [text]
    return [text, _describe_payload(packet)]


def describe_ip_header(source: bytes, destination: bytes, ttl: int) -> str:
    """Describe an IP header."""
    name, hops = ("IPv4", "ttl") if len(source) == 4 else ("IPv6", "hlim")
    return f"{name} {format_ip(source)} > {format_ip(destination)} {hops} {ttl}"


def _describe_payload(packet: ipv4.Packet) -> str:
    number = (
        packet.protocol if len(packet.source) == 4 else ipv6.swap_icmp_and_icmpv6_protocol(packet.protocol)
    )
    try:
        if (message := discovery.parse(packet)) is not None:
            return _describe_discovery(message)
        if packet.protocol == ipv4.PROTOCOL_ICMP:
            return _describe_icmp(packet)
        if packet.protocol == ipv4.PROTOCOL_UDP:
            datagram = udp.parse(packet.payload, packet.source, packet.destination)
            return f"UDP {datagram.source_port} > {datagram.destination_port}, {len(datagram.payload)} bytes"
        if packet.protocol == ipv4.PROTOCOL_TCP:
            return _describe_tcp(tcp.parse(packet.payload, packet.source, packet.destination))
    except MalformedPacket as error:
        if packet.is_fragment:
            return f"first part of protocol {number}"
        return f"malformed: {error}"
    return f"protocol {number}, {len(packet.payload)} bytes"


def _describe_tcp(segment: tcp.Segment) -> str:
    text = f"TCP {segment.source_port} > {segment.destination_port} [{tcp.flag_names(segment.flags)}]"
    text += f" seq {segment.sequence}"
    if segment.flags & tcp.ACK:
        text += f" ack {segment.acknowledgment}"
    return f"{text} win {segment.window}, {len(segment.payload)} bytes"


def _describe_discovery(message: discovery.NeighborSolicitation | discovery.NeighborAdvertisement) -> str:
    target = format_ip(message.target)
    if isinstance(message, discovery.NeighborSolicitation):
        return f"neighbour solicitation: who has {target}?"
    return (
        f"neighbour advertisement: {target} is {f'at {format_mac(message.mac)}' if message.mac else 'here'}"
    )


def _describe_icmp(packet: ipv4.Packet) -> str:
    message = icmp.parse(packet.payload, packet.source, packet.destination)
    is_ipv6 = len(packet.source) != 4
    name = "ICMPv6" if is_ipv6 else "ICMP"
    match message:
        case icmp.Echo():
            kind = "request" if message.request else "reply"
            numbers = f"id {message.identifier}, seq {message.sequence}"
            return f"{name} echo {kind}, {numbers}, {len(packet.payload)} bytes"
        case icmp.Error(kind=icmp.TIME_EXCEEDED):
            return f"{name} time exceeded"
        case icmp.Error(code=icmp.FRAGMENTATION_NEEDED) if is_ipv6:
            return f"{name} packet too big, mtu {message.mtu}"
        case icmp.Error(code=icmp.FRAGMENTATION_NEEDED):
            return f"{name} unreachable: fragmentation needed, mtu {message.mtu}"
        case icmp.Error():
            return f"{name} unreachable: {_UNREACHABLE.get(message.code, f'code {message.code}')}"
        case icmp.UnsupportedIcmpMessage() if is_ipv6 and message.kind in discovery.NOT_ANSWERED:
            return f"{name} {discovery.NOT_ANSWERED[message.kind]}"
        case icmp.UnsupportedIcmpMessage():
            return f"{name} type {message.kind} code {message.code}"
