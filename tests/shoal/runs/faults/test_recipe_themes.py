"""The recipe's seeds about the network and about crash points, and what a search says that it covered."""

import random
from collections import Counter

import pytest

from shoal.docker.compose.project import DeployableComposeProject
from shoal.engines.search.seeds import SearchOptions, SeedSearch
from shoal.engines.simulator.play import play
from shoal.node.disk_faults.crash_points import CrashPointChooser, CrashPointSpec, DiskCallPattern
from shoal.runs.faults.chaos import generate_scenario_for_seed
from shoal.runs.faults.recipe import SHARES
from shoal.scenario.files.load import ScenarioError, parse
from shoal.scenario.results.coverage import Coverage
from shoal.scenario.schema import model
from shoal.scenario.schema.fault_steps import PartitionStep
from tests.shoal.runs.faults.test_recipe import MEMBERS, PROJECT, kills, variants

REGISTER = "model: register, write: 'w {value}', read: r"
THREE = """
title: n2 talks to the others
nodes: 1
networks: {app: {}}
containers:
  n1: {on: node-1, network: app}
  n2: {on: node-1, network: app}
  n3: {on: node-1, network: app}
traffic:
  - {from: n2, to: n1, every: 500ms}
  - {from: n2, to: n3, every: 500ms}
"""
LOCAL = """  - {from: %s, model: register, clients: 1, every: 500ms, %s
     read: [cat, /tmp/r], write: [sh, -c, 'echo {value} > /tmp/r']}
"""


def test_half_of_the_seeds_are_about_the_network_and_have_readers():
    every = variants(workload=REGISTER)
    network = [variant for variant in every if "about the network" in variant.choices[0]]
    assert len(network) == 50
    assert network == [variant for variant in every if variant.traffic[0].readers]
    steps = [step for variant in network for step in variant.timeline]
    cuts = [step for step in steps if isinstance(step, PartitionStep)]
    assert len(cuts) > 2 * len({(step.id, step.at) for step in steps if isinstance(step, model.KillStep)})
    assert any(cut.lasts < 0.5 for cut in cuts)
    assert any(8 < cut.lasts < 20 for cut in cuts)
    pauses = {(step.at, step.container) for step in steps if isinstance(step, model.PauseStep)}
    assert any((cut.at, *cut.containers) in pauses and "busiest=" in cut.containers[0] for cut in cuts)


def test_the_first_ten_seeds_turn_on_every_kind():
    kinds = {kind for variant in variants(count=10) for kind in variant.choices[0].split(": ")[1].split(", ")}
    assert kinds == SHARES.keys() - {"command", "full-disk", "failing-disk", "replace"}


@pytest.mark.parametrize(
    ("entry", "wanted"),
    [
        (MEMBERS, {"wait", "wait heal partition", "wait kill kill kill heal"}),
        (f"{MEMBERS}, without: [kill]", {"wait", "wait heal partition"}),
        ("containers: [role=leader]", {"wait"}),  # two members may claim a role at that moment
    ],
)
def test_a_member_that_was_cut_off_returns_into_an_election(entry, wanted):
    at_failovers = set()
    watch = "watch: {role: {containers: [n1, n2, n3], command: [role]}}"
    scenario = parse(PROJECT % (REGISTER, entry) + watch)
    for seed in range(10):
        variant = generate_scenario_for_seed(scenario, seed)
        for wait in variant.timeline:
            if isinstance(wait, model.WaitStep) and wait.until == "failover":
                steps = (step for step in variant.timeline if step.at == wait.at)
                at_failovers.add(" ".join(step.__struct_config__.tag for step in steps))
    assert at_failovers == wanted


def test_the_first_failovers_cut_off_the_busiest_member_and_then_also_pause_it():
    first, cut, pause, *_ = filter(model.is_fault, variants(count=2)[1].timeline)
    assert first.containers[0].startswith("busiest=")
    assert (type(cut), type(pause), cut.at) == (PartitionStep, model.PauseStep, pause.at)
    assert cut.containers == (pause.container,)
    assert pause.container.startswith("busiest=")


def test_the_first_sweep_cuts_the_power_of_a_whole_cluster():
    (sweep,) = variants(count=1)
    crashes = [kill.power for kill in kills(sweep) if kill.at > 2 and not kill.point]
    assert crashes == [True] * 6


@pytest.mark.slow
@pytest.mark.long
def test_a_system_without_failover_costs_two_long_waits():
    chaos = "settle: 6s\nchaos: [{containers: [n2, n3], without: [kill, pause, restart]}]"
    result = play(parse(THREE + LOCAL % ("n2", "") + chaos), 3).result
    missed = [
        round(step.ended - step.began) for step in result.steps if step.kind == "wait" and step.is_skipped
    ]
    assert (missed[:2], set(missed[2:])) == ([6, 6], {3})
    assert any(line.what.startswith('heal "cut ') for line in result.story)


@pytest.mark.parametrize(
    ("limit", "sizes"), [("", [3, 3]), ("pick: [one, majority]", [2, 2]), ("without: [kill]", [])]
)
def test_a_sweep_kills_as_many_members_at_once_as_the_user_allows(limit, sizes):
    sweep = variants(f"{MEMBERS}, {limit}", count=6)[5]
    assert list(Counter(kill.id for kill in kills(sweep) if not kill.point).values()) == sizes


def test_no_fault_outlasts_the_users_limit():
    for variant in variants(f"{MEMBERS}, for: [50ms, 100ms]", count=30):
        steps = (step for step in variant.timeline if not isinstance(step, model.KillStep))
        assert max(map(model.fault_duration_of, steps)) <= 0.1


def test_most_kills_do_not_follow_a_write_at_once():
    at_once = []
    for variant in variants("containers: [n1]", count=40):
        waits = {step.at for step in variant.timeline if isinstance(step, model.WaitStep)}
        at_once += [kill.at in waits for kill in kills(variant) if not kill.point]
    assert 0.1 < sum(at_once) / len(at_once) < 0.4


@pytest.mark.slow
@pytest.mark.parametrize(("writer", "is_skipped"), [("n1", False), ("n2", True)])
def test_the_busiest_sender_is_cut_off_until_another_member_writes(writer, is_skipped):
    timeline = """timeline:
  - {at: 1s, do: partition, containers: ["busiest=n1,n2,n3"], to: [n1, n2, n3], for: 3s}
  - {at: 1s, do: wait, until: failover, within: 2s, optional: true}
"""
    cut, wait = play(parse(THREE + LOCAL % (writer, "") + timeline)).result.steps
    assert (cut.aimed, wait.is_skipped) == ({"busiest=n1,n2,n3": "n2"}, is_skipped)


def test_a_reader_only_reads():
    result = play(parse(THREE + LOCAL % ("n1", "readers: 1,") + "lasts: 3s")).result
    assert result.passed
    assert {call.kind for call in result.workloads[0].operations if call.client == "n1/2"} == {"read"}


@pytest.mark.slow
def test_a_search_that_passes_says_what_it_covered():
    chaos = "chaos: [{containers: [n2, n3], do: [partition], every: [3s, 3s], for: [2s, 2s], until: 6s}]"
    scenario, search = parse(THREE + LOCAL % ("n1", "") + chaos), SeedSearch(1, SearchOptions())
    (result,) = search.yield_runs_until_limit(play(scenario, seed).result for seed in [1])
    assert result.passed
    text = "\n".join(search.summary_lines(str))
    assert "The longest partition lasted 2.0 s." in text
    assert "confirming writes during 1 of 2 faults" in text  # `until` cuts the second one short
    assert "Fault kinds never injected: one-way, kill," in text


@pytest.mark.parametrize(("command", "idle"), [("true", 0), ("false", 1)])
def test_a_search_cannot_pass_if_a_named_kind_of_fault_never_acts(command, idle):
    timing = "every: [1s, 1s], for: [100ms, 100ms], until: 3s"
    entries = f"{{containers: [n3], do: [pause], {timing}}}, "
    entries += f"{{containers: [n3], do: [command], command: ['{command}'], {timing}}}"
    scenario, search = parse(f"{THREE}chaos: [{entries}]"), SeedSearch(1, SearchOptions())
    (result,) = search.yield_runs_until_limit(play(scenario, seed).result for seed in [1])
    assert result.passed
    assert [gap.what for gap in search.gaps] == [
        "no random fault of the kind command touched anything"
    ] * idle


def test_the_crash_points_of_runs_add_up():
    total = Coverage(seen_points=("a", "b"), hit_points=("a",))
    total += Coverage(seen_points=("a", "c"), hit_points=("a", "c"))
    assert next(total.summary_lines()) == "Crash points: 2 hit of 3 seen; not hit: b."


def test_every_fifth_seed_is_a_sweep_and_every_second_sweep_keeps_the_power_on():
    sweeps = {
        seed: any(kill.power for kill in kills(variant))
        for seed, variant in enumerate(variants(count=11))
        if any(kill.point and kill.point.sweep for kill in kills(variant))
    }
    assert sweeps == {0: True, 5: False, 10: True}


def test_the_services_of_a_project_can_have_the_strict_disk():
    scenario = parse(PROJECT % (REGISTER, f"{MEMBERS}, disk: strict, with: [full-disk]"))
    services = {name: {"image": "postgres", "networks": {"default": None}} for name in ("n1", "n2", "n3")}
    compose = {"name": "p", "services": services, "networks": {"default": {"name": "p_default"}}}
    assert not list(
        DeployableComposeProject.from_compose_model(compose, scenario).find_scenario_errors(scenario)
    )


def test_a_sweep_hits_each_point_once():
    calls = [DiskCallPattern("write", "/log")] * 50 + [DiskCallPattern("rename", "/current")]
    tried = []
    for _ in range(6):
        chooser = CrashPointChooser(CrashPointSpec(tried=tuple(tried)), random.Random(0), 0)
        for site in calls:
            if point := chooser.crash_point_at(site, [site.file], 1.0):
                tried.append(site.point_name(point.when))
                break
    assert sorted(tried) == [
        "after rename /current",
        "after write /log",
        "before rename /current",
        "before write /log",
    ]


@pytest.mark.parametrize(
    "entry", ["with: [full-disk, failing-disk]", "do: [power-failure, crash-point, full-disk, failing-disk]"]
)
def test_the_strict_disk_and_disk_errors_come_on_request(entry):
    def errors(every):
        return {getattr(step, "injected_errno", 0) for variant in every for step in variant.timeline} - {0}

    every = variants(f"containers: [n1], disk: strict, {entry}", count=15)
    assert {kill.disk for variant in every for kill in kills(variant) if kill.power} == {"strict"}
    assert (len(errors(every)), errors(variants("containers: [n1]", count=15))) == (2, set())


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        ("chaos: [{containers: [n1], disk: strict}]", "generates no power failure"),
        ("chaos: [{containers: [n1], with: [full-disk]}]", "containers that have `data`"),
        ("chaos: [{nodes: [node-1], do: [crash-point]}]", "only a container has crash points"),
        ("timeline: [{at: 0s, do: pause, container: 'busiest=n1,x', for: 1s}]", 'no container "x"'),
        (LOCAL % ("n1", "readers: -1,") + "lasts: 1s", "clients"),
    ],
)
def test_what_cannot_act_is_refused(line, reason):
    with pytest.raises(ScenarioError, match=reason):
        parse(THREE + line)
