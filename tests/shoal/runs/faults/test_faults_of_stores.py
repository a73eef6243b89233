"""The common recipe cuts members off from their coordinators, hits those too, and replaces containers."""

import pytest

from shoal.docker.compose.project import DeployableComposeProject
from shoal.docker.compose.replacement import with_replaced_containers
from shoal.runs.faults.chaos import generate_scenario_for_seed
from shoal.scenario.files.load import ScenarioError, parse
from shoal.scenario.files.write import scenario_to_yaml
from shoal.scenario.schema import model
from shoal.scenario.schema.fault_steps import PartitionStep

CONTAINERS = ("r1", "r2", "watcher", "lb", "app", "client")
HEAD = "title: t\ncompose: compose.yaml\ntraffic: [{system: redis, model: set, from: [r1, r2]}, %s]\n"
THROUGH_PROXY = "{system: redis, model: set, from: app, to: lb}"


def steps_of(chaos, further_traffic="", seeds=range(30)):
    scenario = parse(f"{HEAD % further_traffic}chaos: [{chaos}]")
    return [step for seed in seeds for step in generate_scenario_for_seed(scenario, seed).timeline]


def other_sides(steps):
    cuts = [step for step in steps if isinstance(step, PartitionStep) and not step.shape]
    of_members = [cut for cut in cuts if cut.containers[0].startswith(("r", "primary="))]
    return {frozenset(cut.with_other_side(CONTAINERS).to) - {"r1", "r2"} for cut in of_members}


@pytest.mark.parametrize("chaos", ["{containers: [r1, r2]}", "{containers: [r1, r2], do: [partition]}"])
def test_a_member_is_cut_off_from_containers_that_the_scenario_does_not_list(chaos):
    assert other_sides(steps_of(chaos)) == {frozenset({"watcher", "lb", "app"})}


def test_a_member_keeps_its_clients_and_sometimes_their_proxy():
    sides = other_sides(steps_of("{containers: [r1, r2]}", THROUGH_PROXY))
    assert sides == {frozenset({"watcher"}), frozenset({"watcher", "lb"})}


def test_a_member_sometimes_keeps_a_router_in_which_its_clients_run():
    steps = steps_of("{containers: [r1, r2], coordinators: [lb]}", "{system: redis, model: set, from: lb}")
    assert {"lb" in side for side in other_sides(steps)} == {False, True}


def test_without_crash_points_the_seeds_of_the_sweeps_cut_the_power_of_all_members():
    chaos = "chaos: [{containers: [r1, r2], without: [crash-point]}]"
    scenario = parse(f"{HEAD % ''}data: {{r1: /data, r2: /data}}\n{chaos}")
    for seed in (5, 10):
        faults = [
            step for step in generate_scenario_for_seed(scenario, seed).timeline if model.is_fault(step)
        ]
        assert all(step.power and not step.point for step in faults[:8])
        assert sorted(step.container for step in faults[:8]) == ["r1"] * 4 + ["r2"] * 4


def test_the_first_network_seed_cuts_the_primary_from_all_and_from_its_coordinators_and_kills_it():
    steps = steps_of("{containers: [r1, r2], coordinators: [watcher, lb]}", THROUGH_PROXY, [1])
    whole, partial, kill = [step for step in steps if model.is_fault(step)][:3]
    assert (whole.spared is not None, partial.to, type(kill)) == (True, ("watcher",), model.KillStep)
    assert any(step.containers[0].startswith("primary=") for step in (whole, partial))


def test_coordinators_are_killed_paused_restarted_and_cut_off():
    steps = steps_of("{containers: [r1, r2], coordinators: [watcher]}", seeds=range(100))
    hits = [
        step
        for step in steps
        if "watcher" in (getattr(step, "container", ""), *getattr(step, "containers", ()))
    ]
    assert {type(step) for step in hits} == {
        model.KillStep,
        model.PauseStep,
        model.RestartStep,
        PartitionStep,
    }


def test_the_first_mixed_seed_replaces_all_members_with_a_named_volume():
    volumes = {
        "r1": {"type": "volume", "source": "kept", "target": "/data"},
        "r2": {"type": "bind", "source": "/nowhere/data", "target": "/data"},
        "r3": {"type": "volume", "target": "/data"},
        "r4": {"type": "volume", "source": "certificates", "target": "/tls", "read_only": True},
        "r5": {"type": "bind", "source": "/nowhere/pg", "target": "/var/lib/postgresql"},
        "r6": {"type": "bind", "source": "/nowhere/logs", "target": "/var/log"},
    }
    scenario = parse(f"{HEAD % ''}data: {{r2: /data}}\nchaos: [{{containers: [r1, r2, r3, r4, r5, r6]}}]")
    services = {name: {"image": "redis", "volumes": [volume]} for name, volume in volumes.items()}
    project = DeployableComposeProject.from_compose_model({"name": "p", "services": services}, scenario)
    played = generate_scenario_for_seed(with_replaced_containers(scenario, project), 2)
    first = [step for step in played.timeline if model.is_fault(step)][:3]
    assert all(map(model.is_replacement, first))
    assert {step.container for step in first} == {"r1", "r2", "r5"}
    assert parse(scenario_to_yaml(played)).timeline == played.timeline


@pytest.mark.parametrize(
    ("rest", "message"),
    [
        ("chaos: [{containers: [a], coordinators: [a]}]", "name it only once"),
        ("chaos: [{containers: [a], coordinators: [x]}]", 'no container "x"'),
        ("chaos: [{containers: [a], coordinators: [b], do: [kill]}]", "belongs to the common recipe"),
        ("chaos: [{containers: [a], replace: [b]}]", "b is no target"),
        ("chaos: [{nodes: [node-1], do: [replace]}]", "only a container can be replaced"),
        ("timeline: [{at: 0s, do: restart, node: node-1, new_container: true}]", "only a container"),
        ("timeline: [{at: 0s, do: partition, containers: [a], to: [b], except: [], for: 1s}]", "no `to`"),
        ("timeline: [{at: 0s, do: partition, containers: [a], except: [x], for: 1s}]", 'no container "x"'),
    ],
)
def test_a_wrong_use_of_these_keys_is_refused(rest, message):
    with pytest.raises(ScenarioError, match=message):
        parse(f"title: t\ncontainers: {{a: {{on: node-1}}, b: {{on: node-1}}}}\n{rest}")
