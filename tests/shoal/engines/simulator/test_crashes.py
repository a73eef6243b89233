"""A crash in any task or callback of a node fails the run."""

import asyncio
from pathlib import Path

import pytest

import shoal
from shoal.engines.simulator import event_log
from shoal.engines.simulator.play import play
from shoal.node.networks.name_server import NameServer
from shoal.node.programs import ping
from shoal.node.programs.shell.shell import Shell
from shoal.runs.checks.invariants.linearizability import LinearizabilityInvariant
from shoal.scenario.files.load import parse

ROOT = Path(__file__).parents[4]
SCENARIO = """
title: one container
nodes: 1
networks: {app: {driver: bridge}}
containers:
  box: {on: node-1, network: app, image: alpine, command: [sh, -c, "ping -c 1 -W 1 box; true & sleep 100"]}
lasts: 3s
"""


async def crash(*_):
    raise KeyError("planted")


async def crash_in_a_timer(*_):
    asyncio.get_running_loop().call_later(0.1, {}.pop, "planted")


def crashes(result):
    return [finding.sentence for finding in result.verdict.findings if finding.kind == "crash"]


@pytest.mark.parametrize(
    ("owner", "name", "bug"),
    [
        (NameServer, "_accept", crash),
        (NameServer, "_accept", crash_in_a_timer),
        (ping._PingSession, "receive", crash),
        (Shell, "run_in_subshell", crash),
    ],
)
def test_a_crash_fails_the_scenario(monkeypatch, owner, name, bug):
    monkeypatch.setattr(owner, name, bug)
    sentence, *_ = crashes(play(parse(SCENARIO)).result)
    assert "KeyError('planted')" in sentence


def test_without_the_crash_it_passes():
    assert play(parse(SCENARIO)).result.passed


def test_a_full_event_log_says_so_and_loses_no_crash(monkeypatch):
    monkeypatch.setattr(NameServer, "_accept", crash)
    whole = play(parse(SCENARIO))
    monkeypatch.setattr(event_log, "EVENTS_MAX", 4)
    cut = play(parse(SCENARIO))
    note, *kept = cut.trace.splitlines()
    assert len(kept) < 4
    assert note.endswith(f"log.cut earlier_events={len(whole.result.story) - len(kept)}")
    assert "node.bug" not in cut.trace
    assert crashes(cut.result) == crashes(whole.result) != []


def test_no_part_of_a_node_starts_a_task_through_the_loop():
    """ruff bans asyncio.create_task there, but cannot see the method of a loop."""
    files = (path.relative_to(ROOT / "node") for path in (ROOT / "node").rglob("*.py"))
    inner = [path for path in files if path.parts[0] not in ("edge", "keeper", "builtin_images")]
    assert [str(path) for path in inner if "create_task(" in (ROOT / "node" / path).read_text()] == [
        "tasks.py"
    ]


def test_a_script_learns_of_a_crash(monkeypatch):
    monkeypatch.setattr(NameServer, "_accept", crash)
    with pytest.raises(AssertionError, match="planted"), shoal.simulated(nodes=1) as swarm:  # noqa: PT012
        swarm.create_network("app")
        swarm.run("box", on="node-1", network="app")
        swarm.verdict().require()


def test_an_invariant_that_gives_up_makes_the_scenario_undecided(monkeypatch):
    monkeypatch.setattr(LinearizabilityInvariant, "undecided_reasons", lambda _: ["too much"])
    assert play(parse(SCENARIO)).result.verdict.undecided == ('the invariant "linear" gave up: too much',)
