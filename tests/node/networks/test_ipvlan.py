"""ipvlan networks between whole nodes: who reaches whom in each mode, with one MAC address for all."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

import pytest

from shoal.engines.simulator import loop
from shoal.engines.simulator.world import World
from shoal.node.chaos.fast_path_policy import FastPathPolicy
from shoal.node.config import ConfigError, load
from shoal.node.datapath.drops import DropReason
from shoal.node.errors import Failed
from shoal.node.model.address import parse_ip
from shoal.node.model.container import ContainerSpec
from shoal.node.model.network import EndpointSpec
from tests.node.networks.test_macvlan import drops, standing, tables
from tests.node.networks.test_swarm_rules import names, network, service
from tests.node.services.asking import ask, refused
from tests.shoal.engines.simulator.play import address_of, macvlan, reaches, run, settle, start

LAN = "192.168.65.0/24"
ROUTES = {"10.1.0.0/24": "192.168.65.2", "10.2.0.0/24": "192.168.65.3"}


def play(scenario: Callable[[World], Awaitable[None]], *, swarm: bool = False, **settings: Any) -> None:
    """Run a scenario on two hosts; afterwards every frame must be accounted for."""

    async def main() -> None:
        async with World(1, 2, swarm=swarm, settings=settings) as world:
            await settle(world)
            await scenario(world)
            assert [world.running_agent(node).counters.unaccounted_frame_count() for node in world.hosts] == [
                0,
                0,
            ]

    loop.run(main())


def body(name: str, *subnets: str, block: str = "", driver: str = "ipvlan", **options: str) -> dict[str, Any]:
    return {
        "Name": name,
        "Driver": driver,
        "EnableIPv6": any(":" in subnet for subnet in subnets),
        "IPAM": {"Config": [{"Subnet": subnet, "IPRange": block} for subnet in subnets]},
        "Options": {key: value for key, value in ({"parent": "eth0"} | options).items() if value},
    }


async def ipvlan(world: World, node: str, name: str, *subnets: str, **options: str) -> None:
    await ask(world, "POST", "/networks/create", body(name, *subnets, **options), node)


async def ipvlan_paths(world: World) -> list[tuple[str, str, str, str, int, str]]:
    """Add containers in a VLAN, and on node-3 in mode l3; return paths for tests/node/chaos/test_paths.py."""
    for number, node in enumerate(("node-1", "node-2"), 1):
        await ipvlan(world, node, "flat", "10.7.0.0/24", block=f"10.7.0.{64 * number}/27", parent="eth0.7")
        world.running_agent(node).host.stack.routes.add("10.8.0.0/24", "192.168.65.4", "eth0")
    await ipvlan(world, "node-3", "routed", "10.8.0.0/24", ipvlan_mode="l3")
    near, _, _ = [await start(world, "node-1", name, "flat") for name in ("flat-1", "sibling", "flat-other")]
    far = await start(world, "node-2", "flat-2", "flat")
    routed, _ = [await start(world, "node-3", name, "routed") for name in ("routed", "routed-other")]
    return [
        ("ipvlan", "flat-1", "flat-2", far, 80, "flat-other"),
        ("ipvlan siblings", "sibling", "flat-1", near, 80, "flat-other"),
        ("bridge to l3", "web", "routed", routed, 80, "other"),
        ("l3 to a published port", "routed", "far-box", "192.168.65.3", 9090, "routed-other"),
    ]


async def ttl_of_reply(world: World, node: str, name: str, target: str) -> int:
    socket = standing(world, node, name).sandbox.open_ping_socket()
    socket.send(target, 1, b"probe")
    async with asyncio.timeout(1.0):
        return (await socket.receive()).ttl


@pytest.mark.parametrize("parent", ["eth0", "eth0.10"])
def test_in_l2_containers_have_the_mac_of_their_host_and_reach_all_but_it(parent: str) -> None:
    async def scenario(world: World) -> None:
        for number in (1, 2):
            await ipvlan(
                world, f"node-{number}", "flat", LAN, block=f"192.168.65.{64 * number}/27", parent=parent
            )
        ann, amy = [await start(world, "node-1", name, "flat") for name in ("ann", "amy")]
        await start(world, "node-2", "ben", "flat")
        for node, name, target in (("node-1", "amy", ann), ("node-2", "ben", ann), ("node-2", "ben", amy)):
            assert await reaches(world, node, name, target)
        assert await reaches(world, "node-1", "ann", "192.168.65.3") is (parent == "eth0")
        assert not await reaches(world, "node-1", "ann", "192.168.65.2")
        assert DropReason.IPVLAN_PARENT in drops(world, "node-1")
        await start(world, "node-1", "host", "host")
        assert not await reaches(world, "node-1", "host", ann)
        assert await reaches(world, "node-1", "host", "192.168.65.3"), "the host keeps its own traffic"
        mac = world.running_agent("node-1").machine.lan_port.mac.hex(":")
        assert f"link/ether {mac}" in (await run(world, "node-1", "flat", "ip", "link")).text
        shown = (await ask(world, "GET", "/containers/ann/json"))["NetworkSettings"]["Networks"]["flat"]
        assert (shown["MacAddress"], shown["Gateway"]) == ("", "192.168.65.64")
        rows = [row.addresses for row in tables(world, "node-1", "flat").ports if row.addresses]
        assert rows == [(ann,), (amy,)]

    play(scenario)


def test_an_address_that_a_container_adds_moves_to_the_sibling_that_announces_it() -> None:
    async def scenario(world: World) -> None:
        await ipvlan(world, "node-1", "flat", LAN, block="192.168.65.64/27")
        await start(world, "node-2", "client", "host")
        for name in ("first", "second"):
            await start(world, "node-1", name, "flat")
        for name in ("first", "second"):
            sandbox = standing(world, "node-1", name).sandbox
            sandbox.stack.interfaces["eth0"].add_address("192.168.65.250/24")
            sandbox.announce_addresses("eth0")
            assert await reaches(world, "node-2", "client", "192.168.65.250")
            sandbox.stack.interfaces["eth0"].remove_address("192.168.65.250/24")

    play(scenario)


@pytest.mark.parametrize("mode", ["l3", "l3s"])
def test_in_l3_the_host_routes_between_subnets_and_other_hosts_need_a_route(mode: str) -> None:
    async def scenario(world: World) -> None:
        await ipvlan(world, "node-1", "routed", "10.1.0.0/24", "10.3.0.0/24", ipvlan_mode=mode)
        await ipvlan(world, "node-2", "routed", "10.2.0.0/24", ipvlan_mode=mode)
        assert await start(world, "node-1", "ann", "routed") == "10.1.0.1"
        await start(world, "node-1", "amy", "routed", address="10.3.0.7")
        ben = await start(world, "node-2", "ben", "routed")
        assert await ttl_of_reply(world, "node-1", "ann", "10.3.0.7") == 64
        assert await ttl_of_reply(world, "node-1", "ann", ben) == 64
        assert await reaches(world, "node-1", "ann", "192.168.65.3")
        assert not await reaches(world, "node-1", "amy", ben), "node-2 has no route back"
        assert not await reaches(world, "node-1", "ann", "192.168.65.2")
        assert not await reaches(world, "node-1", "ann", "224.0.0.1")
        assert {DropReason.IPVLAN_PARENT, DropReason.IPVLAN_L3} <= drops(world, "node-1")
        assert "default dev eth0" in (await run(world, "node-1", "routed", "ip", "route")).text
        assert "NOARP" in (await run(world, "node-1", "routed", "ip", "link")).text
        await start(world, "node-1", "quiet", "routed")
        await start(world, "node-2", "host", "host")
        assert not await reaches(world, "node-2", "host", "192.168.65.99")
        assert standing(world, "node-1", "quiet").sandbox.stack.interfaces["eth0"].received.packets == 0

    play(scenario, lan_routes=ROUTES)


@pytest.mark.parametrize(
    ("mode", "flag", "hairpin", "siblings", "host"),
    [
        ("l2", "private", False, False, False),
        ("l2", "private", True, False, True),
        ("l2", "vepa", False, False, False),
        ("l2", "vepa", True, True, True),
        ("l3", "private", False, False, False),
        ("l3", "vepa", False, False, False),
    ],
)
def test_flags_keep_siblings_apart(mode: str, flag: str, hairpin: bool, siblings: bool, host: bool) -> None:
    async def scenario(world: World) -> None:
        subnet, block = (LAN, "192.168.65.64/27") if mode == "l2" else ("10.1.0.0/24", "")
        await ipvlan(world, "node-1", "net", subnet, block=block, ipvlan_mode=mode, ipvlan_flag=flag)
        _, amy = [await start(world, "node-1", name, "net") for name in ("ann", "amy")]
        assert await reaches(world, "node-1", "ann", amy) is siblings
        assert await reaches(world, "node-1", "ann", "192.168.65.2") is host
        assert await reaches(world, "node-1", "ann", "192.168.65.3")

    play(scenario, lan_hairpin=hairpin, lan_routes=ROUTES)


@pytest.mark.parametrize("mode", ["l2", "l3"])
def test_without_a_parent_there_is_no_default_route_and_no_fast_path(mode: str) -> None:
    async def scenario(world: World) -> None:
        await ipvlan(world, "node-1", "alone", "10.5.0.0/24", parent="", ipvlan_mode=mode)
        assert await start(world, "node-1", "ann", "alone") == "10.5.0.1"
        assert await reaches(world, "node-1", "ann", await start(world, "node-1", "amy", "alone"))
        assert "default" not in (await run(world, "node-1", "alone", "ip", "route")).text
        agent = world.running_agent("node-1")
        parts = agent.switchboard, agent.faults, agent.container_faults, world.clock, agent.address_book
        permitted = FastPathPolicy(*parts, "here").current_allowlist().ports
        assert not [port for port in permitted if port.endswith("/eth0")]

    play(scenario)


def test_a_network_of_no_family_gives_no_address() -> None:
    async def scenario(world: World) -> None:
        await ask(world, "POST", "/networks/create", body("bare") | {"EnableIPv4": False})
        assert [await start(world, "node-1", name, "bare") for name in ("ann", "amy")] == ["", ""]
        for name in ("ann", "amy"):
            await world.running_agent("node-1").containers.remove(name, force=True)
        assert world.running_agent("node-1").machine.lan_port.ipvlan is None

    play(scenario)


def test_a_parent_has_one_ipvlan_network_and_no_macvlan_containers_beside_its_own() -> None:
    async def scenario(world: World) -> None:
        await ipvlan(world, "node-1", "flat", "10.5.0.0/24", parent="eth0.10", ipvlan_mode="l3")
        identity = (await ask(world, "GET", "/networks/flat"))["Id"][:12]
        for options, says in (
            ({"parent": "eth0.10"}, f"network di-{identity} is already using parent interface eth0.10"),
            ({"ipvlan_mode": "l4"}, "requested ipvlan mode 'l4' is not valid, 'l2' mode is the ipvlan"),
            ({"ipvlan_flag": "x"}, "requested ipvlan flag 'x' is not valid, 'bridge' is the ipvlan"),
            ({"parent": "lo"}, "loopback interface is not a valid ipvlan parent link"),
            ({"parent": "eth0.4095"}, "vlan id must be between 1-4094, received: 4095"),
        ):
            assert says in (await refused(world, "POST", "/networks/create", body("two", **options)))[1]
        await macvlan(world, "node-1", "mac", "eth0.10")
        containers = world.running_agent("node-1").containers
        for first, second, port in (("flat", "mac", "macvlan"), ("mac", "flat", "ipvlan")):
            await start(world, "node-1", first, first)
            with pytest.raises(Failed, match=f"failed to create the {port} port: device or resource busy"):
                await start(world, "node-1", f"not-{second}", second)
            await containers.remove(first, force=True)
        endpoints = {"flat": EndpointSpec(mac="02:00:00:00:00:09")}
        await containers.create(
            "own", ContainerSpec(image="alpine", network_mode="flat", endpoints=endpoints)
        )
        with pytest.raises(Failed, match="own on network flat: ipvlan interfaces do not support custom mac"):
            await containers.start("own")
        await ask(world, "DELETE", "/networks/mac")
        assert "eth0.10" in world.running_agent("node-1").host.stack.interfaces, "flat still uses it"

    play(scenario)


def test_a_service_takes_the_mode_and_the_subnet_from_each_host() -> None:
    async def scenario(world: World) -> None:
        for number in (1, 2):
            settings = {"ConfigOnly": True, "Options": {"parent": "eth0", "ipvlan_mode": "l3"}}
            await network(world, "conf", f"10.{number}.0.0/24", f"node-{number}", **settings)
        await network(world, "lan", Driver="ipvlan", Scope="swarm", ConfigFrom={"Network": "conf"})
        await service(world, "cam", "lan", None)
        (task,) = await ask(world, "GET", "/containers/json", node="node-2")
        (other,) = await ask(world, "GET", "/containers/json")
        assert await reaches(world, "node-2", task["Id"], address_of(world, "node-1", other["Id"]))
        await ask(world, "DELETE", "/services/cam")
        await ask(world, "DELETE", "/networks/lan")
        await settle(world, 15)
        assert "lan" not in await names(world, "node-2")

    play(scenario, swarm=True, lan_routes=ROUTES)


@pytest.mark.parametrize(
    ("routes", "says"),
    [
        ('{"10.1.0.1/24": "192.168.65.2"}', "expected at most 1024 subnets with their hosts"),
        ('{"0.0.0.0/0": "192.168.65.2"}', "expected at most"),
        ('{"10.1.0.0/24": "node-1"}', "expected at most"),
        ('{"10.1.0.0/24": "10.0.0.1"}', "10.0.0.1 is not on the LAN"),
        ('{"192.168.65.0/24": "192.168.65.3"}', "is the LAN itself"),
    ],
)
def test_a_route_that_cannot_work_is_refused(routes: str, says: str) -> None:
    with pytest.raises(ConfigError, match=f"--lan-routes: .*{says}"):
        load(flags={"name": "node-1", "directory": "here", "lan_routes": routes})


@pytest.mark.parametrize("kind", ["macvlan", "l2", "l3"])
@pytest.mark.parametrize("has_ipv4", [True, False])
def test_ipv6_reaches_siblings_and_other_hosts(kind: str, has_ipv4: bool) -> None:
    async def scenario(world: World) -> None:
        found = {}
        for number, node in enumerate(world.hosts, 1):
            subnet = f"fd00:{number if kind == 'l3' else 9}::/64"
            options = {"driver": kind} if kind == "macvlan" else {"ipvlan_mode": kind}
            request = body("six", subnet, **options) | {"EnableIPv4": has_ipv4}
            request["IPAM"]["Config"][0]["IPRange"] = subnet.replace("::/64", f"::{number}:0/112")
            await ask(world, "POST", "/networks/create", request, node)
            for name in (f"ann-{number}", f"amy-{number}"):
                await start(world, node, name, "six")
                shown = await ask(world, "GET", f"/containers/{name}/json", node=node)
                found[name] = shown["NetworkSettings"]["Networks"]["six"]["GlobalIPv6Address"]
        assert not drops(world, "node-1") & {
            DropReason.IPVLAN_PARENT,
            DropReason.IPVLAN_L3,
            DropReason.MACVLAN_PARENT,
        }
        for name in ("amy-1", "ann-2", "amy-2"):
            assert await reaches(world, "node-1", "ann-1", found[name]), name
        ann, amy = (standing(world, "node-1", name).sandbox.stack for name in ("ann-1", "amy-1"))
        assert ann.interfaces["eth0"].link_local != amy.interfaces["eth0"].link_local
        assert ann.routes.find_route(parse_ip("2001:db8::1")) is not None, "a default route"

    play(scenario, lan_routes={"fd00:1::/64": "192.168.65.2", "fd00:2::/64": "192.168.65.3"})
