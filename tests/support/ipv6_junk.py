"""Damaged IPv6 frames, and everything that reads frames. Tests and fuzzers feed the first to the second."""

import random
from contextlib import suppress

from scapy.layers import inet6
from scapy.layers.inet import TCP, UDP
from scapy.layers.inet6 import IPv6
from scapy.layers.l2 import Ether
from scapy.packet import Raw

from shoal.node.chaos.frame_attributes import read_addresses_and_ports
from shoal.node.chaos.refusals import refusal
from shoal.node.datapath.counters import Counters
from shoal.node.datapath.drops import DropReason
from shoal.node.datapath.vtep import flow_hash
from shoal.node.model.address import parse_ip, parse_mac
from shoal.node.observe.capture_expression import summarize_frame
from shoal.node.stack.stack import IpStack
from shoal.node.stack.translation.translator import NatTable
from shoal.node.stack.udptable import UdpBinding
from shoal.node.wire import discovery, ip, ipv6, show, super_frame
from shoal.node.wire.checksum import checksum
from shoal.node.wire.malformed import MalformedPacket

MAC, OWN, NEAR, OUTSIDE, FAR = "02:00:00:00:00:01", "fd00::1", "fd00::2", "fd01::1", "fd01::9"
_OPTIONS = inet6.IPv6ExtHdrHopByHop(options=[inet6.RouterAlert()])
_LAYERS = [
    inet6.ICMPv6EchoRequest(id=7, data=bytes(1400)),
    UDP(sport=7, dport=53) / Raw(bytes(20)),
    TCP(dport=80, flags="S", options=[("MSS", 1440)]),
    TCP(dport=81, flags="PA") / Raw(bytes(40)),
    inet6.IPv6ExtHdrFragment(m=1, id=1) / UDP() / Raw(bytes(1400)),
    inet6.IPv6ExtHdrFragment(nh=17, offset=176, id=1) / Raw(bytes(20)),
    _OPTIONS / inet6.IPv6ExtHdrFragment(m=1) / UDP(),
    _OPTIONS / inet6.ICMPv6MLReport2(),
    inet6.ICMPv6PacketTooBig(mtu=1300) / IPv6(src=OWN, dst=NEAR) / TCP(),
    inet6.ICMPv6DestUnreach(code=4) / IPv6(src=FAR, dst=NEAR) / UDP(sport=53, dport=7),
    inet6.ICMPv6TimeExceeded() / IPv6(src=OWN, dst=NEAR) / _OPTIONS / inet6.ICMPv6EchoRequest(),
    inet6.ICMPv6ND_NS(tgt=OWN) / inet6.ICMPv6NDOptSrcLLAddr(lladdr="02:00:00:00:00:02"),
    inet6.ICMPv6ND_NA(tgt=NEAR, S=1) / inet6.ICMPv6NDOptDstLLAddr(lladdr="02:00:00:00:00:02"),
]
FRAMES = [
    bytes(Ether(src="02:00:00:00:00:02", dst=MAC) / IPv6(src=source, dst=to, hlim=255) / layer)
    for layer in _LAYERS
    for source, to in ((NEAR, OWN), (NEAR, FAR), ("fe80::2", "ff02::1"))
]


def mutated(frame: bytes, rng: random.Random) -> bytes:
    """Change a few bytes of the headers, and perhaps cut the frame off."""
    data = bytearray(frame)
    for _ in range(rng.randrange(4)):
        at = rng.randrange(14, min(len(data), 120))
        data[at] = rng.choice((0, 1, 44, 58, 255, data[at] ^ 1 << rng.randrange(8), rng.randrange(256)))
    if rng.random() < 0.2:
        del data[rng.randrange(len(data)) :]
        if len(data) >= 54 and rng.random() < 0.7:
            data[18:20] = (len(data) - 54).to_bytes(2, "big")
    return bytes(data)


def with_right_checksum(frame: bytes) -> bytes:
    """Junk that a checksum stops tells little of what comes after it."""
    packet = ip.parse_frame(frame)
    at = None if packet is None else {1: 2, 6: 16, 17: 6}.get(packet.protocol)
    if packet is None or at is None or len(packet.payload) < at + 2 or len(packet.source) != 16:
        return frame
    data = packet.payload
    pseudo = (
        packet.source
        + packet.destination
        + (len(data) << 16 | ipv6.swap_icmp_and_icmpv6_protocol(packet.protocol)).to_bytes(4)
    )
    total = checksum(pseudo + data[:at] + data[at + 2 :]).to_bytes(2, "big")
    place = 14 + ipv6.read(frame[14:])[1] + at
    return frame[:place] + total + frame[place + 2 :]


class Target:
    """A host that serves, forwards and masquerades, and the other readers of frames."""

    def __init__(self) -> None:
        self.counters, self.malformed, self._now = Counters(), 0, 0.0
        stack = self._stack = IpStack(random.Random(1), self.counters)
        for name, address, mtu in (("eth0", OWN, 1500), ("eth1", OUTSIDE, 1280)):
            stack.add_interface(name, parse_mac(MAC), mtu, self._sent).add_address(f"{address}/64")
        stack.forwarding = True
        stack.rules.translator = NatTable(lambda *_: None, lambda _: False)
        stack.rules.snat_address = lambda _: parse_ip(OUTSIDE)
        stack.udp.bind(UdpBinding(lambda: None), (b"", 53))
        stack.tcp.listen((b"", 80), 5, lambda: None)

    def _sent(self, frame: bytes, now: float) -> None:
        assert ip.parse_frame(frame) is not None, "what the stack sends is well-formed"

    def feed(self, junk: bytes) -> None:
        """Raises AssertionError if a malformed packet is not counted once; nothing else may be raised."""
        for frame in (junk, with_right_checksum(junk)):
            for read in (
                show.describe_layers,
                summarize_frame,
                read_addresses_and_ports,
                refusal,
                flow_hash,
                discovery.is_unsolicited_discovery_frame,
            ):
                read(frame)
            with suppress(MalformedPacket):
                super_frame.cut(super_frame.parse(frame, 500))
            before = self.counters.total_dropped(DropReason.MALFORMED_PACKET)
            self._stack.receive_frame("eth0", frame, self._now)
            if frame[:6] == parse_mac(MAC) and frame[12:14] == b"\x86\xdd" and ip.parse_frame(frame) is None:
                assert self.counters.total_dropped(DropReason.MALFORMED_PACKET) == before + 1
                self.malformed += 1
        self._now += 0.05
        self._stack.run_due_timers(self._now)
