"""Networks with IPv6 on virtual time: addresses, names, routes, the firewall and published ports."""

import asyncio
import contextlib
import hashlib
import json
from ipaddress import IPv6Address, IPv6Network
from pathlib import Path

import msgspec
import pytest

from shoal.engines.simulator import loop
from shoal.engines.simulator.world import World
from shoal.node.config import AddressPool, ConfigError, NodeConfig
from shoal.node.model.network import EndpointRecord, NetworkRecord, Subnet
from shoal.node.stack.sockets import BOTH
from shoal.node.state import keys
from shoal.node.state.codec import UndecodableRecord, encode
from shoal.node.state.ipam import DefaultSubnetPools
from shoal.node.state.network_index import NetworkIndex
from shoal.node.state.records import decode_stored_value
from tests.shoal.engines.simulator.play import play, reaches, run, settle

MODE = "com.docker.network.bridge.gateway_mode_ipv6"
NODE_1, NODE_2 = "fd00:5ea::192:168:65:2", "fd00:5ea::192:168:65:3"


async def ask(world, method, path, body=None, node="node-1"):
    answer = await world.request(node, method, path, body)
    return answer.status, json.loads(answer.body or b"null")


async def network(world, name, *subnets, node="node-1", **fields):
    blocks = [subnet if isinstance(subnet, dict) else {"Subnet": subnet} for subnet in subnets]
    body = {"Name": name, "EnableIPv6": True, "IPAM": {"Config": blocks}, **fields}
    status, answer = await ask(world, "POST", "/networks/create", body, node)
    return "" if status == 201 else answer["message"]


async def container(world, name, net, *, static=None, node="node-1", **host):
    """Start a container that tells HTTP clients their address. Return the error message, or ""."""
    body = {
        "Image": "alpine",
        "Cmd": ["sleep", "1000"],
        "Hostname": name,
        "HostConfig": {"NetworkMode": net, **host},
        "NetworkingConfig": {"EndpointsConfig": {net: {"IPAMConfig": static}}},
    }
    status, answer = await ask(world, "POST", f"/containers/create?name={name}", body, node)
    if status == 201:
        status, answer = await ask(world, "POST", f"/containers/{name}/start", node=node)
    if status != 204:
        return answer["message"]
    listener = running(world, name, node).sandbox.listen_tcp(BOTH, 80)
    world.running_agent(node).tasks.start(tell_clients(listener), "test server")
    return ""


async def tell_clients(listener):
    with contextlib.suppress(OSError):  # the container has ended
        while True:
            stream = await listener.accept()
            await stream.read(1000)
            await stream.write(f"HTTP/1.0 200 OK\r\n\r\n{stream.remote[0]}".encode())
            stream.close()


async def settings(world, name):
    return (await ask(world, "GET", f"/containers/{name}/json"))[1]["NetworkSettings"]


def running(world, name, node="node-1"):
    return world.running_agent(node).instances.find_record_and_instance(name)[1].running_sandbox


async def client_seen(world, node, net, url):
    """Return the client's address as the server sees it; "" if the request fails."""
    page = await run(world, node, net, "timeout", "2", "wget", "-qO-", url)
    return "" if page.code else page.text.removeprefix("::ffff:")


def published(port, address=""):
    return {"80/tcp": [{"HostIp": address, "HostPort": str(port)}]}


def test_subnets_and_addresses_are_allocated_shown_and_released():
    async def scenario(world):
        typed = {"Subnet": "2001:DB8:0::/64", "Gateway": "2001:db8::00ff", "IPRange": "2001:db8::fe/127"}
        assert not await network(world, "typed", typed)
        assert (await ask(world, "GET", "/networks/typed"))[1]["IPAM"]["Config"] == [
            typed,
            {"Subnet": "172.18.0.0/16", "Gateway": "172.18.0.1"},
        ]
        assert not await container(world, "one", "typed")
        shown = (await settings(world, "one"))["Networks"]["typed"]
        assert (shown["GlobalIPv6Address"], shown["GlobalIPv6PrefixLen"]) == ("2001:db8::fe", 64)
        assert (shown["IPv6Gateway"], shown["IPAddress"]) == ("2001:db8::ff", "172.18.0.2")
        assert running(world, "one").files["/etc/hosts"].endswith("172.18.0.2\tone\n2001:db8::fe\tone\n")
        assert "no available IPv6 addresses" in await container(world, "two", "typed")
        taken = {"IPv6Address": "2001:0DB8::0:FE"}
        assert "Address already in use" in await container(world, "three", "typed", static=taken)
        await ask(world, "DELETE", "/containers/one?force=1")
        assert (await ask(world, "POST", "/containers/three/start"))[0] == 204
        await ask(world, "DELETE", "/containers/three?force=1")
        await ask(world, "DELETE", "/networks/typed")
        assert not [key for key in world.running_agent("node-1").own.view.revisions if "2001" in key]

    play(scenario, nodes=1, swarm=False)


def test_the_pool_comes_from_the_engine_id_and_survives_a_restart():
    async def scenario(world):
        digest = hashlib.sha256((await ask(world, "GET", "/info"))[1]["ID"].encode()).digest()
        pool = IPv6Network((b"\xfd" + digest[3:8] + bytes(10), 48)).subnets(new_prefix=64)
        for name in ("first", "second"):
            assert not await network(world, name, EnableIPv4=False)
            subnet = next(pool)
            assert (await ask(world, "GET", f"/networks/{name}"))[1]["IPAM"]["Config"] == [
                {"Subnet": str(subnet), "Gateway": str(subnet[1])}
            ]
            await world.stop("node-1")
            await world.start("node-1")
        await asyncio.gather(*(container(world, f"c{number}", "second") for number in range(12)))
        attached = (await ask(world, "GET", "/networks/second"))[1]["Containers"].values()
        assert {attachment["IPv6Address"] for attachment in attached} == {
            f"{subnet[n]}/64" for n in range(2, 14)
        }
        assert {attachment["IPv4Address"] for attachment in attached} == {""}
        assert await reaches(world, "node-1", "c0", str(subnet[1]))

    play(scenario, nodes=1, swarm=False)


def test_a_configured_pool_replaces_the_derived_one_and_avoids_the_lan():
    def config(base, size):
        return NodeConfig(name="a", directory=Path(), default_address_pools=(AddressPool(base, size),))

    pools = DefaultSubnetPools.from_config(config("fd00:5ea::/48", 112)).with_ipv6_pool("any")
    assert str(pools.choose_free_subnet("local", 6, NetworkIndex())) == "fd00:5ea:0:1::/112"
    assert str(pools.choose_free_subnet("local", 4, NetworkIndex())) == "172.17.0.0/16"
    with pytest.raises(ConfigError, match="choose between /48 and /126"):
        config("fd00::/48", 40)


REFUSED = [
    ((), {"Driver": "overlay"}, "because it does not work in Docker either"),
    ((), {"IPAM": {"Driver": "example"}}, "IPv6 is not supported for plugins"),
    ((), {"IPAM": {"Driver": "null"}, "EnableIPv4": False}, "ipv6 pool is empty"),
    ((), {"Options": {"com.docker.network.driver.mtu": "1279"}}, "Cannot read IPv6 setup for bridge br-"),
    ((), {"Options": {"com.docker.network.host_ipv6": "10.0.0.1"}}, "not an IPv6 address"),
    ((), {"Driver": "overlay", "EnableIPv6": False, "ConfigFrom": {"Network": "conf"}}, "in Docker either"),
    (("fd00:1::/48",), {}, "Pool overlaps with other one on this address space"),
    (("fd00:2::/64", "fd00:3::/64"), {}, "bridge driver doesn't support multiple subnets"),
    (("2001:db8:2::5/64",), {}, "invalid subnet 2001:db8:2::5/64: it should be 2001:db8:2::/64"),
    (("fd00:2::/129",), {}, "invalid CIDR block notation"),
    (("fd00:2::%eth0/64",), {}, "invalid CIDR block notation"),
    (("::/64",), {}, "it overlaps ::/80, which is reserved"),
    (("ff05::/64",), {}, "multicast subnet 'ff05::1/64' is not allowed"),
    (("fd00:2::/128",), {}, "failed to allocate gateway (): no available addresses on this pool"),
    (({"Subnet": "fd00:2::/64", "Gateway": "fd00:2::"},), {}, "gateway (fd00:2::): Address already in use"),
    (({"Subnet": "fd00:2::/64", "Gateway": "10.0.0.1"},), {}, "parent subnet is an IPv6 block"),
    (({"Subnet": "10.9.0.0/24", "IPRange": "fd00::/64"},), {}, "parent subnet is an IPv4 block"),
]


def test_bad_input_is_refused():
    async def scenario(world):
        assert not await network(world, "net", "fd00:1::/64")
        assert not await network(world, "conf", ConfigOnly=True)
        for subnets, fields, message in REFUSED:
            assert message in await network(world, "x", *subnets, **fields)
        for number, (static, message) in enumerate(
            [
                ({"IPv6Address": "10.0.0.1"}, "invalid IPv6 address: 10.0.0.1"),
                ({"IPv6Address": "fd00:1::5%eth0"}, "invalid IPv6 address"),
                ({"IPv6Address": "fd00:9::1"}, "no configured subnet or ip-range contain the IP address"),
                ({"IPv6Address": "fd00:1::"}, "Address already in use"),
                ({"LinkLocalIPs": ["fd00:1::9"]}, "invalid link local IP address: fd00:1::9"),
            ]
        ):
            assert message in await container(world, f"c{number}", "net", static=static)

    play(scenario, nodes=1)


def test_what_belongs_to_a_disabled_family_is_shown_and_not_used():
    async def scenario(world):
        junk = {"Subnet": "fd00:1::5/64", "Gateway": "nonsense"}
        assert not await network(world, "four", junk, EnableIPv6=False)
        assert (await ask(world, "GET", "/networks/four"))[1]["IPAM"]["Config"][0] == junk
        assert not await container(world, "old", "four", static={"IPv6Address": "fd00:1::9"})
        assert (await settings(world, "old"))["Networks"]["four"]["GlobalIPv6Address"] == ""
        assert not await network(world, "both", "fd00:1::/64")
        assert not await container(world, "off", "both", Sysctls={"net.ipv6.conf.all.disable_ipv6": "1"})
        assert running(world, "off").files["/etc/hosts"] == "127.0.0.1\tlocalhost\n172.19.0.2\toff\n"
        assert not await reaches(world, "node-1", "off", "::1")
        assert await reaches(world, "node-1", "old", "::1")

    play(scenario, nodes=1, swarm=False)


def test_names_have_records_of_both_families():
    async def scenario(world):
        async def lookup(net, *words):
            return (await run(world, "node-1", net, "nslookup", *words)).text

        await network(world, "both", "10.1.0.0/24", "fd00:1::/64")
        await network(world, "six", "fd00:2::/64", EnableIPv4=False)
        await container(world, "web", "both")
        await container(world, "new", "six")
        assert {"10.1.0.2", "fd00:1::2"} <= set((await lookup("both", "web")).split())
        assert "web.both" in await lookup("both", "fd00:1::2")
        assert "NXDOMAIN" not in await lookup("six", "new")
        assert await client_seen(world, "node-1", "six", "http://new") == "fd00:2::3"
        await ask(world, "POST", "/containers/web/rename?name=site")
        await ask(world, "DELETE", "/containers/new?force=1")
        assert "fd00:1::2" in await lookup("both", "site")
        assert "NXDOMAIN" in await lookup("six", "new")

    play(scenario, nodes=1, swarm=False)


def test_published_ports_and_masquerading():
    async def scenario(world):
        await network(world, "both", "10.1.0.0/24", "fd00:1::/64")
        await network(world, "six", "fd00:2::/64", EnableIPv4=False)
        await network(world, "far", "fd00:3::/64", node="node-2")
        await container(world, "both", "both", PortBindings=published(8001))
        await container(world, "six", "six", PortBindings=published(8002))
        await container(world, "four", "bridge", PortBindings=published(8003))
        await container(world, "only4", "both", PortBindings=published(8004, "0.0.0.0"))
        await settle(world)
        assert (await settings(world, "six"))["Ports"]["80/tcp"] == [{"HostIp": "::", "HostPort": "8002"}]
        for node, net, url, client in [
            ("node-2", "far", f"[{NODE_1}]:8001", NODE_2),
            ("node-2", "far", "192.168.65.2:8001", "192.168.65.3"),
            ("node-1", "host", "[::1]:8001", "fd00:1::1"),
            ("node-1", "six", f"[{NODE_1}]:8001", "fd00:1::1"),
            ("node-2", "far", f"[{NODE_1}]:8002", NODE_2),
            ("node-2", "far", "192.168.65.2:8002", ""),
            ("node-2", "far", f"[{NODE_1}]:8003", "172.17.0.1"),
            ("node-2", "far", f"[{NODE_1}]:8004", ""),
            ("node-1", "six", "[fd00:1::2]", ""),
        ]:
            assert await client_seen(world, node, net, f"http://{url}") == client, url
        assert "already allocated" in await container(world, "twice", "six", PortBindings=published(8001))
        assert not await container(world, "only6", "six", PortBindings=published(8004))
        refused = await container(world, "lost", "both", PortBindings=published(8005, "fd00:9::1"))
        assert "failed to bind host port for [fd00:9::1]:8005:[fd00:1::4]:80/tcp" in refused

    play(scenario, nodes=2, swarm=False)


@pytest.mark.parametrize(
    ("mode", "is_reached", "client"),
    [("nat", [], NODE_1), ("nat-unprotected", ["open", "closed"], NODE_1), ("routed", ["open"], "fd00:1::4")],
)
def test_gateway_modes_as_another_host_sees_them(mode, is_reached, client):
    async def scenario():
        routes = {"lan_routes": {"fd00:1::/64": "192.168.65.2"}}
        async with World(1, 2, swarm=False, settings=routes) as world:
            await network(world, "net", "fd00:1::/64", Options={MODE: mode})
            twice = {"80/tcp": [{"HostPort": "8001"}, {"HostPort": "8002"}]}
            await container(world, "open", "net", PortBindings=twice)
            await container(world, "closed", "net")
            await container(world, "far", "host", node="node-2")
            await settle(world)
            urls = {"open": "http://[fd00:1::2]", "closed": "http://[fd00:1::3]"}
            assert [
                name for name in urls if await client_seen(world, "node-2", "host", urls[name])
            ] == is_reached
            assert await client_seen(world, "node-1", "net", f"http://[{NODE_2}]") == client
            assert (await ask(world, "DELETE", "/containers/open?force=1"))[0] == 204

    loop.run(scenario())


def test_each_family_has_its_default_route_and_ports_follow():
    async def scenario(world):
        def gateways():
            routes = running(world, "web").sandbox.stack.routes.list_routes()
            return {len(route.gateway): route.interface for route in routes if not route.prefix}

        await network(world, "six", "fd00:2::/64", EnableIPv4=False)
        await network(world, "zboth", "fd00:1::/64")
        await container(world, "web", "bridge", PortBindings=published(8001))
        for action, net, interfaces, client in [
            ("connect", "six", {4: "eth0", 16: "eth1"}, "fd00:2::1"),
            ("connect", "zboth", {4: "eth2", 16: "eth2"}, "fd00:1::1"),
            ("disconnect", "six", {4: "eth2", 16: "eth2"}, "fd00:1::1"),
            ("disconnect", "zboth", {4: "eth0"}, "172.17.0.1"),
        ]:
            await ask(world, "POST", f"/networks/{net}/{action}", {"Container": "web"})
            assert gateways() == interfaces
            assert await client_seen(world, "node-1", "host", "http://[::1]:8001") == client
        await network(world, "alone", "fd00:3::/64", Internal=True, Options={MODE: "isolated"})
        await container(world, "first", "alone")
        assert (await settings(world, "first"))["Networks"]["alone"]["GlobalIPv6Address"] == "fd00:3::1"

    play(scenario, nodes=1, swarm=False)


def test_records_without_ipv6_keep_their_bytes_and_mixed_families_are_unreadable():
    endpoint = EndpointRecord(id="e", network="n", node="a", name="b", container="c", address="10.0.0.2/24")
    net = NetworkRecord(
        id="n",
        name="n",
        driver="bridge",
        scope="local",
        created="2026-01-01T00:00:00Z",
        subnets=(Subnet(subnet="10.0.0.0/24"),),
    )
    assert b'6"' not in encode(endpoint) + encode(net)
    assert b"typed" not in encode(net)
    for key, record in [
        (keys.endpoint("n", "e"), msgspec.structs.replace(endpoint, address="fd00::2/64")),
        (keys.endpoint("n", "e"), msgspec.structs.replace(endpoint, address6="10.0.0.2/24")),
        (keys.NETWORKS + "n", msgspec.structs.replace(net, enable_ipv6=True, subnets6=net.subnets)),
    ]:
        with pytest.raises(UndecodableRecord):
            decode_stored_value(key, encode(record))
    assert decode_stored_value(keys.address("n", str(IPv6Address(5))), b"e") == "e"
