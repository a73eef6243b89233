"""Records the host states, faults and packets of a simulation, for playback in the browser."""

import asyncio
import dataclasses
import math
from collections.abc import Collection
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from shoal.cluster.record import ClusterError
from shoal.engines.simulator.play import play_with_observer
from shoal.engines.simulator.world import World
from shoal.node.agent import Agent
from shoal.node.config import NodeConfig
from shoal.node.model.capture import CaptureFilter
from shoal.node.observe.captures import Capture
from shoal.runs.faults.fork import remove_faults_after_times
from shoal.scenario.results.result import Result
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.planned import planned_duration_of
from shoal.testbed.interface import Testbed
from shoal.testbed.transcript import ContainerLogGap
from shoal.web.journal import ClusterEventJournal
from shoal.web.load_samples import Sampling
from shoal.web.recorder import NodeStateRecorder
from shoal.web.runs import RunRecording, networks_to_capture, step_s_for
from shoal.web.walks import PacketPathRecorder
lazy from shoal.report.run_page import run_page_data

TICK_S = 0.05
ANSWERS_MAX = 20_000
"""The budget of node polls in a simulated run. A longer or larger run is sampled less often."""


def record_simulation(scenario: Scenario, seed: int) -> tuple[RunRecording, Result]:
    """Simulate a scenario, and record its events for playback in the browser.

    Return the recording and the result. Recording does not affect the course of the simulation.
    """
    recording = RunRecording()
    lasts_s = planned_duration_of(scenario)
    tick_s = max(TICK_S, (lasts_s + scenario.recovery) * scenario.nodes / ANSWERS_MAX)

    async def watch(world: World, testbed: Testbed) -> None:
        observer = _SimulationPoller(world, recording.journal, Sampling(step_s_for(scenario)))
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
        self._polled_at: dict[str, float] = {}
        self._walks = PacketPathRecorder(journal, lambda: self._names)

    def poll_nodes(self, *, is_last: bool = False) -> None:
        world, now = self._world, self._world.clock.now()
        self._recorder.advance_time(now)
        for node, (_, capture) in self._captures.items():
            capture.refresh_filter()
            while capture.has_unread_frames:
                self._walks.add_captured_frames(node, capture.take_frames(), 0.0, now)
        self._walks.watched = networks_to_capture(self._journal)
        self._walks.record_completed_paths(math.inf if is_last else now)
        for node, host in world.hosts.items():
            if (agent := host.agent) is None or not agent.answers or world.is_frozen(node):
                self._recorder.record_unresponsive_node(node, "frozen" if world.is_frozen(node) else "dead")
                continue
            overview = agent.overview.read(self._recorder.counting_request(math.inf))
            ended = agent.faults.list_ended_faults(self._polled_at.get(node, math.inf), now)
            self._polled_at[node] = now
            self._recorder.record_polled_state(node, overview, ended + agent.faults.list_active_faults(now))
            if node not in self._captures or self._captures[node][0] is not agent:
                self._names[agent.config.underlay_address] = node
                self._captures[node] = (
                    agent,
                    Capture(agent.captures, CaptureFilter(with_decisions=True), None),
                )


class SimulationPageSource:
    """Supplies the live page with the recorded events of a finished simulation (a PageDataSource).

    The user can also see what would have happened without a fault. For example, the page's command "3@12"
    reruns the simulation with the fault of step 3 removed from second 12 onward. The command "original"
    restores the unchanged run.
    """

    def __init__(self, scenario: Scenario, seed: int, again: str) -> None:
        self.watched: Collection[str] = ()
        self.times_calls, self.trace_session = False, ""
        self._scenario, self._seed, self._again = scenario, seed, again
        self._thread = ThreadPoolExecutor(1)  # a simulation needs an event loop of its own
        self._forks: list[str] = []
        self.journal, self.about = self._thread.submit(self._replay_without_faults, []).result()

    def _replay_without_faults(self, forks: list[str]) -> tuple[ClusterEventJournal, dict[str, Any]]:
        scenario = remove_faults_after_times(self._scenario, forks)
        recording, result = record_simulation(scenario, self._seed)
        again = " --without ".join([self._again, *forks])
        return recording.journal, run_page_data(scenario, result, again, recording.origin)

    async def keep_journal_updated(self) -> None:
        await asyncio.Event().wait()

    async def run_command(self, command: str) -> str:
        forks = [] if command == "original" else [*self._forks, command]
        played = await asyncio.wrap_future(self._thread.submit(self._replay_without_faults, forks))
        old, self._forks, (self.journal, self.about) = self.journal, forks, played
        self.journal.listeners = old.listeners
        old.clear()
        return "This is the fork. Press Play to see how it goes on." if forks else "This is the original run."

    def node_config(self, node: str) -> NodeConfig:
        raise ClusterError("a run that is over has no terminals")
