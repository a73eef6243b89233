"""shoal trace: what a ping meets, from a command."""

import asyncio
import json
import re
import subprocess
from collections.abc import AsyncIterator, Iterator

import pytest

from shoal.cli.packet_trace import PacketHopCollector, PacketPath, trace
from shoal.cli.trace_text import format_path, wrap_to_width
from shoal.cluster.record import Cluster, require_running_cluster
from shoal.node.chaos.changes import FaultChange
from shoal.node.model.capture import CapturedFrames
from tests.e2e.conftest import Docker
from tests.support.waiting import TIMEOUT_S
from tests.support.warm_command import warm_shoal


def shoal(*arguments: str) -> subprocess.CompletedProcess[str]:
    """The command."""
    return subprocess.run(
        [warm_shoal(), *arguments],
        capture_output=True,
        text=True,
        timeout=TIMEOUT_S,
        check=False,
    )


@pytest.fixture
def far(cluster: Cluster, docker: Docker) -> Iterator[str]:
    """Two containers on two nodes; the address of the second."""
    docker("node-1", "network", "create", "-d", "overlay", "--attachable", "walk")
    assert docker("node-1", "run", "-d", "--name", "walker", "--network", "walk", "nginx").code == 0
    assert docker("node-2", "run", "-d", "--name", "goal", "--network", "walk", "nginx").code == 0
    template = "{{.NetworkSettings.Networks.walk.IPAddress}}"
    yield docker("node-2", "inspect", "-f", template, "goal").out.strip()
    docker("node-1", "rm", "-f", "walker")
    docker("node-2", "rm", "-f", "goal")
    docker("node-1", "network", "rm", "walk")


def traced(cluster: Cluster, container: str, target: str) -> PacketPath:
    """From node-1, as the cluster is now: other tests have started nodes again."""
    present = require_running_cluster(cluster.name)
    return trace(present, present.node_by_name("node-1"), container, target)


@pytest.mark.long
def test_other_pings_and_connections_to_the_same_target_are_left_out(
    cluster: Cluster, docker: Docker, far: str
) -> None:
    for busy in (f"ping -i 0.02 {far}", f"while true; do wget -qO /dev/null {far}; sleep 0.02; done"):
        assert docker("node-1", "exec", "-d", "walker", "sh", "-c", busy).code == 0
    ping, connection = (traced(cluster, "walker", target) for target in ("goal", "goal:80"))
    for walk in (ping, connection):
        assert walk.places == ("walker", "node-1", "tunnel", "node-2", "goal")
    packets = [
        [line for line in format_path(walk) if re.search("ICMP|TCP", line)] for walk in (ping, connection)
    ]
    assert [re.findall(r"echo \w+|TCP", line) for line in packets[0]] == [["echo request"], ["echo reply"]]
    assert len(packets[1]) == 3, "the handshake"
    assert all("TCP" in line for line in packets[1])


def test_an_answered_ping_is_followed_there_and_back(cluster: Cluster, far: str) -> None:
    done = shoal("trace", "node-1/walker", "goal", "--name", cluster.name, "--json")
    assert done.returncode == 0, done.stderr
    hops = json.loads(done.stdout)
    echoes = [hop for hop in hops if len(hop["frame"]) > 100]
    assert [(hop["node"], hop["stage"]) for hop in echoes] == [
        ("node-1", "transmit"),
        ("node-1", "encapsulate"),
        ("node-2", "receive"),
        ("node-2", "deliver"),
        ("node-2", "transmit"),
        ("node-2", "encapsulate"),
        ("node-1", "receive"),
        ("node-1", "deliver"),
    ]
    assert echoes[1]["outer"]["source"] == cluster.nodes[0].config.underlay_address


@pytest.mark.long
def test_a_ping_that_a_fault_swallows_names_the_fault(cluster: Cluster, far: str) -> None:
    cut = shoal("chaos", "partition", "node-1", "node-2", "--plane", "data", "--name", cluster.name)
    assert cut.returncode == 0, cut.stderr
    identity = cut.stderr.partition("(fault ")[2].partition(")")[0]
    try:
        walk = traced(cluster, "walker", far)
        assert not walk.answered
        assert {(node, seen.fault.id) for node, seen in walk.culprits} == {("node-1", identity)}
        told = "\n".join(format_path(walk))
        assert f"LOST to fault {identity} on node-1: no traffic to and from node-2 (data)" in told
        assert "node-1 tunnel walk     DROPPED: underlay_fault: " in told
    finally:
        assert shoal("chaos", "heal", identity, "--name", cluster.name).returncode == 0


@pytest.mark.long
def test_every_step_says_what_the_tables_there_say(cluster: Cluster, far: str) -> None:
    walk = traced(cluster, "walker", "goal")
    told = "\n".join(format_path(walk))
    assert re.match(r"walker > node-1 > tunnel > node-2 > goal: answered, \d+\.\d ms\n", told)
    assert f"route: {far} dev eth0" in told
    assert re.search(
        r"into the tunnel    forwarding row: \S+ is on node-2; UDP \S+ > \S+:4789, VNI \d+", told
    )
    assert re.search(r"node-2 goal eth0       delivered          forwarding row of walk: ", told)


def test_on_a_narrow_terminal_what_the_tables_say_stands_below_the_place() -> None:
    line = "     0.000 ms  node-3 tunnel app      into the tunnel    forwarding row: 02:42:0a:00:01:02 is far"
    assert wrap_to_width(line, 120) == [line]
    assert wrap_to_width(line, 80) == [
        "     0.000 ms  node-3 tunnel app      into the tunnel",
        "                 forwarding row: 02:42:0a:00:01:02 is far",
    ]


async def test_a_trace_waits_for_busy_nodes_and_says_who_has_not_told_all(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Answers from before the ping may still be on their way: however many there are, they do not count."""

    async def answers(*moments: float) -> AsyncIterator[tuple[CapturedFrames, tuple[FaultChange, ...]]]:
        for moment in moments:
            yield CapturedFrames(told_until=moment), ()

    monkeypatch.setattr("shoal.cli.packet_trace.REPORT_TIMEOUT_S", 0.05)
    steps = PacketHopCollector()
    await steps.read("node-1", answers(1.0, 1.1, 1.2, 1.3))
    assert await steps.wait_for_captures({"node-1": 1.3}) == ()
    assert await steps.wait_for_captures({"node-1": 1.4, "node-2": 9.0}) == ("node-1", "node-2")
    reading = asyncio.ensure_future(steps.read("node-1", answers(1.5)))
    assert await steps.wait_for_captures({"node-1": 1.4}) == ()
    await reading
    told = format_path(PacketPath(steps=(), answered=True, places=("probe",), missed=("node-2",)))
    assert told == [
        "probe > ...: answered",
        "",
        "INCOMPLETE: node-2 did not answer in time, so steps are missing.",
        "There was an answer.",
    ]


@pytest.mark.long
def test_a_published_port_is_followed_through_both_translations(cluster: Cluster, docker: Docker) -> None:
    docker("node-1", "run", "-d", "--name", "seeker", "alpine", "sleep", "100000")
    docker("node-2", "run", "-d", "--name", "shop", "-p", "8098:80", "nginx")
    lan = "192.168.65.3"
    try:
        walk = traced(cluster, "seeker", f"{lan}:8098")
        closed = traced(cluster, "seeker", f"{lan}:8097")
        for fault in ("partition --container seeker --port 8098", "ports --on node-2"):
            assert shoal("chaos", *fault.split(), "--reject", "--name", cluster.name).returncode == 0
            try:
                rejected = format_path(traced(cluster, "seeker", f"{lan}:8098"))
            finally:
                shoal("chaos", "heal", "--name", cluster.name)
            assert rejected[-1] == "The connection was refused by a fault.", "\n".join(rejected)
    finally:
        docker("node-1", "rm", "-f", "seeker")
        docker("node-2", "rm", "-f", "shop")
    told = "\n".join(format_path(walk))
    assert walk.answered
    assert told.startswith("seeker > node-1 > LAN > node-2 > shop: answered, ")
    assert re.search(rf"translation: 172\S+ > {lan}:8098 became 192.168.65.2:\d+ > {lan}:8098", told)
    assert re.search(
        rf"translation: 192.168.65.2:\d+ > {lan}:8098 became 192.168.65.2:\d+ > 172\S+:80\n", told
    )
    assert not closed.answered
    assert "node-2 host eth0       DROPPED: no_listener: " in "\n".join(format_path(closed))
    assert format_path(closed)[0].startswith("seeker > node-1 > LAN > node-2: refused, ")
    assert format_path(closed)[-1] == "The connection was refused: no program listens there."


@pytest.mark.long
def test_the_choice_of_a_balancer_is_explained(cluster: Cluster, docker: Docker) -> None:
    docker("node-1", "network", "create", "-d", "overlay", "--attachable", "shops")
    docker(
        "node-1",
        "service",
        "create",
        "-q",
        "--name",
        "till",
        "--replicas",
        "2",
        "--network",
        "shops",
        "nginx",
    )
    docker("node-1", "run", "-d", "--name", "buyer", "--network", "shops", "alpine", "sleep", "100000")
    try:
        told = "\n".join(format_path(traced(cluster, "buyer", "till:80")))
    finally:
        docker("node-1", "rm", "-f", "buyer")
        docker("node-1", "service", "rm", "till")
        docker("node-1", "network", "rm", "shops")
    assert re.match(r"buyer > node-1 > lb-shops > (tunnel > node-\d > )?till\.\d\.\w+: answered", told)
    assert re.search(r"balancer: till has 2 tasks, and it is the turn of 10\.0\.\d\.\d+\n", told)


@pytest.mark.usefixtures("iputils_ping")  # BusyBox words the error differently
def test_what_never_leaves_a_container_and_who_is_not_there(
    cluster: Cluster, far: str, docker: Docker
) -> None:
    docker("node-1", "run", "-d", "--name", "hermit", "--network", "none", "alpine", "sleep", "100000")
    try:
        nothing = traced(cluster, "hermit", "10.0.1.9")
    finally:
        docker("node-1", "rm", "-f", "hermit")
    assert format_path(nothing)[0] == "hermit: no answer"
    assert format_path(nothing)[-2:] == [
        "Nothing was sent: ping: connect: Network is unreachable",
        "There was NO answer.",
    ]


@pytest.mark.parametrize(
    ("address", "said"),
    [
        ("192.168.65.99", "192.168.65.99: no host or container there has this address"),
        ("203.0.113.9", "192.168.65.1, the next hop of node-1 to 203.0.113.9"),
    ],
)
def test_a_ping_to_nobody_ends_with_the_question_who_that_is(
    cluster: Cluster, far: str, address: str, said: str
) -> None:
    walk = traced(cluster, "walker", address)
    assert not walk.answered
    lines = format_path(walk)
    if lines[0] == "walker > node-1 > gateway: no answer":  # it exists once a test has used a published port
        assert address == "203.0.113.9"
        assert any("gateway eth0" in line and "DROPPED: neighbor_unreachable" in line for line in lines)
    else:
        assert f"LOST: nobody at host eth0 of node-1 answers ARP for {said}" in lines
