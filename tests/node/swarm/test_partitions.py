"""A partition does to a swarm what it does on Docker."""

import pytest

import shoal
from shoal.engines.simulator.play import play
from shoal.scenario.files.load import parse
from tests.support.idle_faults import allowing_idle_faults

ONE, TWO, THREE, FOUR, FIVE = (f"node-{number}" for number in range(1, 6))
NO_LEADER = "The swarm does not have a leader"


@pytest.fixture
def swarm():
    with allowing_idle_faults(), shoal.simulated(nodes=5) as swarm:
        yield swarm


def down(swarm, asked=ONE):
    nodes = swarm.request(asked, "GET", "/nodes")
    return [node["Description"]["Hostname"] for node in nodes if node["Status"]["State"] != "ready"]


def change(swarm, asked):
    swarm.request(asked, "POST", "/configs/create", {"Name": f"at-{asked}-{swarm.now}", "Data": "eA=="})


def assert_refuses(swarm, *hosts):
    for host in hosts:
        with pytest.raises(shoal.Refused, match=NO_LEADER):
            change(swarm, host)


def start_web(swarm):
    spec = {"Name": "web", "TaskTemplate": {"ContainerSpec": {"Image": "nginx"}}}
    swarm.request(ONE, "POST", "/services/create", spec | {"Mode": {"Replicated": {"Replicas": 5}}})
    swarm.sleep(3)


def containers(swarm):
    return [[one["Id"] for one in swarm.request(host, "GET", "/containers/json")] for host in swarm.hosts]


def test_a_minority_goes_down_refuses_changes_and_loses_its_tasks(swarm):
    start_web(swarm)
    before = containers(swarm)
    swarm.partition([ONE, FOUR], seconds=30)
    assert_refuses(swarm, ONE)
    swarm.sleep(27)
    change(swarm, TWO)
    assert down(swarm, TWO) == [ONE, FOUR]
    now = containers(swarm)
    assert (now[0], now[3], sum(map(len, now))) == (before[0], before[3], 7), "the old tasks run on"
    swarm.sleep(20)
    change(swarm, ONE)
    now = containers(swarm)
    assert (down(swarm), now[0], now[3], sum(map(len, now))) == ([], [], [], 5)


def test_a_cut_off_manager_lists_the_networks_that_it_uses(swarm):
    for name in ("used", "unused"):
        swarm.create_network(name)
    swarm.run("box", on=THREE, network="used")
    swarm.partition(THREE, seconds=10)
    listed = swarm.request(THREE, "GET", "/networks")
    assert {network["Name"] for network in listed if network["Scope"] == "swarm"} == {"ingress", "used"}


@pytest.mark.parametrize(
    ("cuts", "gone"),
    [
        ([{"groups": [[ONE], [THREE]]}], []),
        ([{"groups": [[ONE], [THREE]]}, {"groups": [[TWO], [THREE]]}], [THREE]),
        ([{"groups": [[FOUR], [ONE, TWO]]}], []),
        ([{"groups": [[FOUR], [ONE, TWO, THREE]]}], [FOUR]),
        ([{"groups": [[ONE, TWO], [THREE]], "one_way": True}], [THREE]),
        ([{"on": [ONE, TWO], "peers": [THREE]}, {"on": [ONE, TWO], "peers": [FIVE]}], [THREE, FIVE]),
        ([{"on": [THREE], "planes": ["data", "cable", "control"]}], []),
    ],
)
def test_who_goes_down(swarm, cuts, gone):
    for cut in cuts:
        swarm.do("partition", seconds=8, **cut)
    swarm.sleep(6)
    assert down(swarm) == gone
    change(swarm, ONE)
    swarm.sleep(5)
    assert down(swarm) == []


def test_an_even_split_leaves_nobody_a_majority_and_moves_no_task(swarm):
    swarm.do("update-node", node=FOUR, role="manager")
    start_web(swarm)
    before = containers(swarm)
    swarm.partition([ONE, TWO], [THREE, FOUR], seconds=20)
    swarm.sleep(10)
    assert_refuses(swarm, ONE, TWO, THREE, FOUR)
    swarm.sleep(30)
    assert (down(swarm), containers(swarm)) == ([], before)


def test_a_host_that_is_promoted_behind_a_cut_votes_only_when_it_is_back(swarm):
    swarm.partition([THREE, FOUR, FIVE], seconds=15)
    for host in (FOUR, FIVE):
        swarm.do("update-node", node=host, role="manager", on=ONE)
    swarm.sleep(8)
    change(swarm, ONE)
    swarm.sleep(12)
    swarm.partition([THREE, FOUR, FIVE], seconds=15)
    swarm.sleep(6)
    assert down(swarm, FIVE) == [ONE, TWO]


def test_a_demotion_takes_the_majority_from_a_worker(swarm):
    swarm.partition([FOUR], [ONE, TWO], seconds=20)
    swarm.do("update-node", node=THREE, role="worker", on=ONE)
    swarm.sleep(6)
    assert down(swarm) == [FOUR]


def test_a_dead_manager_neither_votes_nor_serves_until_it_is_back(swarm):
    swarm.partition([FOUR], [ONE, TWO], seconds=60)
    swarm.do("kill", node=THREE, seconds=20)
    swarm.sleep(10)
    assert down(swarm) == [THREE, FOUR]
    swarm.partition([ONE], [TWO], seconds=40)
    assert_refuses(swarm, ONE, TWO)
    swarm.sleep(18)
    assert down(swarm) == []


def test_a_restart_does_not_end_a_partition(swarm):
    swarm.do("partition", on=[ONE, TWO], peers=[THREE], seconds=30)
    swarm.do("restart", node=THREE)
    assert_refuses(swarm, THREE)
    swarm.sleep(6)
    assert down(swarm) == [THREE]


def test_a_third_site_keeps_both_sides_up():
    sites = {"sites": {"eu": 2, "us": 2, "asia": 1}, "links": [{"round_trip": "20ms"}]}
    with allowing_idle_faults(), shoal.simulated(**sites) as swarm:
        swarm.partition("eu", "us", seconds=30)
        swarm.sleep(6)
        assert down(swarm) == []
        change(swarm, THREE)
        swarm.partition("asia", "us", seconds=30)
        swarm.sleep(6)
        assert down(swarm) == [THREE, FOUR]


@pytest.mark.parametrize(("services", "has_lapsed"), [("{web: {replicas: 1}}", True), ("{}", False)])
def test_random_partitions_take_etcd_only_from_a_swarm_with_services(services, has_lapsed):
    scenario = parse(f"""
        title: t
        lasts: 20s
        services: {services}
        chaos: [{{do: [partition], nodes: [node-1, node-2, node-3], every: [8s, 8s], for: [6s, 6s]}}]
    """)
    played = play(scenario, 1, trace=True)
    assert not played.result.failures
    assert ("member.lapsed" in played.trace) == has_lapsed
