"""An overlay with the option shoal.flood carries what one bridge would. Other overlays stay as on Docker."""

from collections import Counter

import pytest

from shoal.engines.simulator.world import World
from shoal.node.chaos.impairments.link import Delay
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.kinds import Plane
from shoal.node.errors import InvalidParameter
from shoal.node.model.network import NetworkSpec
from tests.shoal.engines.simulator.breaking import fault, sandbox
from tests.shoal.engines.simulator.play import play, run, settle, start

HOSTS = {"a": "node-1", "b": "node-1", "c": "node-2", "d": "node-3", "e": "node-3"}
OTHERS = Counter("bcde")
BROADCAST, MDNS, MDNS6, STRANGER = map(
    bytes.fromhex, ("ffffffffffff", "01005e0000fb", "3333000000fb", "00005e000107")
)
PAYLOAD = b"\x88\xb5" + bytes(46)


async def create(world: World, name: str = "app", *, internal: bool = False, **options: str) -> None:
    spec = NetworkSpec(name=name, driver="overlay", attachable=True, internal=internal, options=options)
    await world.running_agent("node-1").controller.create(spec)


async def spread(world: World, **options: str) -> None:
    await create(world, **options)
    for name, node in HOSTS.items():
        await start(world, node, f"web-{name}", "app")
    await settle(world)


async def receivers(world: World, destination: bytes, sender: str = "a", source: bytes = b"") -> Counter[str]:
    """Send one frame, and count its copies at each container."""
    interfaces = {
        name: sandbox(world, node, f"web-{name}").stack.interfaces["eth0"] for name, node in HOSTS.items()
    }

    def count() -> Counter[str]:
        return Counter({name: interface.received.packets for name, interface in interfaces.items()})

    before = count()
    interfaces[sender].transmit(destination + (source or interfaces[sender].mac) + PAYLOAD, world.clock.now())
    await settle(world)
    assert not any(world.running_agent(node).counters.unaccounted_frame_count() for node in HOSTS.values())
    return count() - before


@pytest.mark.parametrize("more", [{}, {"encrypted": ""}], ids=["clear", "encrypted"])
def test_each_container_gets_one_copy(more: dict[str, str]) -> None:
    async def scenario(world: World) -> None:
        await spread(world, **{"shoal.flood": "true"}, **more)
        for destination in (BROADCAST, MDNS, MDNS6, STRANGER):
            assert await receivers(world, destination) == OTHERS
        await world.running_agent("node-2").containers.remove("web-c", force=True)
        await start(world, "node-2", "web-c", "app")
        await settle(world)
        fault(world, "node-1", Delay(0.1), Plane.DATA)
        assert await receivers(world, MDNS) == OTHERS
        fault(world, "node-1", Partition(), Plane.DATA, peers=("node-3",))
        assert await receivers(world, MDNS) == Counter("bc"), "no host passes on what another has flooded"

    play(scenario)


def test_an_address_is_learned_and_can_move_between_hosts() -> None:
    async def scenario(world: World) -> None:
        await spread(world, **{"shoal.flood": "true"})
        for holder in "bdcb":
            await receivers(world, BROADCAST, holder, source=STRANGER)
            assert await receivers(world, STRANGER) == Counter(holder)

    play(scenario)


def test_an_ordinary_overlay_floods_only_within_a_host() -> None:
    async def scenario(world: World) -> None:
        await spread(world)
        assert await receivers(world, MDNS) == Counter("b")
        assert await receivers(world, STRANGER) == Counter("b")
        assert "224.0.0.0" not in (await run(world, "node-1", "app", "ip", "route")).text

    play(scenario)


def test_groups_are_routed_where_a_bridge_would_have_the_default_route() -> None:
    async def scenario(world: World) -> None:
        await create(world, **{"shoal.flood": "true"})
        await create(world, "inner", internal=True, **{"shoal.flood": "true"})
        routes = (await run(world, "node-1", "app", "ip", "route")).text
        assert "224.0.0.0/4 dev eth0" in routes
        assert "255.255.255.255 dev eth0" in routes
        assert "224.0.0.0" not in (await run(world, "node-1", "inner", "ip", "route")).text
        with pytest.raises(InvalidParameter, match=r"shoal\.flood"):
            await create(world, "wrong", **{"shoal.flood": "perhaps"})

    play(scenario, nodes=1)
