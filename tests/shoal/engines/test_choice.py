"""The engine follows from what a scenario needs, and no stub stands in silently."""

import json

import pytest

import shoal
from shoal.cluster.record import NODES_MAX
from shoal.engines.choice import choose_engine
from shoal.engines.simulator.play import play
from shoal.scenario.files.load import parse
from shoal.scenario.validation.needs import REAL_NODES_MAX
from tests.support.choice import one_in
from tests.verdicts.ways import run_pytest, typed

HEAD = "title: It\nnodes: 1\nlasts: 3s\ncontainers: {db: {on: node-1}}\n"
UPDATE = "services: {web: {}}\ntimeline:\n- {at: 1s, do: update-service, service: web, image: %s}\n"
RUN = "timeline: [{at: 1s, do: run, name: new, container: {on: node-1, %s}%s}]"


@pytest.mark.parametrize(
    ("text", "is_guest"),
    [
        ("containers: {db: {on: node-1}}", False),
        ("containers: {db: {on: node-1, image: python, files: .}}", False),
        ("containers: {db: {on: node-1, image: 'docker.io/library/nginx:latest'}}", False),
        ("containers: {db: {on: node-1, image: 'alpine:built-in'}}", False),
        ("containers: {db: {on: node-1, image: 'python:3.8'}}", True),
        ("containers: {db: {on: node-1, image: 'nginx@sha256:12'}}", True),
        ("containers: {db: {on: node-1, image: redis}}", True),
        ("containers: {db: {on: node-1, image: 'postgres:15'}}", True),
        ("containers: {db: {on: node-1, files: .}}", True),
        ("services: {db: {image: 'nginx:1.27'}}", True),
        ("services: {db: {image: 'nginx:1.27'}}\nnodes: 100", False),
        (RUN % ("image: postgres", ""), True),
        (RUN % ("image: missing", ", fails: No such image"), False),
        (UPDATE % "redis", True),
        (UPDATE % "missing", True),
        (UPDATE % "missing" + "- {at: 9s, do: expect, service: web, update: paused}", False),
        ("timeline: [{at: 3s, do: store-member-lost, for: 1s}]", True),
    ],
)
def test_the_guest_plays_what_the_simulator_cannot(text, is_guest):
    scenario = parse(f"title: It\n{text}")
    assert choose_engine(scenario).is_guest == is_guest
    assert choose_engine(scenario, guest=True).is_guest


def test_the_choice_knows_the_size_of_the_largest_live_cluster():
    assert REAL_NODES_MAX == NODES_MAX


def test_the_reason_and_the_stubs_are_named(tmp_path, monkeypatch):
    monkeypatch.setenv("SHOAL_NODE_INTERNET", "false")
    monkeypatch.delenv("SHOAL_NODE_REGISTRY_MIRROR", raising=False)
    (file := tmp_path / "it.yaml").write_text(HEAD + RUN % ("image: 'nginx:1.27'", ""))
    fields, text = json.loads(typed("sim", file, "--json")[1]), typed("sim", file)[1]
    assert fields["stubs"] == ["alpine", "nginx:1.27"]
    assert fields["engine_reason"].startswith("in the simulator, because no registry may be asked")
    assert fields["engine_reason"] == shoal.play(file).engine_reason
    assert fields["engine_reason"] in text
    assert "stubs stood in for alpine, nginx:1.27" in text


@pytest.mark.parametrize(
    "command",
    one_in(
        3,
        [
            "[seq, '3']",
            "[ls, -laR]",
            "[timeout, '1', sync]",
            "[busybox, cp, a, b]",
            "[sh, -c, 'sed p 2>/dev/null || true']",
            "[sh, -c, 'echo $(date)']",
        ],
    ),
)
@pytest.mark.parametrize(
    "place",
    [
        "timeline: [{at: 1s, do: exec, container: db, command: %s}]",
        "timeline: [{at: 1s, do: command, container: db, command: %s}]",
        RUN % ("command: %s", ""),
        "timeline: [{at: 1s, do: create-service, name: web, service: {command: %s}}]",
        "setup: [{containers: [db], command: %s, within: 1s}]",
        "watch: {it: {containers: [db], command: %s}}",
        "traffic: [{from: db, model: set, add: [echo, '{value}'], read: %s, every: 1s, settle: 1s}]",
    ],
)
def test_what_no_stub_can_do_is_undecided(place, command):
    verdict = play(parse(HEAD + place % command)).result.verdict
    assert verdict.word == "undecided"
    assert "--guest" in str(verdict)


def test_a_command_that_the_real_image_lacks_still_fails():
    text = HEAD + "timeline: [{at: 1s, do: exec, container: db, command: [nope]}]"
    assert play(parse(text)).result.verdict.word == "failed"


def test_a_missing_stub_fails_no_script():
    with pytest.raises(shoal.Undecided, match="no stub of seq"), shoal.simulated(nodes=1) as swarm:
        assert swarm.run("db").execute("seq", "3").code == 0


def test_a_script_that_passes_without_a_stub_is_undecided():
    with pytest.raises(shoal.Undecided, match="no stub of seq"), shoal.simulated(nodes=1) as swarm:
        assert swarm.run("db").execute("seq", "3").code != 0


@pytest.mark.slow
@pytest.mark.long
def test_a_test_that_passes_without_a_stub_is_undecided(tmp_path):
    source = "def test_it(swarm): assert swarm.run('db').execute('seq', '3').code != 0"
    assert run_pytest(tmp_path, source)[0] == "undecided"


def test_a_script_learns_that_it_has_no_real_image():
    stand_in = 'only a built-in nginx, not "nginx:1.27"'
    with pytest.raises(shoal.Undecided, match=stand_in), shoal.simulated(nodes=1) as swarm:
        swarm.run("web", image="nginx:1.27")
    with shoal.simulated(nodes=1) as swarm, pytest.raises(shoal.Undecided, match="--shoal-live"):
        swarm.run("db", image="postgres")
