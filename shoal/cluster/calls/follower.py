"""Fills a log of calls from the nodes of a live cluster (node/edge/telemetry/call_reports.py)."""

import asyncio
import time
from collections.abc import Iterable, Mapping
from contextlib import ExitStack
from functools import partial
from typing import Protocol

import msgspec

from shoal.cluster.calls.call_log import CallLog
from shoal.cluster.hosts.output import listen_for_call_reports
from shoal.cluster.record import ClusterError
from shoal.node.chaos.calls.reports import Report
from shoal.node.config import NodeConfig
from shoal.node.edge.grpc.client import NodeClient
from shoal.node.errors import NodeError
from shoal.node.interfaces import NodeUnreachable
from shoal.system.decoding import prepared

_decode = msgspec.json.Decoder(prepared(list[Report])).decode


class _Configured(Protocol):
    @property
    def config(self) -> NodeConfig: ...


class FollowedHosts(Protocol):
    """The hosts whose calls are followed, such as those of a live testbed."""

    @property
    def hosts(self) -> Mapping[str, _Configured]:
        """The host of each node."""

    def seconds_since_scenario_start(self, monotonic: float) -> float:
        """Convert time.monotonic() to the time of the log."""

    def reachable_node_clients(self) -> Iterable[tuple[str, NodeClient]]:
        """Return the name and gRPC client of each node that is neither killed nor frozen."""


class _NodeReports(asyncio.Protocol):
    """Reads the reports of one node, from one of its starts to its end."""

    def __init__(self, testbed: FollowedHosts, log: CallLog | None, opened: ExitStack) -> None:
        self._testbed, self._log, self._opened = testbed, log, opened
        self._partial_line = b""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._opened.callback(self._disconnect, transport)

    def _disconnect(self, transport: asyncio.BaseTransport) -> None:
        self._log = None
        transport.close()

    def data_received(self, data: bytes) -> None:
        if self._log is not None:
            *lines, self._partial_line = (self._partial_line + data).split(b"\n")
            for line in lines:
                for report in _decode(line):
                    self._log.record(self, report, self._testbed.seconds_since_scenario_start(report.at))

    def connection_lost(self, exc: Exception | None) -> None:
        if self._log is not None:
            now = self._testbed.seconds_since_scenario_start(time.monotonic())
            self._log.record_end_of_node(self, now, is_loss=exc is not None)


class CallFollower:
    """Logs the calls of all containers of a cluster on this machine, also after a node's restart.

    With ``with_machine``, the log also gets the calls of this machine's clients, as they see them.
    """

    def __init__(self, testbed: FollowedHosts, log: CallLog, *, with_machine: bool = False) -> None:
        self._testbed, self._log, self._with_machine = testbed, log, with_machine
        self._opened = ExitStack()

    async def start(self) -> None:
        """Return once all running nodes follow calls. Raises ClusterError."""
        accept = partial(_NodeReports, self._testbed, self._log, self._opened)
        try:
            for host in self._testbed.hosts.values():
                listening = listen_for_call_reports(
                    host.config.directory, self._opened, with_machine=self._with_machine
                )
                server = await asyncio.get_running_loop().create_unix_server(accept, sock=listening)
                self._opened.callback(server.close)
            for _, client in list(self._testbed.reachable_node_clients()):
                await client.follow_calls()
        except (OSError, NodeError, NodeUnreachable) as error:
            await self.close()
            raise ClusterError(f"the calls of containers cannot be followed: {error}") from None

    async def close(self) -> None:
        """Stop following. The log stays as it is."""
        self._opened.close()
