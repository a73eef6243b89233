"""The output of containers on a live cluster: no line is lost or doubled, or the loss is named."""

import os
import shutil
import sys
from pathlib import Path

import pytest

import shoal
from shoal.cluster import lifecycle
from shoal.docker.compose.program.warnings import parse_compose_warnings
from shoal.engines.live.compose.runner import ComposeWarning
from shoal.engines.live.play import play
from shoal.node.edge.telemetry.output_journal import JOURNALS
from shoal.scenario.files.load import parse
from tests.support.waiting import wait_until

SENDER = """\
import itertools, socket
out = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
to = socket.gethostbyname("receiver"), 5000
for number in itertools.count():
    print(number)
    out.sendto(b"%d" % number, to)
"""
RECEIVER = """\
import socket
messages = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
messages.bind(("", 5000))
print(0)
while True:
    print(messages.recv(100).decode())
"""


@pytest.fixture(scope="module")
def own(lab_home):
    """A cluster whose hosts may be killed."""
    options = lifecycle.ClusterOptions(name="followed", nodes=2, temporary=True, broker="")
    yield lifecycle.start(options, lambda _: None)
    lifecycle.delete("followed")


def texts(container):
    return [line.text for line in container.logs]


def test_the_judge_hears_removed_containers_and_tasks_but_no_strangers(cluster, engine):
    stranger = engine("node-1").create_container(
        "alpine", ["sh", "-c", "while sleep 0.1; do echo word; done"], network="none"
    )
    engine("node-1").request_json("POST", f"/containers/{stranger}/start")
    scenario = parse("""
        title: x
        containers: {followed: {on: node-2, command: [sh, -c, "echo word; sleep 99"]}}
        services: {followed-job: {command: [sh, -c, "echo word; trap exit TERM; sleep 99 & wait"]}}
        timeline: [{at: 500ms, do: remove, container: followed}]
        judge: [{printed: word, at_least: 2, at_most: 2}]
    """)
    try:
        assert str(play(scenario, cluster.name).verdict) == "right"
    finally:
        engine("node-1").request_json("DELETE", f"/containers/{stranger}", force=1)


@pytest.mark.long
@pytest.mark.ignores_load
def test_the_judge_hears_a_long_log_of_a_dead_host(own, real):
    scenario = parse("""
        title: x
        nodes: 2
        containers:
          app: {on: node-2, image: host, command: [sh, -c, "echo PANIC; seq 210000; touch /tmp/x; sleep 99"]}
        timeline:
          - {at: 0s, do: exec, container: app, command: [sh, -c, "until [ -e /tmp/x ]; do sleep 0.1; done"]}
          - {at: 0s, do: kill, node: node-2}
        judge:
          - {printed: PANIC, at_most: 0}
          - {printed: '^210000$', at_least: 1}
    """)
    verdict = play(scenario, own.name).verdict
    assert [finding.sentence.partition(" at ")[0] for finding in verdict.findings] == ['app printed "PANIC"']
    assert not verdict.undecided


@pytest.mark.long
@pytest.mark.parametrize("is_frozen", [False, True])
def test_all_that_a_killed_program_has_done_is_in_its_log(own, real, tmp_path, is_frozen):
    (tmp_path / "sender.py").write_text(SENDER)
    (tmp_path / "receiver.py").write_text(RECEIVER)
    with shoal.live(own.name) as swarm:
        swarm.create_network("app")
        receiver = swarm.run("receiver", "python", "receiver.py", files=tmp_path, network="app")
        receiver.wait_for_log("0")
        sender = swarm.run("sender", "python", "sender.py", on="node-2", files=tmp_path, network="app")
        receiver.wait_for_log("[1-9]")
        if is_frozen:
            swarm.pause("node-2", seconds=60)
            assert texts(sender)
        swarm.kill("node-2")
        sent = texts(sender)
        assert sent == [str(number) for number in range(len(sent))]
        assert set(texts(receiver)) <= set(sent)


@pytest.mark.long
def test_a_host_that_comes_back_loses_and_doubles_no_line(own):
    with shoal.live(own.name) as swarm:
        app = swarm.run("app", "sh", "-c", "echo up; sleep 99", on="node-2", restart="always")
        swarm.wait_until(lambda: texts(app) == ["up"])
        swarm.kill("node-2")
        swarm.start("node-2")
        swarm.wait_until(lambda: texts(app) == ["up"] * 2)
        swarm.do("restart", node="node-2")
        swarm.wait_until(lambda: texts(app) == ["up"] * 3)


@pytest.mark.long
def test_a_host_that_somebody_else_kills_leaves_a_gap(own):
    with shoal.live(own.name) as swarm:
        safe = swarm.run("safe", "sh", "-c", "echo up; sleep 99")
        app = swarm.run("app", "sh", "-c", "echo up; sleep 99", on="node-2")
        lifecycle.kill_pause_or_resume_node(own.name, "node-2", "kill")
        try:
            with pytest.raises(shoal.Undecided, match="the log of app is incomplete: node-2 ended"):
                texts(app)
        finally:
            lifecycle.restart(own.name, "node-2")
        with pytest.raises(shoal.Undecided, match="the log of app is incomplete: node-2 ended"):
            texts(app)
        assert texts(safe) == ["up"]


@pytest.mark.long
def test_a_journal_that_is_gone_is_named_and_one_without_a_follower_goes(own):
    folder = own.nodes[1].config.directory / JOURNALS
    with shoal.live(own.name) as swarm:
        (journal,) = folder.iterdir()
        orphan = folder / "orphan.jsonl"
        orphan.touch()
        assert swarm.logs == []
        wait_until(lambda: not orphan.exists())
        journal.unlink()
        with pytest.raises(shoal.Undecided, match="the disk of node-2 is full"):
            assert swarm.logs == []


@pytest.mark.long
@pytest.mark.ignores_load
def test_warnings_of_compose_reach_a_script(own, tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}")
    if not shutil.which("docker-compose"):
        pytest.skip("needs the package docker-compose")
    file = tmp_path / "compose.yaml"
    file.write_text("services: {app: {image: 'alpine:built-in', command: [echo, 'says ${FOLLOWED_WORD}.']}}")
    rule = "{printed: 'says hello', at_least: 1, containers: [app]}"
    scenario = parse(f"title: x\nnodes: 2\ncompose: {file}\nlasts: 1s\njudge: [{rule}]")
    with pytest.warns(ComposeWarning, match='"FOLLOWED_WORD" variable is not set') as warned:
        assert play(scenario, own.name).verdict.word == "failed"
    assert len(warned) == 1
    monkeypatch.setenv("FOLLOWED_WORD", "hello")
    assert play(scenario, own.name).verdict.word == "passed"


def test_warnings_are_found_in_the_output_of_compose():
    output = (
        'time="2026-01-01T00:00:00Z" level=warning msg="The \\"X\\" variable is not set."\n'
        " Container play-app-1 Started\n"
        "\x1b[33mWARN\x1b[0m[0000] version is obsolete\n"
    )
    assert parse_compose_warnings(output) == ['The "X" variable is not set.', "version is obsolete"]
