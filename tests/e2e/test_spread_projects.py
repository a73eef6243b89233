"""A Compose project on several hosts keeps its names, addresses and volumes."""

import shutil
from pathlib import Path

import pytest

import shoal
from shoal.cluster import lifecycle
from shoal.docker.compose.program.reading import read_model
from shoal.docker.compose.scenario_project import ComposeReader
from shoal.engines.live.compose.runner import ComposeWarning
from shoal.engines.live.play import play
from shoal.scenario.files.load import load, parse
from tests.support.spread_project import write_spread_project

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("crun", "namespaces", "docker_cli", "lab_home")]
NAME = "spread"


@pytest.fixture(scope="module")
def own(lab_home):
    yield lifecycle.start(
        lifecycle.ClusterOptions(name=NAME, nodes=4, temporary=True, broker=""), lambda _: None
    )
    lifecycle.delete(NAME)


def test_a_scenario_keeps_the_project_whole_and_restores_the_cluster(own, tmp_path):
    log = []
    result = play(
        load(write_spread_project(tmp_path), projects=ComposeReader(read_model)), NAME, log=log.append
    )
    assert result.verdict, str(result.verdict)
    assert "the volume certs is shared storage" in str(result.notes)
    for warning in ("OomScoreAdj discarded", "the log driver loki", "the external volume outer"):
        assert str(log).count(warning) == 1
    with shoal.live(NAME) as swarm:
        assert (
            swarm.request("node-1", "GET", "/networks/ingress")["IPAM"]["Config"][0]["Subnet"]
            == "10.0.0.0/24"
        )
        assert not any(swarm.request(f"node-{number}", "GET", "/volumes")["Volumes"] for number in (1, 2, 3))


def test_shared_storage_outlives_its_first_host_which_is_a_worker(own, tmp_path):
    service = (
        '{image: "alpine:built-in", command: [sleep, "999"], restart: always, volumes: ["files:/files"]}'
    )
    (tmp_path / "a.yaml").write_text(f"name: shop\nservices: {{first: {service}}}\nvolumes: {{files: }}")
    (tmp_path / "b.yaml").write_text(f"services: {{second: {service}}}")
    # Shared storage outlives a power failure whether it is synced or not, so the run proves no durability.
    is_undecided = pytest.raises(shoal.Undecided, match="could lose nothing of /files/log")
    with is_undecided, shoal.live(NAME) as swarm:

        def shell(container, script):
            return swarm.do("exec", container=container, command=["sh", "-c", script], within="60s").split()

        with pytest.warns(ComposeWarning, match="the volume files is shared storage"):
            swarm.compose([tmp_path / "a.yaml", tmp_path / "b.yaml"], place={"first": "node-4"})
        assert swarm.request("node-4", "GET", "/containers/shop-first-1/json")["Name"] == "/first"
        assert swarm.request("node-1", "GET", "/networks/shop_default")["Name"] == "play_default"
        shell("first", "echo before >/files/log")
        swarm.kill("node-4")
        shell("second", "echo meanwhile >>/files/log")
        swarm.start("node-4")
        assert shell("first", "cat /files/log") == ["before", "meanwhile"]
        shell("second", "ping -c1 shop-first-1.shop_default")
        with pytest.raises(shoal.Refused, match="another container mounts that volume"):
            swarm.do("restart", container="first", loses_files=True)


def test_a_new_cluster_leaves_the_subnet_of_docker_gwbridge_to_the_project(tmp_path):
    (file := tmp_path / "compose.yaml").write_text("""
        services:
          app: {image: "alpine:built-in", command: [sleep, "999"]}
          old: {image: "alpine:built-in", command: [sleep, "999"], network_mode: bridge}
          linked: {image: "alpine:built-in", command: [sleep, "999"], network_mode: bridge, links: ["old:db"]}
        networks: {default: {ipam: {config: [{subnet: 172.18.0.0/16}]}}}
    """)
    step = "{at: 0s, do: exec, container: linked, command: [ping, -c1, db], within: 30s}"
    result = play(parse(f"title: t\nnodes: 1\ncompose: {file}\ntimeline: [{step}]"))
    assert result.verdict, str(result.verdict)


PEER = """
  {name}:
    image: python:built-in
    init: true
    restart: always
    command: [python, /peer.py, {name}, one, two, three]
    volumes: ["./peer.py:/peer.py:ro"]
    healthcheck: {{test: [CMD, test, -e, /tmp/met], interval: 1s, start_period: 30s}}
    sysctls: {{net.ipv6.conf.all.disable_ipv6: 0}}
"""
DISCOVERY = """
title: Peers find each other
nodes: 4
compose: compose.yaml
place: {one: node-2, two: node-3, three: node-4}
timeline:
  - {at: 0s, do: delay, delay: 20ms, planes: [data], for: 3s}
  - {at: 0s, do: restart, container: two, new_container: true}
  - {at: 1s, do: exec, container: two, command: [test, -e, /tmp/met], within: 60s}
  - {at: 3s, do: exec, container: one, command: [test, "!", -e, /tmp/twice]}
"""


def test_peers_on_three_hosts_meet_by_multicast_and_broadcast(own, tmp_path):
    shutil.copy(Path(__file__).with_name("group_peer.py"), tmp_path / "peer.py")
    services = "".join(PEER.format(name=name) for name in ("one", "two", "three"))
    (tmp_path / "compose.yaml").write_text(f"services:{services}")
    (tmp_path / "scenario.yaml").write_text(DISCOVERY)
    result = play(load(tmp_path / "scenario.yaml", projects=ComposeReader(read_model)), NAME)
    assert result.verdict, str(result.verdict)
