"""The commands on a cluster behind `shoal connect`. node-3 is a `python -m shoal.node` that joins."""

import json
import os
import signal
import socket
import ssl
import subprocess
import sys
from contextlib import closing

import pytest

import shoal as api
from shoal.cluster import lifecycle
from shoal.cluster.hosts import protocol
from shoal.cluster.hosts.host import open_host
from shoal.cluster.layout import ClusterOptions
from shoal.cluster.processes import send_signal, wait_for_exit
from shoal.cluster.record import ClusterError, require_running_cluster
from shoal.engines.live.play import play
from shoal.scenario.files.load import load
from shoal.testbed.interface import Unsupported
from tests.support.connected import connected_to
from tests.support.raw_engine import RawEngineClient
from tests.support.waiting import TIMEOUT_S, wait_until
from tests.support.warm_command import warm_shoal

pytestmark = [pytest.mark.long, pytest.mark.xdist_group("connected")]
NEAR, FAR = "near", "near-far"


def shoal(words):
    command = [warm_shoal(), *words.split(), "--name", FAR]
    return subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)


def entry_of(node):
    return require_running_cluster(FAR).node_by_name(node)


@pytest.fixture(scope="module")
def near(lab_home):
    cluster = lifecycle.start(ClusterOptions(name=NEAR, nodes=2, broker=""), lambda _: None)
    try:
        with connected_to(NEAR):
            yield cluster
    finally:
        lifecycle.delete(NEAR)


@pytest.fixture
def third(near, tmp_path):
    first = near.nodes[0].config
    engine = RawEngineClient(first.socket_path, TIMEOUT_S)
    wait_until(
        lambda: engine.request_json("GET", "/swarm")["JoinTokens"]["Worker"].count("-") == 3, why="no token"
    )
    words = f"""--name node-3 --directory {near.directory}/far/n --underlay-address 127.0.{near.block}.9
        --lease-s 30 --lan-address 192.168.65.9/24 --log-file /dev/stdout --join {first.underlay_address}:2378
        --join-token {engine.request_json("GET", "/swarm")["JoinTokens"]["Worker"]}"""
    with (tmp_path / "stdout").open("w") as output:
        node = subprocess.Popen([sys.executable, "-m", "shoal.node", *words.split()], stdout=output)
    try:
        wait_until(lambda: "answers at" in (tmp_path / "stdout").read_text(), why="node-3 does not start")
        yield node
    finally:
        node.terminate()
        node.wait(TIMEOUT_S)
        engine.request_json("DELETE", "/nodes/node-3", force=1)


def test_docker_and_the_commands_reach_the_engines(near, docker_at, tmp_path):
    path = entry_of("node-2").config.socket_path
    assert f"unix://{path}" in shoal("env node-2").stdout
    text = "a line\n" * 20_000
    assert docker_at(path, "run", "-i", "--name", "echo", "alpine", "cat", stdin=text.encode()).out == text
    assert [(row["node"], row["name"]) for row in json.loads(shoal("ps -a --json").stdout)] == [
        ("node-2", "echo")
    ]
    assert "typo not found" in shoal("chaos loss 100% --network typo").stderr
    assert "shoal_frames_total" in shoal("metrics node-1").stdout
    refused = docker_at(path, "create", "-v", f"{tmp_path}/mine:/srv", "alpine")
    assert f"{tmp_path}/mine cannot be mounted: node-2 runs on another machine" in refused.err


def test_a_host_that_joins_later_is_killed_and_restarted(third, docker_at, tmp_path):
    for verb, state in (("pause", "paused"), ("resume", "ready"), ("kill", "dead")):
        lifecycle.kill_pause_or_resume_node(FAR, "node-3", verb)
        assert entry_of("node-3").current_state == state
    assert "node.ready" in shoal("logs node-3").stdout
    assert "node-3 does not answer" in docker_at(entry_of("node-3").config.socket_path, "ps").err
    with socket.create_server((entry_of("node-3").config.underlay_address, 2377)):
        assert "TCP port 2377 of" in shoal("restart node-3").stderr
    for _ in ("dead", "running"):
        lifecycle.restart(FAR, "node-3")
    assert [node["state"] for node in json.loads(shoal("status --json").stdout)["nodes"]] == ["ready"] * 3
    assert (tmp_path / "stdout").read_text().count("node.ready") == 3

    # A crash ends the supervisor too, so that systemd or Docker can restart the host.
    lines = map(json.loads, shoal("logs node-3 --json").stdout.splitlines())
    os.kill([int(line["pid"]) for line in lines if line["event"] == "node.ready"][-1], signal.SIGKILL)
    assert third.wait(TIMEOUT_S) == 137
    assert "node-3 does not answer at" in shoal("restart node-3").stderr


def test_a_machine_that_vanishes_makes_a_run_undecided(third, capsys):
    def run():
        with api.live(FAR, recovery=1) as swarm:
            swarm.run("box", image="alpine", on="node-3")
            third.kill()
            third.wait()
            swarm.do("exec", container="box", command=["true"])

    with pytest.raises(api.Undecided, match="node-3 does not answer"):
        run()
    assert "Left on the cluster" in capsys.readouterr().err


def test_a_scenario_sees_what_a_killed_host_has_printed(near, tmp_path):
    (tmp_path / "run.yaml").write_text("""
title: Last words
nodes: 2
containers:
  talker: {on: node-2, image: alpine, command: [sh, -c, "echo forbidden; sleep 999"]}
judge: [{printed: forbidden, at_most: 0}]
timeline: [{at: 1s, do: kill, node: node-2}]
""")
    result = play(load(tmp_path / "run.yaml"), FAR)
    assert "forbidden" in str(result.verdict.findings)
    assert entry_of("node-2").current_state == "ready"


def test_a_scenario_is_refused_if_a_machine_lacks_its_files(near, tmp_path):
    (tmp_path / "app").mkdir()
    (tmp_path / "run.yaml").write_text(
        "{title: Files, nodes: 2, "
        "containers: {web: {on: node-2, files: app}}, timeline: [{at: 1s, do: heal}]}"
    )
    scenario = load(tmp_path / "run.yaml")
    (tmp_path / "app").rmdir()
    with pytest.raises(Unsupported, match="app cannot be mounted: node-2 runs on another machine"):
        play(scenario, FAR)


@pytest.mark.parametrize("for_calls", [False, True])
@pytest.mark.parametrize(("holder", "answer"), [(None, b""), ("node-2", b"is for the manager node-2")])
def test_only_an_operator_is_served(near, holder, answer, for_calls):
    context = ssl.create_default_context(cafile=near.certificate_directory / "bench/ca.pem")
    context.set_alpn_protocols([protocol.CALLS if for_calls else "http/1.1"])
    if holder:
        context.load_cert_chain(
            *(near.certificate_directory / holder / name for name in ("cert.pem", "key.pem"))
        )
    address = protocol.split_address(near.nodes[0].config.operator_address)
    request = (
        protocol.encode(protocol.Request("power", "kill")) if for_calls else b"GET /_ping HTTP/1.0\r\n\r\n"
    )
    with context.wrap_socket(
        socket.create_connection(address, TIMEOUT_S), server_hostname=address[0]
    ) as client:
        client.sendall(request)
        if holder:
            assert answer in client.recv(4096)
        else:
            with pytest.raises(ssl.SSLError, match="CERTIFICATE_REQUIRED"):
                client.recv(4096)
    assert near.nodes[0].is_alive


def test_a_command_never_hits_the_host_that_has_taken_an_address(near):
    cluster = require_running_cluster(FAR)
    cluster.nodes[1].operator_address = cluster.nodes[0].operator_address
    with (
        closing(open_host(cluster, "node-2")) as host,
        pytest.raises(ClusterError, match="belongs to node-1"),
    ):
        host.power.kill()


def test_the_next_command_replaces_a_dead_gateway(near):
    gateway = require_running_cluster(FAR).supervisor
    assert send_signal(gateway, signal.SIGKILL)
    wait_for_exit([gateway], TIMEOUT_S)
    assert (
        RawEngineClient(entry_of("node-1").config.socket_path).request_json("GET", "/info")["Name"]
        == "node-1"
    )
