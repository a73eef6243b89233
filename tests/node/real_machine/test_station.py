"""The real machine is a client on the hosts' LAN. Here its stack is emulated, so time can be virtual."""

import asyncio

import pytest

from shoal.engines.simulator import loop
from shoal.engines.simulator.world import World
from shoal.node.chaos.faults import Direction, FaultInjectionRequest, Scope
from shoal.node.chaos.impairments.link import Delay
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.kinds import Mode, Plane
from shoal.node.interfaces import NullPortPublisher
from shoal.node.model.network import NetworkSpec, Subnet
from tests.node.networks.test_port_mapper import LAN_1, ask, publish, sandbox, serving
from tests.node.stack.cable import serve_udp
from tests.shoal.engines.simulator.play import settle, start


class Listeners(NullPortPublisher):
    """Stands for the sockets of the real machine, and lets the test be their client."""

    def __init__(self):
        self.connect = {}

    def open_real_port(self, port, connect):
        self.connect[port.address, port.number] = connect
        return self

    async def ask(self, number, address="0.0.0.0"):
        try:
            async with asyncio.timeout(3):
                stream = await self.connect[address, number]()
                said = await stream.read()
        except TimeoutError:
            return "nothing"
        except ConnectionRefusedError:
            return "refused"
        stream.close()
        return said.decode()


def play(scenario):
    async def main():
        world, listeners = World(1, 2, swarm=False), Listeners()
        world.hosts["node-1"].outside = listeners
        async with world:
            await settle(world)
            await scenario(world, listeners)

    loop.run(main())


def inject(world, kind, **scope):
    agent = world.running_agent("node-1")
    agent.faults.inject_fault(FaultInjectionRequest(kind, Scope(**scope), 100.0), agent.deps.clock.now())


CABLE, CONTAINERS = {"planes": (Plane.CABLE,)}, {"planes": (Plane.CONTAINERS,)}
EVERYWHERE = {"direction": Direction.OUTGOING, "is_on_all_hosts": True}


@pytest.mark.parametrize(
    ("scope", "delays"),
    [
        (CABLE, 2),
        (CABLE | {"direction": Direction.OUTGOING}, 1),
        (CABLE | EVERYWHERE, 2),
        (CABLE | {"peers": ("node-2",)}, 0),
        ({"planes": (Plane.DATA,)}, 0),
        (CONTAINERS | EVERYWHERE | {"ports": (8080,)}, 1),
        (CONTAINERS | EVERYWHERE | {"ports": (80,)}, 1),
        (CONTAINERS | EVERYWHERE | {"ports": (81,)}, 0),
        (CONTAINERS | {"containers": ("web",)}, 2),
    ],
)
def test_a_round_trip_meets_the_delays_that_a_container_on_another_host_meets(scope, delays):
    async def scenario(world, listeners):
        await publish(world, "web", {"80/udp": (("", "8080"),)})
        server = serve_udp(sandbox(world, "node-1", "web"), "0.0.0.0", 80, lambda data, _: data)
        client, now = await listeners.connect["0.0.0.0", 8080](), asyncio.get_running_loop().time
        for with_fault in False, True:
            if with_fault:
                inject(world, Delay(0.1), **scope)
            began = now()
            for number in range(10):  # none waits for another
                await client.write(bytes([number]) * 100)
            assert [(await client.read())[0] for _ in range(10)] == list(range(10))
        assert now() - began == pytest.approx(0.1 * delays, abs=0.01)
        server.close()

    play(scenario)


def test_large_datagrams_pass_in_fragments():
    async def scenario(world, listeners):
        await publish(world, "web", {"80/udp": (("", "8080"),)})
        server = serve_udp(sandbox(world, "node-1", "web"), "0.0.0.0", 80, lambda data, _: data)
        client = await listeners.connect["0.0.0.0", 8080]()
        await client.write(b"large" * 2000)
        assert await client.read() == b"large" * 2000
        server.close()

    play(scenario)


@pytest.mark.parametrize("address", ["0.0.0.0", "127.0.0.1"])
@pytest.mark.parametrize(("mode", "answer"), [(Mode.DROP, "nothing"), (Mode.REJECT, "refused")])
@pytest.mark.parametrize("plane", [Plane.PORTS, Plane.CABLE])
def test_a_server_sees_its_gateway_until_a_fault_closes_the_port(address, mode, answer, plane):
    async def scenario(world, listeners):
        await publish(world, "web", {"80/tcp": ((address, "8080"),)})
        async with serving(sandbox(world, "node-1", "web")):
            assert await listeners.ask(8080, address) == "172.17.0.1"
            inject(world, Partition(mode), planes=(plane,))
            assert await listeners.ask(8080, address) == answer

    play(scenario)


def test_each_address_of_a_port_leads_to_its_own_server_and_opens_nothing_to_the_lan():
    async def scenario(world, listeners):
        subnets = {"subnets": (Subnet(subnet="10.61.0.0/24"),), "subnets6": (Subnet(subnet="fd00:61::/64"),)}
        spec = NetworkSpec(name="both", driver="bridge", enable_ipv6=True, **subnets)
        await world.running_agent("node-1").controller.create(spec)
        await publish(world, "first", {"80/tcp": (("127.0.0.1", "8080"),)})
        await publish(world, "second", {"80/tcp": (("127.0.0.9", "8080"),)}, network="both")
        await publish(world, "third", {"80/tcp": (("::1", "8080"),)}, network="both")
        third = sandbox(world, "node-1", "third").listen_tcp("::", 80)
        async with serving(sandbox(world, "node-1", "first")), serving(sandbox(world, "node-1", "second")):
            assert await listeners.ask(8080, "127.0.0.1") == "172.17.0.1"
            assert await listeners.ask(8080, "127.0.0.9") == "10.61.0.1"
            await listeners.connect["::1", 8080]()
            assert (await third.accept()).remote[0] == "fd00:61::1"
            for port in 8080, 65_535, 65_534:
                assert await ask(world.running_agent("node-2").host, LAN_1, port) == "refused"

    play(scenario)


def test_containers_reach_nothing_at_the_address_of_the_real_machine():
    async def scenario(world, listeners):
        await publish(world, "web", {"80/tcp": (("", "8080"),)})
        await start(world, "node-1", "curious", "bridge")
        async with serving(sandbox(world, "node-1", "web")):
            await listeners.ask(8080)
        with pytest.raises(OSError, match="No route to host"):
            await sandbox(world, "node-1", "curious").connect_tcp("192.168.65.1", 22)

    play(scenario)
