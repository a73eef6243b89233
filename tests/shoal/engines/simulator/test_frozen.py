"""A simulated node is frozen as SIGSTOP freezes a process, whatever it is doing."""

import pytest

from shoal.docker.api.errors import EngineApiError
from shoal.engines.simulator.testbed import SimulatedTestbed
from shoal.engines.simulator.transport import DATAGRAM_OVERHEAD_BYTES, SOCKET_BUFFER_BYTES
from shoal.engines.simulator.world import World
from shoal.node.interfaces import Channel, NodeUnreachable
from tests.shoal.engines.simulator.play import address_of, overlay, play, reaches, settle, start

LEASE_S = 3.0


async def two(world: World) -> list[str]:
    await overlay(world, "app")
    return [await start(world, node, f"c-{node[-1]}", "app") for node in ("node-1", "node-2")]


def test_nothing_goes_on_in_a_frozen_node_and_then_all_of_it_does() -> None:
    async def scenario(world: World) -> None:
        await two(world)
        rung: list[float] = []
        clock = world.running_agent("node-2").deps.clock

        async def ticking() -> None:
            while True:
                await clock.sleep(1.0)
                rung.append(clock.now())

        task = world.start_task_on_node("node-2", ticking())
        clock.call_at(clock.now() + 2.0, lambda: rung.append(-clock.now()))
        begun = clock.now()
        world.freeze_node("node-2")
        await settle(world, 10.0)
        assert rung == []
        world.thaw_node("node-2")
        await settle(world, 1.5)
        late = begun + 10.0
        assert rung == [late, -late, late + 1.0] or rung == [-late, late, late + 1.0]
        task.cancel()

    play(scenario, nodes=2)


def test_its_timers_that_are_cancelled_do_not_ring_when_it_goes_on() -> None:
    async def scenario(world: World) -> None:
        clock = world.running_agent("node-1").deps.clock
        rung: list[str] = []
        timer = clock.call_at(clock.now() + 1.0, lambda: rung.append("cancelled"))
        clock.call_at(clock.now() + 0.5, lambda: (timer.cancel(), rung.append("cancels"))[0])
        world.freeze_node("node-1")
        await settle(world, 2.0)
        world.thaw_node("node-1")
        await settle(world, 1.0)
        assert rung == ["cancels"]

    play(scenario, nodes=1)


def test_the_swarm_gives_a_frozen_node_up_and_takes_it_back() -> None:
    async def scenario(world: World) -> None:
        first, second = await two(world)
        world.freeze_node("node-2")
        assert not await reaches(world, "node-1", "c-1", second)
        await settle(world, LEASE_S)
        cache = world.running_agent("node-1").swarm_cache
        assert cache is not None
        assert "node-2" not in cache.view.members
        world.thaw_node("node-2")
        await settle(world, 3.0)
        assert await reaches(world, "node-1", "c-1", second)
        assert address_of(world, "node-2", "c-2") == second
        assert await reaches(world, "node-2", "c-2", first)

    play(scenario, nodes=2)


def test_datagrams_wait_in_its_socket_until_that_is_full() -> None:
    async def scenario(world: World) -> None:
        address = world.hosts["node-2"].config.underlay_address
        room = SOCKET_BUFFER_BYTES // (1000 + DATAGRAM_OVERHEAD_BYTES)
        wire = world.transport.underlay_for_node("10.99.9.9")
        world.freeze_node("node-2")
        before = world.running_agent("node-2").counters.received
        for _ in range(room + 5):
            wire.send(Channel.DATA, address, 0, bytes(1000))
        await settle(world, 1.0)
        assert world.running_agent("node-2").counters.received == before
        assert world.transport.buffer_full == {address: 5}
        assert world.transport.unaccounted_datagram_count == 0
        world.thaw_node("node-2")
        await settle(world, 0.1)
        assert world.running_agent("node-2").counters.received >= before + room
        assert world.transport.unaccounted_datagram_count == 0

    play(scenario, nodes=2)


def test_calls_to_it_time_out() -> None:
    async def scenario(world: World) -> None:
        address = world.hosts["node-2"].config.underlay_address
        control = world.transport.control_interface_for("10.99.9.9")
        assert await control.measure_round_trip(address, sender="x", timeout_s=0.5) < 0.1
        world.freeze_node("node-2")
        begun = world.clock.now()
        with pytest.raises(NodeUnreachable):
            await control.measure_round_trip(address, sender="x", timeout_s=0.5)
        assert world.clock.now() - begun >= 0.5

    play(scenario, nodes=2)


def test_a_frozen_node_can_be_killed_and_started() -> None:
    async def scenario(world: World) -> None:
        first, _ = await two(world)
        world.freeze_node("node-2")
        await settle(world, 1.0)
        await world.kill_node("node-2")
        await settle(world, LEASE_S)
        await world.start("node-2")
        await start(world, "node-2", "new", "app")
        assert await reaches(world, "node-2", "new", first)

    play(scenario, nodes=2)


def test_whoever_waits_for_a_node_that_goes_down_is_told() -> None:
    async def scenario(world: World) -> None:
        await two(world)
        testbed = SimulatedTestbed(world)
        asked = world.loop.create_task(testbed.exec_in_container("node-2", "c-2", ("sleep", "5")))
        await settle(world, 1.0)
        await testbed.restart_node("node-2")
        assert (await asked).code == -1
        await testbed.kill_node("node-2")
        with pytest.raises(EngineApiError, match=r"^node-2 is down$"):
            await testbed.request("node-2", "GET", "/info")
        await testbed.start("node-2")
        assert (await testbed.request("node-2", "GET", "/info")).status == 200

    play(scenario, nodes=2)
