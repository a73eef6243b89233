"""What clients see behind docker-proxy, and on the ways around it."""

import asyncio

import pytest

from shoal.engines.simulator import loop
from shoal.engines.simulator.world import World
from shoal.node.datapath.drops import DropReason
from shoal.node.model.network import NetworkSpec, Subnet
from shoal.node.networks import docker_proxy
from tests.node.networks.test_port_mapper import LAN_1, ask, publish, sandbox, serving
from tests.node.services.asking import ask as ask_engine
from tests.node.services.asking import create, published
from tests.node.stack.cable import serve_udp
from tests.shoal.engines.simulator.play import play, reaches, settle, start

OWN_PORT = {"Image": "nginx", "HostConfig": {"PortBindings": {"80/tcp": [{"HostPort": "8080"}]}}}


def test_a_neighbour_is_answered_from_the_address_that_it_has_asked() -> None:
    async def scenario(world: World) -> None:
        await publish(world, "dns", {"53/udp": (("", "5353"),)})
        server = serve_udp(sandbox(world, "node-1", "dns"), "0.0.0.0", 53, lambda data, _: data)
        await start(world, "node-1", "beside", "bridge")
        asking = sandbox(world, "node-1", "beside").udp_socket()
        for address in (LAN_1, "172.17.0.1", LAN_1):
            asking.send(b"hello", (address, 5353))
            assert await asking.receive() == (b"hello", (address, 5353))
        server.close()

    play(scenario, nodes=1, swarm=False)


def test_a_reset_is_a_normal_close_behind_the_proxy_only() -> None:
    async def scenario(world: World) -> None:
        await publish(world, "web", {"80/tcp": (("", "8080"),)})
        listener = sandbox(world, "node-1", "web").listen_tcp("0.0.0.0", 80)

        async def read(node: str, address: str) -> bytes:
            client = await world.running_agent(node).host.connect_tcp(address, 8080)
            accepted = await listener.accept()
            await asyncio.sleep(1)
            accepted.abort()
            return await client.read()

        assert await read("node-1", "127.0.0.1") == b""
        with pytest.raises(ConnectionResetError):
            await read("node-2", LAN_1)

    play(scenario, nodes=2, swarm=False)


@pytest.mark.parametrize("port", [8080, 8081], ids=["container", "service"])
def test_a_cancelled_download_is_not_blamed_on_a_listener(port: int) -> None:
    async def scenario(world: World) -> None:
        await create(world, "web", EndpointSpec=published(8081))
        await settle(world, 3.0)
        agents = [world.running_agent(name) for name in world.hosts]
        await ask_engine(world, "POST", "/containers/create?name=own", OWN_PORT, "node-2")
        await ask_engine(world, "POST", "/containers/own/start", None, "node-2")
        await settle(world)
        client = await agents[0].host.connect_tcp("192.168.65.3", port)
        await client.write(b"GET / HTTP/1.0\r\n\r\n")
        client.abort()  # the answer is already on its way
        await settle(world)
        assert {reason for agent in agents for _, reason in agent.counters.drops} & {
            DropReason.NO_LISTENER,
            DropReason.NO_CONNECTION,
        } == {DropReason.NO_CONNECTION}

    play(scenario, nodes=2)


@pytest.mark.parametrize(("trusted", "answer"), [("eth0", "192.168.65.3"), ("eth1", "nothing")])
def test_a_trusted_interface_reaches_only_published_ports_directly(trusted: str, answer: str) -> None:
    async def main() -> None:
        async with World(1, 2, swarm=False, settings={"lan_routes": {"10.61.0.0/24": LAN_1}}) as world:
            await settle(world)
            options = {"com.docker.network.bridge.trusted_host_interfaces": trusted}
            subnets = (Subnet(subnet="10.61.0.0/24"),)
            spec = NetworkSpec(name="net", driver="bridge", subnets=subnets, options=options)
            await world.running_agent("node-1").controller.create(spec)
            await publish(world, "web", {"80/tcp": (("", "8080"),)}, network="net")
            await start(world, "node-2", "far", "host")
            web, far = sandbox(world, "node-1", "web"), world.running_agent("node-2").host
            async with serving(web), serving(web, 81):
                assert [await ask(far, "10.61.0.2", port) for port in (80, 81)] == [answer, "nothing"]
            assert not await reaches(world, "node-2", "far", "10.61.0.2")
            await world.running_agent("node-1").containers.remove("web", force=True)
            assert await start(world, "node-1", "next", "net") == "10.61.0.2"
            async with serving(sandbox(world, "node-1", "next")):
                assert await ask(far, "10.61.0.2", 80) == "nothing", "the port has closed with its container"

    loop.run(main())


def test_a_new_udp_client_of_a_full_proxy_replaces_the_idlest(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(docker_proxy, "CLIENTS_MAX", 3)

    async def scenario(world: World) -> None:
        await publish(world, "dns", {"53/udp": (("", "5353"),)})
        server = serve_udp(sandbox(world, "node-1", "dns"), "0.0.0.0", 53, lambda _, peer: str(peer).encode())
        host = world.running_agent("node-1").host
        steady, seen_as = host.udp_socket(), set()
        for _ in range(10):
            for client in (host.udp_socket(), steady):
                client.send(b"who am I?", ("127.0.0.1", 5353))
                answer, _ = await asyncio.wait_for(client.receive(), 1.0)
            seen_as.add(answer)
        assert len(seen_as) == 1
        server.close()

    play(scenario, nodes=1, swarm=False)


def test_a_udp_proxy_outlives_a_lack_of_sockets(monkeypatch: pytest.MonkeyPatch) -> None:
    async def scenario(world: World) -> None:
        await publish(world, "dns", {"53/udp": (("", "5353"),)})
        server = serve_udp(sandbox(world, "node-1", "dns"), "0.0.0.0", 53, lambda data, _: data)
        client = world.running_agent("node-1").host.udp_socket()
        client.connect("127.0.0.1", 5353)
        with monkeypatch.context() as full:
            full.setattr("shoal.node.stack.udptable.BINDINGS_MAX", 0)
            client.send(b"dropped")
            await asyncio.sleep(1)
        client.send(b"answered")
        assert (await asyncio.wait_for(client.receive(), 1.0))[0] == b"answered"
        server.close()

    play(scenario, nodes=1, swarm=False)
