"""Prints how many frames two switchboards pass in a CPU second, by their size. Both versions run it."""

import json
import time

from shoal.node.datapath.counters import Counters
from shoal.node.datapath.encryption import Encryption
from shoal.node.datapath.segment import Port, Segment
from shoal.node.datapath.switchboard import Switchboard
from shoal.node.datapath.vtep import Vtep
from shoal.node.wire import ethernet, icmp, ipv4

FRAMES = 50_000
ONE, TWO = b"\x02\x42\x0a\0\1\2", b"\x02\x42\x0a\0\1\3"


def per_second(size: int) -> float:
    """Send pings from a port on one node to a port on another."""
    receiver = Switchboard(lambda *_: True, Counters(), Encryption("127.0.0.3"))

    def carry(channel, _destination, _flow, datagram):
        receiver.receive(channel, "127.0.0.2", datagram, 0.0)
        return True

    sender, ports = Switchboard(carry, Counters(), Encryption("127.0.0.2")), []
    for board, mac in (sender, ONE), (receiver, TWO):
        segment = Segment("app", "app", Vtep(4097))
        segment.vtep.static[TWO] = "127.0.0.3"
        board.add_segment(segment)
        ports.append(Port("eth0", mac, lambda *_: None, 1450))
        board.plug(segment, ports[-1])
    packet = ipv4.Packet(b"\x0a\0\1\2", b"\x0a\0\1\3", 1, icmp.Echo(True, 1, 1, bytes(size - 42)).emit())
    frame = ethernet.emit(TWO, ONE, ethernet.TYPE_IPV4, packet.emit())
    begun = time.process_time()
    for _ in range(FRAMES):
        sender.transmit(ports[0], frame, 0.0)
    took = time.process_time() - begun
    assert receiver.counters.delivered == FRAMES, "a frame was lost"
    return FRAMES / took


if __name__ == "__main__":
    print(json.dumps({size: per_second(size) for size in (98, 1464)}))
