"""Super-frames as a kernel hands them over, and the wire frames that scapy makes of the same data."""

import random

from scapy.layers.inet import IP, TCP
from scapy.layers.l2 import Ether

from shoal.node.wire import super_frame
from shoal.node.wire.super_frame import SuperFrame

MSS = 1000
HEADERS = 14 + 20 + 32
ONE, TWO = "02:42:0a:00:01:01", "02:42:0a:00:01:02"


def _frame(payload: bytes, number: int, flags: str, ip: dict) -> bytes:
    fields = {"src": "10.0.1.1", "dst": "10.0.1.2", "flags": "DF", "id": 0xFFFE + number & 0xFFFF, **ip}
    sequence = 0xFFFFFA00 + number * MSS & 0xFFFFFFFF
    options = [("NOP", None), ("NOP", None), ("Timestamp", (1, 2))]
    segment = TCP(sport=5000, dport=80, seq=sequence, ack=7, flags=flags, options=options)
    return bytes(Ether(src=ONE, dst=TWO) / IP(**fields) / segment / payload)


def whole(payload_bytes: int = 9500, mss: int = MSS, **ip) -> SuperFrame:
    """A super-frame whose sequence number and identification wrap around. ``ip`` are fields for scapy."""
    made = super_frame.parse(_frame(random.Random(1).randbytes(payload_bytes), 0, "APFC", ip), mss)
    assert isinstance(made, SuperFrame)
    return made


def on_a_wire(payload_bytes: int = 9500, **ip) -> list[bytes]:
    """The segments of whole()."""
    data, last = random.Random(1).randbytes(payload_bytes), (payload_bytes - 1) // MSS
    segments = []
    for number in range(last + 1):
        flags = "A"
        if number == 0:
            flags += "C"
        if number == last:
            flags += "PF"
        segments.append(_frame(data[number * MSS :][:MSS], number, flags, ip))
    return segments


def flat(frames: list[bytes]) -> list[bytes]:
    """What a wire carries for these frames."""
    return [segment for frame in frames for segment in super_frame.cut(frame)]
