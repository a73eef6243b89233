"""Frames and capture batches between a client and a server, for the tests of paths."""

import struct

from msgspec.structs import replace

from shoal.node.model.address import parse_ip
from shoal.node.model.capture import CapturedFrames, CapturePoint
from shoal.node.wire import ethernet, icmp, ipv4

CLIENT, SERVER = parse_ip("10.0.0.2"), parse_ip("10.0.1.3")


def framed(protocol: int, payload: bytes, *, is_back: bool = False, **header: int) -> bytes:
    ends = (SERVER, CLIENT) if is_back else (CLIENT, SERVER)
    return bytes(12) + ethernet.IPV4 + replace(ipv4.Packet(*ends, protocol, payload), **header).emit()


def echo(*, is_back: bool = False, ttl: int = 64) -> bytes:
    return framed(ipv4.PROTOCOL_ICMP, icmp.Echo(not is_back, 1, 1, b"").emit(), is_back=is_back, ttl=ttl)


def segment(flags: int, data: bytes = b"", *, port: int = 40_000, is_back: bool = False) -> bytes:
    header = struct.pack("!HHIIBB6x", *((80, port) if is_back else (port, 80)), 1, 0, 0x50, flags)
    return framed(ipv4.PROTOCOL_TCP, header + data, is_back=is_back)


def datagram(data: bytes, number: int = 0, *, port: int = 40_000, is_back: bool = False) -> bytes:
    header = struct.pack("!HHH2x", *((53, port) if is_back else (port, 53)), 8 + len(data))
    return framed(ipv4.PROTOCOL_UDP, header + data, is_back=is_back, identification=number)


def seen(frame: bytes, *places: str, network: str = "app") -> CapturedFrames:
    """One frame at places such as "transmit web eth0". A drop has its reason instead of the stage."""
    points = []
    for place in places:
        word, _, interface = place.partition(" ")
        verdict = word if "_" in word else ""
        point = CapturePoint(
            interface=interface,
            stage="drop" if verdict else word,
            verdict=verdict,
            is_outgoing=word in ("transmit", "encapsulate", "underlay_fault"),
            segment=network,
        )
        points.append(point)
    count = len(points)
    return CapturedFrames(
        points=tuple(points),
        where=[*range(count)],
        at=[1.0] * count,
        again=[False] * count,
        frames=[frame] * count,
    )
