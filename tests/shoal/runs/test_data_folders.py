"""The key `data`, `failing` disks, and the refusals of both."""

import pytest

import shoal
from shoal.cli import doctor
from shoal.docker.compose.project import DeployableComposeProject
from shoal.engines.live.play import play
from shoal.engines.simulator.play import play as simulate
from shoal.node.keeper.disk import requests
from shoal.scenario.files.load import ScenarioError, parse
from shoal.testbed.interface import Unsupported

DB = "title: t\ncontainers: {db: {on: node-2, image: redis, data: /data}, web: {on: node-1, image: redis}}\n"
SERVICES = {
    "db": {"image": "redis", "volumes": [{"type": "volume", "source": "kept", "target": "/data"}]},
    "backup": {"image": "alpine", "volumes": [{"type": "volume", "source": "kept", "target": "/from"}]},
    "web": {"image": "nginx", "volumes": [{"type": "bind", "source": "/srv", "target": "/srv"}]},
    "cache": {
        "image": "nginx",
        "volumes": [
            {"type": "tmpfs", "target": "/run"},
            {"type": "bind", "source": "/srv/a", "target": "/a"},
        ],
    },
}


def disk(keys: str) -> str:
    return f"timeline: [{{at: 1s, do: disk, for: 1s, {keys}}}]\n"


def kill(keys: str) -> str:
    return f"timeline: [{{at: 1s, do: kill, for: 1s, {keys}}}]\n"


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (DB.replace("/data", "data"), '"data" is no data folder'),
        (DB.replace("/data", "[/a, /b/..]"), '"/" is no data folder'),
        (DB + "data: {db: /data}", "add compose"),
        (DB + disk("container: web, failing: true"), "and web has none"),
        (DB + disk("node: node-1, delay: 1s"), "and node-1 has none"),
        (DB + disk("container: db, failing: true, full: true"), "either full or failing"),
        (DB + kill("container: web, point: {}"), "and web has none"),
        (DB + kill("containers: [db, web], power: true"), "and web has none"),
        (DB + kill("node: node-2, point: {}"), "only a container has crash points"),
        (DB + kill("container: db, disk: ext4"), "add power: true"),
        (DB + kill("container: db, point: {file: log}"), "absolute path"),
        (DB + kill("container: db, point: {nth: 0}"), "counted from 1"),
        (DB + kill("container: db, point: {}").replace("for: 1s, ", ""), "say in for"),
    ],
)
def test_it_is_refused(text: str, reason: str) -> None:
    with pytest.raises(ScenarioError, match=reason):
        parse(text)


@pytest.mark.parametrize(
    ("keys", "reason"),
    [
        ("data: {dc: /data}", 'there is no service "dc"'),
        ("data: {cache: /run/}", "cache has a tmpfs mount at /run"),
        ("data: {web: /srv}\nplace: {web: node-2}", "share /srv, which `data` makes a host's disk"),
        ("data: {db: /data}\n" + disk("container: web, full: true"), "and web has none"),
    ],
)
def test_it_is_refused_in_a_project(keys: str, reason: str) -> None:
    scenario = parse(f"title: t\ncompose: compose.yaml\n{keys}")
    problems = DeployableComposeProject.from_compose_model(
        {"name": "shop", "services": SERVICES}, scenario
    ).find_scenario_errors(scenario)
    assert reason in str(list(problems))


def test_all_who_mount_a_watched_volume_use_its_server() -> None:
    scenario = parse("title: t\ncompose: compose.yaml\ndata: {db: /data}")
    services = DeployableComposeProject.from_compose_model(
        {"name": "shop", "services": SERVICES}, scenario
    ).compose_file_for_hosts()["services"]
    labels = {name: service.get("labels") for name, service in services.items()}
    assert labels == {
        "db": {"shoal.data": "/data"},
        "backup": {"shoal.data": "/from"},
        "web": None,
        "cache": None,
    }


def test_without_the_device_a_scenario_is_refused_and_the_doctor_says_why(monkeypatch, tmp_path) -> None:
    monkeypatch.setattr(requests, "DEVICE", str(tmp_path / "fuse"))
    with pytest.raises(Unsupported, match=r"fuse, which cannot be opened .*modprobe fuse"):
        play(parse(DB + disk("container: db, delay: 1s")))
    found = doctor.CHECKS["disks"]()
    assert (found.level, "modprobe fuse" in found.text) == ("warning", True)


@pytest.mark.slow
def test_a_simulated_disk_can_fail_too(jails: None) -> None:
    program = "import os\nf = os.open('/data/a', os.O_RDWR | os.O_CREAT)\n"
    program += "for call in (lambda: os.write(f, b'x'), lambda: os.fsync(f)):\n"
    program += " try: call()\n except OSError as error: print(error.strerror)"
    with shoal.simulated(nodes=1) as swarm:
        swarm.run("db", image="python", data="/data")
        swarm.do("disk", container="db", failing=True, seconds=60)
        said = swarm.do("exec", container="db", command=["python", "-c", program])
    assert said.splitlines() == ["Input/output error"] * 2


def test_a_heal_ends_the_wait_for_a_disk_fault_and_does_not_excuse_it():
    scenario = parse("""
title: t
containers: {idle: {on: node-1, image: python, command: [python, -c, "import time; time.sleep(999)"]}}
timeline: [{at: 1s, do: disk, node: node-1, full: true, for: 90s}, {at: 2s, do: heal}]
""")
    result = simulate(scenario).result
    assert result.lasted_s < 10
    assert "touched nothing" in result.undecided[0]
    assert "healed early, at 2.0 s" in result.faults[0].notes


@pytest.mark.parametrize(
    "keys", [{"point": {}}, {"power": True}, {"container": "", "node": "node-1", "disk": "ext4"}]
)
def test_the_simulator_refuses_crash_points_and_ext4_by_name(keys: dict) -> None:
    with shoal.simulated(nodes=1) as swarm:
        swarm.run("db")
        with pytest.raises(shoal.Refused, match="`kill` with `point`"):
            swarm.do("kill", **{"container": "db", "for": "1s", **keys})
