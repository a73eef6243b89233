"""`--link` on the default bridge, as it was before networks had name servers."""

import asyncio
import json

import pytest

from shoal.engines.simulator.world import World
from shoal.node.datapath.drops import DropReason
from shoal.node.errors import Failed, InvalidParameter
from shoal.node.model.container import ContainerSpec
from shoal.node.model.network import NetworkSpec
from shoal.node.model.output import DockerAttachOptions
from tests.node.agent.test_settings import play_with
from tests.node.programs.containers import sandbox_of
from tests.shoal.engines.simulator.play import address_of, play


async def create(
    world: World, name: str, *command: str, network: str = "bridge", links: tuple[str, ...] = ()
) -> str:
    spec = ContainerSpec(
        image="nginx" if not command else "alpine",
        command=command,
        network_mode=network,
        links=links,
        environment=("COLOUR=red",),
    )
    identity, _ = await world.running_agent("node-1").containers.create(name, spec)
    return identity


async def output(world: World, name: str) -> str:
    """Start a container, and wait for all that it says."""
    agent = world.running_agent("node-1")
    terminal = agent.programs.attach(name, DockerAttachOptions(stream=True, stdout=True, stderr=True))
    await agent.containers.start(name)
    return "".join([said.data.decode() async for said in terminal])


def test_the_linked_one_is_known_by_name_and_in_the_environment() -> None:
    async def scenario(world: World) -> None:
        await create(world, "db-1")
        await world.running_agent("node-1").containers.start("db-1")
        await create(
            world, "app", "sh", "-c", "cat /etc/hosts; env; ping -c 1 data-base", links=("db-1:data-base",)
        )
        said = (await output(world, "app")).splitlines()
        short = world.running_agent("node-1").container_records.find("db-1").id[:12]
        assert f"172.17.0.2\tdata-base {short} db-1" in said
        for line in (
            "DATA_BASE_PORT=tcp://172.17.0.2:80",
            "DATA_BASE_PORT_80_TCP=tcp://172.17.0.2:80",
            "DATA_BASE_PORT_80_TCP_ADDR=172.17.0.2",
            "DATA_BASE_PORT_80_TCP_PORT=80",
            "DATA_BASE_PORT_80_TCP_PROTO=tcp",
            "DATA_BASE_NAME=/app/data-base",
            "DATA_BASE_ENV_COLOUR=red",
        ):
            assert line in said, line
        assert not any(line.startswith("DATA_BASE_ENV_PATH") for line in said)
        assert "1 packets transmitted, 1 packets received, 0% packet loss" in said

    play(scenario, nodes=1)


def test_links_that_cannot_be() -> None:
    async def scenario(world: World) -> None:
        agent = world.running_agent("node-1")
        with pytest.raises(
            InvalidParameter, match="could not get container for nobody: No such container: nobody"
        ):
            await create(world, "one", links=("nobody:db",))
        await create(world, "asleep")
        await create(world, "two", links=("asleep:db",))
        with pytest.raises(Failed, match=r"^Cannot link to a non running container: /asleep AS /two/db$"):
            await agent.containers.start("two")
        await agent.controller.create(NetworkSpec(name="mine", driver="bridge"))
        await create(world, "elsewhere", network="mine")
        await agent.containers.start("elsewhere")
        await create(world, "three", links=("elsewhere:db",))
        with pytest.raises(Failed, match=r"container \w{64} not attached to default bridge network$"):
            await agent.containers.start("three")
        assert agent.controller.local_endpoints(agent.controller.find("bridge")) == [], (
            "nothing is left behind"
        )

    play(scenario, nodes=1)


def test_without_icc_exactly_the_linked_ones_exposed_ports_are_open() -> None:
    async def scenario(world: World) -> None:
        agent = world.running_agent("node-1")
        for name in ("db", "other"):
            await create(world, name)
            await agent.containers.start(name)
        await sandbox_listens(world, "db", 81)
        probes = "; ".join(
            f"nc -z -w 1 {place} && echo open || echo closed" for place in ("db 80", "db 81", "172.17.0.3 80")
        )
        script = f"{probes}; ping -c 1 -W 1 db > /dev/null; echo $?"
        await create(world, "app", "sh", "-c", script, links=("db",))
        said = [line for line in (await output(world, "app")).splitlines() if "nc:" not in line]
        assert said == ["open", "closed", "closed", "1"]
        await create(world, "stranger", "nc", "-z", "-w", "1", "172.17.0.2", "80")
        assert "nc: timed out" in await output(world, "stranger")
        assert agent.counters.drops["bridge", DropReason.PORT_ISOLATED] > 0
        shown = json.loads((await world.request("node-1", "GET", "/networks/bridge")).body)
        assert shown["Options"]["com.docker.network.bridge.enable_icc"] == "false"

    play_with(scenario, icc=False)


def test_the_linked_one_may_not_begin_a_conversation() -> None:
    async def scenario(world: World) -> None:
        agent = world.running_agent("node-1")
        await create(world, "db")
        await agent.containers.start("db")
        await create(world, "app", "sleep", "1000", links=("db",))
        await agent.containers.start("app")
        await sandbox_listens(world, "app", 80)
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(5):
                await sandbox_of(world, "node-1", "db").connect_tcp(address_of(world, "node-1", "app"), 80)
        async with asyncio.timeout(5):
            stream = await sandbox_of(world, "node-1", "app").connect_tcp("172.17.0.2", 80)
        stream.close()
        await agent.containers.remove("app", force=True)
        ports = agent.switchboard.segments[agent.controller.find("bridge").id].bridge.ports.values()
        assert not any(port.openings for port in ports)

    play_with(scenario, icc=False)


async def started(world: World, name: str, *command: str, links: tuple[str, ...] = ()) -> None:
    await create(world, name, *command, links=links)
    await world.running_agent("node-1").containers.start(name)


async def links_shown(world: World, name: str) -> object:
    return json.loads((await world.request("node-1", "GET", f"/containers/{name}/json")).body)["HostConfig"][
        "Links"
    ]


def hosts_of(world: World, name: str) -> str:
    _, body = world.running_agent("node-1").instances.find_record_and_instance(name)
    assert body.running_sandbox is not None, f"{name} does not run"
    return body.running_sandbox.files["/etc/hosts"]


def test_a_link_is_a_name_of_the_linked_one_until_it_is_removed() -> None:
    async def scenario(world: World) -> None:
        await started(world, "db")
        await started(world, "web", "sleep", "1000", links=("db:store", "db:again"))
        assert await links_shown(world, "web") == ["/db:/web/store", "/db:/web/again"]
        listed = json.loads((await world.request("node-1", "GET", "/containers/json")).body)
        assert [container["Names"] for container in listed] == [["/web"], ["/db", "/web/again", "/web/store"]]
        found = json.loads((await world.request("node-1", "GET", "/containers/web%2Fstore/json")).body)
        assert found["Name"] == "/db"

        answer = await world.request("node-1", "DELETE", "/containers/web%2Fstore?link=1")
        assert answer.status == 204
        assert await links_shown(world, "web") == ["/db:/web/again"]
        assert "db" not in hosts_of(world, "web"), "the other link's line comes back at the next start"
        for name, status, says in (
            ("web%2Fstore", 404, b"No such container: web/store"),
            ("db", 500, b"Conflict, cannot remove the default link name of the container"),
        ):
            answer = await world.request("node-1", "DELETE", f"/containers/{name}?link=1")
            assert (answer.status, says in answer.body) == (status, True)
        await world.running_agent("node-1").containers.restart("web", timeout_s=0, signal=None)
        assert "again" in hosts_of(world, "web")

    play(scenario, nodes=1)


def test_a_link_follows_whom_it_links() -> None:
    async def scenario(world: World) -> None:
        containers = world.running_agent("node-1").containers
        await started(world, "db")
        await started(world, "web", "sleep", "1000", links=("db:store",))
        await started(world, "like-inspect", "sleep", "1000", links=("/db:/web/store",))
        await containers.rename("db", "db2")
        await containers.rename("web", "web2")
        assert await links_shown(world, "web2") == ["/db2:/web2/store"]
        assert await links_shown(world, "like-inspect") == ["/db2:/like-inspect/store"]
        await containers.remove("db2", force=True)
        assert await links_shown(world, "web2") == ["/db2:/web2/store"], "nobody has removed it"
        with pytest.raises(Failed, match=r"Cannot link to a non running container: /db2 AS /web2/store$"):
            await containers.restart("web2", timeout_s=0, signal=None)

    play(scenario, nodes=1)


def test_without_icc_a_removed_link_closes_its_ports() -> None:
    async def scenario(world: World) -> None:
        await started(world, "db")
        await started(world, "web", "sleep", "1000", links=("db:store",))
        web = sandbox_of(world, "node-1", "web")
        (await web.connect_tcp("172.17.0.2", 80)).close()
        await world.running_agent("node-1").containers.remove("web/store", force=False, link=True)
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(5):
                await web.connect_tcp("172.17.0.2", 80)

    play_with(scenario, icc=False)


async def sandbox_listens(world: World, name: str, tcp_port: int) -> None:
    sandbox_of(world, "node-1", name).listen_tcp("0.0.0.0", tcp_port)
