"""Faults of one container, one protocol or one port, also between two containers of one host."""

import asyncio

import pytest

from shoal.engines.simulator.world import World
from shoal.node.chaos.container_ports import describe_unaffected_containers
from shoal.node.chaos.faults import Direction, Fault, FaultInjectionRequest, IpProtocol, Scope
from shoal.node.chaos.impairments.link import Bandwidth, Delay, MtuLimit
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.impairments.selective import Corrupt, Duplicate, Loss
from shoal.node.chaos.kinds import Flows, Kind, Mode, Plane
from shoal.node.datapath.drops import DropReason
from shoal.node.errors import InvalidParameter
from shoal.node.model.network import NetworkSpec
from tests.shoal.engines.simulator.breaking import fault, fetch, heal, sandbox, serving, two
from tests.shoal.engines.simulator.play import address_of, play, reaches, settle, start

HERE = Plane.CONTAINERS


async def neighbours(world: World) -> dict[str, str]:
    """web, db and cache on one bridge of node-1: their addresses."""
    await world.running_agent("node-1").controller.create(NetworkSpec(name="local", driver="bridge"))
    return {name: await start(world, "node-1", name, "local") for name in ("web", "db", "cache")}


async def seconds(world: World, name: str, target: str) -> float:
    """How long a ping from a container of node-1 takes."""
    socket = sandbox(world, "node-1", name).open_ping_socket()
    begun = world.clock.now()
    socket.send(target, 1, b"probe")
    await socket.receive()
    socket.close()
    return world.clock.now() - begun


def test_a_container_is_cut_off_from_everybody_also_on_its_own_host() -> None:
    async def scenario(world: World) -> None:
        at = await neighbours(world)
        fault(world, "node-1", Partition(), HERE, containers=("db",))
        assert not await reaches(world, "node-1", "web", at["db"])
        assert not await reaches(world, "node-1", "db", at["web"])
        assert await reaches(world, "node-1", "web", at["cache"])
        counters = world.running_agent("node-1").counters
        assert counters.drops["local", DropReason.CONTAINER_FAULT] > 0
        assert counters.unaccounted_frame_count() == 0
        heal(world, "node-1")
        await settle(world, 3.0)  # ARP asks again
        assert await reaches(world, "node-1", "web", at["db"])

    play(scenario, nodes=1)


def test_a_fault_between_two_containers_leaves_the_others_alone() -> None:
    async def scenario(world: World) -> None:
        at = await neighbours(world)
        quick = await seconds(world, "web", at["db"])
        fault(world, "node-1", Delay(0.2), HERE, containers=("web",), to=("db",))
        assert await seconds(world, "web", at["db"]) == pytest.approx(quick + 0.4)
        assert await seconds(world, "web", at["cache"]) < 0.01
        heal(world, "node-1")
        one_way = {"containers": ("web",), "to": ("db",), "direction": Direction.OUTGOING}
        fault(world, "node-1", Delay(0.2), HERE, **one_way)
        assert await seconds(world, "web", at["db"]) == pytest.approx(quick + 0.2)
        assert world.running_agent("node-1").counters.unaccounted_frame_count() == 0

    play(scenario, nodes=1)


def test_the_other_end_may_be_on_another_host() -> None:
    async def scenario(world: World) -> None:
        here, there = await two(world)
        near = await start(world, "node-1", "near", "app")
        fault(world, "node-1", Partition(), HERE, containers=("web-1",), to=("web-2",))
        assert not await reaches(world, "node-1", "web-1", there)
        assert not await reaches(world, "node-2", "web-2", here)
        assert await reaches(world, "node-1", "web-1", near)
        heal(world, "node-1")
        fault(world, "node-1", Partition(), HERE, containers=("web-1",), peers=("node-2",))
        assert not await reaches(world, "node-1", "web-1", there)
        assert await reaches(world, "node-1", "web-1", near)

    play(scenario, nodes=2)


def test_one_port_or_one_protocol_fails_and_the_others_work() -> None:
    async def scenario(world: World) -> None:
        at = await neighbours(world)
        web, db = sandbox(world, "node-1", "web"), sandbox(world, "node-1", "db")
        async with serving(db):
            fault(world, "node-1", Loss(1.0), HERE, containers=("db",), ports=(80,))
            assert await fetch(web, at["db"]) == "nothing"
            assert await reaches(world, "node-1", "web", at["db"])
            heal(world, "node-1")
            fault(world, "node-1", Loss(1.0), HERE, containers=("db",), ports=(5432,))
            assert await fetch(web, at["db"]) == "welcome"
            heal(world, "node-1")
            fault(world, "node-1", Partition(), HERE, containers=("db",), protocols=(IpProtocol.ICMP,))
            assert await fetch(web, at["db"]) == "welcome"
            assert not await reaches(world, "node-1", "web", at["db"])
            heal(world, "node-1")
            fault(world, "node-1", Partition(), HERE, protocols=(IpProtocol.TCP,))
            assert await fetch(web, at["db"]) == "nothing", "without a name, all containers have the fault"

    play(scenario, nodes=1)


def test_a_rejecting_partition_tells_the_caller_at_once() -> None:
    async def scenario(world: World) -> None:
        at = await neighbours(world)
        web, db = sandbox(world, "node-1", "web"), sandbox(world, "node-1", "db")
        async with serving(db):
            for container in ("web", "db"):
                fault(world, "node-1", Partition(Mode.REJECT), HERE, containers=(container,), ports=(80,))
                assert await fetch(web, at["db"]) == "refused", f"by the port of {container}"
                heal(world, "node-1")
            assert await fetch(web, at["db"]) == "welcome"
        assert world.running_agent("node-1").counters.unaccounted_frame_count() == 0

    play(scenario, nodes=1)


@pytest.mark.parametrize(
    "kind", [Duplicate(1.0), Corrupt(1.0), Bandwidth(1e6), MtuLimit(100), Loss(0.5, burst=4), Delay(0.1, 0.1)]
)
def test_every_frame_is_accounted_for_whatever_happens_to_it(kind: Kind) -> None:
    async def scenario(world: World) -> None:
        at = await neighbours(world)
        fault(world, "node-1", kind, HERE, containers=("web", "db"), for_s=5.0)
        counters = world.running_agent("node-1").counters
        for _ in range(10):
            await reaches(world, "node-1", "web", at["db"])
            assert counters.unaccounted_frame_count() == 0
        (seen,) = world.running_agent("node-1").faults.list_active_faults(world.clock.now()) or (None,)
        assert seen is None or isinstance(kind, MtuLimit) or seen.hits > 0
        await settle(world, 6.0)
        assert (counters.held, counters.unaccounted_frame_count()) == (0, 0)
        assert await reaches(world, "node-1", "web", at["db"])

    play(scenario, nodes=1)


def test_frames_are_intercepted_only_while_a_fault_of_containers_is_in_force() -> None:
    async def scenario(world: World) -> None:
        await neighbours(world)
        board = world.running_agent("node-1").switchboard

        def is_intercepted() -> bool:
            return board.intercept is not None

        fault(world, "node-1", Partition())
        assert not is_intercepted()
        fault(world, "node-1", Partition(), HERE, containers=("db",), for_s=2.0)
        fault(world, "node-1", Partition(), HERE, containers=("web",), for_s=4.0)
        await settle(world, 3.0)
        assert is_intercepted()
        await settle(world, 1.1)
        assert board.intercept is None

    play(scenario, nodes=1)


def test_a_container_keeps_its_fault_when_it_restarts_or_another_gets_its_name() -> None:
    async def scenario(world: World) -> None:
        at = await neighbours(world)
        agent = world.running_agent("node-1")
        fault(world, "node-1", Partition(), HERE, containers=("db",))
        await agent.containers.restart("db", timeout_s=0, signal=None)
        assert not await reaches(world, "node-1", "web", address_of(world, "node-1", "db"))
        await agent.containers.remove(agent.containers.find("db").id, force=True)
        assert await reaches(world, "node-1", "web", at["cache"])
        again = await start(world, "node-1", "db", "local")
        assert not await reaches(world, "node-1", "web", again)

    play(scenario, nodes=1)


def test_what_is_delayed_when_its_container_or_its_host_ends_disturbs_nobody() -> None:
    async def scenario(world: World) -> None:
        at = await neighbours(world)
        agent = world.running_agent("node-1")
        fault(world, "node-1", Delay(2.0), HERE, containers=("db",))
        assert not await reaches(world, "node-1", "web", at["db"])
        await agent.containers.remove(agent.containers.find("db").id, force=True)
        await settle(world, 5.0)
        assert (agent.counters.held, agent.counters.unaccounted_frame_count()) == (0, 0)
        fault(world, "node-1", Delay(2.0), HERE, containers=("web",))
        asking = asyncio.ensure_future(reaches(world, "node-1", "web", at["cache"]))
        await settle(world, 0.1)
        await world.kill_node("node-1")
        await settle(world, 5.0)
        asking.cancel()

    play(scenario, nodes=1)


def test_what_makes_no_sense_is_refused_in_words() -> None:
    for reason, scope in (
        (
            "applies to the containers plane, and to no other",
            {"containers": ("db",), "planes": (Plane.DATA,)},
        ),
        ("a port is 1 to 65535, not 0", {"ports": (0,)}),
        ("icmp has no ports", {"ports": (80,), "protocols": (IpProtocol.ICMP,)}),
        ("at most 64 ports", {"ports": tuple(range(1, 70))}),
        ("at most 256 containers", {"to": tuple(str(number) for number in range(257))}),
    ):
        with pytest.raises(InvalidParameter, match=reason):
            Scope(**{"planes": (HERE,), **scope})  # type: ignore[arg-type]
    with pytest.raises(InvalidParameter, match="leave out the flows"):
        FaultInjectionRequest(Partition(flows=Flows.NEW), Scope(planes=(HERE,)), 1.0)


def test_a_fault_between_containers_that_share_a_namespace_says_that_it_cannot_act() -> None:
    async def scenario(world: World) -> None:
        await neighbours(world)
        for name, network in (("side", "container:web"), ("agent", "host"), ("daemon", "host")):
            await start(world, "node-1", name, network)

        def warning(container: str, to: str) -> str:
            scope = Scope(planes=(HERE,), containers=(container,), to=(to,))
            return describe_unaffected_containers(
                Fault("f", Partition(), scope, 0, 1),
                world.running_agent("node-1").container_records.all_newest_first(),
            )

        assert "web and side share a network namespace" in warning("web", "side")
        assert "agent and daemon share a network namespace" in warning("agent", "daemon")
        assert warning("side", "db") == warning("agent", "web") == warning("web", "web") == ""

    play(scenario, nodes=1)


def test_corruption_teaches_no_bridge_the_address_of_a_remote_container() -> None:
    """In an overlay, MAC addresses follow from IP addresses, so two of them can differ in a single bit."""

    async def scenario(world: World) -> None:
        await world.running_agent("node-1").controller.create(
            NetworkSpec(name="app", driver="overlay", attachable=True)
        )
        await settle(world, 1.0)
        await start(world, "node-1", "web", "app")
        remote = [await start(world, "node-2", f"db-{number}", "app") for number in range(8)]
        await settle(world, 1.0)
        assert await reaches(world, "node-1", "web", remote[0])
        fault(world, "node-1", Corrupt(1.0), HERE, containers=("web",), direction=Direction.OUTGOING)
        socket = sandbox(world, "node-1", "web").open_ping_socket()
        for number in range(2000):
            socket.send(remote[0], number, b"")
            await world.clock.sleep(0.001)
        socket.close()
        heal(world, "node-1")
        assert [address for address in remote if not await reaches(world, "node-1", "web", address)] == []

    play(scenario, nodes=2)
