"""Volumes and tmpfs of simulated containers: who sees which files, and when they go."""

import asyncio
import json

from shoal.engines.simulator.world import World
from shoal.node.errors import Conflict
from shoal.node.model.mount import VolumeSpec
from tests.node.containers.test_run_options import ask, created, read
from tests.shoal.engines.simulator.play import play, settle


async def says(world: World, script: str, *binds: str) -> list[str]:
    """The lines that `docker run --rm -v BIND ... alpine sh -c SCRIPT` prints."""
    await created(world, "c1", Cmd=["sh", "-c", script], HostConfig={"Binds": binds})
    lines = await read(world, "c1")
    await ask(world, "DELETE", "/containers/c1?v=1")
    return lines


def test_a_volume_is_shared_and_outlives_containers_and_a_crash() -> None:
    async def scenario(world: World) -> None:
        assert await says(world, "mkdir /data/bin; echo one >/data/log; ls /data", "data:/data") == [
            "bin",
            "log",
        ]
        assert await says(world, "echo two >>/a/log; cat /b/log", "data:/a", "data:/b") == ["one", "two"]
        await settle(world)
        await world.kill_node("node-1")
        await world.start("node-1")
        assert await says(world, "ls /data; cat /data/log", "data:/data") == ["bin", "log", "one", "two"]
        await ask(world, "DELETE", "/volumes/data")
        assert await says(world, "ls /data", "data:/data") == []

    play(scenario, nodes=1, swarm=False)


def test_an_anonymous_volume_goes_only_with_the_last_container_that_mounts_it() -> None:
    async def scenario(world: World) -> None:
        await created(world, "c1", Volumes={"/data": {}})
        await created(world, "c2", HostConfig={"VolumesFrom": ["c1"]})
        await ask(world, "DELETE", "/containers/c1?v=1")
        assert len((await ask(world, "GET", "/volumes"))["Volumes"]) == 1
        await ask(world, "DELETE", "/containers/c2?v=1")
        assert not (await ask(world, "GET", "/volumes"))["Volumes"]

    play(scenario, nodes=1, swarm=False)


def test_an_empty_volume_gets_the_files_of_the_image() -> None:
    async def scenario(world: World) -> None:
        assert "root" in (await says(world, "cat /etc/passwd; touch /etc/mine", "conf:/etc"))[0]
        assert await says(world, "ls /conf", "conf:/conf") == ["group", "mine", "os-release", "passwd"]
        written = await says(world, "ls /etc", "other:/etc:nocopy")
        assert written == ["hostname", "hosts", "resolv.conf"], "the engine writes them for each container"

    play(scenario, nodes=1, swarm=False)


def test_a_tmpfs_is_empty_after_each_start() -> None:
    async def scenario(world: World) -> None:
        script = "echo fast >>/fast/a; echo slow >>/slow/a; cat /fast/a /slow/a"
        host = {"Tmpfs": {"/fast": ""}}
        await created(world, "c1", Cmd=["sh", "-c", script], Volumes={"/slow": {}}, HostConfig=host)
        first = await read(world, "c1")
        assert first == ["fast", "slow"]
        assert await read(world, "c1") == [*first, "fast", "slow", "slow"]

    play(scenario, nodes=1, swarm=False)


def test_a_folder_of_the_machine_needs_real_programs() -> None:
    async def scenario(world: World) -> None:
        body = {"Image": "alpine", "HostConfig": {"Binds": ["/srv/app:/app"]}}
        answer = await world.request("node-1", "POST", "/containers/create", body)
        assert answer.status == 400
        assert json.loads(answer.body)["message"] == (
            "cannot run the image alpine: stub programs cannot see /srv/app of this machine; "
            "real programs can (--runtime crun, or the images host and python)"
        )

    play(scenario, nodes=1, swarm=False)


def test_a_volume_is_never_removed_below_a_new_container() -> None:
    async def scenario(world: World) -> None:
        agent = world.running_agent("node-1")
        for _ in range(10):
            await agent.volumes.create(VolumeSpec(name="data"))
            creating = created(world, "c1", HostConfig={"Binds": ["data:/data"]})
            removing = agent.volumes.remove("data", force=False)
            made, removed = await asyncio.gather(creating, removing, return_exceptions=True)
            assert made is None
            assert removed is None or isinstance(removed, Conflict)
            assert agent.volumes.containers_using("data") == [agent.containers.find("c1").id]
            assert agent.volumes.find("data")
            await ask(world, "DELETE", "/containers/c1")

    play(scenario, nodes=1, swarm=False)


def test_events_tell_of_volumes() -> None:
    async def scenario(world: World) -> None:
        await says(world, "true", "data:/data:ro")
        await ask(world, "DELETE", "/volumes/data")
        events = [
            event for event in world.running_agent("node-1").events.events_since(0) if event.kind == "volume"
        ]
        assert [event.action for event in events] == ["create", "mount", "unmount", "destroy"]
        assert {event.actor for event in events} == {"data"}
        assert events[1].attributes["destination"] == "/data"
        assert events[1].attributes["read/write"] == "false"

    play(scenario, nodes=1, swarm=False)
