"""shoal capture: files of a real cluster, read by tshark."""

import fcntl
import os
import signal
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from shoal.cluster.record import Cluster
from tests.e2e.conftest import Docker
from tests.support.waiting import TIMEOUT_S
from tests.support.warm_command import warm_shoal

FIELDS = (
    "frame.interface_name",
    "frame.packet_flags_direction",
    "frame.comment",
    "ip.src",
    "ip.dst",
    "udp.dstport",
    "vxlan.vni",
    "icmp.type",
    "_ws.malformed",
)
OUT, IN = "0x00000002", "0x00000001"


@dataclass(frozen=True)
class Shoal:
    """The command, on this run's cluster."""

    cluster: str

    def start(self, *arguments: str, **more: int) -> subprocess.Popen[str]:
        """Run it beside the test."""
        command = [warm_shoal(), *arguments, "--name", self.cluster]
        return subprocess.Popen(command, stderr=subprocess.PIPE, text=True, **more)  # type: ignore[call-overload, no-any-return]

    def run(self, *arguments: str) -> str:
        """Run it, and return what it said to people."""
        process = self.start(*arguments, stdout=subprocess.DEVNULL)
        _, said = process.communicate(timeout=TIMEOUT_S)
        assert process.returncode == 0, said
        return said

    def capture(self, path: Path, *arguments: str, nodes: int = 3) -> subprocess.Popen[str]:
        """It captures on so many nodes when this returns."""
        process = self.start("capture", *arguments, "-w", str(path))
        assert process.stderr is not None
        assert "forwards large transfers more slowly" in process.stderr.readline()
        for _ in range(nodes):
            line = process.stderr.readline()
            assert line.startswith("capturing on node-"), line + process.stderr.read()
        return process


def end(process: subprocess.Popen[str]) -> str:
    """Ctrl-C; what it said then."""
    process.send_signal(signal.SIGINT)
    _, said = process.communicate(timeout=TIMEOUT_S)
    assert process.returncode == 0, said
    return said


def read(tshark: str, path: Path, *options: str) -> list[dict[str, str]]:
    """FIELDS of every packet; fields that it has not are absent."""
    wanted = [argument for field in FIELDS for argument in ("-e", field)]
    done = subprocess.run(
        [tshark, "-r", str(path), *options, "-T", "fields", "-E", "separator=|", *wanted],
        capture_output=True,
        text=True,
        check=True,
    )
    rows = [dict(zip(FIELDS, line.split("|"), strict=True)) for line in done.stdout.splitlines()]
    return [{name: value for name, value in row.items() if value} for row in rows]


@pytest.fixture
def shoal(cluster: Cluster) -> Shoal:
    return Shoal(cluster.name)


@pytest.fixture
def far(docker: Docker) -> Iterator[None]:
    """caught on node-1 and catcher on node-2, in network sea."""
    docker("node-1", "network", "create", "-d", "overlay", "--attachable", "sea")
    assert docker("node-1", "run", "-d", "--name", "caught", "--network", "sea", "nginx").code == 0
    sleep = ("alpine", "sleep", "100000")
    assert docker("node-2", "run", "-d", "--name", "catcher", "--network", "sea", *sleep).code == 0
    assert docker("node-2", "exec", "catcher", "ping", "-c", "1", "caught").code == 0
    yield
    docker("node-1", "rm", "-f", "caught")
    docker("node-2", "rm", "-f", "catcher")
    docker("node-1", "network", "rm", "sea")


@pytest.mark.long
def test_a_ping_between_hosts_is_seen_at_every_place(
    shoal: Shoal, cluster: Cluster, far: None, tshark: str, tmp_path: Path
) -> None:
    path = tmp_path / "walk.pcapng"
    capture = shoal.capture(path, "all", "--network", "sea", "icmp")
    shoal.run("trace", "node-2/catcher", "caught")  # which looks on, too
    said = end(capture)
    assert said.startswith("8 packets, ")
    assert f"Next: wireshark {path}" in said
    rows = read(tshark, path)
    places = [(row["frame.interface_name"], row["frame.packet_flags_direction"]) for row in rows]
    assert places == [
        ("node-2 catcher eth0", OUT),
        ("node-2 tunnel sea", OUT),
        ("node-1 tunnel sea", IN),
        ("node-1 caught eth0", IN),
        ("node-1 caught eth0", OUT),
        ("node-1 tunnel sea", OUT),
        ("node-2 tunnel sea", IN),
        ("node-2 catcher eth0", IN),
    ]
    assert not any("_ws.malformed" in row for row in rows)
    first_address, second_address = (entry.config.underlay_address for entry in cluster.nodes[:2])
    plain, tunnelled = rows[0], rows[1]
    assert tunnelled["ip.src"] == f"{second_address},{plain['ip.src']}"
    assert tunnelled["ip.dst"] == f"{first_address},{plain['ip.dst']}"
    assert tunnelled["udp.dstport"] == "4789"
    assert int(tunnelled["vxlan.vni"]) > 4096
    assert tunnelled["icmp.type"] == "8"


@pytest.mark.long
def test_a_request_to_a_published_port_is_seen_before_and_behind_the_translation(
    shoal: Shoal, docker: Docker, tshark: str, tmp_path: Path
) -> None:
    docker("node-1", "run", "-d", "--name", "site", "-p", "8099:80", "nginx")
    path = tmp_path / "site.pcapng"
    capture = shoal.capture(path, "all", "tcp")
    lan = "192.168.65.2"
    got = docker("node-2", "run", "--rm", "alpine", "wget", "-qO-", f"http://{lan}:8099")
    assert "Server address" in got.out
    end(capture)
    docker("node-1", "rm", "-f", "site")
    syn = read(tshark, path, "-Y", "tcp.flags.syn == 1 && tcp.flags.ack == 0")
    by_place = {row["frame.interface_name"]: (row["ip.src"], row["ip.dst"]) for row in syn}
    assert by_place["node-1 lan"][1] == by_place["node-1 host eth0"][1] == lan
    assert by_place["node-1 site eth0"][1].startswith("172.17.0.")
    assert by_place["node-2 lan"][0] == "192.168.65.3", "its own host hides the container's address"
    requests = read(tshark, path, "-Y", 'tcp contains "GET / HTTP"')
    assert {row["frame.interface_name"] for row in requests} >= {"node-1 site eth0", "node-2 lan"}


@pytest.mark.long
def test_what_a_fault_swallows_is_a_packet_with_a_comment_and_so_is_the_fault(
    shoal: Shoal, docker: Docker, far: None, tshark: str, tmp_path: Path
) -> None:
    path = tmp_path / "lost.pcapng"
    capture = shoal.capture(path, "all", "--drops", "--network", "sea")
    shoal.run("chaos", "partition", "node-1", "node-2", "--plane", "data")
    docker("node-2", "exec", "catcher", "ping", "-c", "1", "-W", "1", "caught")
    shoal.run("chaos", "heal")
    assert docker("node-2", "exec", "catcher", "ping", "-c", "1", "caught").code == 0
    end(capture)
    rows = [(row["frame.interface_name"], row["frame.comment"]) for row in read(tshark, path)]
    drops = [comment for place, comment in rows if place == "node-2 tunnel sea"]
    assert drops == ["dropped: underlay_fault: an injected fault dropped it"]
    faults = [comment.split(" ", 2)[2] for place, comment in rows if place == "node-2 events"]
    assert faults == [
        "began: no traffic to and from node-1 (data)",
        "ended: no traffic to and from node-1 (data)",
    ]


def test_a_program_that_does_not_read_keeps_nobody_from_ending_the_capture(shoal: Shoal, far: None) -> None:
    reading, writing = os.pipe()
    fcntl.fcntl(writing, fcntl.F_SETPIPE_SZ, 4096)  # less than the names of all interfaces
    capture = shoal.start("capture", "all", "-w", "-", stdout=writing)
    os.close(writing)
    assert capture.stderr is not None
    while capture.stderr.readline() != "capturing on node-3\n":
        pass
    assert "the program that reads the capture has ended" in end(capture)
    os.close(reading)


@pytest.mark.long
def test_a_file_is_whole_though_a_node_dies_and_comes_back(
    shoal: Shoal, docker: Docker, tshark: str, tmp_path: Path
) -> None:
    path = tmp_path / "death.pcapng"
    capture = shoal.capture(path, "all", "arp", "or", "icmp")
    assert capture.stderr is not None
    shoal.run("kill", "node-3")
    assert capture.stderr.readline() == "node-3 has stopped. Its packets are missing until it is back\n"
    shoal.run("restart", "node-3")
    assert capture.stderr.readline() == "capturing on node-3\n"
    assert docker("node-3", "run", "--rm", "alpine", "ping", "-c", "1", "192.168.65.2").code == 0
    end(capture)
    places = [row["frame.interface_name"] for row in read(tshark, path)]
    assert places.index("node-3 events") < places.index("node-3 host docker0")


@pytest.mark.long
def test_a_node_that_is_dead_from_the_beginning_is_named(shoal: Shoal, tmp_path: Path) -> None:
    shoal.run("kill", "node-3")
    try:
        said = shoal.run("capture", "all", "-w", str(tmp_path / "two.pcapng"), "--for", "500ms")
        assert "node-3 does not answer. Its packets are missing until it does" in said.splitlines()
    finally:
        shoal.run("restart", "node-3")


def test_a_full_disk_ends_a_capture_with_a_sentence(shoal: Shoal) -> None:
    _, said = shoal.start("capture", "all", "-w", "/dev/full").communicate(timeout=TIMEOUT_S)
    assert said.endswith("\nshoal: cannot write /dev/full: No space left on device\n")


@pytest.mark.long
def test_limits_end_a_capture(shoal: Shoal, docker: Docker, far: None, tshark: str, tmp_path: Path) -> None:
    path = tmp_path / "five.pcapng"
    capture = shoal.capture(path, "all", "--count", "5", "icmp")
    docker("node-2", "exec", "catcher", "ping", "-c", "2", "-i", "0.2", "caught")
    _, said = capture.communicate(timeout=TIMEOUT_S)
    assert said.startswith("5 packets, ")
    assert len(read(tshark, path)) == 5
    assert "0 packets" in shoal.run("capture", "node-1", "--for", "0.3s", "port", "9", "-w", str(path))


def test_a_capture_that_is_refused_leaves_the_file_as_it_was(shoal: Shoal, tmp_path: Path) -> None:
    path = tmp_path / "kept.pcapng"
    path.write_text("yesterday's")
    refused = shoal.start("capture", "all", "foo", "bar", "-w", str(path))
    _, said = refused.communicate(timeout=TIMEOUT_S)
    assert (refused.returncode, said.count("is not a valid filter")) == (1, 1), said
    assert path.read_text() == "yesterday's"


def test_tables_call_containers_and_nodes_by_the_names_that_captures_have(shoal: Shoal, far: None) -> None:
    tables = shoal.start("tables", "node-1", "sea", stdout=subprocess.PIPE)
    said, _ = tables.communicate(timeout=TIMEOUT_S)
    behind = {" ".join(line.split()[1:-1]) for line in said.splitlines() if line.endswith("static")}
    assert behind == {"caught eth0", "node-2"}, said
