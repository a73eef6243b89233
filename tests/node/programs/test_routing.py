"""Stub containers change their routes and forward packets. The errors are those of BusyBox on Linux."""

import pytest

from shoal.node.errors import Failed
from shoal.node.model.container import ContainerSpec
from shoal.node.model.network import EndpointSpec, NetworkSpec
from shoal.node.model.output import DockerAttachOptions
from tests.node.programs.containers import sandbox_of
from tests.shoal.engines.simulator.play import play, start

ADMIN = {"CapAdd": ["NET_ADMIN"]}
KERNEL = "ip: RTNETLINK answers: "


async def shell(world, network, command, user="", host_config=ADMIN):
    """`docker run`; all that it prints, and its exit code in the last line."""
    agent = world.running_agent("node-1")
    words = ("sh", "-c", f"{command}; echo $?")
    spec = ContainerSpec(
        image="alpine", command=words, network_mode=network, user=user, host_config=host_config
    )
    identity, _ = await agent.containers.create("", spec)
    terminal = agent.programs.attach(identity, DockerAttachOptions(stream=True, stdout=True, stderr=True))
    await agent.containers.start(identity)
    return "".join([output.data.decode() async for output in terminal])


async def connect(world, name, network):
    await world.running_agent("node-1").container_networks.connect(network, name, EndpointSpec())


async def two_subnets(world):
    """west (172.18.0.2) -- (172.18.0.3) router (172.19.0.3) -- east (172.19.0.2). Returns a shell."""
    for network, name in (("left", "west"), ("right", "east")):
        await world.running_agent("node-1").controller.create(NetworkSpec(name=network, driver="bridge"))
        await start(world, "node-1", name, network, "nginx")
    await start(world, "node-1", "router", "left")
    await connect(world, "router", "right")
    for name, address in (("west", "1::2"), ("router", "1::3"), ("east", "2::2")):
        sandbox_of(world, "node-1", name).stack.interfaces["eth0"].add_address(f"fd00:{address}/64")
    sandbox_of(world, "node-1", "router").stack.interfaces["eth1"].add_address("fd00:2::3/64")
    return lambda name, command, **more: shell(world, f"container:{name}", command, **more)


def test_a_container_routes_between_two_networks():
    async def scenario(world):
        inside = await two_subnets(world)
        await inside("west", "ip route add 172.19.0.0/16 via 172.18.0.3")
        assert "100% packet loss" in await inside("west", "ping -c1 -W1 172.19.0.2")
        await inside("east", "ip r a 172.18.0.0/16 via 172.19.0.3")
        assert "ttl=63" in await inside("west", "ping -c1 172.19.0.2")
        assert "100% packet loss" in await inside("west", "ping -c1 -W1 -t1 172.19.0.2")
        assert "Client address: 172.18.0.2:" in await inside("west", "wget -qO- 172.19.0.2")
        hops = (await inside("west", "traceroute -n 172.19.0.2")).splitlines()[1:-1]
        assert [line.split()[1] for line in hops] == ["172.18.0.3", "172.19.0.2"]
        for off, on in (
            ("sysctl -w net.ipv4.ip_forward=0", "echo 1 >/proc/sys/net/ipv4/ip_forward"),
            ("echo 0 >/proc/sys/net/ipv4/ip_forward", "sysctl net.ipv4.ip_forward=1"),
        ):
            assert (await inside("router", f"{off}; cat /proc/sys/net/ipv4/ip_forward")).endswith("0\n0\n")
            assert "100% packet loss" in await inside("west", "ping -c1 -W1 172.19.0.2")
            await inside("router", on)
            assert "ttl=63" in await inside("west", "ping -c1 172.19.0.2")

    play(scenario, nodes=1, swarm=False)


def test_ipv6_is_forwarded_only_on_request():
    async def scenario(world):
        inside = await two_subnets(world)
        await inside("west", "ip -6 route add default via fd00:1::3")
        await inside("east", "ip route add fd00:1::/64 via fd00:2::3")
        assert "100% packet loss" in await inside("west", "ping -c1 -W1 fd00:2::2")
        await inside("router", "true", host_config={"Sysctls": {"net.ipv6.conf.all.forwarding": "1"}})
        assert "ttl=63" in await inside("west", "ping -c1 fd00:2::2")

    play(scenario, nodes=1, swarm=False)


def test_a_router_reports_a_missing_route_and_a_loop():
    async def scenario(world):
        inside = await two_subnets(world)
        await inside("west", "ip route add 10.0.0.0/8 via 172.18.0.3")
        await inside("router", "ip route del default")
        assert "ms !N" in (await inside("west", "traceroute -n -w1 10.1.1.1")).splitlines()[1]
        assert "\nping: sendto: Network is unreachable\n1" in await inside("router", "ping -c1 10.1.1.1")
        assert await inside("router", "traceroute 10.1.1.1") == (
            "traceroute: can't connect to remote host (10.1.1.1): Network is unreachable\n1\n"
        )
        await inside("router", "ip route add 10.0.0.0/8 via 172.19.0.2")
        await inside("east", "ip route replace default via 172.19.0.3")
        hops = (await inside("west", "sleep 9; traceroute -n -m4 10.1.1.1")).splitlines()[1:-1]
        assert [line.split()[1] for line in hops] == ["172.18.0.3", "172.19.0.2"] * 2
        said = await inside("west", "ping -c1 -W1 -t255 10.1.1.1")
        assert said.endswith("100% packet loss\n1\n")

    play(scenario, nodes=1, swarm=False)


ANSWERS = (
    ("add 10.9.0.0/24 via 172.18.0.2", "0"),
    ("add 10.9.0.0/24 via 172.18.0.9", f"{KERNEL}File exists\n2"),
    ("add 10.9.1.1/24 via 172.18.0.2", f"{KERNEL}Invalid argument\n2"),
    ("add 10.9.2.0/24 via 10.7.1.8", f"{KERNEL}Network is unreachable\n2"),
    ("add 10.9.2.0/24 via 172.18.0.2 dev eth1", f"{KERNEL}Network is unreachable\n2"),
    ("add 10.9.2.0/24 via 172.18.255.255", f"{KERNEL}Invalid argument\n2"),
    ("add 10.9.2.0/24", f"{KERNEL}No such device\n2"),
    ("add 10.9.2.0/24 dev eth7", "ip: can't find device 'eth7'\n1"),
    ("add 10.9.2.0/24 via", 'ip: command line is not complete, try "help"\n1'),
    ("add 10.9.2.0/24 via fd00:1::2", 'ip: an inet address is expected rather than "fd00:1::2"\n1'),
    ("add 10.9.2.0/33 via 172.18.0.2", 'ip: an inet prefix is expected rather than "10.9.2.0"\n1'),
    ("add fd00:8::/64 via fd00:7::5", f"{KERNEL}No route to host\n2"),
    ("add fd00:8::/64 via fe80::1", f"{KERNEL}Invalid argument\n2"),
    ("change 10.8.0.0/24 via 172.18.0.2", f"{KERNEL}No such file or directory\n2"),
    ("add 10.9.0.1 via 172.19.0.2", "0"),
    ("| grep 10.9.0.1", "10.9.0.1 via 172.19.0.2 dev eth1 \n0"),
    ("get 10.9.0.1", "10.9.0.1 via 172.19.0.2 dev eth1 src 172.19.0.3 \n0"),
    ("get 10.9.0.2", "10.9.0.2 via 172.18.0.2 dev eth0 src 172.18.0.3 \n0"),
    ("get 172.18.0.3", "local 172.18.0.3 dev lo src 172.18.0.3 \n0"),
    ("del 10.9.0.0/24 via 172.18.0.9", f"{KERNEL}No such process\n2"),
    ("del 10.9.0.0/24", "0"),
    ("del default", "0"),
    ("get 10.9.0.2", f"{KERNEL}Network is unreachable\n2"),
)


def test_ip_route_answers_as_on_linux():
    async def scenario(world):
        inside = await two_subnets(world)
        for words, answer in ANSWERS:
            assert await inside("router", f"ip route {words}") == f"{answer}\n", words
        for words in ("10.1.0.0/16 dev lo", "10.1.0.0/16 dev eth0 table 5", "blackhole 10.1.0.0/16"):
            assert "is not known to this stub of ip" in await inside("router", f"ip route add {words}")

    play(scenario, nodes=1, swarm=False)


def test_only_root_with_net_admin_changes_a_containers_network():
    route, setting = "ip route del default", "sysctl -w net.ipv4.ip_forward=0"
    refused = "sysctl: error setting key 'net.ipv4.ip_forward': "

    async def scenario(world):
        for who in ({"host_config": {}}, {"user": "1000"}):
            assert await shell(world, "bridge", route, **who) == f"{KERNEL}Operation not permitted\n2\n"
        assert await shell(world, "bridge", route, host_config={"Privileged": True}) == "0\n"
        assert await shell(world, "bridge", setting, host_config={}) == f"{refused}Read-only file system\n1\n"
        assert await shell(world, "bridge", setting, user="1000") == f"{refused}Permission denied\n1\n"
        assert "in the network of a host is not known" in await shell(world, "host", route)
        assert await shell(world, "host", setting) == f"{refused}Read-only file system\n1\n"

    play(scenario, nodes=1, swarm=False)


def test_docker_run_sets_forwarding():
    async def scenario(world):
        def read(value):
            given = {"Sysctls": {"net.ipv4.ip_forward": value}}
            return shell(world, "bridge", "sysctl net.ipv4.ip_forward", host_config=given)

        assert await read("0") == "net.ipv4.ip_forward = 0\n0\n"
        with pytest.raises(Failed, match="write to /proc/sys/net/ipv4/ip_forward: Invalid argument"):
            await read("yes")

    play(scenario, nodes=1, swarm=False)


def test_a_new_network_changes_the_default_route_only_if_it_has_the_new_gateway():
    async def scenario(world):
        inside = await two_subnets(world)
        await inside("west", "ip route replace default via 172.18.0.3")
        await connect(world, "west", "right")
        assert (await inside("west", "ip route")).startswith("default via 172.18.0.3 ")
        await inside("west", "ip route del 172.19.0.0/16")
        await world.running_agent("node-1").container_networks.disconnect("left", "west", force=False)
        assert await inside("west", "ip route") == "0\n"

    play(scenario, nodes=1, swarm=False)
