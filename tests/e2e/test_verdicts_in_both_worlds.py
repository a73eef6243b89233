"""A live cluster gives a scenario the verdict that a simulation gives it, in every output format."""

import json
from pathlib import Path

import pytest

import shoal
from shoal.cluster.layout import ClusterOptions
from shoal.cluster.lifecycle import delete, start
from tests.verdicts.ways import WAYS, check, of_json, of_junit, of_page, typed

pytestmark = pytest.mark.usefixtures("real")


@pytest.fixture(scope="module")
def own(lab_home):
    """A cluster that no other test has used: its names are free, and its invariants hold."""
    yield start(ClusterOptions(name="verdicts", nodes=2, broker=""), lambda _: None).name
    delete("verdicts")


MEMBER = '''
"""Counts to its peer over UDP. With a timeout, it takes silence for the peer's death."""
import socket, sys, time

peer, timeout_s = sys.argv[1], float(sys.argv[2])
with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as own:
    own.bind(("", 7000))
    own.settimeout(0.05)
    address = heard = None
    while True:
        try:
            address = address or socket.gethostbyname(peer)
            own.sendto(b"alive", (address, 7000))
            time.sleep(0.05)
            own.recv(9)
            heard = time.monotonic()
        except OSError:
            time.sleep(0.05)
        if heard is not None and time.monotonic() - heard > timeout_s:
            print("I lead now", flush=True)
            heard = None
'''
MEMBERS = """
title: Two members
nodes: 2
networks: {app: {}}
containers:
  aa: {on: node-1, network: app, image: python, files: app, command: [python, member.py, bb, '%(timeout)s']}
  bb: {on: node-2, network: app, image: python, files: app, command: [python, member.py, aa, '%(timeout)s']}
judge: [{printed: I lead, at_most: 1}]
%(faults)s
"""
WRITTEN = "timeline: [{at: 5s, do: partition, containers: [aa], to: [bb], for: 3s%s}]"
DRAWN = (
    "chaos: [{containers: [aa, bb], do: [partition], from: 5s, every: [1s, 1s], for: [3s, 3s], until: 9s}]"
)
# How fast a swarm recovers differs between the worlds.
LIVE = [name for name, way in WAYS.items() if not way.patch and name != "recovery"]
PROGRAMS = {
    "right, written fault": ("passed", 1000, WRITTEN % ""),
    "wrong, written fault": ("failed", 1, WRITTEN % ""),
    "wrong, fault on another port": ("undecided", 1000, WRITTEN % ", ports: [7001]"),
    "right, chaos": ("passed", 1000, DRAWN),
    "wrong, chaos": ("failed", 1, DRAWN),
    "no start": ("undecided", "none", "lasts: 2s"),
}
ALONE = ("traffic", "wrong, written fault")
"""The live verdicts of `shoal play` and of `shoal.play`, on an idle machine."""
FOR_RELEASES = ("wrong, fault on another port", "right, chaos", "wrong, chaos")


def case(name, word, *, is_long=True):
    marks = []
    if name in ALONE:
        marks.append(pytest.mark.alone)
    elif word == "failed":
        marks.append(pytest.mark.ignores_load)
    if name in FOR_RELEASES:
        marks.append(pytest.mark.release)
    elif is_long:
        marks.append(pytest.mark.long)
    return pytest.param(name, marks=marks)


@pytest.mark.parametrize(
    "name", [case(name, WAYS[name].word, is_long=name != "rule on a dead host") for name in LIVE]
)
def test_each_way(name, own, tmp_path):
    way, xml, page = WAYS[name], tmp_path / "run.xml", tmp_path / "run.html"
    words = ["play", way.file(tmp_path), "--name", own, "--json", "--junit", xml, "--report", page]
    word, fields = typed(*words)
    check(way, json=of_json(json.loads(fields)), junit=of_junit(xml), page=of_page(page))
    assert word == way.word


def members(folder, timeout, faults):
    (folder / "app").mkdir()
    (folder / "app/member.py").write_text(MEMBER)
    (file := Path(folder, "members.yaml")).write_text(MEMBERS % {"timeout": timeout, "faults": faults})
    return file


@pytest.mark.parametrize("name", [case(name, word) for name, (word, _, _) in PROGRAMS.items()])
def test_a_python_program(name, tmp_path, jails):
    word, timeout, faults = PROGRAMS[name]
    file = members(tmp_path, timeout, faults)
    simulated, live = shoal.play(file, seed=3), shoal.play(file, seed=3, live=True)
    assert (simulated.verdict.word, live.verdict.word) == (word, word), (simulated.verdict, live.verdict)
    assert [failure.subject for failure in live.failures] == [
        failure.subject for failure in simulated.failures
    ]
    assert [step.what for step in live.steps] == [step.what for step in simulated.steps]
    assert live.seed == 3
    assert len(live.faults) == len(simulated.faults) >= (name != "no start")
