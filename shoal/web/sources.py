"""Defines where the live page gets its events, and supplies those of a running cluster."""

import asyncio
from collections.abc import Collection
from typing import Any, Protocol

from shoal.node.config import NodeConfig
from shoal.node.tasks import start_task
from shoal.scenario.results.traffic_figures import REAL_TIME, VIRTUAL_TIME
from shoal.system.advice.suggestions import suggested_command
from shoal.web.actions import PageCommandRunner
from shoal.web.collector import ClusterPoller
from shoal.web.journal import KEPT_S, ClusterEventJournal
from shoal.web.traces import PageTracer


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
    trace_session: str
    """What the marks of the commands in a terminal begin with, so that the page draws their effects."""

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
        self._actions, self._tracer = PageCommandRunner(cluster), PageTracer(self.journal)
        self.trace_session = self._tracer.session
        self.about: dict[str, Any] = {
            "title": f"Cluster {name}",
            "origin": 0.0 if cluster.is_simulated else None,
            "timing": VIRTUAL_TIME if cluster.is_simulated else REAL_TIME,
            "command": suggested_command("{}", name),
            "is_remote": cluster.is_remote,
        }

    async def keep_journal_updated(self) -> None:
        tracing = start_task(self._tracer.run(self._collector.cluster), "traces of the page")
        try:
            await self._collector.run()
        finally:
            tracing.cancel()
            await asyncio.wait([tracing])

    async def run_command(self, command: str) -> str:
        return await self._actions.run(command, self._tracer.new_mark(f"shoal {command}"))

    def node_config(self, node: str) -> NodeConfig:
        return self._collector.cluster.node_by_name(node).config
