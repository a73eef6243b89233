"""Fills a log of calls from the nodes of a live cluster (node/edge/telemetry/call_reports.py)."""

from __future__ import annotations

import asyncio
import os
import secrets
import time
from collections.abc import Mapping
from contextlib import ExitStack
from functools import partial
from typing import Protocol

import msgspec

from shoal.cluster.record import ClusterError
from shoal.cluster.testbed.packet_observers import NodeClientProvider
from shoal.node.chaos.calls.reports import Report
from shoal.node.config import NodeConfig
from shoal.node.edge.telemetry.call_reports import FOLLOWERS, short_socket_path
from shoal.node.errors import NodeError
from shoal.node.interfaces import NodeUnreachable
from shoal.scenario.worlds.call_log import CallLog

_decode = msgspec.json.Decoder(list[Report]).decode


class FollowedTestbed(NodeClientProvider, Protocol):
    """The part of a live testbed that a CallFollower needs."""

    @property
    def configs(self) -> Mapping[str, NodeConfig]:
        """The settings of each node."""


class _NodeReports(asyncio.Protocol):
    """Reads the reports of one node, from one of its starts to its end."""

    def __init__(self, testbed: FollowedTestbed, log: CallLog | None, opened: ExitStack) -> None:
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
    """Makes all nodes follow the connections of their containers, also after a restart.

    Without a log, that only serves faults of calls, which can then read connections from their start.
    """

    def __init__(self, testbed: FollowedTestbed, log: CallLog | None) -> None:
        self._testbed, self._log = testbed, log
        self._opened = ExitStack()

    async def start(self) -> None:
        """Return once all running nodes follow calls. Raises ClusterError."""
        accept = partial(_NodeReports, self._testbed, self._log, self._opened)
        try:
            for config in self._testbed.configs.values():
                path = config.directory / FOLLOWERS / f"{os.getpid()}-{secrets.token_hex(4)}.new"
                path.parent.mkdir(mode=0o700, exist_ok=True)
                # From Python 3.13 on, a server looks its address up again when it closes.
                address = self._opened.enter_context(short_socket_path(path))
                server = await asyncio.get_running_loop().create_unix_server(accept, address)
                self._opened.callback(server.close)
                # Only now, because a node deletes a socket at which nobody listens.
                self._opened.callback(path.rename(path.with_suffix(".sock")).unlink, missing_ok=True)
            for _, client in list(self._testbed.reachable_node_clients()):
                await client.follow_calls()
        except (OSError, NodeError, NodeUnreachable) as error:
            await self.close()
            raise ClusterError(f"the calls of containers cannot be followed: {error}") from None

    async def close(self) -> None:
        """Stop following. The log stays as it is."""
        self._opened.close()
