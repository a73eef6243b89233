"""Fault steps as injections, and when what they broke is over."""

import pytest

from shoal.node.chaos.faults import Direction
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.kinds import Plane
from shoal.scenario.files.load import ScenarioError, parse
from shoal.scenario.schema.injections import fault_injection_requests
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.planned import planned_duration_of, planned_ends_of
from shoal.scenario.schema.step import FaultStep

NODES = ("node-1", "node-2", "node-3")
HOMES = {"web": ("node-1",), "db": ("node-2",)}


def timeline(*steps: str) -> Scenario:
    return parse("title: t\ntimeline:\n" + "".join(f"  - {{{step}}}\n" for step in steps))


def directions(step: str) -> list[Direction]:
    fault = timeline(step).timeline[0]
    assert isinstance(fault, FaultStep)
    scopes = [injection.scope for _, injection in fault_injection_requests(fault, NODES, HOMES)]
    return [scope.direction for scope in scopes if not scope.is_witness]


@pytest.mark.parametrize(
    ("step", "seen"),
    [
        ("at: 0s, do: delay, delay: 50ms, for: 9s", ["outgoing"] * 3),
        ("at: 0s, do: delay, delay: 50ms, for: 9s, on: [node-1]", ["both"]),
        ("at: 0s, do: loss, rate: 0.1, for: 9s, peers: [node-1]", ["both"] * 3),
        ("at: 0s, do: loss, rate: 0.1, for: 9s, protocols: [udp]", ["outgoing"] * 3),
        ("at: 0s, do: store-slow, delay: 50ms, for: 9s", ["both"] * 3),
        ("at: 0s, do: partition, groups: [[node-1], [node-2]], for: 9s", ["both"] * 2),
    ],
)
def test_what_all_nodes_do_to_each_other_happens_once_to_each_packet(step: str, seen: list[str]) -> None:
    assert directions(step) == seen


def test_a_fault_between_a_node_and_itself_would_do_nothing_and_is_refused() -> None:
    with pytest.raises(ScenarioError, match="node-1 sends itself nothing over the wire: name another peer"):
        timeline("at: 0s, do: loss, rate: 0.1, for: 9s, on: [node-1], peers: [node-1]")


CONTAINERS = "containers: {web: {on: node-1}, db: {on: node-2}}\n"


def test_a_fault_of_containers_goes_to_their_nodes() -> None:
    text = "  - {at: 0s, do: loss, rate: 0.1, for: 9s, containers: [web, db], ports: [80]}\n"
    step = parse(f"title: t\n{CONTAINERS}timeline:\n{text}").timeline[0]
    assert isinstance(step, FaultStep)
    found = {node: injection.scope for node, injection in fault_injection_requests(step, NODES, HOMES)}
    assert {node: scope.containers for node, scope in found.items()} == {
        "node-1": ("web",),
        "node-2": ("db",),
    }
    assert all((scope.ports, scope.planes) == ((80,), (Plane.CONTAINERS,)) for scope in found.values())


@pytest.mark.parametrize(
    ("more", "hosts"), [("to: [db]", ()), ("on: [node-1], peers: [node-2]", ("node-1",))]
)
def test_a_fault_between_containers_goes_to_all_nodes(more: str, hosts: tuple[str, ...]) -> None:
    text = f"  - {{at: 0s, do: loss, rate: 0.1, for: 9s, containers: [web], {more}}}\n"
    step = parse(f"title: t\n{CONTAINERS}timeline:\n{text}").timeline[0]
    assert isinstance(step, FaultStep)
    found = {
        node: (request.scope.containers, request.scope.hosts)
        for node, request in fault_injection_requests(step, NODES, HOMES)
    }
    assert found == dict.fromkeys(NODES, (("web",), hosts))


@pytest.mark.parametrize(
    ("more", "reason"),
    [
        ("containers: [cache]", 'there is no container "cache" in this scenario'),
        ("to: [cache]", 'there is no container "cache" in this scenario'),
        ("containers: [web], on: [node-3]", 'there is no container "web" on node-3'),
        ("containers: [web], planes: [data]", "applies to the containers plane, and to no other"),
        ("protocols: [sctp]", '"sctp" means nothing here: write one of tcp, udp, icmp'),
    ],
)
def test_a_wrong_container_or_protocol_is_found_when_the_file_is_read(more: str, reason: str) -> None:
    step = f"  - {{at: 0s, do: loss, rate: 0.1, for: 9s, {more}}}\n"
    with pytest.raises(ScenarioError, match=reason):
        parse(f"title: t\n{CONTAINERS}timeline:\n{step}")


def test_a_flapping_cut_is_one_fault_with_a_period() -> None:
    step = timeline("at: 0s, do: partition, on: [node-1], flap: 2s, for: 9s").timeline[0]
    assert isinstance(step, FaultStep)
    (node, injection), *_ = fault_injection_requests(step, NODES, HOMES)
    assert (node, injection.duration_s, injection.kind) == ("node-1", 9.0, Partition(period_s=2.0))


def test_a_fault_is_over_when_it_is_healed() -> None:
    scenario = timeline(
        "at: 0s, do: loss, rate: 0.1, for: 30s, id: one",
        "at: 1s, do: loss, rate: 0.1, for: 5s, id: two",
        "at: 2s, do: pause, node: node-1, for: 7s",
        "at: 3s, do: heal, ids: [two]",
        "at: 10s, do: heal",
    )
    assert planned_ends_of(scenario.timeline)[:3] == [10.0, 3.0, 9.0]
    assert planned_duration_of(scenario) == 10.0
    assert planned_duration_of(timeline("at: 4s, do: heal")) == 4.0


def test_a_fault_that_is_healed_in_time_does_not_outlive_the_scenario() -> None:
    text = "title: t\nlasts: 9s\ntimeline:\n  - {at: 0s, do: loss, rate: 0.1, for: 90s}\n"
    assert parse(text + "  - {at: 7s, do: heal}\n").lasts == 9
    with pytest.raises(ScenarioError, match="would outlive the scenario"):
        parse(text)
