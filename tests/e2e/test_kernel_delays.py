"""Delays and bandwidths keep packets in the kernel, and what programs measure agrees with Shoal's counts.

A busy machine only makes packets later, so times have lower bounds only.
"""

import signal
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import NamedTuple

import pytest

from shoal.node.edge.fast_path.delays.queues import BUFFER_BYTES
from tests.e2e.delay_cluster import MESSAGES, OVERLAY, Arrival, delay_cluster
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]

DELAY_S = 0.004
DELAYS = {
    # the route: the scope of a delay that its packets meet once in each direction; "" for the link
    "overlay": "--on node-1",
    "encrypted": "--on node-2",
    "bridge": "--container near",
    "bridge-ipv6": "--container client",
    "service": "--on node-1",
    "published": "--on node-2",
    "mesh": "--container served",
    "shell": "--on node-2",
    "shell-mesh": "--on node-2",
    "link": "",
    "link-published": "",
    "link-shell": "",
}
OUTGOING = "--on node-1 --direction outgoing --plane data"
SIZE, IP_BYTES, WIRE_BYTES = 1000, 1028, 1078
"""A datagram's payload, with UDP and IPv4, and with an overlay's headers too."""
STRAY = 6
"""Both ends probe their neighbors. The probes and their answers meet the same faults and links."""


@pytest.fixture(scope="module")
def up(lab_home, docker_cli):
    with delay_cluster("kernel-delays", docker_cli) as cluster:
        yield cluster


def delay_on(up, route):
    if scope := DELAYS[route]:
        return up.faults(f"delay {1000 * DELAY_S:g}ms {scope}")
    return up.links(delay_s=DELAY_S)


def headers_at_both_ends(up, route):
    """Lead a connection into the kernel, and return the addresses and TTLs that its containers see."""
    client, server = (up.probes[name] for name in up.routes[route][:2])
    ends = [server] if client is up.probes["shell"] else [client, server]
    up.wait_until_in_kernel(lambda: client.chat(route, MESSAGES, 10))
    for end in ends:
        end.begin_sniffing()
    client.chat(route, 3, 10)
    return [end.end_sniffing() for end in ends]


@pytest.mark.parametrize("route", DELAYS)
def test_a_delay_is_never_short_and_leaves_frames_in_the_kernel_and_unchanged(up, route):
    with up.connection(route) as client:
        undisturbed = headers_at_both_ends(up, route)
        assert all(undisturbed)
        with delay_on(up, route):
            assert client.chat(route, 3, 10) >= 2 * DELAY_S, "from the first packet on"
            assert headers_at_both_ends(up, route) == undisturbed
            assert client.chat(route, MESSAGES, 10) >= 2 * DELAY_S
            assert client.chat(route, 3, 30_000) >= 2 * DELAY_S, "for super-frames"
        wait_until(lambda: client.chat(route, MESSAGES, 10) < 2 * DELAY_S, why="the delay does not end")


# -- no datagram is lost uncounted ----------------------------------------------------------------


class Outcome(NamedTuple):
    arrivals: list[Arrival]
    arrived: int
    """With those for which the receiver's socket had no room."""
    drops: Counter[str]


class Stream:
    """Numbered datagrams that the kernel carries from the container "client" to another."""

    def __init__(self, up, receiver="server", address=""):
        self._up, self._receiver, self._address = up, receiver, address or OVERLAY[receiver]
        self._number, self.sent = next(up.streams), 0
        up.lead_datagrams_into_kernel("client", self._address)
        self._wait_until_way_is_empty()
        self._drops, self._switched = up.drops(), up.switched_frames()
        _, self._overflow = up.received(receiver, self._number)

    def _wait_until_way_is_empty(self):
        last = next(self._up.streams)

        def has_arrived():
            self._up.probes["client"].send(self._address, last, 1, 20, 0)
            wait_s = time.monotonic() + 2
            while not (arrivals := self._up.received(self._receiver, last)[0]) and time.monotonic() < wait_s:
                time.sleep(0.01)
            return bool(arrivals)

        wait_until(has_arrived)

    def send(self, count, gap_s=0.0, size=SIZE):
        self._up.probes["client"].send(self._address, self._number, count, size, gap_s)
        self.sent += count

    def _look(self):
        arrivals, overflow = self._up.received(self._receiver, self._number)
        return Outcome(arrivals, len(arrivals) + overflow - self._overflow, self._up.drops() - self._drops)

    def finish(self):
        """Wait until each datagram has arrived or is counted as dropped, and check their order."""
        seen = []

        def is_complete():
            seen[:] = [self._look()]
            return seen[0].arrived + seen[0].drops.total() >= self.sent

        try:
            wait_until(is_complete)
        except AssertionError:
            pytest.fail(f"of {self.sent} datagrams, {seen[0].arrived} arrived; the drops: {seen[0].drops}")
        outcome = self._look()
        assert outcome.arrived + outcome.drops.total() <= self.sent + STRAY, outcome[1:]
        times = [arrival.sent_at for arrival in outcome.arrivals]
        assert times == sorted(set(times)), "datagrams have overtaken others, or have come twice"
        assert self._up.switched_frames() - self._switched < self.sent / 10 + 50
        return outcome


def is_about(counted, truth, unit=1):
    return truth * unit <= counted <= (truth + STRAY) * unit


@contextmanager
def growth_of(read):
    """Yield a Counter that gets the growth of some counts at the end of the block."""
    before, growth = read(), Counter()
    yield growth
    growth.update(read() - before)


@pytest.mark.parametrize(
    ("route", "scope", "reason"),
    [("overlay", OUTGOING, "underlay_fault"), ("bridge-ipv6", "--container near", "container_fault")],
    ids=["hosts", "container"],
)
def test_each_datagram_arrives_in_order_or_is_a_counted_hit(up, route, scope, reason):
    faults = f"delay 20ms {scope}", f"loss 10% {scope}", f"bandwidth 4mbit {scope}"
    with up.faults(*faults):
        stream = Stream(up, up.routes[route].server, up.routes[route].address)
        with growth_of(up.hits) as hits:
            for _ in range(5):
                stream.send(400)  # each burst fills the queue
                time.sleep(0.05)
            outcome = stream.finish()
    assert outcome.drops.keys() <= {reason, "delay_line_full"}
    assert min(arrival.at - arrival.sent_at for arrival in outcome.arrivals) >= 0.02
    assert 130 < hits["Loss"] < 270
    assert outcome.drops[reason] > hits["Loss"] + 100, "the queue was full"
    assert is_about(hits["Delay"], outcome.arrived), "a lost packet is not delayed"
    assert is_about(hits["Bandwidth"] + hits["Loss"], stream.sent - outcome.drops["delay_line_full"])


def test_a_link_counts_its_packets_bytes_and_drops(up):
    with up.links(delay_s=0.02, loss=0.1, bits_per_s=4e6):
        stream = Stream(up, "abroad")
        with growth_of(up.link_traffic) as traffic:
            for _ in range(5):
                stream.send(400)
            outcome = stream.finish()
    assert 130 < outcome.drops["link_loss"] < 270
    assert outcome.drops["link_queue_full"] > 100
    assert is_about(traffic["drops"], outcome.drops["link_loss"] + outcome.drops["link_queue_full"])
    assert is_about(traffic["packets"], outcome.arrived)
    assert is_about(traffic["bytes"], outcome.arrived, WIRE_BYTES)


def test_no_datagram_is_lost_while_other_containers_come_and_go(up):
    def come_and_go():
        for host in (1, 2):
            ping = "ping", "-c", "5", "-i", "0.05", "near" if host == 2 else "server"
            up.docker(host, "run", "--rm", "--network", "app", "alpine", *ping)

    with up.faults(f"delay 200ms {OUTGOING}"), ThreadPoolExecutor(1) as pool:
        stream, others = Stream(up), pool.submit(come_and_go)
        while not others.done():
            stream.send(50, 0.004, size=20)
        others.result()
        wait_until(lambda: stream.finish().arrived == stream.sent)


def test_a_burst_that_overflows_the_delay_line_is_counted(up):
    buffer_bytes = 2 * min(BUFFER_BYTES, int(Path("/proc/sys/net/core/rmem_max").read_text()))
    with up.faults(f"delay 20ms {OUTGOING}"):
        stream = Stream(up)
        with up.stalled_delay_line():
            stream.send(buffer_bytes // 400, size=20)  # a message takes more room than that
        outcome = stream.finish()
    assert outcome.drops.keys() == {"delay_line_full"}
    assert outcome.arrived + outcome.drops.total() == stream.sent


def test_frames_that_wait_for_a_removed_receiver_are_counted(up):
    with up.faults(f"delay 500ms {OUTGOING}"):
        up.docker(2, "network", "disconnect", "app", "server")
        up.docker(2, "network", "connect", f"--ip={OVERLAY['server']}", "app", "server")
        stream = Stream(up)
        try:
            with up.stalled_delay_line():  # on a busy machine, the delay could end before the removal
                stream.send(100)
                up.docker(2, "network", "disconnect", "app", "server")
                time.sleep(0.5)
            outcome = stream.finish()
        finally:
            up.docker(2, "network", "connect", f"--ip={OVERLAY['server']}", "app", "server")
    assert (outcome.arrived, outcome.drops["port_down"]) == (0, 100)


# -- the other figures ----------------------------------------------------------------------------


def test_the_lateness_is_what_the_receiver_measures(up):
    count, delay_s, stall_s = 100, 0.02, 0.5
    with up.faults(f"delay 20ms {OUTGOING}"):
        stream = Stream(up)
        with growth_of(up.metrics) as metrics:
            with up.stalled_delay_line():
                stream.send(count, size=20)
                time.sleep(stall_s)
            late_s = sum(arrival.at - arrival.sent_at - delay_s for arrival in stream.finish().arrivals)
            time.sleep(0.1)
    assert is_about(metrics["lateness_seconds_count"], count)
    assert count * (stall_s - delay_s) <= metrics["lateness_seconds_sum"] <= 1.2 * late_s


def test_the_page_counts_delayed_and_dropped_datagrams_once(up):
    wait_until(lambda: not up.flows()["partial"])
    with up.faults(f"delay 20ms {OUTGOING}", f"bandwidth 4mbit {OUTGOING}"):
        stream, before = Stream(up), settled_flows(up)
        stream.send(400)
        outcome = stream.finish()
        flows = settled_flows(up) - before
    assert flows["pair", "client", "server", "bytes"] == outcome.arrived * IP_BYTES
    assert flows["pair", "client", "server", "drops"] == outcome.drops["underlay_fault"] > 0


@pytest.mark.parametrize("route", ["service", "published", "shell-mesh"])
def test_the_page_counts_delayed_connections_once(up, route):
    wait_until(lambda: not up.flows()["partial"])
    port = str(up.routes[route].port)
    kind, *ends = ("pair", "client", "served") if route == "service" else ("port", "", port)
    with up.connection(route) as client, delay_on(up, route):
        up.wait_until_in_kernel(lambda: up.flows() and client.chat(route, MESSAGES, 10))
        before = settled_flows(up)
        client.chat(route, MESSAGES, SIZE)
        flows = settled_flows(up) - before
    for source, destination in (ends, ends[::-1]):
        assert MESSAGES * SIZE < flows[kind, source, destination, "bytes"] < 1.2 * MESSAGES * SIZE, flows


def settled_flows(up):
    """Return the flows once they stand still. A host asks the kernel for them about once a second."""
    readings = []
    while len(readings) < 4 or readings[-1] != readings[-4] or readings[-1]["partial"]:
        readings.append(up.flows())
        time.sleep(0.7)
    return readings[-1]


@pytest.mark.parametrize("receiver", ["server", "abroad"], ids=["fault", "link"])
def test_flows_in_the_kernel_and_in_the_switchboard_share_a_bandwidth(up, receiver):
    bits_per_s, count, address = 2e6, 300, OVERLAY[receiver]
    streams = {sender: next(up.streams) for sender in ("client", "other")}
    with ExitStack() as stack:
        stack.enter_context(up.faults("delay 1ms --jitter 0.1ms --container other"))
        if receiver == "server":
            stack.enter_context(up.faults(f"bandwidth 2mbit {OUTGOING}"))
        else:
            stack.enter_context(up.links(bits_per_s=bits_per_s))
        up.lead_datagrams_into_kernel("client", address)
        switched, drops = up.switched_frames(), up.drops()

        def send(sender):  # each of them alone nearly fills the bandwidth
            up.probes[sender].send(address, streams[sender], count, SIZE, 8 * WIRE_BYTES / bits_per_s)

        def arrivals():
            return [arrival for stream in streams.values() for arrival in up.received(receiver, stream)[0]]

        with ThreadPoolExecutor(2) as pool:
            list(pool.map(send, streams))
        wait_until(lambda: len(arrivals()) + (up.drops() - drops).total() >= 2 * count)
        assert count <= up.switched_frames() - switched < 1.5 * count
    took_s = max(one.at for one in arrivals()) - min(one.sent_at for one in arrivals())
    assert 8 * WIRE_BYTES * len(arrivals()) / took_s < 1.02 * bits_per_s


# -- this test ends the cluster's fast path, so it comes last -------------------------------------


def test_connections_survive_each_change_of_path(up, tmp_path):
    def go_on():
        for route, client in clients.items():
            least = client.count_messages(route) + 3
            wait_until(lambda: client.count_messages(route) >= least, why=f"{route} hangs")  # noqa: B023

    def go_on_in_kernel():
        up.wait_until_in_kernel(go_on)

    with ExitStack() as stack:
        clients = {route: stack.enter_context(up.connection(route)) for route in DELAYS}
        for route, client in clients.items():
            client.begin_transfer(route)
        with up.faults("delay 2ms"):
            go_on_in_kernel()
            up.shoal("capture", "all", "-w", str(tmp_path / "all.pcapng"), "--for", "300ms", "icmp")
            go_on_in_kernel()
            with up.faults("delay 2ms --jitter 1ms"):
                go_on()
        go_on_in_kernel()
        for link in ({"delay_s": 0.005}, {"delay_s": 0.005, "jitter_s": 0.001}):
            with up.links(**link):
                go_on() if "jitter_s" in link else go_on_in_kernel()
        with up.faults("bandwidth 20mbit"):  # a link's bandwidth can change only while the link is idle
            go_on_in_kernel()
        with up.faults("delay 10ms --container client", "delay 10ms"):
            go_on_in_kernel()
            up.signal_delay_line(signal.SIGKILL)
            go_on()
            assert all(client.end_transfer(route) for route, client in clients.items())
            assert clients["overlay"].chat("overlay", 3, 10) >= 0.04, "the switchboards delay them now"
    assert "no fast path on node-1, node-2, node-3" in up.shoal("status").stdout
