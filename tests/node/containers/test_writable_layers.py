"""What containers have written, kept in a node's own store."""

import asyncio

import pytest

from shoal.engines.simulator.world import World
from shoal.kvstore.errors import HistoryCompacted
from shoal.kvstore.memory import InMemoryEtcd, InMemoryEtcdClient
from shoal.node.containers.writable_layers import RETRY_S, SEGMENT_LINES_MAX, WritableLayerStore
from shoal.node.model.output import STDOUT, DockerLogsOptions
from shoal.node.programs.files import FILES_BYTES_MAX, InMemoryFileSystem
from shoal.node.runtime.console import Console
from shoal.node.state import keys
from shoal.node.tasks import TaskScope
from tests.shoal.engines.simulator.play import play

SOON_S = 1.0


def new_store() -> InMemoryEtcdClient:
    return InMemoryEtcd(asyncio.get_running_loop().time).new_client("node-1")


async def disk(
    world: World, store: InMemoryEtcdClient, tasks: TaskScope
) -> tuple[Console, InMemoryFileSystem]:
    """What a node has of the container "c1" that starts from a store."""
    layers = WritableLayerStore(store, world.clock, tasks)
    await layers.restore_from_store(["c1"])
    console, files = Console(world.clock), InMemoryFileSystem({})
    layers.restore_layer_and_autosave("c1", console, files)
    return console, files


async def said(console: Console) -> list[bytes]:
    return [output.data async for output in console.read(DockerLogsOptions(), running=False)]


def failed(name: str, error: BaseException) -> None:
    raise AssertionError(name) from error


def test_the_largest_file_any_name_and_a_log_that_forgets_come_back() -> None:
    async def scenario(world: World) -> None:
        store, tasks = new_store(), TaskScope(failed)
        console, files = await disk(world, store, tasks)
        console.log_bytes_max = 15_000
        files.write("/tmp/large", b"x" * FILES_BYTES_MAX)
        files.write("/tmp/größe\udcff\n %2F", b"")
        files.make_directory("/data/empty")
        files.remove("/srv")
        for number in range(3 * SEGMENT_LINES_MAX):
            console.write(STDOUT, b"%d\n" % number)
            if number % 700 == 0:
                await world.clock.sleep(SOON_S)
        await world.clock.sleep(SOON_S)
        other_console, other_files = await disk(world, store, tasks)
        assert other_files.files_to_save() == files.files_to_save()
        assert await said(other_console) == await said(console)
        other_console.write(STDOUT, b"more\n")
        await world.clock.sleep(SOON_S)
        last_console, _ = await disk(world, store, tasks)
        assert await said(last_console) == [*await said(console), b"more\n"]
        await tasks.close()

    play(scenario, nodes=1, swarm=False)


def test_what_a_store_does_not_take_it_is_given_again() -> None:
    async def scenario(world: World) -> None:
        store, tasks = new_store(), TaskScope(failed)
        _, files = await disk(world, store, tasks)
        store.cut_off_client()
        files.write("/root/a", b"1")
        await world.clock.sleep(SOON_S)
        store.reconnect()
        await world.clock.sleep(RETRY_S + SOON_S)
        assert (await disk(world, store, tasks))[1].read("/root/a") == b"1"
        await tasks.close()

    play(scenario, nodes=1, swarm=False)


def test_files_that_are_written_again_and_again_leave_no_history() -> None:
    async def scenario(world: World) -> None:
        store, tasks = new_store(), TaskScope(failed)
        _, files = await disk(world, store, tasks)
        for number in range(8):
            files.write("/tmp/large", bytes([number]) * (FILES_BYTES_MAX // 2))
            await world.clock.sleep(SOON_S)
        with pytest.raises(HistoryCompacted):
            async with store.watch(keys.DISKS, 5) as events:
                await anext(events)
        await tasks.close()

    play(scenario, nodes=1, swarm=False)
