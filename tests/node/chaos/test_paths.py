"""A fault between two containers holds however they address each other: once, and for nobody else."""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Iterator
from dataclasses import dataclass

import pytest

from shoal.engines.simulator.world import World
from shoal.node.chaos.faults import Direction
from shoal.node.chaos.kinds import Mode
from shoal.node.chaos.senders import MARK, FrameSenderTracker, split_sender_trailer
from shoal.node.model.container import ContainerSpec
from shoal.node.model.network import EndpointSpec, NetworkSpec
from shoal.scenario.schema.fault_steps import DelayStep, PartitionStep
from shoal.scenario.schema.injections import fault_injection_requests
from shoal.scenario.schema.step import FaultStep
from tests.node.networks.test_ipvlan import ipvlan_paths
from tests.node.services.asking import ask, create
from tests.shoal.engines.simulator.breaking import heal, sandbox
from tests.shoal.engines.simulator.play import address_of, macvlan, overlay, play, settle, start

DELAY_S = 0.1
OUT = Direction.OUTGOING


@dataclass(frozen=True)
class Path:
    """A client reaches port 80 of a server at this address. ``other`` may use the same address."""

    name: str
    client: str
    server: str
    address: str
    port: int = 80
    other: str = "other"


def tasks(world: World, service: str) -> list[tuple[str, str]]:
    """The node and name of each running container that has this name, or is of this service."""
    return [
        (node, container.name)
        for node, host in world.hosts.items()
        if host.run is not None
        for container in world.running_agent(node).container_records.all_newest_first()
        if (container.name + ".").startswith(service + ".") and container.state.status == "running"
    ]


def box(world: World, name: str):
    return sandbox(world, *tasks(world, name)[0])


def lan(world: World, node: str) -> str:
    return world.hosts[node].config.lan_address.partition("/")[0]


async def container(world: World, node: str, name: str, *networks: str, publish: int = 0) -> None:
    ports = {f"80/{protocol}": (("", str(publish)),) for protocol in ("tcp", "udp") if publish}
    endpoints = {network: EndpointSpec() for network in networks if len(networks) > 1}
    spec = ContainerSpec(
        image="alpine",
        command=("sleep", "100000"),
        network_mode=networks[0],
        endpoints=endpoints,
        port_bindings=ports,
        exposed_ports=tuple(ports),
    )
    containers = world.running_agent(node).containers
    await containers.start((await containers.create(name, spec))[0])


async def service(world: World, name: str, *nodes: str, replicas: int = 1, publish: int = 0) -> list[str]:
    """A service in the networks app and second; its addresses there."""
    template = {
        "ContainerSpec": {"Image": "alpine", "Args": ["sleep", "100000"], "StopGracePeriod": 1},
        "Networks": [{"Target": "app"}, {"Target": "second"}],
        "Placement": {"Constraints": [f"node.hostname=={node}" for node in nodes]},
    }
    ports = [{"Protocol": p, "TargetPort": 80, "PublishedPort": publish} for p in ("tcp", "udp") if publish]
    mode = {"Replicated": {"Replicas": replicas}}
    await create(world, name, TaskTemplate=template, Mode=mode, EndpointSpec={"Ports": ports})
    await settle(world, 3.0)
    shown = await ask(world, "GET", f"/services/{name}")
    return [virtual_ip["Addr"].partition("/")[0] for virtual_ip in shown["Endpoint"]["VirtualIPs"]][-2:]


async def router(world: World) -> None:
    """left-box and right-box on node-2, with a container between them that routes."""
    for network in ("left", "right"):
        await world.running_agent("node-2").controller.create(NetworkSpec(name=network, driver="bridge"))
        await container(world, "node-2", f"{network}-box", network)
    await container(world, "node-2", "router", "left", "right")
    box(world, "router").stack.forwarding = True
    routers = world.running_agent("node-2").containers
    for network, endpoint in routers.endpoints_by_network(routers.find("router")).items():
        box(world, f"{network}-box").set_default_route(endpoint.address.partition("/")[0], "eth0")


async def swarm(world: World) -> list[Path]:
    for network in ("app", "second"):
        await overlay(world, network)
    for name in ("web", "other"):
        await container(world, "node-1", name, "app", "second")
    vip, second_vip = await service(world, "db", "node-3", publish=8080)
    near_vip, _ = await service(world, "near", "node-1", publish=8081)
    await container(world, "node-2", "far-box", "bridge", publish=9090)
    await container(world, "node-1", "near-box", "bridge", publish=9091)
    await container(world, "node-1", "agent", "host")
    await container(world, "node-2", "daemon", "host")
    await container(world, "node-1", "web-side", "container:web")
    await container(world, "node-2", "pod", "app")
    await container(world, "node-2", "pod-side", "container:pod")
    for number, node in enumerate(("node-1", "node-2"), 1):
        await macvlan(world, node, "wire", subnet="192.168.65.0/24", block=f"192.168.65.{64 * number}/27")
        await container(world, node, f"wired-{number}", "wire")
    await container(world, "node-1", "wired-other", "wire")
    await router(world)
    box(world, "wired-2").stack.interfaces["eth0"].add_address("192.168.65.250/24")
    await settle(world)
    db = world.running_agent("node-3").containers
    own = {
        name: endpoint.address.partition("/")[0]
        for name, endpoint in db.endpoints_by_network(db.find(tasks(world, "db")[0][1])).items()
    }
    first_host, second_host, third_host = (lan(world, node) for node in world.hosts)
    pod, wired = address_of(world, "node-2", "pod"), address_of(world, "node-2", "wired-2")
    return [
        Path("own address", "web", "db", own["app"]),
        Path("second network", "web", "db", own["second"]),
        Path("VIP", "web", "db", vip),
        Path("VIP, one task", "web", "db.1", vip),
        Path("VIP in a second network", "web", "db", second_vip),
        Path("VIP, same host", "web", "near", near_vip),
        Path("mesh at the client's host", "web", "db", first_host, 8080),
        Path("mesh at a third host", "web", "db", second_host, 8080),
        Path("mesh at the task's host", "web", "db", third_host, 8080),
        Path("mesh, hairpin", "web", "near", first_host, 8081),
        Path("mesh, there and back", "web", "near", second_host, 8081),
        Path("published port", "web", "far-box", second_host, 9090),
        Path("docker-proxy", "web", "near-box", first_host, 9091),
        Path("host network to docker-proxy", "agent", "near-box", first_host, 9091),
        Path("host network to loopback", "agent", "near-box", "127.0.0.1", 9091, other=""),
        Path("host network to the mesh", "agent", "db", second_host, 8080),
        Path(
            "host network to a bridge", "agent", "near-box", address_of(world, "node-1", "near-box"), other=""
        ),
        Path("to a host network", "web", "daemon", second_host),
        Path("to the own host's network", "web", "agent", first_host),
        Path("between host networks", "agent", "daemon", second_host),
        Path("from a shared namespace", "web-side", "db", vip),
        Path("to a shared namespace", "web", "pod-side", pod),
        Path("macvlan", "wired-1", "wired-2", wired, other="wired-other"),
        Path("macvlan to the mesh", "wired-1", "db", second_host, 8080, other="wired-other"),
        Path("bridge to macvlan", "web", "wired-2", wired),
        Path("an added address", "wired-1", "wired-2", "192.168.65.250", other="wired-other"),
        Path(
            "through a router",
            "left-box",
            "right-box",
            address_of(world, "node-2", "right-box"),
            other="router",
        ),
        Path("broadcast", "wired-1", "wired-2", "192.168.65.255", other="wired-other"),
        *(Path(*fields) for fields in await ipvlan_paths(world)),
    ]


@contextlib.contextmanager
def fault(world: World, step: type[FaultStep], **fields: object) -> Iterator[None]:
    made = step(at=0.0, lasts=600.0, id="f", **fields)
    nodes = list(world.hosts)
    for node, injection in fault_injection_requests(made, nodes, dict.fromkeys(made.containers, nodes)):
        world.running_agent(node).faults.inject_fault(injection, world.clock.now())
    yield
    for node in nodes:
        heal(world, node)


async def legs(world: World, path: Path, client: str = "", size: int = 10) -> tuple[float | None, ...]:
    """The seconds that a datagram and its answer take, to a tenth; None if one does not arrive."""
    server, caller = box(world, path.server).udp_socket(), box(world, client or path.client).udp_socket()
    server.bind("0.0.0.0", 80)
    taken: list[float | None] = [None, None]
    with contextlib.suppress(TimeoutError), contextlib.closing(server), contextlib.closing(caller):
        sender, receiver, to = caller, server, (path.address, path.port)
        for leg in range(2):
            begun = world.clock.now()
            sender.send(bytes(size), to)
            async with asyncio.timeout(1.0):
                _, to = await receiver.receive()
            taken[leg] = round(world.clock.now() - begun, 1)
            sender, receiver = receiver, sender
    return tuple(taken)


async def warm(world: World) -> list[Path]:
    """All paths, with their ARP tables filled."""
    paths = await swarm(world)
    for path in paths:
        for client in filter(None, (path.client, path.other)):
            assert await legs(world, path, client) == (0, 0), path
    return paths


@pytest.mark.long
def test_a_delay_applies_once_on_every_path_in_the_directions_that_it_names() -> None:
    async def scenario(world: World) -> None:
        wrong = []
        for path in await swarm(world):
            client_only, server_only, both = (path.client,), (path.server,), (path.client, path.server)
            elsewhere = "node-1" if tasks(world, path.client)[0][0] == "node-3" else "node-3"
            for scope, right in (
                ({"containers": client_only, "to": server_only}, (DELAY_S, DELAY_S)),
                ({"containers": server_only, "to": client_only}, (DELAY_S, DELAY_S)),
                ({"containers": both, "to": both}, (DELAY_S, DELAY_S)),
                ({"containers": client_only, "to": server_only, "ports": (80,)}, (DELAY_S, DELAY_S)),
                ({"containers": client_only, "to": server_only, "ports": (81,)}, (0, 0)),
                ({"containers": client_only, "to": server_only, "direction": OUT}, (DELAY_S, 0)),
                ({"containers": server_only, "to": client_only, "direction": OUT}, (0, DELAY_S)),
                (
                    {"containers": server_only, "to": client_only, "direction": Direction.INCOMING},
                    (DELAY_S, 0),
                ),
                (
                    {"containers": client_only, "to": server_only, "on": (tasks(world, path.client)[0][0],)},
                    (DELAY_S, DELAY_S),
                ),
                ({"containers": client_only, "to": server_only, "on": (elsewhere,)}, (0, 0)),
                ({"containers": server_only}, (DELAY_S, DELAY_S)),
            ):
                await legs(world, path)  # ARP would be delayed, too
                with fault(world, DelayStep, delay=DELAY_S, **scope):
                    if (seen := await legs(world, path)) != right:
                        wrong.append((path.name, scope, seen))
                    if path.other and "to" in scope and await legs(world, path, path.other) != (0, 0):
                        wrong.append((path.name, scope, "hits another client"))
        assert wrong == []
        assert [world.running_agent(node).counters.unaccounted_frame_count() for node in world.hosts] == [
            0,
            0,
            0,
        ]

    play(scenario)


def test_a_cut_holds_for_the_first_packet_and_for_fragments() -> None:
    async def scenario(world: World) -> None:
        wrong = []
        for path in await swarm(world):
            with fault(world, PartitionStep, containers=(path.client,), to=(path.server,)):
                seen = [await legs(world, path, size=size) for size in (10, 4000)]
                if seen != [(None, None)] * 2:
                    wrong.append((path.name, seen))
                if path.other and await legs(world, path, path.other, size=4000) != (0, 0):
                    wrong.append((path.name, "hits another client"))
            await settle(world, 5.0)
        assert wrong == []

    play(scenario)


@contextlib.asynccontextmanager
async def connection(world: World, path: Path) -> AsyncIterator[tuple]:
    with contextlib.closing(box(world, path.server).listen_tcp("0.0.0.0", 80)) as listener:
        client = await box(world, path.client).connect_tcp(path.address, path.port)
        server = await listener.accept()
    yield client, server
    client.abort()
    server.abort()


def test_a_cut_holds_for_a_connection_that_existed_before_and_counts_its_packets() -> None:
    async def scenario(world: World) -> None:
        wrong = []
        for path in [path for path in await swarm(world) if path.name != "broadcast"]:
            async with connection(world, path) as ends:
                with fault(world, PartitionStep, containers=(path.client,), to=(path.server,)):
                    for end in ends:
                        await end.write(b"during")
                    await settle(world, 2.0)
                    during = [end.take() for end in ends]
                hits = sum(
                    world.running_agent(n).faults.fault_counts(world.clock.now())[-1].hits
                    for n in world.hosts
                )
                await settle(world, 5.0)
                if (during, [end.take() for end in ends], hits >= 2) != ([None] * 2, [b"during"] * 2, True):
                    wrong.append((path.name, during, hits))
        assert wrong == []

    play(scenario)


def test_a_rejecting_cut_tells_the_client_on_every_path() -> None:
    async def scenario(world: World) -> None:
        wrong = []
        for path in [path for path in await warm(world) if path.name != "broadcast"]:
            for ends in ((path.client, path.server), (path.server, path.client)):
                with (
                    contextlib.closing(box(world, path.server).listen_tcp("0.0.0.0", 80)),
                    fault(
                        world,
                        PartitionStep,
                        mode=Mode.REJECT,
                        containers=ends[:1],
                        to=ends[1:],
                        ports=(80,),
                    ),
                ):
                    client = box(world, path.client).start_tcp_connect((path.address, path.port))
                    await settle(world, 0.1)
                    if not client.is_readable:  # refused; docker-proxy accepts, and closes
                        wrong.append((path.name, ends))
                    client.abort()
        assert wrong == []

    play(scenario)


def test_a_fault_of_the_host_network_spares_what_the_host_passes_on() -> None:
    async def scenario(world: World) -> None:
        paths = [path for path in await warm(world) if path.client == "web" and path.address[:3] == "192"]
        with fault(world, PartitionStep, containers=("agent", "daemon")):
            cut = {path.name for path in paths if await legs(world, path) != (0, 0)}
            async with connection(world, next(path for path in paths if path.name == "docker-proxy")):
                pass
        assert cut == {"to a host network", "to the own host's network"}

    play(scenario)


def test_a_fault_of_one_task_spares_the_others_and_one_of_a_service_meets_later_tasks() -> None:
    async def reached(world: World, address: str, port: int) -> set[str]:
        servers = {name: sandbox(world, node, name).udp_socket() for node, name in tasks(world, "db")}
        for server in servers.values():
            server.bind("0.0.0.0", 80)
        for _ in servers:
            box(world, "web").udp_socket().send(b"x", (address, port))
        await settle(world)
        heard = {name.rpartition(".")[0] for name, server in servers.items() if server.receive_nowait()}
        for server in servers.values():
            server.close()
        return heard

    async def scenario(world: World) -> None:
        for network in ("app", "second"):
            await overlay(world, network)
        await service(world, "web")
        vip, _ = await service(world, "db", replicas=3, publish=8080)
        ways = ((vip, 80), (lan(world, "node-2"), 8080))
        with fault(world, PartitionStep, containers=("web",), to=("db.2",)):
            assert [await reached(world, *way) for way in ways] == [{"db.1", "db.3"}] * 2
        with fault(world, PartitionStep, containers=("web",), to=("db",)):
            before = {*tasks(world, "web"), *tasks(world, "db")}
            for node, name in before:
                containers = world.running_agent(node).containers
                await containers.remove(containers.find(name).id, force=True)
            await settle(world, 15.0)
            assert len({*tasks(world, "web"), *tasks(world, "db")} - before) == 4
            assert [await reached(world, *way) for way in ways] == [set()] * 2
        assert len(await reached(world, *ways[0])) == 3

    play(scenario)


def test_a_cut_outlasts_the_restart_of_the_other_ends_host() -> None:
    async def scenario(world: World) -> None:
        await overlay(world, "app")
        await start(world, "node-1", "web", "app", restart="always")
        await start(world, "node-2", "db", "app", restart="always")

        def path(client: str, server: str) -> Path:
            return Path("", client, server, address_of(world, *tasks(world, server)[0]))

        with fault(world, PartitionStep, containers=("web",), to=("db",)):
            await world.kill_node("node-2")
            await world.start("node-2")
            await settle(world, 5.0)
            assert (
                await legs(world, path("web", "db")) == await legs(world, path("db", "web")) == (None, None)
            )
        await settle(world, 5.0)
        assert await legs(world, path("web", "db")) == (0, 0)

    play(scenario, nodes=2)


@pytest.mark.parametrize("trailer", [b"\xc1", b"\x90", b"\x98\xa1\xff", b"x" * 300])
def test_a_broken_trailer_names_no_sender(trailer: bytes) -> None:
    senders = FrameSenderTracker()
    senders.are_followed = True
    senders.set_sender_from_trailer(trailer)
    assert senders.current is None
    too_long = b"\x08\0\xff\xff\0\0\1" + MARK + trailer
    assert split_sender_trailer(too_long) == (too_long, b"")
