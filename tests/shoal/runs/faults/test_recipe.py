"""The common recipe: what it draws, how it waits, and how it varies a workload."""

import re
from collections import Counter

import pytest

from shoal.engines.simulator.play import play
from shoal.engines.simulator.shrink import SimulatorShrinker
from shoal.report.summary import summary
from shoal.runs.faults.chaos import generate_scenario_for_seed
from shoal.scenario.files.load import ScenarioError, parse
from shoal.scenario.files.write import scenario_to_yaml
from shoal.scenario.schema import model
from tests.support.database import LISTS, Database
from tests.verdicts.ways import ADD, READ, app, operations

PROJECT = """
title: t
compose: ./compose.yaml
data: {n1: /data, n2: /data, n3: /data}
traffic: [{from: [n1, n2, n3], client: [psql], %s}]
chaos: [{%s}]
"""
MEMBERS = "containers: [n1, n2, n3]"
BUG = "echo > /tmp/set; "
STORE = """
title: A store that needs three seconds to start
nodes: 1
containers:
  db: {on: node-1, command: [sh, -c, '%secho no > /tmp/up; sleep 3; echo yes > /tmp/up; sleep 9999']}
traffic:
  - {from: db, model: set, clients: 1, every: 300ms, settle: 5s,
     read: [sh, -c, 'echo >> /tmp/set; cat /tmp/set'],
     add: [sh, -c, 'grep -q yes /tmp/up && echo {value} >> /tmp/set']}
"""
KILLS = "chaos: [{containers: [db], without: [pause, restart], until: 8s, for: [100ms, 500ms]}]"


def variants(entry=MEMBERS, workload=LISTS, count=100):
    scenario = parse(PROJECT % (workload, entry))
    return [generate_scenario_for_seed(scenario, seed) for seed in range(count)]


def kills(variant):
    return [step for step in variant.timeline if isinstance(step, model.KillStep)]


@pytest.mark.slow
@pytest.mark.parametrize(
    "entry", [MEMBERS, "containers: [n1], command: [compact]", "nodes: [node-1, node-2], from: 2s, until: 3s"]
)
@pytest.mark.long
def test_each_seed_gives_faults_that_a_file_can_repeat(entry):
    for variant in variants(entry, count=6):
        assert any(map(model.is_fault, variant.timeline))
        again = parse(scenario_to_yaml(variant))
        assert (again.timeline, again.traffic) == (variant.timeline, variant.traffic)


def test_seeds_differ_in_their_kinds_and_in_how_many_members_they_hit():
    every = variants()
    assert len({variant.choices[0] for variant in every}) > 30
    assert {size for variant in every for size in Counter(kill.id for kill in kills(variant)).values()} == {
        1,
        2,
        3,
    }


def test_without_and_pick_narrow_it():
    for variant in variants(f"{MEMBERS}, without: [pause], pick: [one]"):
        assert not any(isinstance(step, model.PauseStep) for step in variant.timeline)
        assert len({kill.id for kill in kills(variant)}) == len(kills(variant))


def test_the_seed_chooses_only_what_the_workload_leaves_open():
    workloads = [variant.traffic[0] for variant in variants(workload=f"{LISTS}, keys: 7")]
    assert {spec.keys for spec in workloads} == {7}
    assert {spec.clients for spec in workloads} == {5, 10, 15}
    assert {spec.pause for spec in workloads} == {0, 0.005, 0.02}
    assert {variant.traffic[0].clients for variant in variants(f"{MEMBERS}, do: [kill]")} == {None}


def test_transactions_pause_and_keys_are_replaced():
    result = Database().played("serial", f"{LISTS}, pause: 100ms, appends: 2", "lasts: 2s")
    assert result.passed
    transactions = [operation for operation in result.workloads[0].operations if operation.phase == "run"]
    assert max(operation.ended - operation.began for operation in transactions) > 0.15
    assert max(key for operation in transactions for _, key, _ in operation.argument) > 15


@pytest.mark.slow
@pytest.mark.long
def test_its_faults_meet_a_working_system_where_those_by_the_clock_do_not():
    def share(chaos):
        scenario = parse(STORE % "" + chaos)
        result = play(scenario, 1).result
        text = "\n".join(summary(scenario, result))
        assert not any("for a new write" in line.what for line in result.story)
        assert "came late" not in text
        working, faults = re.search(
            r"(\d+) of (\d+) random faults began while the system was working", text
        ).groups()
        return int(working) / int(faults)

    assert share(KILLS) >= 0.5
    assert share("chaos: [{containers: [db], do: [kill], until: 8s, for: [100ms, 200ms]}]") == 0


@pytest.mark.long
def test_a_bug_is_found_and_shrunk_and_the_repaired_store_passes():
    scenario = parse(STORE % BUG + KILLS)
    (finding,) = play(scenario, 1).result.verdict.findings
    text = scenario_to_yaml(SimulatorShrinker(1, finding, lambda _: None).shrink(scenario), is_compact=True)
    assert len(kills(parse(text))) == 1
    assert text.count("do: wait") <= 2
    assert " lost" in play(parse(text), 1).result.verdict.findings[0].sentence
    play(parse(text.replace(BUG, "")), 1).result.verdict.require()


@pytest.mark.slow
def test_a_dead_system_costs_one_long_wait_and_does_not_pass():
    result = play(parse((STORE % "").replace("echo yes", "echo no") + KILLS)).result
    waits = [round(step.ended - step.began) for step in result.steps if step.kind == "wait"]
    assert (waits[0], set(waits[1:])) == (30, {0})
    assert not result.passed


def test_a_wait_takes_only_a_new_write_of_a_printed_history():
    history = app(*operations((READ, []), (READ, []), (ADD, None), (READ, [7])))
    wait = "{at: 0s, do: wait, until: write, within: 2s}"
    first, second = play(
        parse(f"title: t\n{history}judge: [{{model: set}}]\ntimeline: [{wait}, {wait}]")
    ).result.steps
    assert (first.problem, round(first.ended)) == ("", 1)
    assert second.problem.startswith("no write has been confirmed since")


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        ("chaos: [{containers: [app], do: [auto, kill]}]", "an entry of their own"),
        ("chaos: [{containers: [app], do: [kill], without: [pause]}]", "either do or without"),
        ("chaos: [{containers: [app], without: [kill, pause, restart]}]", "no kind of fault is left"),
        ("timeline: [{at: 0s, do: wait, until: write}]", "nothing writes"),
        ("traffic: [{from: app, to: app, pause: 1ms}]", "belongs to a workload"),
        ("variables: {A: [1, 2]}", "add compose"),
    ],
)
def test_what_cannot_act_is_refused(line, reason):
    with pytest.raises(ScenarioError, match=reason):
        parse(f"title: t\n{app()}{line}")


def test_it_cuts_the_power_only_on_ext4_and_leaves_crash_points_to_the_run():
    steps = [kill for variant in variants() for kill in kills(variant)]
    assert {(kill.power, kill.disk) for kill in steps} == {(False, "strict"), (True, "ext4")}
    assert {(kill.power, kill.point.call, kill.point.file) for kill in steps if kill.point} == {
        (False, None, ""),
        (True, None, ""),
    }
    for variant in variants(f"{MEMBERS}, without: [power-failure]", count=30):
        assert not any(kill.power for kill in kills(variant))


@pytest.mark.slow
@pytest.mark.parametrize("timeline", ["[]", "[{at: 0s, do: store-slow, delay: 5ms, for: 9s}]"])
def test_requests_that_never_succeed_leave_it_undecided(timeline):
    text = """
title: Nothing listens
nodes: 1
settle: 6s
containers: {db: {on: node-1, command: [sleep, "999"]}}
traffic: [{from: db, to: localhost, kind: fetch, every: 1s}]
"""
    verdict = play(parse(f"{text}timeline: {timeline}\n{KILLS}"), 1).result.verdict
    assert (verdict.word, "no request has ever succeeded" in str(verdict.undecided)) == ("undecided", True)
