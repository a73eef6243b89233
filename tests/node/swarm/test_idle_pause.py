"""A resting host calls nobody, and yet notices each failure as soon as a host that probes all the time."""

import asyncio

import pytest

from shoal.engines.simulator.world import World
from shoal.node.chaos.impairments.agent import StalledWatch
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.impairments.selective import Loss
from shoal.node.chaos.kinds import Plane
from shoal.node.swarm import reachability
from tests.node.forming.test_data_path import close
from tests.node.swarm.test_reachability import FIVE, FOUR, ONE, THREE, TWO, UNPLUGGED, sides, start_boxes
from tests.shoal.engines.simulator.breaking import fault, heal
from tests.shoal.engines.simulator.play import overlay, play, settle

RESTING, PROBING = 60.0, 0.0
STEP_S = 0.1


def count_calls(world: World) -> int:
    agents = map(world.running_agent, world.hosts)
    return sum(sum(latency.counts) for agent in agents for latency in agent.call_times.read())


async def seconds_until(world: World, expected: str) -> float:
    began = world.clock.now()
    while sides(world) != expected:
        assert world.clock.now() < began + 30, sides(world)
        await settle(world, STEP_S)
    return world.clock.now() - began


def test_an_idle_swarm_makes_calls_only_while_somebody_looks() -> None:
    async def scenario(world: World) -> None:
        await start_boxes(world)
        await settle(world, 10)
        calls, worker = count_calls(world), world.running_agent(FOUR)
        await settle(world, 600)
        assert count_calls(world) == calls
        worker.overview.read()
        await settle(world, 1.1)
        assert all(
            member.round_trip_s and member.answered_ago_s < 1 for member in worker.status.read().members
        )
        calls = count_calls(world)
        await settle(world, 600)
        assert count_calls(world) == calls

    play(scenario, nodes=4, idle_pause_s=RESTING)


@pytest.mark.parametrize(
    ("cut", "expected"),
    [
        (lambda world: close(world, on=(FIVE,)), "1234 1234 1234 1234 5"),
        (lambda world: close(world, on=(FIVE,), planes=UNPLUGGED), "1234 1234 1234 1234 5"),
        (lambda world: fault(world, FIVE, Loss(1), for_s=600), "1234 1234 1234 1234 5"),
        (lambda world: close(world, groups=((ONE, TWO, THREE), (FOUR, FIVE))), "123 123 123 45 45"),
        (
            lambda world: close(world, groups=((ONE, TWO, THREE), (FOUR, FIVE)), one_way=True),
            "123 123 123 45 45",
        ),
        (lambda world: close(world), "1 2 3 4 5"),
    ],
    ids=["one host", "unplugged", "total loss", "groups", "one way", "all"],
)
def test_a_cut_and_its_heal_are_noticed_as_soon_as_with_probes(cut, expected: str) -> None:
    took_s = {}
    for pause_s in (PROBING, RESTING):

        async def scenario(world: World, pause_s=pause_s) -> None:
            await start_boxes(world)
            await settle(world, 10)
            before = sides(world)
            cut(world)
            noticed_s = await seconds_until(world, expected)
            for node in world.hosts:
                heal(world, node)
            took_s[pause_s] = noticed_s, await seconds_until(world, before)
            await settle(world, 10)
            calls = count_calls(world)
            await settle(world, 3)
            assert (count_calls(world) > calls) == (pause_s == PROBING)

        play(scenario, nodes=5, idle_pause_s=pause_s)
    assert took_s[RESTING][0] <= took_s[PROBING][0]
    assert took_s[RESTING][1] <= took_s[PROBING][1] + 1, "a watch reconnects after a random back-off"


@pytest.mark.parametrize("verb", ["kill_node", "freeze_node"])
def test_a_silent_host_is_dropped_when_its_lease_ends(verb: str) -> None:
    async def scenario(world: World) -> None:
        await settle(world, 100)
        if (ending := getattr(world, verb)(FOUR)) is not None:
            await ending
        await settle(world, 3.1)
        assert FOUR not in world.running_agent(ONE).swarm_cache.view.members

    play(scenario, nodes=4, idle_pause_s=RESTING)


def test_a_host_that_restarts_during_a_cut_learns_of_it() -> None:
    async def scenario(world: World) -> None:
        close(world, groups=((ONE, TWO, THREE, FOUR), (FIVE,)), majority=False)
        await settle(world, 14)
        await world.kill_node(FOUR)
        await world.start(FOUR)
        await settle(world, 14)
        assert list(world.running_agent(FOUR).peers.unreachable) == [FIVE]

    play(scenario, nodes=5, idle_pause_s=RESTING)


def test_a_large_swarm_notices_a_cut_without_delay(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(reachability, "FULL_SPEED_MEMBERS_MAX", 1)

    async def scenario(world: World) -> None:
        await start_boxes(world)
        before = sides(world)
        close(world, on=(FIVE,))
        assert await seconds_until(world, "1234 1234 1234 1234 5") < 11
        heal(world, FIVE)
        assert await seconds_until(world, before) < 2 * STEP_S

    play(scenario, nodes=5, idle_pause_s=RESTING)


def test_the_page_shows_silent_peers_on_both_sides_of_a_closed_port() -> None:
    async def scenario(world: World) -> None:
        await settle(world, 10)
        fault(world, FOUR, Partition(), Plane.CONTROL, for_s=20.0)
        await settle(world, 2)
        assert world.running_agent(ONE).overview.read().host.silent_peers == (FOUR,)
        assert world.running_agent(FOUR).overview.read().host.silent_peers
        await settle(world, 21)
        assert not any(world.running_agent(node).overview.read().host.silent_peers for node in world.hosts)

    play(scenario, nodes=4, idle_pause_s=RESTING)


def test_a_host_with_a_stalled_watch_learns_that_it_is_behind() -> None:
    async def scenario(world: World) -> None:
        await settle(world, 10)
        fault(world, FOUR, StalledWatch(), for_s=20.0)
        await overlay(world, "late")
        await settle(world, 1.5)
        assert world.running_agent(FOUR).metrics.read().revisions_behind

    play(scenario, nodes=4, idle_pause_s=RESTING)


LEFT, RIGHT = (ONE, TWO, THREE), (FOUR, FIVE, "node-6")
SPLIT, WHOLE = "123 123 123 456 456 456", " ".join(["123456"] * 6)


@pytest.fixture
def large_swarm(monkeypatch: pytest.MonkeyPatch) -> None:
    """Six hosts call each other as rarely as 200 do."""
    monkeypatch.setattr(reachability, "FULL_SPEED_MEMBERS_MAX", 5)
    monkeypatch.setattr(reachability, "SLOWDOWN_MIN", 16)


@pytest.mark.usefixtures("large_swarm")
def test_a_large_minority_drops_nobody_who_is_only_slow(monkeypatch: pytest.MonkeyPatch) -> None:
    async def scenario(world: World) -> None:
        await start_boxes(world)
        await settle(world)
        monkeypatch.setattr(
            reachability.PeerReachability, "check_for_other_member", lambda *_: asyncio.Event().wait()
        )
        close(world, groups=(LEFT, RIGHT))
        await settle(world, 60)
        assert all(known.endswith("456") for known in sides(world).split()[3:])

    play(scenario, nodes=6, idle_pause_s=RESTING)


def end_faults(world: World, *, mutual: bool) -> None:
    for node in world.hosts:
        faults, now = world.running_agent(node).faults, world.clock.now()
        active = [seen.fault for seen in faults.list_active_faults(now)]
        faults.end_faults([fault.id for fault in active if fault.scope.is_mutual == mutual], now)


@pytest.mark.usefixtures("large_swarm")
@pytest.mark.parametrize("mutual_ends_first", [True, False])
def test_a_large_swarm_stays_apart_until_the_last_of_two_cuts_ends(mutual_ends_first: bool) -> None:
    async def scenario(world: World) -> None:
        await start_boxes(world)
        close(world, groups=(LEFT, RIGHT), majority=False)
        await settle(world, 14)
        for node in LEFT:
            fault(world, node, Partition(), Plane.CONTROL, peers=RIGHT, for_s=600.0)
        await settle(world, 1)
        end_faults(world, mutual=mutual_ends_first)
        for _ in range(20):
            await settle(world, 1)
            assert sides(world) == SPLIT
        end_faults(world, mutual=not mutual_ends_first)
        assert await seconds_until(world, WHOLE) < 2 * STEP_S

    play(scenario, nodes=6, idle_pause_s=RESTING)


@pytest.mark.usefixtures("large_swarm")
@pytest.mark.parametrize("cut", [{"groups": (LEFT, RIGHT)}, {"on": LEFT, "peers": RIGHT}], ids=str)
def test_a_large_swarm_heals_at_once_after_a_restart_during_the_cut(cut: dict) -> None:
    async def scenario(world: World) -> None:
        close(world, **cut, majority=False)
        await settle(world, 14)
        await world.kill_node(FOUR)
        await world.start(FOUR)
        await settle(world, 14)
        assert sorted(world.running_agent(FOUR).peers.unreachable) == list(LEFT)
        for node in world.hosts:
            heal(world, node)
        await settle(world, STEP_S)
        assert not [node for node in world.hosts if world.running_agent(node).peers.unreachable]

    play(scenario, nodes=6, idle_pause_s=RESTING)


@pytest.mark.usefixtures("large_swarm")
@pytest.mark.parametrize(
    "cut",
    [
        {"groups": ((ONE, TWO), (FOUR, FIVE))},
        {"on": (ONE, TWO), "peers": (FOUR, FIVE)},
        {"groups": (LEFT, RIGHT), "flap": 0.5},
        {"on": LEFT, "peers": RIGHT, "flap": 3},
    ],
    ids=str,
)
def test_a_large_swarm_stays_whole_with_a_third_group_or_a_flapping_cut(cut: dict) -> None:
    async def scenario(world: World) -> None:
        await start_boxes(world)
        close(world, **cut, majority=False)
        for _ in range(40):
            await settle(world, 1)
            assert sides(world) == WHOLE

    play(scenario, nodes=6, idle_pause_s=RESTING)


@pytest.mark.usefixtures("large_swarm")
def test_a_large_simulated_swarm_probes_at_full_speed_because_nobody_gives_notice() -> None:
    async def scenario(world: World) -> None:
        await start_boxes(world)
        close(world, on=(FIVE,))
        assert await seconds_until(world, "12346 12346 12346 12346 5 12346") < 15

    play(scenario, nodes=6)
