"""Kills and power failures at the disk calls of real programs."""

import json
import re
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

import shoal
from shoal.cluster.layout import ClusterOptions
from shoal.cluster.lifecycle import delete, start
from shoal.engines.live.play import play
from shoal.scenario.files.load import parse
from tests.support.waiting import TIMEOUT_S

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("fuse", "namespaces")]
NAME = "crash-points"

SAVES_ONCE = """
import os, threading, time
os.chdir("/data")
print("found", *(f"{name}={open(name).read()}" for name in sorted(os.listdir())), flush=True)
while not os.path.exists("/go"): time.sleep(0.01)
os.remove("/go")
def save():
    file = os.open("new.17", os.O_WRONLY | os.O_CREAT)
    os.write(file, b"abc"); os.fsync(file); os.ftruncate(file, 1); os.rename("new.17", "state")
    os.remove("state"); os.mknod("too-far")
threading.Thread(target=save).start()
time.sleep(1000)
"""


@pytest.fixture(scope="module")
def cluster(lab_home: Path) -> Iterator[None]:
    start(ClusterOptions(name=NAME, nodes=1, broker=""), lambda _: None)
    yield
    delete(NAME)


@pytest.fixture
def swarm(cluster: None) -> Iterator[shoal.Swarm]:
    with shoal.live(NAME) as running:
        yield running


def lines(swarm: shoal.Swarm, name: str, count: int) -> list[str]:
    def printed() -> list[str]:
        return [line.text for line in swarm.logs if line.container == name]

    swarm.wait_until(lambda: len(printed()) >= count, TIMEOUT_S)
    return printed()


def arm(swarm: shoal.Swarm, name: str, point: dict, **keys: object) -> None:
    swarm.do("kill", container=name, point={"within": f"{TIMEOUT_S}s", **point}, **{"for": "10ms"}, **keys)


def found_after(swarm: shoal.Swarm, name: str, point: dict, program: str = SAVES_ONCE, **keys: object) -> str:
    swarm.run(name, "python", "-c", program, image="python", data="/data")
    arm(swarm, name, point, **keys)
    swarm.do("exec", container=name, command=["python", "-c", "open('/go', 'w')"], may_fail=True)
    _, found = lines(swarm, name, 2)
    return found.removeprefix("found").strip()


@pytest.mark.parametrize(
    ("when", "call", "found"),
    [
        ("after", "create", "new.17="),
        ("before", "write", "new.17="),
        ("after", "write", "new.17=abc"),
        ("before", "truncate", "new.17=abc"),
        ("before", "rename", "new.17=a"),
        ("after", "rename", "state=a"),
        ("after", "remove", ""),
    ],
)
def test_a_program_is_killed_exactly_at_its_call(
    swarm: shoal.Swarm, when: str, call: str, found: str
) -> None:
    assert found_after(swarm, "db", {"when": when, "call": call, "file": "/data/*"}) == found


WRITES_TO_A_MAPPING = """
import mmap, os, time
file = os.open("/data/log", os.O_RDWR | os.O_CREAT)
print("found", os.read(file, 3).decode(), flush=True)
os.pwrite(file, b"old", 0)
mapping = mmap.mmap(file, 3)
while not os.path.exists("/go"): time.sleep(0.01)
os.remove("/go")
mapping[:] = b"new"
os.mkdir("/data/other"); os.ftruncate(file, 8192); time.sleep(1000)
"""


@pytest.mark.parametrize(("call", "file"), [("create", "/data/other"), ("truncate", "/data/log")])
def test_a_kill_at_a_point_loses_no_mapped_page(swarm: shoal.Swarm, call: str, file: str) -> None:
    assert (
        found_after(swarm, "db", {"when": "after", "call": call, "file": file}, WRITES_TO_A_MAPPING) == "new"
    )


def test_a_power_failure_keeps_a_file_only_after_its_sync(swarm: shoal.Swarm) -> None:
    point = {"call": "sync", "file": "/data/new.#"}
    assert found_after(swarm, "late", {"when": "after", **point}, power=True) == "new.17=abc"
    assert found_after(swarm, "early", {"when": "before", **point}, power=True) in ("", "new.17=")
    assert "early loses its power for 10ms, just before sync 1 of /data/new.#" in str(swarm.faults[1])


def test_the_printed_point_repeats_a_crash(swarm: shoal.Swarm) -> None:
    found = found_after(swarm, "first", {"nth": 4})
    (printed,) = re.findall("`point: (.*)`", str(swarm.faults[0]))
    assert found_after(swarm, "second", yaml.safe_load(printed)) == found


def test_a_point_is_reached_while_the_program_starts(swarm: shoal.Swarm) -> None:
    program = "import os, time; n = len(os.listdir('/data')); os.mkdir(f'/data/{n}'); os.sync(); "
    swarm.run("db", "python", "-uc", program + "print(n); time.sleep(1000)", image="python", data="/data")
    lines(swarm, "db", 1)
    swarm.do("kill", container="db", power=True, disk="ext4")
    arm(swarm, "db", {"when": "after", "call": "create", "nth": 1})
    swarm.do("start", container="db")
    assert lines(swarm, "db", 2) == ["0", "2"]


def test_a_point_that_is_not_reached_is_no_pass(cluster: None) -> None:
    text = "title: t\nnodes: 1\ncontainers: {db: {on: node-1, image: python, data: /data}}\n"
    text += "timeline: [{at: 0s, do: kill, container: db, for: 1s, point: {within: 100ms}}]"
    assert "db did not come to this point within 100ms" in play(parse(text), NAME).verdict.undecided[0]


REPLACES_WITHOUT_SYNC = """
import os, time
os.chdir("/data")
if os.path.exists("state"):
    print("found", repr(open("state").read()), flush=True); open("checked", "w"); time.sleep(1000)
while True:
    with open("new", "w") as file: file.write("whole")
    os.rename("new", "state"); os.fsync(os.open(".", os.O_RDONLY)); time.sleep(0.05)
"""


@pytest.mark.parametrize("disk", [pytest.param("strict", marks=pytest.mark.ignores_load), "ext4"])
def test_a_finding_says_if_it_needs_the_strict_model(cluster: None, disk: str) -> None:
    point = {"when": "after", "call": "sync", "nth": 2, "within": f"{TIMEOUT_S}s"}
    program = ["python", "-c", REPLACES_WITHOUT_SYNC]
    scenario = {
        "title": "t",
        "nodes": 1,
        "containers": {"db": {"on": "node-1", "image": "python", "data": "/data", "command": program}},
        "timeline": [
            {
                "at": "0s",
                "do": "kill",
                "container": "db",
                "for": "10ms",
                "power": True,
                "disk": disk,
                "point": point,
            },
            {"at": "0s", "do": "wait", "until": "checked=yes", "within": f"{TIMEOUT_S}s"},
        ],
        "watch": {
            "checked": {
                "containers": ["db"],
                "command": ["python", "-c", "open('/data/checked'); print('yes')"],
            }
        },
        "judge": [{"printed": "found ''", "at_most": 0}],
    }
    result = play(parse(json.dumps(scenario)), NAME)
    if disk == "ext4":
        assert result.passed, result.verdict
    else:
        assert "just after sync 2 of /data" in result.faults[0].what
        assert "needs the strict disk model: to see whether ext4 is affected, add `disk: ext4`" in str(
            result.verdict
        )


def test_a_sweep_crashes_once_at_each_point_of_the_running_program(cluster: None) -> None:
    program = """
import os, time
log = os.open("/data/log", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
while True: os.write(log, b"x"); os.fsync(log); time.sleep(0.05)
"""
    db = {"on": "node-1", "image": "python", "command": ["python", "-c", program], "data": "/data"}
    chaos = {"containers": ["db"], "disk": "ext4", "until": "4s"}
    scenario = {"title": "t", "nodes": 1, "containers": {"db": db}, "chaos": [chaos]}
    result = play(parse(json.dumps(scenario)), NAME)
    points = [point for fault in result.faults for point in re.findall(r"just (\w+ \w+)", fault.what)]
    assert len(set(points)) == len(result.coverage.hit_points)
    # Chance decides how a power failure before a sync tears the write, so a sweep may repeat that point.
    assert {point for point in points if points.count(point) > 1} <= {"before sync"}
    assert {*points} >= {"before write", "after write", "before sync", "after sync"}
