"""Containers in several networks: interfaces, gateways, and networks that come and go while they run."""

import json
from typing import Any

import pytest

from shoal.engines.simulator.world import World
from shoal.node.errors import Failed, InvalidParameter
from shoal.node.model.address import format_ipv4
from shoal.node.model.container import ContainerSpec
from shoal.node.model.network import EndpointSpec, NetworkSpec
from shoal.node.networks.running_sandbox import RunningSandbox
from tests.shoal.engines.simulator.play import overlay, play, reaches, settle, start

IFNAME = "com.docker.network.endpoint.ifname"
SYSCTLS = "com.docker.network.endpoint.sysctls"
PREFIX = "com.docker.network.container_iface_prefix"


async def put(world: World, name: str, **specs: EndpointSpec) -> RunningSandbox:
    """A running container in these networks; where it stands."""
    agent = world.running_agent("node-1")
    spec = ContainerSpec(
        image="alpine", command=("sleep", "1000"), network_mode=next(iter(specs)), endpoints=specs
    )
    identity, _ = await agent.containers.create(name, spec)
    await agent.containers.start(identity)
    return standing(world, name)


def standing(world: World, name: str) -> RunningSandbox:
    agent = world.running_agent("node-1")
    found = agent.instances.find_record_and_instance(name)[1].running_sandbox
    assert found is not None, f"{name} does not run"
    return found


def gateway(place: RunningSandbox) -> str:
    chosen = place.default_route_attachment()
    return chosen.network.name if chosen is not None else ""


async def inspected(world: World, name: str) -> dict[str, Any]:
    answer = await world.request("node-1", "GET", f"/containers/{name}/json")
    return dict(json.loads(answer.body)["NetworkSettings"])


# -- interfaces -----------------------------------------------------------------------------------


def test_interfaces_are_called_as_the_user_says() -> None:
    async def scenario(world: World) -> None:
        controller = world.running_agent("node-1").controller
        await controller.create(NetworkSpec(name="aaa"))
        await controller.create(NetworkSpec(name="bbb", options={PREFIX: "net"}))
        await controller.create(NetworkSpec(name="ccc"))
        named = EndpointSpec(driver_options={IFNAME: "uplink0"})
        place = await put(world, "web", aaa=EndpointSpec(), bbb=EndpointSpec(), ccc=named)
        shown = {row.name for row in place.sandbox.describe_network_namespace().interfaces}
        assert shown == {"lo", "eth0", "net0", "uplink0"}

    play(scenario, nodes=1, swarm=False)


@pytest.mark.parametrize(
    ("name", "reason"),
    [
        ("sixteen-letters-", "numerical result out of range"),
        ("a b", "invalid argument"),
        ("a/b", "invalid argument"),
        ("..", "invalid argument"),
        ("lo", "file exists"),
    ],
)
def test_interface_names_that_cannot_be(name: str, reason: str) -> None:
    async def scenario(world: World) -> None:
        controller = world.running_agent("node-1").controller
        await controller.create(NetworkSpec(name="aaa"))
        says = r"failed to add interface (veth\w{7}) to sandbox: error renaming interface "
        with pytest.raises(Failed, match=rf'{says}"\1" to "{name}": {reason}$'):
            await put(world, "web", aaa=EndpointSpec(driver_options={IFNAME: name}))
        await controller.create(NetworkSpec(name="bbb", options={PREFIX: "a-prefix-too-long"}))
        with pytest.raises(Failed, match='to "a-prefix-too-long0": numerical result out of range'):
            await put(world, "app", bbb=EndpointSpec())

    play(scenario, nodes=1, swarm=False)


def test_an_interface_name_twice_and_bad_sysctls_are_refused() -> None:
    async def scenario(world: World) -> None:
        controller = world.running_agent("node-1").controller
        for name in ("aaa", "bbb"):
            await controller.create(NetworkSpec(name=name))
        twice = EndpointSpec(driver_options={IFNAME: "eth0"})
        with pytest.raises(Failed, match="file exists"):
            await put(world, "web", aaa=EndpointSpec(), bbb=twice)
        for name, sysctl, says in (
            ("a1", "IFNAME.x=1", "to sandbox: /proc/sys/net/ipv4/conf/eth0/x is not a sysctl file"),
            ("a2", "IFNAME.forwarding", "to have format name=value"),
            ("a3", "IFNAME.a.b=1", "to have format net.X.Y.IFNAME.Z"),
            ("a4", "IFNAME.forwarding=yes", "invalid argument"),
            ("a5", "eth0.x=1", "unrecognised network interface sysctl 'net.ipv4.conf.eth0.x=1'; "),
        ):
            with pytest.raises((Failed, InvalidParameter), match=says):
                await put(world, name, aaa=EndpointSpec(driver_options={SYSCTLS: f"net.ipv4.conf.{sysctl}"}))
        await put(world, "ok", aaa=EndpointSpec(driver_options={SYSCTLS: "net.ipv4.conf.IFNAME.rp_filter=2"}))

    play(scenario, nodes=1, swarm=False)


def test_a_link_local_address_is_a_second_one() -> None:
    async def scenario(world: World) -> None:
        agent = world.running_agent("node-1")
        controller, container_networks = agent.controller, agent.container_networks
        for name in ("aaa", "bbb"):
            await controller.create(NetworkSpec(name=name))
        near = EndpointSpec(link_local=("169.254.8.8", "169.254.8.8", "169.254.8.9"))
        place = await put(world, "web", aaa=near)
        addresses = place.sandbox.stack.interfaces["eth0"].addresses
        assert [(format_ipv4(own.address), own.prefix) for own in addresses[1:]] == [
            ("169.254.8.8", 16),
            ("169.254.8.9", 16),
        ]
        await put(world, "app", aaa=EndpointSpec(link_local=("169.254.1.1",)))
        assert await reaches(world, "node-1", "app", "169.254.8.9")
        await container_networks.connect("bbb", "web", EndpointSpec(link_local=("169.254.2.2",)))
        assert len(place.sandbox.stack.interfaces["eth1"].addresses) == 2
        answer = await world.request("node-1", "GET", "/containers/web/json")
        shown = json.loads(answer.body)["NetworkSettings"]["Networks"]
        assert shown["bbb"]["IPAMConfig"] == {"LinkLocalIPs": ["169.254.2.2"]}

    play(scenario, nodes=1, swarm=False)


@pytest.mark.parametrize(
    ("address", "says"),
    [
        ("nonsense", "invalid endpoint settings:\ninvalid link-local IP address: nonsense$"),
        ("0.0.0.0", "invalid endpoint settings:\ninvalid link-local IP address: 0.0.0.0$"),
        ("10.1.1.1", "invalid link local IP address: 10.1.1.1$"),
    ],
)
def test_link_local_addresses_that_cannot_be(address: str, says: str) -> None:
    async def scenario(world: World) -> None:
        await world.running_agent("node-1").controller.create(NetworkSpec(name="aaa"))
        with pytest.raises(InvalidParameter, match=says):
            await put(world, "web", aaa=EndpointSpec(link_local=(address,)))

    play(scenario, nodes=1, swarm=False)


# -- gateways -------------------------------------------------------------------------------------


def test_the_gateway_is_the_first_by_priority_then_leads_outside_then_by_name() -> None:
    async def scenario(world: World) -> None:
        agent = world.running_agent("node-1")
        controller, container_networks = agent.controller, agent.container_networks
        for name in ("aaa", "bbb", "ccc"):
            await controller.create(NetworkSpec(name=name, internal=name == "aaa"))
        place = await put(
            world, "web", aaa=EndpointSpec(gateway_priority=9), bbb=EndpointSpec(), ccc=EndpointSpec()
        )
        assert gateway(place) == "bbb", "an internal network leads nowhere, whatever its priority"
        await container_networks.disconnect("ccc", "web", force=False)
        await container_networks.connect("ccc", "web", EndpointSpec(gateway_priority=5))
        assert gateway(place) == "ccc"
        await container_networks.disconnect("ccc", "web", force=False)
        assert gateway(place) == "bbb"
        await container_networks.disconnect("bbb", "web", force=False)
        assert gateway(place) == ""
        assert [route for route in place.sandbox.stack.routes.list_routes() if route.prefix == 0] == []

    play(scenario, nodes=1, swarm=False)


def test_the_gateway_bridge_comes_and_goes() -> None:
    async def scenario(world: World) -> None:
        agent = world.running_agent("node-1")
        await overlay(world, "app")
        await agent.controller.create(NetworkSpec(name="mine"))
        await settle(world)
        place = await put(world, "web", app=EndpointSpec())
        assert gateway(place) == "docker_gwbridge"
        bridge = agent.controller.find("docker_gwbridge")
        names = [endpoint.name for endpoint in agent.controller.local_endpoints(bridge)]
        assert names == ["gateway_ingress-sbox", f"gateway_{agent.containers.find('web').id[:12]}"]
        await agent.container_networks.connect("mine", "web", EndpointSpec())
        assert (gateway(place), len(agent.controller.local_endpoints(bridge))) == ("mine", 1)
        await agent.container_networks.disconnect("mine", "web", force=False)
        assert gateway(place) == "docker_gwbridge"
        assert set((await inspected(world, "web"))["Networks"]) == {"app"}
        await agent.containers.remove("web", force=True)
        assert [endpoint.name for endpoint in agent.controller.local_endpoints(bridge)] == [
            "gateway_ingress-sbox"
        ]

    play(scenario, nodes=1)


def test_the_gateway_bridge_is_only_for_those_who_have_no_other_gateway_and_want_one() -> None:
    async def scenario(world: World) -> None:
        agent = world.running_agent("node-1")
        controller, container_networks = agent.controller, agent.container_networks
        for name in ("app", "more", "inner"):
            await controller.create(
                NetworkSpec(name=name, driver="overlay", attachable=True, internal=name == "inner")
            )
        place = await put(world, "web", app=EndpointSpec())
        await container_networks.connect("more", "web", EndpointSpec())
        assert gateway(place) == "docker_gwbridge", "another overlay leads nowhere either"
        bridge = controller.find("docker_gwbridge")
        before = [endpoint.name for endpoint in controller.local_endpoints(bridge)]
        for name in ("inner", "host", "none"):
            await put(world, f"in-{name}", **{name: EndpointSpec()})
        assert [endpoint.name for endpoint in controller.local_endpoints(bridge)] == before

    play(scenario, nodes=1)


# -- while it is stopped, and in another's network ------------------------------------------------


def test_networks_of_a_stopped_container_are_settings_until_it_starts() -> None:
    async def scenario(world: World) -> None:
        agent = world.running_agent("node-1")
        for name in ("aaa", "bbb"):
            await agent.controller.create(NetworkSpec(name=name))
        await put(world, "web", aaa=EndpointSpec())
        await agent.containers.stop("web", timeout_s=0, signal=None)
        await agent.container_networks.connect("bbb", "web", EndpointSpec(aliases=("www",)))
        await agent.container_networks.disconnect("aaa", "web", force=False)
        stopped = (await inspected(world, "web"))["Networks"]
        assert [*stopped] == ["bbb"]
        assert (stopped["bbb"]["IPAddress"], stopped["bbb"]["Aliases"]) == ("", ["www"])
        assert agent.controller.local_endpoints(agent.controller.find("bbb")) == []
        await agent.containers.start("web")
        assert (await inspected(world, "web"))["Networks"]["bbb"]["IPAddress"] == "172.19.0.2"

    play(scenario, nodes=1, swarm=False)


def test_a_program_in_a_shared_network_goes_on_when_its_owner_stops() -> None:
    async def scenario(world: World) -> None:
        agent = world.running_agent("node-1")
        await start(world, "node-1", "owner", "bridge")
        await start(world, "node-1", "guest", "container:owner", "nc", "-l", "-p", "80")
        await start(world, "node-1", "at-home", "host", "nc", "-l", "-p", "9000")
        await agent.containers.stop("owner", timeout_s=0, signal=None)
        await settle(world, 5.0)
        assert agent.container_records.find("guest").state.status == "running"
        assert agent.container_records.find("at-home").state.status == "running"
        await agent.containers.stop("at-home", timeout_s=0, signal=None)
        await start(world, "node-1", "next", "host", "nc", "-l", "-p", "9000")
        await settle(world, 1.0)
        assert agent.container_records.find("next").state.status == "running", (
            "the port of the one before is free"
        )

    play(scenario, nodes=1, swarm=False)


def test_who_shares_a_network_keeps_the_old_one_when_its_owner_starts_again() -> None:
    async def scenario(world: World) -> None:
        agent = world.running_agent("node-1")
        await agent.controller.create(NetworkSpec(name="mine"))
        owner = await put(world, "owner", mine=EndpointSpec())
        await start(world, "node-1", "guest", "container:owner")
        other = await start(world, "node-1", "other", "mine")
        assert (await inspected(world, "guest"))["Networks"] == {}
        assert await reaches(world, "node-1", "guest", other)
        before = standing(world, "guest").sandbox
        assert before.stack is owner.sandbox.stack
        await agent.containers.restart("owner", timeout_s=0, signal=None)
        assert standing(world, "guest").sandbox is before, "the old one, which leads nowhere now"
        assert standing(world, "owner").sandbox.stack is not before.stack
        assert not await reaches(world, "node-1", "guest", other)
        await agent.containers.restart("guest", timeout_s=0, signal=None)
        assert await reaches(world, "node-1", "guest", other)

    play(scenario, nodes=1, swarm=False)
