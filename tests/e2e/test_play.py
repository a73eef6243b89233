"""Scenarios in both worlds, and what `shoal play` leaves of a cluster."""

import asyncio
import json
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

from shoal.cluster.processes import find_cluster_processes, is_stopped_by_signal, send_signal
from shoal.cluster.record import NODES_MAX, Cluster, NodeEntry, cluster_names, require_running_cluster
from shoal.engines.live import play as live
from shoal.engines.live.testbed import LiveTestbed
from shoal.engines.simulator import play as simulated
from shoal.node.chaos.faults import FaultInjectionRequest, Scope
from shoal.node.chaos.impairments.selective import Loss
from shoal.scenario.files.load import load, parse
from shoal.testbed.interface import Unsupported
from tests.support.raw_engine import RawEngineClient
from tests.support.waiting import TIMEOUT_S, wait_until
from tests.support.warm_command import warm_shoal

SCENARIOS = sorted((Path(__file__).parent / "scenarios").glob("*.yaml"))


def still_stops(entry: NodeEntry) -> bool:
    """Whether a node has a container of a service that is gone."""
    engine = RawEngineClient(entry.config.socket_path, TIMEOUT_S)
    services = {service["ID"] for service in engine.request_json("GET", "/services")}
    containers = engine.request_json("GET", "/containers/json?all=1")
    return (
        not {container["Labels"].get("com.docker.swarm.service.id") for container in containers} - {None}
        <= services
    )


def left(cluster: Cluster) -> tuple[list[str], ...]:
    """Networks, containers, dead nodes, services and labels of a cluster, when removed services are gone."""
    networks, containers = [], []
    entries = require_running_cluster(cluster.name).nodes
    wait_until(lambda: not any(map(still_stops, entries)), why="a task of a removed service does not end")
    for entry in entries:
        engine = RawEngineClient(entry.config.socket_path, TIMEOUT_S)
        networks += [network["Name"] for network in engine.request_json("GET", "/networks")]
        containers += [container["Id"] for container in engine.request_json("GET", "/containers/json?all=1")]
    return (
        sorted({name for name in networks if name != "docker_gwbridge"}),
        sorted(containers),
        [entry.config.name for entry in entries if entry.state != "ready"],
        [service["ID"] for service in engine.request_json("GET", "/services")],
        [str(node["Spec"]) for node in engine.request_json("GET", "/nodes")],
    )


def faults(cluster: Cluster) -> object:
    """All faults of a cluster."""
    listed = [warm_shoal(), "chaos", "list", "--json", "--name", cluster.name]
    return json.loads(subprocess.run(listed, capture_output=True, text=True, check=True).stdout)


@pytest.mark.long
@pytest.mark.parametrize("file", SCENARIOS, ids=lambda file: file.stem)
def test_a_scenario_passes_in_both_worlds_and_leaves_the_cluster_as_it_was(
    file: Path, cluster: Cluster
) -> None:
    scenario = load(file)
    before = left(cluster)
    played = simulated.play(scenario).result
    assert [failure.text for failure in played.failures] == []
    result = live.play(scenario, cluster.name)
    assert [failure.text for failure in result.failures] == []
    assert (result.world, played.world) == ("live", "simulated")
    assert [step.what for step in result.steps] == [step.what for step in played.steps]
    assert bool(result.samples) is bool(scenario.traffic)
    assert result.moments > 0, "the invariants were checked"
    assert left(cluster) == before


@pytest.mark.long
@pytest.mark.ignores_load
def test_what_fails_is_told_with_its_packets_and_the_cluster_is_as_it_was(cluster: Cluster) -> None:
    scenario = parse(
        """
        title: It expects too much
        networks: {play-app: {}}
        containers:
          play-web: {on: node-1, network: play-app}
          play-client: {on: node-2, network: play-app}
        timeline:
          - {at: 0s, do: partition, groups: [[node-1], [node-2]], planes: [data], for: 10m}
          - {at: 100ms, do: expect, from: play-client, to: play-web, reachable: false}
          - {at: 1500ms, do: expect, from: play-client, to: play-web, reachable: true}
          - {at: 1500ms, do: heal}  # it waits for the pings, however slow the machine is
        """
    )
    before = left(cluster)
    result = live.play(scenario, cluster.name)
    assert [failure.kind for failure in result.failures] == ["step"]
    assert "play-client pinged play-web" in result.failures[0].text
    lost = [line for line in result.failures[0].packets if "LOST on the way" in line.what]
    assert lost, "the story shows where the packets ended"
    assert {line.who for line in lost} == {"node-2"}
    assert "ICMP echo request" in lost[-1].what
    assert left(cluster) == before


@pytest.mark.parametrize("ending", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
@pytest.mark.long
def test_whoever_ends_a_play_finds_the_cluster_as_it_was(
    ending: signal.Signals, cluster: Cluster, tmp_path: Path
) -> None:
    file = tmp_path / "long.yaml"
    file.write_text(
        """
        title: It takes a long time
        networks: {play-app: {}}
        containers: {play-lone: {on: node-1, network: play-app}}
        timeline:
          - {at: 0s, do: pause, node: node-2, for: 50s}
          - {at: 0s, do: loss, rate: 0.5, on: [node-1], for: 50s}
          - {at: 40s, do: heal}
        """
    )
    before = left(cluster)
    # As in a terminal, also where the tests themselves run without one and ignore SIGINT.
    program = (
        "import signal; signal.signal(signal.SIGINT, signal.default_int_handler); "
        "signal.signal(signal.SIGHUP, signal.SIG_DFL); "
        "from shoal.cli.main import main; main()"
    )
    command = [sys.executable, "-u", "-c", program, "play", str(file), "--name", cluster.name]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as playing:
        assert playing.stdout is not None
        for line in playing.stdout:
            if "are lost on node-1" in line:
                break
        deadline = time.monotonic() + TIMEOUT_S
        while playing.poll() is None:  # somebody is impatient
            assert time.monotonic() < deadline
            playing.send_signal(ending)
            time.sleep(0.01)
        assert playing.returncode in (130, -ending), "the last one may find it on its way out"
    assert faults(cluster) == []
    assert left(cluster) == before, "node-2 answers, too"


@pytest.mark.long
async def test_a_stage_is_left_as_it_was_however_often_somebody_cancels_that(cluster: Cluster) -> None:
    before = await asyncio.to_thread(left, cluster)
    frozen = asyncio.Event()

    async def play_on() -> None:
        async with LiveTestbed(cluster.name) as testbed:
            await testbed.inject_fault("node-1", FaultInjectionRequest(Loss(0.5), Scope(), 50.0, id="step-1"))
            await testbed.pause_node("node-2")
            frozen.set()
            await asyncio.Event().wait()

    playing = asyncio.create_task(play_on())
    await frozen.wait()
    while not playing.done():
        playing.cancel()
        await asyncio.sleep(0.001)
    assert playing.cancelled()
    assert await asyncio.to_thread(faults, cluster) == []
    assert await asyncio.to_thread(left, cluster) == before, "node-2 answers"


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("title: a\nnodes: 9", "it needs 9 hosts, but cluster"),
        ("title: a\nsettings: {lease_s: '1'}", "is running. Without --name, Shoal starts a new one"),
        ("title: a\ntimeline: [{at: 0s, do: remove-node, node: node-2}]", "it removes a host of cluster"),
        ("title: a\ntimeline: [{at: 0s, do: store-member-lost, for: 1s}]", "has one member"),
    ],
)
def test_what_cannot_be_played_here_is_refused_before_anything_begins(
    text: str, why: str, cluster: Cluster
) -> None:
    before = left(cluster)
    with pytest.raises(Unsupported, match="cannot be played here") as refused:
        live.play(parse(text), cluster.name)
    assert why in str(refused.value)
    assert left(cluster) == before


def test_a_cluster_with_a_frozen_node_is_no_stage(cluster: Cluster) -> None:
    process = require_running_cluster(cluster.name).node_by_name("node-2").process
    assert process is not None
    send_signal(process, signal.SIGSTOP)
    try:
        while not is_stopped_by_signal(process):  # the signal is on its way
            time.sleep(0.001)
        with pytest.raises(Unsupported, match='resume it with "shoal resume node-2 --name e2e"'):
            live.play(parse("title: a"), cluster.name)
    finally:
        send_signal(process, signal.SIGCONT)


def test_what_no_cluster_can_play_starts_none(lab_home: Path) -> None:
    with pytest.raises(Unsupported, match=r'too many for one machine .*: "shoal sim" plays it'):
        live.play(parse(f"title: a\nnodes: {NODES_MAX + 1}"))
    assert not [name for name in cluster_names() if name.startswith("play-")]


@pytest.mark.long
def test_the_image_python_is_the_environment_that_the_user_names(tmp_path: Path) -> None:
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", str(tmp_path / "own")], check=True)
    (next(tmp_path.glob("own/lib/*/site-packages")) / "mine.py").write_text("NAME = 'my package'")
    file = tmp_path / "own.yaml"
    file.write_text(
        """
        title: My own packages
        nodes: 1
        containers: {one: {on: node-1, image: python, files: .}}
        timeline:
          - at: 0s
            do: exec
            container: one
            command: [python, -c, "import os, mine; print(mine.NAME, os.listdir())"]
            within: 20s
        """
    )
    command = [sys.executable, "-m", "shoal", "play", str(file), "--python", str(tmp_path / "own/bin/python")]
    played = subprocess.run([*command, "--json"], capture_output=True, text=True, check=False)
    assert played.returncode == 0, played.stdout + played.stderr
    assert json.loads(played.stdout)["steps"][0]["said"] == "my package ['own', 'own.yaml']\n"


@pytest.mark.long
def test_a_cluster_of_its_own_ends_with_a_player_that_is_killed(lab_home: Path, tmp_path: Path) -> None:
    (tmp_path / "long.yaml").write_text("title: Long\nnodes: 1\nlasts: 10m")
    command = [sys.executable, "-m", "shoal", "play", str(tmp_path / "long.yaml")]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as player:
        try:
            assert player.stdout is not None
            assert "the scenario begins" in player.stdout.readline()
            cluster = require_running_cluster(f"play-{player.pid}")
        finally:
            player.kill()
    wait_until(lambda: not cluster.directory.exists(), why="the cluster does not delete itself")
    wait_until(lambda: not [*find_cluster_processes(cluster.directory)], why="its processes do not end")
