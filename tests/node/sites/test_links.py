"""Links between sites, as the containers and hosts of a simulated cluster feel them."""

import asyncio
import random
import statistics
from itertools import permutations

import pytest
from msgspec.structs import replace

from shoal.engines.simulator.snapshots import count_unaccounted_frames
from shoal.node.chaos.faults import Direction
from shoal.node.chaos.impairments.link import Delay
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.kinds import Plane
from shoal.node.config import ConfigError, SettingsSource, merge_sources
from shoal.node.datapath.drops import LINK_DROPS, DropReason
from shoal.node.errors import Conflict, InvalidParameter
from shoal.node.model.network import NetworkSpec
from shoal.node.topology import Link, Topology
from tests.shoal.engines.simulator.breaking import fault, heal, members, sandbox
from tests.shoal.engines.simulator.play import address_of, overlay, play, settle, start

HOSTS = {"eu": ("node-1", "node-2"), "us": ("node-3", "node-4")}
WIRE_S = 0.0005
"""More than the simulator's own latency adds to a round trip."""
OVERLAY_HEADERS_BYTES = 28 + 14 + 8 + 28


def two_sites(there, back=None) -> Topology:
    links = Link(source="eu", destination="us", **there), Link(source="us", destination="eu", **back or there)
    return Topology(sites=HOSTS, links=links, machine_site="eu", store_site="eu")


async def containers(world) -> dict[int, str]:
    """Start the container "at-N" on each host; return their addresses by N."""
    await overlay(world, "app")
    await settle(world)
    addresses = {n: await start(world, f"node-{n}", f"at-{n}", "app") for n in range(1, len(world.hosts) + 1)}
    await settle(world)
    return addresses


async def round_trip_s(world, source: int, target: str) -> float:
    socket, begun = sandbox(world, f"node-{source}", f"at-{source}").open_ping_socket(), world.clock.now()
    socket.send(target, 1, b"probe")
    async with asyncio.timeout(3):
        await socket.receive()
    socket.close()
    return world.clock.now() - begun


async def send_datagrams(world, source: int, target: int, count, gap_s, size=100):
    """Send numbered datagrams from one socket. Return (number, time of arrival, time on the way) for each."""
    receiver = sandbox(world, f"node-{target}", f"at-{target}").udp_socket()
    receiver.bind("0.0.0.0", 0)
    address = address_of(world, f"node-{target}", f"at-{target}"), receiver.local[1]
    sender = sandbox(world, f"node-{source}", f"at-{source}").udp_socket()
    sent_at, arrivals = [], []

    async def receive():
        while True:
            number = int((await receiver.receive())[0])
            arrivals.append((number, world.clock.now(), world.clock.now() - sent_at[number]))

    receiving = asyncio.ensure_future(receive())
    for number in range(count):
        sent_at.append(world.clock.now())
        sender.send(b"%*d" % (size, number), address)
        await world.clock.sleep(gap_s)
    await settle(world, 2)
    receiving.cancel()
    receiver.close()
    sender.close()
    return arrivals


def drops(world) -> dict[DropReason, int]:
    agents = [world.running_agent(name) for name in world.hosts]
    counts = {
        reason: sum(agent.counters.total_dropped(reason) for agent in agents)
        for reason in (*LINK_DROPS, DropReason.UNDERLAY_FAULT)
    }
    assert not any(count_unaccounted_frames(world.running_node(name)) for name in world.hosts)
    return {reason: count for reason, count in counts.items() if count}


@pytest.mark.parametrize("seed", range(3))
def test_each_pair_of_hosts_has_the_round_trip_of_its_sites(seed) -> None:
    rng, names = random.Random(seed), ("a", "b", "c")
    site_of = {n: rng.choice(names) for n in range(1, 6)}
    delays = {pair: rng.uniform(0.001, 0.15) for pair in permutations(names, 2)}
    topology = Topology(
        sites={site: tuple(f"node-{n}" for n in site_of if site_of[n] == site) for site in names},
        links=tuple(Link(source=a, destination=b, delay_s=delay_s) for (a, b), delay_s in delays.items()),
        machine_site="a",
        store_site=rng.choice(names),
    )

    async def scenario(world) -> None:
        await settle(world, 3)
        addresses = await containers(world)
        for here, there in permutations(site_of, 2):
            pair = site_of[here], site_of[there]
            wanted_s = delays.get(pair, 0) + delays.get(pair[::-1], 0)
            assert await round_trip_s(world, here, addresses[there]) == pytest.approx(wanted_s, abs=WIRE_S)
        for number, site in site_of.items():
            agent = world.running_agent(f"node-{number}")
            assert agent.membership.record.labels == {"site": site}
            assert not agent.faults.list_active_faults(world.clock.now())

    play(scenario, nodes=5, seed=seed, topology=topology)


def test_the_two_directions_of_a_link_may_differ() -> None:
    async def scenario(world) -> None:
        await containers(world)
        [(_, _, there_s)] = await send_datagrams(world, 1, 3, 1, 0)
        [(_, _, back_s)] = await send_datagrams(world, 3, 1, 1, 0)
        assert (there_s, back_s) == pytest.approx((0.01, 0.07), abs=WIRE_S)

    play(scenario, nodes=4, topology=two_sites({"delay_s": 0.01}, {"delay_s": 0.07}))


def test_all_hosts_of_two_sites_share_their_link_and_its_queue() -> None:
    async def scenario(world) -> None:
        await containers(world)
        pairs = [(1, 3), (1, 4), (2, 3), (2, 4)]  # each offers about as much as the link carries
        flows = await asyncio.gather(*(send_datagrams(world, a, b, 200, 0.01, 1200) for a, b in pairs))
        arrivals = [arrival for flow in flows for arrival in flow]
        times = [at for _, at, _ in arrivals]
        bits = 8 * (1200 + OVERLAY_HEADERS_BYTES) * (len(arrivals) - 1)
        assert bits / (max(times) - min(times)) == pytest.approx(1e6, rel=0.01)
        assert max(took_s for _, _, took_s in arrivals) == pytest.approx(0.02 + 0.1, abs=0.011)
        assert drops(world) == {DropReason.LINK_QUEUE_FULL: 800 - len(arrivals)}
        counted = [link for name in world.hosts for link in world.running_agent(name).metrics.read().links]
        assert sum(link.drops for link in counted) == 800 - len(arrivals)
        assert sum(link.bytes for link in counted) == len(arrivals) * (1200 + OVERLAY_HEADERS_BYTES)

    link = {"delay_s": 0.02, "bits_per_s": 1e6, "queue_bytes": 12_500}
    play(scenario, nodes=4, topology=two_sites(link))


def test_loss_and_the_mtu_of_a_link_have_drops_of_their_own() -> None:
    async def scenario(world) -> None:
        await containers(world)
        fits = 1000 - OVERLAY_HEADERS_BYTES
        arrived = len(await send_datagrams(world, 1, 3, 500, 0.001, fits))
        assert 370 < arrived < 430
        assert not await send_datagrams(world, 1, 3, 7, 0.001, fits + 1)
        assert len(await send_datagrams(world, 1, 2, 20, 0.001, fits + 1)) == 20
        assert drops(world) == {DropReason.LINK_LOSS: 500 - arrived, DropReason.LINK_MTU: 7}

    play(scenario, nodes=4, topology=two_sites({"delay_s": 0.01, "loss": 0.2, "mtu": 1000}))


@pytest.mark.long
def test_jitter_of_a_link_keeps_its_mean_and_the_order_of_each_connection() -> None:
    async def scenario(world) -> None:
        await containers(world)
        flows = await asyncio.gather(*(send_datagrams(world, 1, 3, 8, 0.02) for _ in range(300)))
        assert all([number for number, _, _ in flow] == list(range(8)) for flow in flows)
        times = [took_s for flow in flows for _, _, took_s in flow]
        assert statistics.mean(times) == pytest.approx(0.2, rel=0.07)
        assert (min(times), max(times)) == pytest.approx((0.05, 0.35), abs=0.005)

    play(scenario, nodes=4, topology=two_sites({"delay_s": 0.2, "jitter_s": 0.15}))


def test_faults_come_on_top_of_a_link_and_healing_leaves_it() -> None:
    async def scenario(world) -> None:
        addresses = await containers(world)
        fault(world, "node-1", Delay(0.1), Plane.DATA, direction=Direction.OUTGOING)
        assert await round_trip_s(world, 1, addresses[3]) == pytest.approx(0.18, abs=WIRE_S)
        assert await round_trip_s(world, 1, addresses[2]) == pytest.approx(0.1, abs=WIRE_S)
        fault(world, "node-1", Partition(), Plane.DATA)
        assert not await send_datagrams(world, 1, 3, 3, 0)
        assert drops(world) == {DropReason.UNDERLAY_FAULT: 3}
        heal(world, "node-1")
        assert await round_trip_s(world, 1, addresses[3]) == pytest.approx(0.08, abs=WIRE_S)
        delays = [world.running_agent(name).status.read().delays for name in world.hosts]
        total = sum(delays[1:], delays[0])
        assert (total.delivered, total.delay_s, total.late_s) == pytest.approx((5, 0.36, 0), abs=1e-6)

    play(scenario, nodes=4, topology=two_sites({"delay_s": 0.04}))


def test_a_far_host_feels_its_distance_to_etcd_and_stays_a_member() -> None:
    async def scenario(world) -> None:
        await settle(world, 3)
        far, near = world.running_agent("node-3"), world.running_agent("node-1")
        begun = world.clock.now()
        await far.swarm_cache.store.get("/absent")
        assert world.clock.now() - begun == pytest.approx(0.3, abs=0.01)
        for number in range(20):
            await near.controller.create(NetworkSpec(name=f"net-{number}", driver="overlay"))
        revision = near.swarm_cache.view.revision
        await settle(world, 0.13)
        assert far.swarm_cache.view.revision < revision
        await settle(world, 0.03)  # the delays of the twenty events overlap
        assert far.swarm_cache.view.revision == revision
        lease = far.membership.lease
        await settle(world, 30)
        assert far.membership.lease == lease
        assert len(members(world, "node-3")) == 4
        health = far.membership.probes.health["node-1"]
        assert (health.failures, health.round_trip_s) == (0, pytest.approx(0.3, abs=0.01))

    play(scenario, nodes=4, topology=two_sites({"delay_s": 0.15}))


def change_links(world, topology) -> None:
    for name in world.hosts:
        world.running_agent(name).site.change_links(topology)


def test_changed_links_apply_to_packets_calls_and_etcd() -> None:
    async def scenario(world) -> None:
        changed = two_sites({"delay_s": 0.15, "mtu": 1000})
        change_links(world, changed)
        await settle(world, 10)
        addresses = await containers(world)
        assert await round_trip_s(world, 1, addresses[3]) == pytest.approx(0.3, abs=WIRE_S)
        assert not await send_datagrams(world, 1, 3, 1, 0, size=1200)
        far, near = world.running_agent("node-3"), world.running_agent("node-1")
        assert far.membership.probes.health["node-1"].round_trip_s == pytest.approx(0.3, abs=0.01)
        assert far.overview.read().topology == changed
        begun = world.clock.now()
        await far.swarm_cache.store.get("/absent")
        assert world.clock.now() - begun == pytest.approx(0.3, abs=0.01)
        await near.controller.create(NetworkSpec(name="news", driver="overlay"))
        revision, begun = near.swarm_cache.view.revision, world.clock.now()
        await far.swarm_cache.wait_until(lambda view: view.revision >= revision)
        assert world.clock.now() - begun == pytest.approx(0.15, abs=0.01)

    play(scenario, nodes=4, topology=two_sites({"delay_s": 0.01, "loss": 0.5}))


def test_links_change_only_between_the_same_sites_and_with_empty_queues() -> None:
    async def scenario(world) -> None:
        await containers(world)
        with pytest.raises(InvalidParameter, match="not the sites"):
            change_links(world, replace(two_sites({}), store_site="us"))
        await send_datagrams(world, 1, 3, 20, 0, size=1000)
        with pytest.raises(Conflict, match="packets still wait for the link from eu to us"):
            change_links(world, two_sites({}))
        await settle(world, 10)
        change_links(world, two_sites({}))
        assert len(await send_datagrams(world, 1, 3, 20, 0, size=1000)) == 20

    play(scenario, nodes=4, topology=two_sites({"bits_per_s": 32_000}))


def test_a_far_host_catches_up_after_it_was_cut_off_from_etcd() -> None:
    async def scenario(world) -> None:
        await settle(world, 3)
        fault(world, "node-3", Partition(), Plane.STORE, for_s=8)
        await overlay(world, "meanwhile")
        await settle(world, 6)
        assert "node-3" not in members(world, "node-1")
        await settle(world, 8)
        assert "node-3" in members(world, "node-1")
        assert world.running_agent("node-3").controller.find("meanwhile")

    play(scenario, nodes=4, topology=two_sites({"delay_s": 0.15}))


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"links": ()}, "there must be one link from eu to us, not 0"),
        ({"store_site": "mars"}, 'etcd lies in "mars", which is none of: eu, us'),
        ({"sites": {"eu": ("node-1",), "us": ("node-1",)}}, "node-1 is listed 2 times"),
        ({"sites": {"eu": ("us",), "us": ()}}, '"us" names a site and a host'),
    ],
)
def test_a_topology_that_contradicts_itself_is_refused(change, message) -> None:
    valid = {"sites": HOSTS, "links": two_sites({}).links, "machine_site": "eu", "store_site": "eu"}
    with pytest.raises(ValueError, match=message):
        Topology(**valid | change)


def test_a_host_that_lies_in_no_site_is_refused() -> None:
    settings = {"name": "node-9", "directory": "/nowhere", "topology": two_sites({})}
    with pytest.raises(ConfigError, match="topology: node-9 lies in no site; add it to one"):
        merge_sources([SettingsSource(settings)])
