"""A run records when each fault really began and ended, and `heal` ends every kind."""

import pytest

import shoal
from shoal.engines.simulator.play import play
from shoal.report.system_under_test import fault_time_spans
from shoal.scenario.files.load import parse
from shoal.scenario.files.write import scenario_to_yaml

PAIR = """
title: t
nodes: 2
networks: {app: {}}
containers:
  web: {on: node-1, network: app, image: nginx, restart: always}
  probe: {on: node-2, network: app}
traffic: [{from: probe, to: web, every: 500ms}]
watch: {up: {containers: [probe], command: ["true"]}}
"""
FAULTS = [
    "do: partition, groups: [[node-1], [node-2]]",
    "do: pause, container: web",
    "do: pause, node: node-1",
    "do: kill, container: web",
    "do: kill, node: node-1",
]
ANSWERS = "{at: 9s, do: expect, from: probe, fetches: web}"


def played(*steps, rest=""):
    scenario = parse(f"{PAIR}{rest}timeline: [{', '.join(steps)}]")
    return scenario, play(scenario).result


@pytest.mark.parametrize("ids", ["[]", "[step-0]"])
@pytest.mark.parametrize("fault", FAULTS)
def test_heal_ends_every_fault_and_the_run_does_not_wait_for_its_time(fault, ids):
    scenario, result = played(f"{{at: 1s, {fault}, for: 90s}}", f"{{at: 3s, do: heal, ids: {ids}}}", ANSWERS)
    assert result.verdict, result.verdict
    assert result.lasted_s < 15 + scenario.settle_s
    (effect,) = result.faults
    assert (effect.id, effect.ended_by) == ("step-0", "heal")
    assert 3 <= effect.ended < 5
    (band,) = fault_time_spans(result)
    assert (band["from"], band["until"]) == (effect.at, effect.ended)


def test_heal_leaves_the_faults_that_it_does_not_name():
    _, result = played(
        f"{{at: 1s, {FAULTS[0]}, for: 4s}}",
        f"{{at: 1s, {FAULTS[1]}, for: 4s, id: frozen}}",
        "{at: 3s, do: heal, ids: [frozen]}",
        f"{{at: 4s, {FAULTS[1]}, for: 1s}}",
    )
    ends = [(fault.ended_by, round(fault.ended)) for fault in result.faults]
    assert ends == [("time", 5), ("heal", 3), ("time", 5)]


def test_chaos_does_not_change_the_id_of_a_written_step():
    chaos = "chaos: [{containers: [web], do: [delay], every: [1s, 2s], for: [1s, 2s], until: 5s}]\n"
    scenario, result = played(
        f"{{at: 6s, {FAULTS[0]}, for: 90s}}", "{at: 7s, do: heal, ids: [step-0]}", ANSWERS, rest=chaos
    )
    assert result.verdict, result.verdict
    assert [fault.is_drawn for fault in result.faults].index(False) > 0
    assert parse(scenario_to_yaml(scenario)) == scenario


def test_a_start_ends_a_kill_and_a_fault_outlasts_it():
    _, result = played(
        "{at: 1s, do: delay, on: [node-1], delay: 5ms, for: 9s}",
        "{at: 2s, do: kill, node: node-1}",
        "{at: 4s, do: start, node: node-1}",
    )
    assert [(fault.ended_by, int(fault.ended)) for fault in result.faults] == [("time", 10), ("step", 4)]


def test_a_kill_that_was_undone_does_not_undo_a_later_one():
    with shoal.simulated(nodes=1) as swarm:
        app = swarm.run("app")
        swarm.do("kill", container="app", seconds=5)
        app.start()
        app.kill()
        swarm.sleep(6)
        assert app.status == "exited"
        assert [fault.ended_by for fault in swarm.faults] == ["step"]
