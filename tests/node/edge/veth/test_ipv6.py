"""The kernel's IPv6 in a container talks to the stack, through the packet sockets."""

import asyncio
import random
import sys
import time
from functools import partial

import pytest

from shoal.node.datapath.counters import Counters
from shoal.node.edge.clock import SystemClock
from shoal.node.edge.veth.wire import VethFrameRelay
from shoal.node.stack.sandbox import Sandbox
from shoal.node.wire.super_frame import SuperFrame
from tests.node.edge.veth.test_wire import output
from tests.node.programs.containers import read_all
from tests.support.veth import Containers, outer_end

ADDRESS = "echo 0 >/proc/sys/net/ipv6/conf/eth0/disable_ipv6 && ip address add fd00::2/64 dev eth0 nodad"
CLIENT = """
import socket
with socket.socket(socket.AF_INET6, socket.SOCK_DGRAM) as udp:
    udp.settimeout(30)
    udp.connect(("fd00::1", 7))
    udp.send(bytes(range(250)) * 20)
    print(udp.recv(9000) == bytes(range(250)) * 20)
    udp.connect(("fd00::1", 9))
    udp.send(b"anybody?")
    try:
        udp.recv(1)
    except ConnectionRefusedError:
        print("refused")
with socket.create_connection(("fd00::1", 80)) as tcp:
    tcp.sendall(bytes(range(250)) * 4000)
    tcp.shutdown(socket.SHUT_WR)
    print(tcp.makefile("rb").read() == bytes(range(250)) * 4000)
"""


@pytest.mark.parametrize("has_rings", [True, False])
@pytest.mark.long
async def test_discovery_fragments_errors_and_super_frames(namespaces, has_rings):
    """Without rings is how a container is heard that has turned IPv6 on by itself."""
    counters, kinds = Counters(), set()

    def carry(way, deliver, frame, now):
        kinds.add((way, type(frame)))
        deliver(frame, now)

    with Containers() as containers:
        real = containers.add("10.0.1.2/24", "02:42:0a:00:01:02")
        wires = VethFrameRelay(containers.sockets, time.monotonic, counters.record_drop)
        host = Sandbox("host", SystemClock(), random.Random(1), counters)
        host.stack.tcp.sends_super_frames = True
        end = outer_end(real.end, real.number, partial(carry, "from", host.frame_receiver_for("eth0")))
        wire_out = partial(carry, "to", lambda frame, now: wire.send_to_container(frame, now))
        own = host.add_interface("eth0", "02:42:0a:00:01:01", 1450, wire_out, "fd00::1/64")
        end.interface.link_local = own.link_local if has_rings else None
        wire = wires.start_relaying(end)
        udp, listener = host.udp_socket(), host.listen_tcp("::", 80)
        udp.bind("::", 7)

        async def serve():
            udp.send(*await udp.receive())
            stream = await listener.accept()
            await stream.write(await read_all(stream))
            stream.finish()

        serving = asyncio.ensure_future(serve())
        try:
            assert await output(real, "sh", "-c", ADDRESS) == ""
            assert await output(real, sys.executable, "-c", CLIENT) == "True\nrefused\nTrue\n"
        finally:
            serving.cancel()
            host.close()
            wires.close()
    assert kinds >= {("from", SuperFrame), ("to", SuperFrame)}
    assert {name.value for _, name in counters.drops} - {"interface_overrun", "no_connection"} == {
        "no_listener"
    }
