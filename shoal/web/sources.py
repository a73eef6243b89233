"""The two data sources that the live page can show: a running cluster, or a finished simulation."""

import asyncio
from collections.abc import Collection
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Protocol

from shoal.cluster.record import ClusterError
from shoal.node.config import NodeConfig
from shoal.system.advice.suggestions import suggested_command
from shoal.web.actions import PageCommandRunner
from shoal.web.collector import ClusterPoller
from shoal.web.journal import KEPT_S, ClusterEventJournal
lazy from shoal.play.faults.fork import remove_faults_after_times
lazy from shoal.report.run_page import run_page_data
lazy from shoal.scenario.schema.model import Scenario
lazy from shoal.web.runs import record_simulation


class PageDataSource(Protocol):
    """Supplies the events that the live page shows, and executes the commands of the page's buttons.

    Its methods raise ClusterError and NodeError.
    """

    journal: ClusterEventJournal
    about: dict[str, Any]
    watched: Collection[str]
    """The networks whose packets at least one page is watching."""
    times_calls: bool
    """Whether at least one page asks for the durations of calls."""

    async def keep_journal_updated(self) -> None:
        """Keep recording new events for the live page, until cancelled."""

    async def run_command(self, command: str) -> str:
        """Run the command of a button that the user clicked on the live page; return the message to show."""

    def node_config(self, node: str) -> NodeConfig:
        """Return the configuration of the named node, so that the live page can open a terminal on it."""


class ClusterPageSource:
    """Supplies the live page with the events of a running cluster, whether live or simulated."""

    def __init__(self, name: str) -> None:
        self.journal = ClusterEventJournal(KEPT_S)
        self.watched: Collection[str] = ()
        self.times_calls = False
        self._collector = ClusterPoller(name, self.journal, lambda: self.watched)
        self._collector.times_calls = lambda: self.times_calls
        cluster = self._collector.cluster
        self._actions = PageCommandRunner(cluster)
        self.about: dict[str, Any] = {
            "title": f"Cluster {name}",
            "origin": 0.0 if cluster.is_simulated else None,
            "command": suggested_command("{}", name),
            "is_remote": cluster.is_remote,
        }

    async def keep_journal_updated(self) -> None:
        await self._collector.run()

    async def run_command(self, command: str) -> str:
        return await self._actions.run(command)

    def node_config(self, node: str) -> NodeConfig:
        return self._collector.cluster.node_by_name(node).config


class SimulationPageSource:
    """Supplies the live page with the recorded events of a finished simulation.

    The user can also see what would have happened without a fault. For example, the page's command "3@12"
    reruns the simulation with the fault of step 3 removed from second 12 onward. The command "original"
    restores the unchanged run.
    """

    def __init__(self, scenario: Scenario, seed: int, again: str) -> None:
        self.watched: Collection[str] = ()
        self.times_calls = False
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
