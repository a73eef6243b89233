"""The program that docs/reference/experiments/simulation.md shows is one: the very text, run."""

import re
from pathlib import Path

from shoal.engines.simulator.world import World
from shoal.node.model.network import NetworkSpec
from shoal.node.programs import applets
from shoal.node.programs.process import Process
from shoal.node.programs.table import PROGRAMS
from tests.node.programs.containers import log_of
from tests.shoal.engines.simulator.play import play, run, start

GUIDE = Path(__file__).resolve().parents[3] / "docs/reference/experiments/simulation.md"


def test_the_example_works_as_it_stands() -> None:
    text = GUIDE.read_text()
    example = re.search(r"```python\n(.*?)```", text, re.DOTALL)
    assert example is not None

    async def scenario(world: World) -> None:
        await world.running_agent("node-1").controller.create(NetworkSpec(name="mine"))
        await start(world, "node-1", "loud", "mine", "shout", "7")
        done = await run(world, "node-1", "mine", "sh", "-c", "echo hello | nc loud 7")
        assert (done.code, done.text) == (0, "HELLO\n")
        assert await log_of(world, "node-1", "loud") == "172.18.0.3 says hello\n"
        assert (await run(world, "node-1", "mine", "shout")).text.startswith("shout: an argument is missing")

    try:
        exec(compile(example[1], str(GUIDE), "exec"), {"__name__": "example"})
        play(scenario, nodes=1, swarm=False)
    finally:
        PROGRAMS.pop("shout", None)


def test_the_guide_names_attributes_that_a_process_has() -> None:
    known = {*dir(Process), *Process.__dataclass_fields__}
    named = re.findall(r"`(?:await )?process\.(\w+)", GUIDE.read_text())
    assert len(named) > 5
    assert [name for name in named if name not in known] == []


def test_the_guide_names_every_program() -> None:
    words = set(re.findall(r"[\w.-]+", GUIDE.read_text()))
    hidden = {"/whoami", "docker-entrypoint.sh", "[", ":", "hello", "ash", "busybox"}
    assert [name for name in PROGRAMS if name not in words | hidden] == []
    assert applets.find("/usr/bin/wget", {}) is PROGRAMS["wget"]
