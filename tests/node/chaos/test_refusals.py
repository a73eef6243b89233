"""A partition that rejects tells TCP at once: it resets open connections, and refuses new ones."""

import asyncio
import contextlib

import pytest

import shoal
from shoal.engines.simulator.world import World
from shoal.node.chaos.faults import Direction
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.kinds import Mode, Plane
from tests.shoal.engines.simulator.breaking import fault, fetch, heal, sandbox, serving, two
from tests.shoal.engines.simulator.play import play

CUTS = {
    "at-the-client": ("node-1", Plane.CONTAINERS, {"containers": ("web-1",), "ports": (80,)}),
    "at-the-server": ("node-2", Plane.CONTAINERS, {"containers": ("web-2",)}),
    "between-containers": ("node-1", Plane.CONTAINERS, {"containers": ("web-1",), "to": ("web-2",)}),
    "at-the-clients-host": ("node-1", Plane.DATA, {}),
    "at-the-servers-host": ("node-2", Plane.DATA, {}),
    "into-the-servers-host": ("node-2", Plane.DATA, {"direction": Direction.INCOMING}),
}


@pytest.mark.parametrize("cut", CUTS)
def test_an_open_connection_is_reset_and_a_new_one_refused(cut: str) -> None:
    node, plane, scope = CUTS[cut]

    async def scenario(world: World) -> None:
        _, there = await two(world)
        client, server = sandbox(world, "node-1", "web-1"), sandbox(world, "node-2", "web-2")
        with contextlib.closing(server.listen_tcp("0.0.0.0", 80)):
            stream = await client.connect_tcp(there, 80)
            await world.clock.sleep(0.1)
            fault(world, node, Partition(Mode.REJECT), plane, **scope)
            await stream.write(b"x")
            with pytest.raises(ConnectionResetError):
                await asyncio.wait_for(stream.read(), 0.1)
            assert await fetch(client, there, within_s=0.1) == "refused"
        heal(world, node)
        async with serving(server):
            assert await fetch(client, there) == "welcome"
        assert [
            world.running_agent(node).counters.unaccounted_frame_count() for node in ("node-1", "node-2")
        ] == [0, 0]

    play(scenario, nodes=2)


@pytest.mark.parametrize("direction", ["both", "incoming"])
def test_the_errors_of_a_partition_do_not_break_the_invariant_cuts(tmp_path, direction: str) -> None:
    (tmp_path / "reject.yaml").write_text(f"""
title: refused
nodes: 2
networks: {{app: {{driver: overlay}}}}
containers:
  web: {{on: node-2, image: nginx, network: app}}
  probe: {{on: node-1, network: app}}
timeline:
  - {{at: 1s, do: partition, mode: reject, direction: {direction}, for: 10s}}
  - {{at: 4s, do: exec, container: probe, command: [sh, -c, "wget -T 1 web 2>&1 | grep refused"]}}
""")
    shoal.play(tmp_path / "reject.yaml").verdict.require()
