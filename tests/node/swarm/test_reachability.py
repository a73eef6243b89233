"""A host stops using the peers that it cannot reach, and only those."""

import asyncio
import json

import pytest

import shoal
from shoal.engines.simulator.world import World
from shoal.node.chaos.impairments.link import Delay
from shoal.node.chaos.impairments.selective import Loss
from shoal.node.chaos.kinds import BETWEEN_NODES, Flows, Mode, Plane
from shoal.node.swarm import reachability
from shoal.node.swarm.reachability import PeerReachability
from tests.node.forming.test_data_path import close
from tests.node.services.asking import ask, published
from tests.node.services.test_names_and_balancing import knock, lan_address, serve
from tests.shoal.engines.simulator.breaking import fault, fetch, heal, sandbox
from tests.shoal.engines.simulator.play import overlay, play, reaches, settle, start
from tests.support.choice import one_in

ONE, TWO, THREE, FOUR, FIVE = (f"node-{number}" for number in range(1, 6))
UNPLUGGED = (*BETWEEN_NODES, Plane.STORE)
APART, TOGETHER = "12 12 3", "123 123 123"


async def start_boxes(world: World) -> list[str]:
    await overlay(world, "app")
    return [await start(world, node, f"box-{node}", "app") for node in world.hosts]


def known_boxes(world: World, node: str) -> list[str]:
    """Return the numbers of the hosts whose container has a name on a host."""
    zones = world.running_agent(node).checker_state.read().zones.values()
    return [host[5:] for host in world.hosts if any(f"box-{host}" in zone for zone in zones)]


def sides(world: World) -> str:
    return " ".join("".join(known_boxes(world, node)) for node in world.hosts)


@pytest.mark.parametrize(
    ("cut", "expected"),
    one_in(
        3,
        [
            ({"on": (THREE,)}, APART),
            ({"on": (THREE,), "planes": BETWEEN_NODES}, APART),
            ({"on": (THREE,), "mode": Mode.REJECT}, APART),
            ({"on": (THREE,), "ports": (2377, 7946)}, APART),
            ({"groups": ((THREE,), (ONE, TWO)), "one_way": True}, APART),
            ({"groups": ((ONE, TWO), (THREE,)), "one_way": True}, APART),
            ({"on": (FOUR, FIVE), "peers": (ONE, TWO, THREE), "planes": UNPLUGGED}, "123 123 123 45 45"),
            ({"on": (THREE,), "planes": (Plane.STORE,)}, "12 12 123"),
            ({"planes": (Plane.STORE,)}, TOGETHER),
            ({"groups": ((ONE,), (THREE,))}, TOGETHER),
            ({"groups": ((ONE,), (THREE,)), "one_way": True}, TOGETHER),
            ({"shape": "ring"}, " ".join(["12345"] * 5)),
            ({"shape": "bridge", "majority": False}, " ".join(["1234567"] * 7)),
            ({"on": (THREE,), "planes": (Plane.DATA,)}, TOGETHER),
            ({"on": (THREE,), "ports": (2377,)}, TOGETHER),
            ({"on": (THREE,), "flows": Flows.NEW}, TOGETHER),
            ({"on": (THREE,), "flap": 0.5}, TOGETHER),
        ],
    ),
)
def test_the_names_on_each_side_of_a_long_partition(cut: dict, expected: str) -> None:
    async def scenario(world: World) -> None:
        await start_boxes(world)
        await settle(world)
        before = sides(world)
        close(world, **cut)
        await settle(world, 14)
        for _ in range(10):
            await settle(world)
            assert sides(world) == expected
        loses_store = not all(world.running_agent(node).swarm_cache.connected for node in world.hosts)
        for node in world.hosts:
            heal(world, node)
        await settle(world, 5 if loses_store else 0.001)
        assert sides(world) == before

    play(scenario, nodes=len(expected.split()))


@pytest.mark.parametrize(
    ("kind", "expected"), [(Loss(1), APART), (Loss(0.8), TOGETHER), (Delay(3), TOGETHER)]
)
def test_only_total_loss_drops_a_host_and_only_while_it_lasts(kind, expected: str) -> None:
    async def scenario(world: World) -> None:
        await start_boxes(world)
        fault(world, THREE, kind, for_s=30)
        for seconds, right in ((6, TOGETHER), (23.99, expected), (0.02, TOGETHER)):
            await settle(world, seconds)
            assert sides(world) == right

    play(scenario)


def test_the_balancers_and_tunnels_of_an_unplugged_host() -> None:
    async def scenario(world: World) -> None:
        far, *_ = await start_boxes(world)
        await serve(world, EndpointSpec=published(8080))
        virtual = (await ask(world, "GET", "/services/web"))["Endpoint"]["VirtualIPs"][-1]["Addr"][:-3]
        close(world, on=(THREE,), planes=(Plane.CONTROL, Plane.STORE))
        await settle(world, 14)
        for _ in range(3):
            assert await fetch(sandbox(world, THREE, "box-node-3"), virtual, 81) == "refused"
            assert await knock(world, THREE, "127.0.0.1") != ("", "")
        assert len((await ask(world, "GET", "/networks/app", node=THREE))["Peers"]) == 1
        assert not any(
            table.neighbors for table in world.running_agent(THREE).status.forwarding_tables("app")
        )
        heal(world, THREE)
        await settle(world, 3)
        assert len({await knock(world, THREE, "127.0.0.1") for _ in range(3)}) == 3
        assert await reaches(world, THREE, "box-node-3", far)

    play(scenario)


def test_a_host_without_a_lease_stays_on_the_lan_where_faults_still_find_it() -> None:
    async def scenario(world: World) -> None:
        await start(world, ONE, "near", "host")
        far = lan_address(world, THREE)
        close(world, on=(THREE,), planes=(Plane.STORE,))
        await settle(world, 10)
        assert await reaches(world, ONE, "near", far)
        close(world, on=(ONE,), peers=(THREE,))
        assert not await reaches(world, ONE, "near", far)

    play(scenario)


def test_a_container_that_starts_on_the_far_side_appears_only_after_the_heal() -> None:
    async def scenario(world: World) -> None:
        await overlay(world, "app")
        await start(world, ONE, "box-node-1", "app")
        close(world, on=(TWO,), planes=BETWEEN_NODES)
        await settle(world, 15)
        await start(world, TWO, "box-node-2", "app")
        await settle(world)
        assert sides(world) == "1 2"
        heal(world, TWO)
        await settle(world)
        assert sides(world) == "12 12"

    play(scenario, nodes=2)


@pytest.mark.parametrize(("has_store", "expected"), [(True, TOGETHER), (False, "1 2 3")])
def test_silence_without_a_fault_counts_only_where_no_lease_can_be_seen(
    monkeypatch: pytest.MonkeyPatch, has_store: bool, expected: str
) -> None:
    monkeypatch.setattr(PeerReachability, "check_for_other_member", lambda *_: asyncio.Event().wait())

    async def scenario(world: World) -> None:
        await start_boxes(world)
        await settle(world)
        close(world, ports=(2377,))
        if not has_store:
            close(world, planes=(Plane.STORE,))
        await settle(world, 40)
        assert sides(world) == expected

    play(scenario)


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("few", [1, 15])
def test_every_host_of_a_larger_swarm_notices_within_20_seconds(few: int) -> None:
    async def scenario(world: World) -> None:
        await start_boxes(world)
        hosts = tuple(world.hosts)
        close(world, groups=(hosts[:few], hosts[few:]))
        await settle(world, 20)
        assert [len(known_boxes(world, node)) for node in hosts] == [few] * few + [40 - few] * (40 - few)

    play(scenario, nodes=40)


def verdict_of_long_partition(tmp_path, majority=False):
    expectation = {"do": "expect", "from": "near", "to": "far"}
    scenario = {
        "title": "A long partition",
        "networks": {"app": {}},
        "containers": {"near": {"on": ONE, "network": "app"}, "far": {"on": THREE, "network": "app"}},
        "timeline": [
            {"at": "1s", "do": "partition", "on": [THREE], "for": "30s", "majority": majority},
            {"at": "20s", **expectation, "reachable": False},
            {"at": "31s", **expectation, "reachable": True, "within": "3s"},
        ],
        "lasts": "40s",
    }
    (file := tmp_path / "long.yaml").write_text(json.dumps(scenario))
    return shoal.play(file).verdict


@pytest.mark.slow
@pytest.mark.parametrize("majority", [True, False])
def test_a_long_partition_breaks_no_invariant_and_counts_although_no_packet_meets_it(tmp_path, majority):
    verdict = verdict_of_long_partition(tmp_path, majority)
    assert (verdict.findings, verdict.undecided) == ((), ())


@pytest.mark.long
@pytest.mark.slow
def test_the_invariants_find_a_host_that_is_not_taken_back(tmp_path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(PeerReachability, "record_answer", lambda *_: None)
    assert {"names", "tables"} <= {
        finding.subject for finding in verdict_of_long_partition(tmp_path).findings
    }


@pytest.mark.parametrize("still_cut", [(), (ONE,)])
def test_large_groups_heal_without_a_call_for_each_pair(still_cut: tuple[str, ...], monkeypatch) -> None:
    monkeypatch.setattr(reachability, "FULL_SPEED_MEMBERS_MAX", 8)
    answer, pairs = PeerReachability.check_for_other_member, set()

    def record_call(self: PeerReachability, sender: str, suspects: list[str]):
        pairs.add(frozenset((sender, self._node)))
        return answer(self, sender, suspects)

    async def scenario(world: World) -> None:
        await start_boxes(world)
        names = tuple(world.hosts)
        close(world, groups=(names[:8], names[8:]), majority=False)
        await settle(world, 14)
        assert [len(known_boxes(world, node)) for node in names] == [8] * 16
        monkeypatch.setattr(PeerReachability, "check_for_other_member", record_call)
        for node in names:
            heal(world, node)
        if still_cut:
            close(world, groups=(still_cut, names[8:]), majority=False)
        await settle(world, 0.001)
        assert all(len(known_boxes(world, node)) >= 15 for node in names if node not in still_cut)
        assert len(pairs) <= 8 * len(still_cut)
        await settle(world, 10)
        assert [len(known_boxes(world, node)) for node in names] == [16] * 16

    play(scenario, nodes=16, idle_pause_s=60.0)
