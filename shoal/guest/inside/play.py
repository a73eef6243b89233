"""Plays a scenario in the guest, as `shoal play --keep` does, and serves the prompt of a stopped run.

Every run does the same here, whatever the host wants to show of it: else an option would change the run.
"""

from __future__ import annotations

import asyncio
import sys
import threading

from shoal.cluster.record import ClusterError
from shoal.cluster.testbed.play import own_cluster, play_on
from shoal.cluster.testbed.testbed import LiveTestbed
from shoal.guest.inside.device import Device
from shoal.guest.inside.layers import add_images, store_layers
from shoal.guest.messages import Command, Data, Play, Played, Refused, Said, Stopped
from shoal.node.config import ConfigError
from shoal.node.errors import NodeError
from shoal.scenario.compose.project import Project
from shoal.scenario.faults.chaos import drawn
from shoal.scenario.faults.fork import forked
from shoal.scenario.files.load import parse
from shoal.scenario.play.prompt import Prompt
from shoal.scenario.play.timeline import Timeline
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.planned import measures_throughput
from shoal.scenario.worlds.testbed import Unsupported
from shoal.web.runs import Recording, recorded_live


class _Testbed(LiveTestbed):
    """A live cluster whose timeline the host can stop."""

    load = staticmethod(lambda: 0.0)  # the guest has no other work, and runnable threads cost it no time

    def __init__(self, device: Device, name: str, scenario: Scenario) -> None:
        super().__init__(name, observes=not measures_throughput(scenario), is_new=True)
        self.device, self.name = device, name
        self.is_stopped = asyncio.Event()

    def begin(self) -> None:
        super().begin()
        loop = asyncio.get_running_loop()

        def wait() -> None:
            self.device.wait_for_stop(self.origin)
            loop.call_soon_threadsafe(self.is_stopped.set)

        threading.Thread(target=wait, daemon=True).start()

    @property
    def origin(self) -> float:
        """The monotonic time at which the timeline began."""
        return -self.since_start(0.0)


def play(device: Device, asked: Play) -> None:
    """Play a scenario, and send its result. The host ends the guest, so nothing is cleaned up."""
    try:
        scenario = drawn(parse(asked.scenario), asked.seed)
        scenario = forked(scenario, asked.without) if asked.without else scenario
        store_layers()
        with own_cluster(scenario, lambda _: None) as name:
            asyncio.run(_play(device, asked, scenario, name))
    except (Unsupported, ClusterError, ConfigError, NodeError) as error:
        device.say(Refused(str(error)))


async def _play(device: Device, asked: Play, scenario: Scenario, name: str) -> None:
    def emit(at: float | None, what: str) -> None:
        device.say(Said(at, what))

    testbed, recording = _Testbed(device, name, scenario), Recording(keeps_output=True)
    for config in testbed.configs.values() if asked.images else ():
        if problem := add_images(config.socket_path, asked.images):
            raise Unsupported(problem)
    async with testbed:
        prompt = asyncio.create_task(_serve_prompt(testbed, _homes(scenario, asked)))
        async with recorded_live(recording, scenario, name, testbed):
            result = await play_on(
                testbed,
                scenario,
                lambda whole: Timeline(whole, testbed, asked.seed, emit=emit),
                lambda what: emit(None, what),
                asked.model,
            )
        journal, status = recording.journal, device.status(testbed.origin)
        times = recording.origin, journal.begin, journal.now
        device.say(Played(result, status, recording.printed, *times, tuple(journal.records)))
        testbed.is_stopped.set()
        await prompt


def _homes(scenario: Scenario, asked: Play) -> dict[str, str]:
    """Return the node of each container."""
    containers = scenario.containers
    if asked.model is not None:
        project = Project.of(asked.model, scenario)
        containers = project.completed(scenario).containers
        for service in project.services:
            containers = containers | project.containers_of(service)
    return {name: container.on for name, container in containers.items()}


async def _serve_prompt(testbed: _Testbed, homes: dict[str, str]) -> None:
    await testbed.is_stopped.wait()
    device, prompt, answer = testbed.device, Prompt(testbed, homes), ""
    while True:
        device.say(Stopped(testbed.now(), answer, device.status(testbed.origin)))
        command = device.hear()
        assert isinstance(command, Command), "the host asks for one run"
        if command.words[0] == "capture":
            answer = await _capture(testbed, command.words[1:])
        else:
            answer = await prompt.answer(command.words)


async def _capture(testbed: _Testbed, arguments: tuple[str, ...]) -> str:
    """Run `shoal capture`, and send its file."""
    command = ("-P", "-m", "shoal", "capture", "all", "--name", testbed.name, "-w", "-", *arguments)
    pipe = asyncio.subprocess.PIPE
    process = await asyncio.create_subprocess_exec(sys.executable, *command, stdout=pipe, stderr=pipe)
    packets, said = await process.communicate()
    testbed.device.say(Data(packets))
    return said.decode(errors="replace").strip()
