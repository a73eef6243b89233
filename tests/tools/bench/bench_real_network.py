"""The network of real containers on two nodes, beside the same containers joined by vde_plug.

    iperf3, ping -- eth0 -- Wires -- switchboard -- VXLAN --- loopback --- ... --- eth0
    iperf3, ping -- tap1 -- vde_plug ------------------------ loopback --- ... --- tap2

vde_plug (Debian: vdeplug) does the least that a program can do there: a frame is a datagram. Both have the
socket buffers that a program gets without asking.
"""

from __future__ import annotations

import asyncio
import json
import random
import re
import shutil
import socket
import statistics
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

from shoal.node.chaos.table import FaultTable
from shoal.node.chaos.underlay import FaultyUnderlay
from shoal.node.datapath.counters import Counters
from shoal.node.datapath.segment import Port, Segment
from shoal.node.datapath.switchboard import Switchboard
from shoal.node.datapath.vtep import Vtep
from shoal.node.edge.clock import SystemClock
from shoal.node.edge.sockets import underlay
from shoal.node.edge.veth.wire import Wires
from shoal.node.interfaces import Channel
from shoal.node.model.address import address_mac, format_mac, parse_ipv4
from tests.support.veth import Container, Containers, outer_end

MTU = 1450
ROUNDS = 5
SECONDS = 2
PINGS, INTERVAL_S = 50, 0.02
TARGET_TCP, TARGET_PING = 1.0, 2.5
WAYS = {"nodes": "10.0.1", "vde_plug": "10.0.2"}
PORTS = {Channel.DATA: 47_892, Channel.CABLE: 47_893}
VDE_PORTS = 9001, 9002
BUFFER_BYTES = int(Path("/proc/sys/net/core/rmem_default").read_text())


class Names:
    """Knows no names: no fault is injected here."""

    def node_at(self, underlay_address: str) -> str:
        """See node/chaos/underlay.py."""
        return ""

    def network_of(self, channel: Channel, vni: int) -> str:
        """See node/chaos/underlay.py."""
        return ""


def mac(number: int) -> bytes:
    """The hardware address of a node's container."""
    return address_mac(parse_ipv4(f"{WAYS['nodes']}.{number}"))


async def node(number: int, end: str, index: int, ipv4: socket.socket, arp: socket.socket) -> None:
    """Carry the frames of one container until the end of standard input."""
    other, clock, counters = 3 - number, SystemClock(), Counters()
    underlay.BUFFER_BYTES = BUFFER_BYTES // 2  # the kernel doubles what is asked for
    sockets = underlay.UdpUnderlay(f"127.0.93.{number}", PORTS)
    faults = FaultTable(random.Random(number))
    faulty = FaultyUnderlay(sockets, faults, clock, Names(), counters.count_fault_drop, counters.lose)
    board = Switchboard(faulty.send, counters)
    faulty.listen(lambda channel, source, data: board.receive(channel, source, data, clock.now()))
    vtep = Vtep(4097)
    vtep.add_peer(f"127.0.93.{other}")
    vtep.static[mac(other)] = f"127.0.93.{other}"
    segment = Segment("app", "app", vtep)
    segment.neighbors.set(parse_ipv4(f"{WAYS['nodes']}.{other}"), mac(other))
    board.add_segment(segment)
    wires = Wires(ipv4, arp, clock.now, counters.drop)
    wire = wires.connect(outer_end(end, index, lambda frame, now: board.transmit(port, frame, now)))
    port = Port("container/eth0", mac(number), wire.receive, MTU)
    board.plug(segment, port)
    print("ready", flush=True)
    await asyncio.to_thread(sys.stdin.read)
    print(counters, file=sys.stderr)


def start_node(number: int, containers: Containers, container: Container) -> subprocess.Popen[str]:
    """A process for each node, as in a live cluster."""
    fds = [containers.ipv4.fileno(), containers.arp.fileno()]
    arguments = [str(number), container.end, str(container.number), *map(str, fds)]
    started = subprocess.Popen(
        [sys.executable, "-m", "tests.tools.bench.bench_real_network", *arguments],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
        pass_fds=fds,
    )
    assert started.stdout is not None
    assert started.stdout.readline() == "ready\n"
    return started


def start_plug(containers: Containers, number: int, container: Container) -> subprocess.Popen[str]:
    """Give the container another interface, joined to that of the other by vde_plug."""
    own, other = VDE_PORTS if number == 1 else VDE_PORTS[::-1]
    name = f"tap{number}"
    started = containers.start("vde_plug", f"tap://{name}", f"udp://127.0.0.1:{own}->127.0.0.1:{other}")
    while _run(containers.start("ip", "link", "show", name), check=False) == "":
        assert started.poll() is None, started.communicate()[0]
        time.sleep(0.05)
    _run(containers.start("ip", "link", "set", name, "netns", container.path))
    _run(container.start("ip", "link", "set", name, "mtu", str(MTU), "up"))
    _run(container.start("ip", "address", "add", f"{WAYS['vde_plug']}.{number}/24", "dev", name))
    return started


def _run(program: subprocess.Popen[str], *, check: bool = True) -> str:
    output = program.communicate()[0]
    assert program.returncode == 0 or not check, output
    return output if program.returncode == 0 else ""


def tcp_mbit(one: Container, two: Container, target: str) -> float:
    """Megabits a second that arrive."""
    server = two.start("iperf3", "--server", "--one-off", "--forceflush")
    assert server.stdout is not None
    while "listening" not in server.stdout.readline():
        pass
    report = json.loads(_run(one.start("iperf3", "--json", "--time", str(SECONDS), "--client", target)))
    server.communicate()
    return float(report["end"]["sum_received"]["bits_per_second"]) / 1e6


def ping_ms(one: Container, target: str) -> float:
    """The median of what ping prints."""
    text = _run(one.start("ping", "-n", "-c", str(PINGS), "-i", str(INTERVAL_S), target))
    return statistics.median(float(found) for found in re.findall(r"time=([\d.]+) ms", text))


def rounds(containers: dict[str, list[Container]]) -> tuple[dict[str, float], dict[str, float]]:
    """The median megabits and milliseconds of each way, measured in turns."""
    rates: dict[str, list[float]] = {way: [] for way in WAYS}
    times: dict[str, list[float]] = {way: [] for way in WAYS}
    for _ in range(ROUNDS):
        for way, prefix in WAYS.items():
            one, two = containers[way]
            times[way].append(ping_ms(one, f"{prefix}.2"))
            rates[way].append(tcp_mbit(one, two, f"{prefix}.2"))
    return (
        {way: statistics.median(found) for way, found in rates.items()},
        {way: statistics.median(found) for way, found in times.items()},
    )


def measure() -> dict[str, Any]:
    """See tests/tools/bench/__main__.py."""
    for command, package in {"vde_plug": "vdeplug", "iperf3": "iperf3", "ping": "iputils-ping"}.items():
        assert shutil.which(command), f"{command} is missing: install the package {package}"
    with Containers() as one, Containers() as two, Containers() as peer:
        hosts = [one, two]
        made = [
            host.add(f"{WAYS['nodes']}.{number}/24", format_mac(mac(number)), MTU)
            for number, host in enumerate(hosts, 1)
        ]
        plugged = [peer.add(f"10.0.3.{number}/24", format_mac(mac(number)), MTU) for number in (1, 2)]
        programs = [start_node(number, hosts[number - 1], each) for number, each in enumerate(made, 1)]
        programs += [start_plug(peer, number, each) for number, each in enumerate(plugged, 1)]
        try:
            rates, times = rounds({"nodes": made, "vde_plug": plugged})
        finally:
            for program in programs:
                program.kill()
                program.wait()
    rate, rate_of_peer, ping, ping_of_peer = *rates.values(), *times.values()
    return {
        "title": "Real containers on two nodes (compared with vde_plug)",
        "rows": [
            {
                "what": "TCP, each frame through both switchboards",
                "value": rate,
                "unit": "Mbit/s",
                "target": f"at least {TARGET_TCP:g} x",
                "ok": rate >= TARGET_TCP * rate_of_peer,
                "baseline": rate_of_peer,
                "ratio": rate / rate_of_peer,
            },
            {
                "what": f"ping, every {INTERVAL_S * 1000:g} ms (median)",
                "value": ping,
                "unit": "ms",
                "target": f"at most {TARGET_PING:g} x",
                "ok": ping <= TARGET_PING * ping_of_peer,
                "baseline": ping_of_peer,
                "ratio": ping / ping_of_peer,
            },
        ],
    }


if __name__ == "__main__":
    own, outer, *others = sys.argv[1:]
    given = [socket.socket(fileno=int(each)) for each in others[1:]]
    asyncio.run(node(int(own), outer, int(others[0]), given[0], given[1]))
