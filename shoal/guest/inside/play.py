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
from shoal.guest.inside.testbed import GuestTestbed
from shoal.guest.messages import Command, Data, Missing, Play, Played, Refused, Said, Status, Stopped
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


class _Stop:
    """Waits until the host stops the timeline, and then serves its prompt."""

    def __init__(self, device: Device, testbed: LiveTestbed, cluster: str) -> None:
        self._device, self._testbed, self._cluster = device, testbed, cluster
        self.is_reached = asyncio.Event()
        self._waiting: threading.Thread | None = None

    def status(self) -> Status:
        return self._device.status(self._origin())

    def missing(self) -> tuple[Missing, ...]:
        return self._device.missing(self._origin())

    def _origin(self) -> float:
        """Return the monotonic time at which the timeline began."""
        return -self._testbed.since_start(0.0)

    def arm(self) -> None:
        """Begin to wait, once the timeline has begun."""
        loop = asyncio.get_running_loop()

        def wait() -> None:
            self._device.wait_for_stop(self._origin())
            loop.call_soon_threadsafe(self.is_reached.set)

        if self._waiting is None:
            self._waiting = threading.Thread(target=wait, daemon=True)
            self._waiting.start()

    async def serve(self, homes: dict[str, str]) -> None:
        await self.is_reached.wait()
        prompt, answer = Prompt(self._testbed, homes), ""
        while True:
            self._device.say(Stopped(self._testbed.now(), answer, self.status()))
            command = self._device.hear()
            assert isinstance(command, Command), "the host asks for one run"
            try:
                answer = await (self._capture if command.words[0] == "capture" else prompt.answer)(
                    command.words
                )
            except Exception as error:  # noqa: BLE001 - the stopped run took long to get, and must outlive a command
                answer = f"the command has failed: {error!r}"

    async def _capture(self, words: tuple[str, ...]) -> str:
        """Run `shoal capture`, and send its file."""
        command = ("-P", "-m", "shoal", "capture", "all", "--name", self._cluster, "-w", "-", *words[1:])
        pipe = asyncio.subprocess.PIPE
        process = await asyncio.create_subprocess_exec(sys.executable, *command, stdout=pipe, stderr=pipe)
        packets, said = await process.communicate()
        self._device.say(Data(packets))
        return said.decode(errors="replace").strip()


def play(device: Device, asked: Play) -> None:
    """Play a scenario, and send its result. The host ends the guest, so nothing is cleaned up."""
    try:
        scenario = drawn(parse(asked.scenario), asked.seed)
        scenario = forked(scenario, asked.without) if asked.without else scenario
        store_layers()
        with own_cluster(scenario, lambda _: None, asked.model) as name:
            asyncio.run(_play(device, asked, scenario, name))
    except (Unsupported, ClusterError, ConfigError, NodeError) as error:
        device.say(Refused(str(error)))


async def _play(device: Device, asked: Play, scenario: Scenario, name: str) -> None:
    testbed = GuestTestbed(
        name, observes=not measures_throughput(scenario), times_output=bool(scenario.judge)
    )
    stop, recording = _Stop(device, testbed, name), Recording(keeps_output=True)

    def emit(at: float, what: str) -> None:
        stop.arm()
        device.say(Said(at, what))

    for config in testbed.configs.values() if asked.images else ():
        if problem := add_images(config.socket_path, asked.images):
            raise Unsupported(problem)
    async with testbed:
        prompt = asyncio.create_task(stop.serve(_homes(scenario, asked)))
        async with recorded_live(recording, scenario, name, testbed):
            result = await play_on(
                testbed,
                scenario,
                lambda whole: Timeline(whole, testbed, asked.seed, emit=emit),
                lambda what: device.say(Said(None, what)),
                asked.model,
            )
        journal, status = recording.journal, stop.status()
        times = recording.origin, journal.begin, journal.now
        device.say(Played(result, status, recording.printed, *times, tuple(journal.records), stop.missing()))
        stop.is_reached.set()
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
