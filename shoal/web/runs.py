"""Records the host states, faults and packets of a scenario run, for playback in the browser."""

import asyncio
import contextlib
import dataclasses
import math
from collections.abc import AsyncIterator
from dataclasses import dataclass, field

from shoal.engines.simulator.play import play_with_observer
from shoal.engines.simulator.world import World
from shoal.node.agent import Agent
from shoal.node.model.capture import CaptureFilter
from shoal.node.observe.captures import Capture
from shoal.node.swarm.address_book import LAN
from shoal.report.data_folders import FolderCopy
from shoal.scenario.results.result import Result
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.planned import measures_throughput, planned_duration_of
from shoal.testbed.interface import Testbed
from shoal.testbed.transcript import ContainerLogGap, ContainerOutput
from shoal.web.journal import ClusterEventJournal
from shoal.web.load import Sampling
from shoal.web.recorder import NodeStateRecorder
from shoal.web.walks import PacketPathRecorder
lazy from shoal.web.collector import ClusterPoller

TICK_S = 0.05
ANSWERS_MAX = 20_000
"""The budget of node polls in a simulated run. A longer or larger run is sampled less often."""
STEP_S, STEPS = 0.5, 600
"""The length of a sample of throughput. A long run gets longer ones, so that it has about STEPS."""
NETWORKS_MAX = 6
"""Packets are recorded on at most this many networks."""


@dataclass(slots=True)
class RunRecording:
    """The events and container output recorded during a scenario run, for its HTML report.

    ``origin`` is the event timestamp that corresponds to second 0 of the scenario.
    """

    journal: ClusterEventJournal = field(default_factory=ClusterEventJournal)
    origin: float = 0.0
    keeps_output: bool = False
    """Whether to read the output of a live cluster's containers at the end."""
    batch_s: float = 0.0
    """How long the nodes of a live cluster may collect packets. It can change during the recording."""
    printed: ContainerOutput = field(default_factory=ContainerOutput)
    copies: list[FolderCopy] = field(default_factory=list)
    """The data folders as starting containers found them, for `--keep`."""


def _networks_to_capture(journal: ClusterEventJournal) -> list[str]:
    hosts = journal.latest_values_by_key("host").values()
    return [*dict.fromkeys([LAN, *(name for host in hosts for name in host["networks"])])][:NETWORKS_MAX]


def _step_s_for(scenario: Scenario) -> float:
    return STEP_S * max(1, math.ceil((planned_duration_of(scenario) + scenario.recovery) / STEPS / STEP_S))


def record_simulation(scenario: Scenario, seed: int) -> tuple[RunRecording, Result]:
    """Simulate a scenario, and record its events for playback in the browser.

    Return the recording and the result. Recording does not affect the course of the simulation.
    """
    recording = RunRecording()
    lasts_s = planned_duration_of(scenario)
    tick_s = max(TICK_S, (lasts_s + scenario.recovery) * scenario.nodes / ANSWERS_MAX)

    async def watch(world: World, testbed: Testbed) -> None:
        observer = _SimulationPoller(world, recording.journal, Sampling(_step_s_for(scenario)))
        try:
            while True:
                observer.poll_nodes()
                await world.clock.sleep(tick_s)
        finally:
            observer.poll_nodes(is_last=True)
            recording.origin = world.clock.now() - testbed.now()
            recording.printed = await testbed.read_container_output()

    return recording, play_with_observer(scenario, seed, watch)


def replay_and_record_run(scenario: Scenario, result: Result) -> RunRecording:
    """Simulate a finished run again with the same seed, to record its events for the HTML report.

    If the replay differs from ``result``, a warning is added to the recorded container logs.
    """
    recording, again = record_simulation(scenario, result.seed)
    if result.replay_differs or (again.story, again.lasted_s) != (result.story, result.lasted_s):
        gap = ContainerLogGap("", "they are from a replay of the seed, which gave another run")
        recording.printed = dataclasses.replace(recording.printed, gaps=(*recording.printed.gaps, gap))
    return recording


class _SimulationPoller:
    """Polls the nodes of a simulation, and records their states and packets for playback in the browser."""

    def __init__(self, world: World, journal: ClusterEventJournal, sampling: Sampling) -> None:
        self._world, self._journal, self._recorder = world, journal, NodeStateRecorder(journal, sampling)
        self._captures: dict[str, tuple[Agent, Capture]] = {}
        self._names: dict[str, str] = {}
        self._walks = PacketPathRecorder(journal, lambda: self._names)

    def poll_nodes(self, *, is_last: bool = False) -> None:
        world, now = self._world, self._world.clock.now()
        self._recorder.advance_time(now)
        for node, (_, capture) in self._captures.items():
            capture.refresh_filter()
            while capture.has_unread_frames:
                self._walks.add_captured_frames(node, capture.take_frames(), 0.0, now)
        self._walks.watched = _networks_to_capture(self._journal)
        self._walks.record_completed_paths(math.inf if is_last else now)
        for node, host in world.hosts.items():
            if (agent := host.agent) is None or not agent.answers or world.is_frozen(node):
                self._recorder.record_unresponsive_node(node, "frozen" if world.is_frozen(node) else "dead")
                continue
            overview = agent.overview.read(self._recorder.counting_request(math.inf))
            self._recorder.record_polled_state(node, overview, agent.faults.list_active_faults(now))
            if node not in self._captures or self._captures[node][0] is not agent:
                self._names[agent.config.underlay_address] = node
                self._captures[node] = (
                    agent,
                    Capture(agent.captures, CaptureFilter(with_decisions=True), None),
                )


@contextlib.asynccontextmanager
async def record_live_cluster(
    recording: RunRecording, scenario: Scenario, name: str, testbed: Testbed, *, captures: bool = True
) -> AsyncIterator[None]:
    """Record the states, faults and packets of the live cluster ``name`` during the `with` block.

    Traffic on the fast path is not captured, so it keeps its speed. No packets are captured at all if the
    scenario measures throughput, or if ``captures`` is false.
    """
    journal, captures = recording.journal, captures and not measures_throughput(scenario)
    collector = ClusterPoller(
        name,
        journal,
        lambda: _networks_to_capture(journal) if captures else (),
        is_passive=True,
        batch_s=lambda: recording.batch_s,
        wait_for_change=testbed.wait_for_change if testbed.avoids_polling else None,
    )
    collecting = asyncio.create_task(collector.run(_step_s_for(scenario)))
    try:
        yield
        await collector.poll_for_last_samples()
    finally:
        if recording.keeps_output:
            recording.printed = await testbed.read_container_output()
        recording.origin = collector.monotonic_unix_time - testbed.now()
        collecting.cancel()
        await asyncio.wait([collecting])
        recording.journal.record_state("unseen", "all", None)
        recording.journal.advance_time(collector.monotonic_unix_time)
    if not collecting.cancelled():
        collecting.result()
