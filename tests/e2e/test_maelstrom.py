"""shoal maelstrom test --in-containers: the same programs talk through real packets."""

import re
from pathlib import Path

import pytest
from click.testing import CliRunner
from scapy.utils import RawPcapNgReader

from shoal.cli.main import shoal
from shoal.cluster.record import Cluster
from shoal.course.maelstrom.containers.launcher import ContainerLauncher
from shoal.judge.verdict import Finding, Verdict
from tests.e2e.conftest import Docker
from tests.e2e.test_shoal_capture import Shoal, end

PROGRAMS = Path(__file__).parents[1] / "shoal/course/maelstrom/programs"


@pytest.mark.long
def test_nodes_in_containers_gossip_over_the_overlay_and_through_its_faults(
    cluster: Cluster, real: Docker, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("shoal.course.maelstrom.run.REST_S", 2.0)
    path = tmp_path / "gossip.pcapng"
    capture = Shoal(cluster.name).capture(path, "all", "udp", "port", "7000")
    line = f"-w broadcast --bin {PROGRAMS}/gossip.py --node-count 3 --time-limit 5 --rate 20 --in-containers"
    words = [*line.split(), "--name", cluster.name, "--nemesis", "partition,crash", "--nemesis-interval", "1"]
    done = CliRunner().invoke(shoal, ["maelstrom", "test", *words], standalone_mode=False)
    end(capture)
    assert done.return_value == 0, done.output
    assert "real packets between containers" in done.output
    with RawPcapNgReader(str(path)) as packets:
        places = " ".join(known.ifname.decode() for data, known in packets if b"gossip" in data)
    assert "node-2 n0 eth0" in places
    assert "node-2 tunnel" in places
    drops = CliRunner().invoke(shoal, ["drops", "--name", cluster.name], standalone_mode=False).output
    assert re.search(r"maelstrom +container_fault", drops)
    left = real("node-1", "network", "ls", "--quiet", "--filter", "name=maelstrom")
    assert left.out == ""


def test_a_program_that_ends_is_told_with_its_last_words(cluster: Cluster, real: Docker) -> None:
    line = f"-w echo --bin {PROGRAMS}/echo.py --node-count 1 --in-containers --name {cluster.name} -- exit"
    done = CliRunner().invoke(shoal, ["maelstrom", "test", *line.split()], standalone_mode=False)
    assert done.return_value == 1, done.output
    assert "n0 has ended by itself, with exit code 1" in done.output
    assert "RuntimeError: no more echoes today" in done.output


def test_a_container_that_is_killed_from_outside_is_no_mistake_of_the_program(
    cluster: Cluster, real: Docker, monkeypatch: pytest.MonkeyPatch
) -> None:
    start = ContainerLauncher.start

    async def start_and_kill(launcher, *arguments):
        program = await start(launcher, *arguments)
        real("node-2", "kill", "n0")
        return program

    monkeypatch.setattr(ContainerLauncher, "start", start_and_kill)
    line = f"-w echo --bin {PROGRAMS}/echo.py --node-count 1 --in-containers --name {cluster.name}"
    done = CliRunner().invoke(shoal, ["maelstrom", "test", *line.split()], standalone_mode=False)
    assert (done.return_value, "was ended from outside" in done.output) == (3, True), done.output


def test_a_crash_in_a_host_fails_the_run(
    cluster: Cluster, real: Docker, monkeypatch: pytest.MonkeyPatch
) -> None:
    crashed = Verdict((Finding("crash", "a bug of Shoal in node-1", 0.0),))
    monkeypatch.setattr(
        "shoal.engines.live.crash_logs.NodeCrashLogScanner.verdict_for_new_crashes",
        lambda self, start: crashed,
    )
    line = f"-w echo --bin {PROGRAMS}/echo.py --node-count 1 --time-limit 1 --rate 20 --in-containers"
    words = ["maelstrom", "test", *line.split(), "--name", cluster.name]
    done = CliRunner().invoke(shoal, words, standalone_mode=False)
    assert done.return_value == 1, done.output
    assert "crash: a bug of Shoal in node-1" in done.output
