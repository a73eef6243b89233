"""Sites and links in scenarios, scripts, tests and labs, and the faults that name sites."""

import asyncio
import doctest
import re
import zipfile
from pathlib import Path

import pytest

import shoal
from shoal.course.grading import GradingJob, grade
from shoal.course.loading.load import load as load_lab
from shoal.course.teacher.autograder import write_autograder
from shoal.engines.simulator.play import play
from shoal.scenario.files.load import ScenarioError, load, parse
from shoal.scenario.files.write import scenario_to_yaml
from shoal.scenario.schema.topology import topology_of
from tests.support.choice import for_releases
from tests.support.idle_faults import allowing_idle_faults

TWO = "title: t\nsites: {eu: 2, us: 1}\n"
FAR = [{"round_trip": "300ms"}]
THREE = """
title: t
sites: {eu: [node-1, node-4], us: 1, asia: 1}
links: [{round_trip: 300ms}]
networks: {app: {}}
containers:
  in-eu: {on: node-1, network: app, restart: always}
  in-us: {on: node-2, network: app, restart: always}
  in-asia: {on: node-3, network: app, restart: always}
  also-eu: {on: node-4, network: app, restart: always}
"""


def round_trip_ms(container, to):
    container.ping(to)
    return float(re.search(r"time=([\d.]+)", container.execute("ping", "-c", "1", to).text)[1])


def down_hosts(swarm, manager="node-1"):
    nodes = swarm.request(manager, "GET", "/nodes")
    return sorted(node["Description"]["Hostname"] for node in nodes if node["Status"]["State"] == "down")


def test_later_links_refine_earlier_ones():
    scenario = parse("""
        title: t
        sites: {eu: 2, us: [node-1], home: 0}
        machine_site: home
        links:
          - {round_trip: 10ms, bandwidth: 100mbit}
          - {between: [eu, us], round_trip: 80ms, jitter: 2ms, loss: 0.1%, queue: 256kb, mtu: 1400}
          - {from: us, to: eu, bandwidth: 10mbit, delay: 50ms, loss: 0}
    """)
    topology = topology_of(scenario)
    assert (scenario.nodes, topology.machine_site, topology.store_site) == (3, "home", "eu")
    assert topology.sites == {"eu": ("node-2", "node-3"), "us": ("node-1",), "home": ()}
    there, back = topology.link_between("eu", "us"), topology.link_between("us", "eu")
    assert (there.delay_s, there.loss, there.bits_per_s, there.queue_bytes) == (0.04, 0.001, 1e8, 256 << 10)
    assert (back.delay_s, back.loss, back.bits_per_s, back.mtu) == (0.05, 0, 1e7, 1400)


def test_taking_back_a_bandwidth_takes_back_its_queue():
    links = "links: [{delay: 1ms, bandwidth: 1mbit, queue: 64kb}, {from: us, bandwidth: 0}]"
    limits = [(link.bits_per_s, link.queue_bytes) for link in topology_of(parse(TWO + links)).links]
    assert limits == [(1e6, 64 << 10), (0, 0)]


@pytest.mark.parametrize(
    ("text", "error"),
    [
        (TWO, "line 2, column 1: there is no round trip between eu and us"),
        (TWO + "links: [{from: eu, delay: 1ms}]", "there is no delay from us to eu"),
        (TWO + "nodes: 4", "line 3, column 1: the sites have 3 hosts, not 4"),
        (TWO + "links: [{between: [eu, usa], delay: 1ms}]", 'no site "usa": did you mean "us"?'),
        (TWO + "links: [{round_trip: 2s}]", '"round_trip" is 0ms to 1s, not 2s'),
        (TWO + "links: [{round_trip: 80}]", '"80" is no time'),
        (TWO + "links: [{delay: 1ms, bandwidth: fast}]", '"fast" is no bandwidth: write 512kbit'),
        (TWO + "links: [{delay: 1ms, loss: 5}]", "the link from eu to us"),
        (TWO + "links: [{delay: 1ms, queue: 1k}]", "has a queue, so it needs a bandwidth"),
        (TWO + "links: [{from: eu, to: us, round_trip: 1ms}]", "one direction has no round trip"),
        (TWO + "links: [{rtt: 1ms}]", '"rtt" means nothing here'),
        (TWO + "links: [{delay: 1ms}]\netcd_site: mars", 'there is no site "mars"'),
        (TWO + "round_trips: missing.csv", 'there is no file "missing.csv"'),
        ("title: t\nsites: {eu: {host: 1}}", '"host" means nothing here'),
        ("title: t\nsites: {eu: [node-1], us: [node-1]}", "node-1 lies in eu already"),
        ("title: t\nsites: {eu: [node-7]}", 'there is no host "node-7"'),
        ("title: t\nsites: {West Europe: 1}", "write NAME: {hosts: 1, region: West Europe}"),
        ("title: t\nsites: {eu: 0}", "the sites need 1 to"),
        ("title: t\nlinks: [{delay: 1ms}]", '"links" needs sites'),
        (THREE + "timeline: [{at: 0s, do: loss, rate: 1, on: [ue], for: 1s}]", "sites are eu, us, asia"),
        (THREE + "timeline: [{at: 0s, do: remove-network, on: eu, name: app}]", '"eu" is a site'),
    ],
)
def test_mistakes_are_refused(text, error):
    with pytest.raises(ScenarioError) as raised:
        parse(text)
    assert error in str(raised.value)


def test_an_error_after_a_disk_fault_of_a_site_has_its_own_line():
    steps = "  - {at: 0s, do: disk, node: eu, full: true, for: 1s}\n  - {at: 1s, do: stop, container: nobody}"
    with pytest.raises(ScenarioError, match=r'line 6, .* no container "nobody"'):
        parse(f"{TWO}links: [{{delay: 1ms}}]\ntimeline:\n{steps}")


def test_a_saved_scenario_needs_no_table(tmp_path):
    (tmp_path / "t.csv").write_text(",West Europe,us\nWest Europe,,80.123\n")
    text = "sites: {eu: {hosts: 2, region: West Europe}, us: 1}\nround_trips: t.csv\nlinks: [{loss: 1%}]"
    (tmp_path / "s.yaml").write_text(text)
    scenario = load(tmp_path / "s.yaml")
    (tmp_path / "t.csv").unlink()
    assert topology_of(parse(scenario_to_yaml(scenario))) == topology_of(scenario)
    assert topology_of(scenario).round_trip_s("eu", "us") == pytest.approx(0.080123)


@pytest.mark.swarm(
    sites={"eu": 2, "us": 1, "asia": 1}, round_trips="../../../examples/sites/three-regions.csv"
)
def test_links_outlast_a_heal_and_a_restart(swarm):
    swarm.create_network("app")
    probe = swarm.run("probe", network="app")
    for site in swarm.sites:
        swarm.run(f"in-{site}", on=swarm.sites[site][-1], network="app", restart="always")
    swarm.heal()
    swarm.do("restart", node="asia")
    swarm.sleep(3)
    times = [round_trip_ms(probe, f"in-{site}") for site in swarm.sites]
    assert times == pytest.approx([0, 80, 200], abs=2)


def test_the_example_in_the_page():
    page = Path(__file__).parents[3] / "docs/reference/cluster/sites.md"
    assert doctest.testfile(str(page), module_relative=False) == (0, 2)


def test_a_script_names_a_mistake():
    with (
        pytest.raises(ValueError, match="the sites have 2 hosts, not 3"),
        shoal.simulated(3, sites={"eu": 2}),
    ):
        pass


@pytest.mark.parametrize(
    ("fault", "down"),
    [
        ({"groups": [["eu"], ["us"]]}, []),
        ({"groups": [["eu"], ["us"]], "majority": False}, ["node-4"]),
        ({"on": ["eu"], "peers": ["us"], "majority": False}, ["node-4"]),
        ({"on": ["us"], "peers": ["eu", "asia"]}, ["node-4"]),
        ({"on": ["asia"]}, ["node-5"]),
        ({"on": ["eu"]}, ["node-4", "node-5"]),
        ({"groups": [["us"], ["eu", "asia"]], "one_way": True}, ["node-4"]),
        ({"groups": [["node-3"], ["eu"]]}, ["node-3"]),
        ({"groups": [["us"], ["asia"]]}, []),
        ({"groups": [["eu"], ["us"]], "planes": ["data"]}, []),
        ({"groups": [["node-1", "node-2", "node-3"], ["us"]], "planes": ["data", "cable"]}, []),
    ],
)
def test_hosts_that_are_cut_from_the_managers_go_down(fault, down):
    with allowing_idle_faults(), shoal.simulated(sites={"eu": 3, "us": 1, "asia": 1}, links=FAR) as swarm:
        swarm.do("partition", seconds=10, **fault)
        swarm.sleep(8)
        assert down_hosts(swarm) == down


def test_a_site_without_hosts_can_hold_etcd():
    with shoal.simulated(sites={"hq": 0, "eu": 3, "us": 1}, links=FAR) as swarm:
        swarm.partition("hq", "us", seconds=10)
        swarm.sleep(8)
        assert down_hosts(swarm) == ["node-4"]
        with pytest.raises(ValueError, match="the site hq has no host"):
            swarm.kill("hq")


@pytest.mark.long
def test_a_site_that_is_cut_off_works_within():
    result = play(
        parse(f"""{THREE}etcd_site: us\ntimeline:
          - {{at: 0s, do: partition, on: [eu], for: 20s}}
          - {{at: 6s, do: expect, from: in-eu, to: also-eu, reachable: true}}
          - {{at: 6s, do: expect, from: in-us, to: in-asia, reachable: true}}
          - {{at: 6s, do: expect, from: in-asia, to: in-eu, reachable: false}}
        """),
        0,
    ).result
    assert result.failures == ()
    assert [fault.what for fault in result.faults] == ["cut on eu for 20s"]
    said = "your machine is on the side of eu"
    assert result.steps[0].said == said


def test_a_kill_hits_all_hosts_of_a_site_at_once():
    result = play(parse(THREE + "timeline: [{at: 1s, do: kill, node: eu, for: 2s}]"), 0).result
    assert result.failures == ()
    assert [(fault.what.split()[0], fault.at) for fault in result.faults] == [("node-1", 1), ("node-4", 1)]


@pytest.mark.long
def test_distance_alone_fails_no_default_timeout():
    text = f"""{THREE}services: {{web: {{image: nginx, replicas: 3, publish: ["8080:80"]}}}}\nlasts: 5s
traffic: [{{kind: fetch, from: in-eu, to: "192.168.65.3:8080", may_lose: 0}}]
timeline: [{{at: 0s, do: expect, from: in-eu, to: in-us, throughput: 500000}}]"""
    assert play(parse(text), 0).result.failures == ()


@pytest.mark.parametrize("seed", [*(3, 4, 5), *for_releases((0, 1, 2, *range(6, 20)))])
@pytest.mark.long
def test_the_swarm_survives_random_faults_across_far_sites(seed):
    text = f"""{THREE}etcd_site: {("asia", "eu", "us")[seed % 3]}
services: {{web: {{image: nginx, replicas: 4, network: app}}}}
chaos: [{{nodes: [eu, us, asia], do: [kill, pause, partition, restart], until: 20s}}]"""
    result = play(parse(text), seed).result
    assert result.verdict.findings == ()
    assert [line.what for line in result.story if line.at < 0 and "swarm.away" in line.what] == []


def test_a_far_host_joins_a_swarm():
    with shoal.simulated(sites={"eu": 1, "asia": 1}, links=FAR, etcd_site="asia", formed=False) as swarm:
        swarm.request("node-1", "POST", "/swarm/init", {"ListenAddr": "0.0.0.0:2377"})
        token = swarm.request("node-1", "GET", "/swarm")["JoinTokens"]["Manager"]
        join = {"ListenAddr": "0.0.0.0:2377", "RemoteAddrs": ["192.168.65.2:2377"], "JoinToken": token}
        swarm.request("node-2", "POST", "/swarm/join", join)
        nodes = swarm.request("node-2", "GET", "/nodes")
        assert sorted(node["Spec"]["Labels"]["site"] for node in nodes) == ["asia", "eu"]


@pytest.mark.slow
def test_far_managers_get_their_turn_beside_a_near_one():
    with shoal.simulated(sites={"eu": 1, "us": 1, "asia": 1}, links=FAR) as swarm:
        request = swarm._session.testbed.request

        async def create_networks():
            bodies = [{"Name": f"net-{number}", "Driver": "overlay"} for number in range(18)]
            hosts = swarm.hosts * 6
            asked = (
                request(host, "POST", "/networks/create", body)
                for host, body in zip(hosts, bodies, strict=True)
            )
            return await asyncio.gather(*asked)

        assert {response.status for response in swarm.wait_for(create_networks())} == {201}


@pytest.mark.slow
@pytest.mark.usefixtures("docker_cli")
@pytest.mark.long
def test_a_lab_has_sites_and_cuts_them(tmp_path):
    (tmp_path / "t.csv").write_text(",us\neu,80\n")
    (tmp_path / "lab.yaml").write_text("""
    title: Far
    cluster:
      sites: {eu: 1, us: 1}
      round_trips: t.csv
      networks: {app: {}}
      containers: {far: {on: node-2, network: app}}
    checks:
      - name: It is far
        points: 1
        conditions:
          - why: It is near.
            steps:
              - {do: exec, container: near, command: [sh, -c, "ping -c 1 far | grep time=8"]}
              - {do: partition, groups: [[eu], [us]], for: 5s}
              - {do: expect, from: near, to: far, reachable: false}
              - {do: pause, node: us, for: 1s}
    """)
    script = b"docker run -d --name near --network app alpine sleep 999; sleep 1"
    write_autograder(load_lab(tmp_path), [], tmp_path / "autograder.zip")
    with zipfile.ZipFile(tmp_path / "autograder.zip") as archive:
        archive.extractall(tmp_path, [name for name in archive.namelist() if name.startswith("lab/")])
    bundled = load_lab(tmp_path / "lab" / tmp_path.name)
    assert grade(GradingJob(bundled, "ada", (0,), {"answer.sh": script})).passed
