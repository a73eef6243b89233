"""Checker state of a node: what it holds, and that it survives the way over gRPC."""

from shoal.engines.simulator.world import World
from shoal.node.edge.grpc.messages import checker_state_to_protobuf, parse_checker_state
from shoal.node.model.container import ContainerSpec
from shoal.node.state import keys
from tests.shoal.engines.simulator.play import overlay, play, reaches, settle, start


def test_checker_state_holds_names_endpoints_ports_and_the_nodes_own_records() -> None:
    async def scenario(world: World) -> None:
        await overlay(world, "app")
        here = await start(world, "node-1", "web", "app")
        there = await start(world, "node-2", "other", "app")
        agent = world.running_agent("node-1")
        spec = ContainerSpec(
            image="alpine",
            command=("sleep", "9999"),
            network_mode="bridge",
            port_bindings={"80/tcp": (("", "8080"),)},
        )
        identity, _ = await agent.containers.create("site", spec)
        await agent.containers.start(identity)
        assert await reaches(world, "node-1", "web", there)
        await settle(world, 1.0)
        taken = await agent.checker_state.read_state_and_store_records()
        (names,) = [names for names in taken.zones.values() if "web" in names]
        assert (names["web"], names["other"]) == ((here,), (there,))
        assert identity in taken.running
        assert len(taken.running) == 2
        assert here in [endpoint.address.partition("/")[0] for endpoint in taken.endpoints]
        assert taken.taken == taken.published == (("tcp", 8080),)
        assert (taken.unaccounted, taken.store_connected) == (0, True)
        assert taken.revision == world.running_agent("node-2").status.read().revision
        shown = [item.key for item in taken.records]
        assert keys.CONTAINERS + identity in shown
        assert keys.IDENTITY not in shown, "it holds the node's private key"
        assert parse_checker_state(checker_state_to_protobuf(taken)) == taken

        agent.counters.transmitted += 3
        assert agent.checker_state.read().unaccounted == 3, "frames that vanished without a name"

    play(scenario, nodes=2)
