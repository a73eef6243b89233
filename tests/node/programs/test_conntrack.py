"""conntrack: a host's conversations, and a steady one that outlives its container."""

import re

from shoal.engines.simulator.node_requests import SimulatedDockerClient
from shoal.engines.simulator.world import World
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.kinds import Plane
from shoal.node.model.container import ContainerSpec
from tests.shoal.engines.simulator.breaking import fault, heal
from tests.shoal.engines.simulator.play import play, settle

SHOWN = "conntrack: {} connections {}\n"


async def run(world: World, node: str, name: str, command: tuple[str, ...], **spec: object) -> str:
    containers = world.running_agent(node).containers
    wanted = ContainerSpec(image="nicolaka/netshoot", command=command, **spec)  # type: ignore[arg-type]
    identity, _ = await containers.create(name, wanted)
    await containers.start(identity)
    return identity


async def collector(world: World, name: str) -> str:
    ports = {"514/udp": (("", "5140"),)}
    listen = ("nc", "-u", "-l", "-k", "514")
    return await run(world, "node-1", name, listen, network_mode="bridge", port_bindings=ports)


def test_a_steady_flow_outlives_its_container_only_while_a_fault_keeps_it() -> None:
    async def scenario(world: World) -> None:
        clients = SimulatedDockerClient(world)

        async def conntrack(*options: str) -> str:
            return (await clients.exec_in_container("node-1", "look", ("conntrack", *options))).text

        await run(world, "node-1", "look", ("sleep", "1000"), network_mode="host")
        await collector(world, "first")
        beat = "while true; do echo beat | nc -u -p 5000 -w 1 192.168.65.2 5140; done"
        await run(world, "node-2", "device", ("sh", "-c", beat), network_mode="bridge")
        await settle(world, 2.5)
        listed = await conntrack("-L", "-p", "udp")
        assert re.match(
            r"udp      17 1\d\d src=192\.168\.65\.3 dst=192\.168\.65\.2 sport=5000 dport=5140 \[UNREPLIED\] "
            r"src=172\.17\.0\.2 dst=192\.168\.65\.3 sport=514 dport=5000\n",
            listed,
        ), listed
        assert listed.endswith(SHOWN.format(1, "shown"))
        assert await conntrack("-L", "--dport", "53") == SHOWN.format(0, "shown")

        await world.running_agent("node-1").containers.remove("first", force=True)
        await settle(world, 0.01)
        assert "src=172.17.0.2" not in await conntrack("-L"), "forgotten with the container"

        await collector(world, "second")
        await settle(world, 2.5)
        fault(world, "node-1", Partition(), Plane.TRACKING)
        await world.running_agent("node-1").containers.remove("second", force=True)
        await settle(world, 2.5)
        assert "dport=5140" in await conntrack("-L", "-p", "udp"), "it lives as long as the device sends"
        heal(world, "node-1")
        assert (await conntrack("-D", "-p", "udp", "--dport", "5140")).endswith(SHOWN.format(1, "deleted"))

    play(scenario, nodes=2)
