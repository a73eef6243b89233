"""Simulated programs on a network with IPv6, and faults on their packets."""

import asyncio

import pytest

from shoal.node.chaos.faults import IpProtocol
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.kinds import Mode, Plane
from shoal.node.model.network import NetworkSpec
from tests.node.programs.containers import sandbox_of
from tests.shoal.engines.simulator.breaking import fault, serving
from tests.shoal.engines.simulator.play import play, run, settle, start


async def two(world, **options):
    """web, fd00::2, with a web server, and client, fd00::3. Returns a shell in the client."""
    await world.running_agent("node-1").controller.create(
        NetworkSpec(name="six", driver="bridge", options=options)
    )
    for name, address, command in (("web", "fd00::2", ["nginx"]), ("client", "fd00::3", [])):
        await start(world, "node-1", name, "six", *command)
        sandbox_of(world, "node-1", name).stack.interfaces["eth0"].add_address(f"{address}/64")

    async def shell(command):
        return (await run(world, "node-1", "container:client", "sh", "-c", command)).text

    return shell


def test_the_programs_speak_ipv6():
    async def scenario(world):
        shell = await two(world)
        assert "64 bytes from fd00::2: seq=0 ttl=64" in await shell("ping -c 1 FD00::2")
        assert "bad address" in await shell("ping -4 -c 1 fd00::2")
        assert "PING localhost (127.0.0.1)" in await shell("ping -4 -c 1 localhost")
        assert "Client address: [fd00::3]:" in await shell("wget -qO- 'http://[fd00::2]:80/'")
        assert await shell("nc -zv fd00::2 80") == "fd00::2 ([fd00::2]:80) open\n"
        assert await shell("nc -ul 7 & sleep 1; echo hello | nc -u -w 1 ::1 7") == "hello\n"
        assert "\n 1  fd00::2 " in await shell("traceroute6 fd00::2")
        addresses = await shell("ip -6 addr")
        assert "inet " not in addresses
        for line in ("::1/128 scope host", "fd00::3/64 scope global", "/64 scope link"):
            assert line in addresses
        assert (await shell("ip -6 route")).startswith("fd00::/64 dev eth0 proto kernel metric 256")
        assert ":" not in await shell("ip route")
        assert (await shell("ip -6 neigh")).startswith("fd00::2 dev eth0 lladdr ")

    play(scenario, nodes=1, swarm=False)


def test_localhost_misses_a_server_that_listens_on_ipv4_alone():
    async def scenario(world):
        await start(world, "node-1", "app", "bridge")
        async with serving(sandbox_of(world, "node-1", "app")):
            by_name = await run(world, "node-1", "container:app", "wget", "-q", "localhost")
            by_address = await run(world, "node-1", "container:app", "nc", "127.0.0.1", "80")
        assert by_name.text == "wget: can't connect to remote host (::1): Connection refused\n"
        assert by_address.text == "welcome"

    play(scenario, nodes=1, swarm=False)


@pytest.mark.parametrize(
    ("mode", "scope", "expected"),
    [
        (Mode.DROP, {"ports": (80,)}, ("timed out", " 0% packet loss")),
        (Mode.REJECT, {"protocols": (IpProtocol.TCP,)}, ("Connection refused", " 0% packet loss")),
        (Mode.DROP, {"protocols": (IpProtocol.ICMP,)}, ("open", "100% packet loss")),
    ],
)
def test_faults_find_protocol_and_port_and_spare_neighbour_discovery(mode, scope, expected):
    async def scenario(world):
        shell = await two(world)
        fault(world, "node-1", Partition(mode), Plane.CONTAINERS, containers=("web",), **scope)
        text = await shell("nc -zv -w 2 fd00::2 80; ping -c 1 -W 1 fd00::2")
        assert all(words in text for words in expected), text

    play(scenario, nodes=1, swarm=False)


def test_without_icc_neighbours_are_found_and_not_reached():
    async def scenario(world):
        shell = await two(world, **{"com.docker.network.bridge.enable_icc": "false"})
        await settle(world)
        text = await shell("ping -c 1 -W 1 fd00::2; ip -6 neigh")
        assert "100% packet loss" in text
        assert "REACHABLE" in text

    play(scenario, nodes=1, swarm=False)


def test_the_largest_packets_of_ipv6_are_20_bytes_larger_than_those_of_ipv4():
    async def scenario(world):
        shell = await two(world)
        assert "65535 bytes from fd00::2" in await shell("ping -c 1 -s 65527 fd00::2")
        assert "Message too long" in await shell("ping -c 1 -s 65508 127.0.0.1")
        server, client = (sandbox_of(world, "node-1", name).udp_socket() for name in ("web", "client"))
        server.bind("::", 7)
        client.send(bytes(65_527), ("fd00::2", 7))
        async with asyncio.timeout(5):
            assert len((await server.receive())[0]) == 65_527
        with pytest.raises(OSError, match="Message too long"):
            client.send(bytes(65_528), ("fd00::2", 7))

    play(scenario, nodes=1, swarm=False)
