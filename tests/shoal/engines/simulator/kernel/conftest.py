"""A world whose containers run ordinary Python programs, and one call that plays in it."""

import textwrap
from collections.abc import Awaitable, Callable, Iterator

import pytest

import shoal
from shoal.engines.simulator import loop
from shoal.engines.simulator.world import World
from shoal.node.model.container import ContainerSpec, RestartPolicy
from tests.shoal.engines.simulator import play


class Computers:
    """Two hosts with an overlay network, and Python programs in containers of both."""

    def __init__(self, world: World) -> None:
        self.world = world

    async def start(self, node: str, name: str, program: str, *arguments: str, restart: str = "no") -> None:
        """`docker run -d --name NAME python python -c PROGRAM`."""
        command = ("python", "-c", textwrap.dedent(program), *arguments)
        spec = ContainerSpec(
            image="python", command=command, network_mode="app", restart=RestartPolicy(restart)
        )
        containers = self.world.running_agent(node).containers
        identity, _ = await containers.create(name, spec)
        await containers.start(identity)

    async def run(self, node: str, program: str, *arguments: str) -> play.Outcome:
        """`docker run --rm python python -c PROGRAM`."""
        command = ("python", "-c", textwrap.dedent(program), *arguments)
        return await play.run(self.world, node, "app", *command, image="python")

    def log(self, node: str, name: str) -> list[str]:
        """`docker logs NAME`."""
        console = self.world.running_agent(node).instances.find_record_and_instance(name)[1].console
        return [line.data.decode().rstrip("\n") for line in console.log_lines_from(0)]


Play = Callable[..., object]


@pytest.fixture
def play_programs(jails: None) -> Play:
    """Play a coroutine function in a new world: play_programs(story, seed=7)."""

    def run(story: Callable[[Computers], Awaitable[object]], seed: int = 1) -> object:
        async def main() -> object:
            async with World(seed, 2) as world:
                await play.overlay(world, "app")
                outcome = await story(Computers(world))
                await world.end()
                return outcome

        return loop.run(main())

    return run


def printed(box: shoal.Container, program: str, *arguments: str) -> str:
    """Run a program in a container, and return what it prints. It must succeed."""
    outcome = box.execute("python", "-c", textwrap.dedent(program), *arguments)
    assert outcome.code == 0, outcome.text
    return outcome.text.strip()


@pytest.fixture
def box(jails: None) -> Iterator[shoal.Container]:
    """A container of the image python, in a world of its own."""
    with shoal.simulated(nodes=1) as swarm:
        yield swarm.run("box", image="python")
