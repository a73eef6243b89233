"""Records the durations of calls for the plots, from the log of calls.

Following calls takes all containers off the fast path, so it happens only while a page asks for it.
"""

import asyncio
import math
import random
import re
import time
from collections.abc import Iterator, Mapping
from contextlib import AsyncExitStack
from typing import NamedTuple

from shoal.cluster.calls.call_log import CallLog
from shoal.cluster.calls.entries import Call, Connection, is_troubled
from shoal.cluster.calls.follower import CallFollower
from shoal.cluster.connections import connect_node
from shoal.cluster.record import Cluster, ClusterError, NodeEntry
from shoal.node.edge.grpc.client import NodeClient
from shoal.node.model.address import format_ip
from shoal.node.model.call_protocols import CallProtocol
from shoal.web.journal import ClusterEventJournal
from shoal.web.load_samples import subject_key

RECORD_S = 1.0
REPORTED_S = 0.2
"""By this time, the reports about a call's beginning have arrived."""
CONNECT_S, REPLY_S = 3.0, 10.0
"""A connection that is not accepted, or a call that has not ended, counts as failed after this time."""
GROUPS_MAX, POINTS_MAX = 50, 100
"""A record keeps the busiest groups of calls, and a random sample of their durations. Counts are exact."""
ANSWER_S = 10.0
_TASK = re.compile(r"([^.]+)\.\w+\.[a-z0-9]{25}")


class _Point(NamedTuple):
    """A call as page/latency.js draws it."""

    began: float
    duration_s: float | None
    mark: str
    who: str
    what: str
    said: str


class _EveryContainer(dict[str, str]):
    """Gives CallLog the service of any container, also of one that has just started."""

    def __contains__(self, name: object) -> bool:
        return True

    def __missing__(self, name: str) -> str:
        task = _TASK.fullmatch(name)
        return task[1] if task else name


class _FollowedCluster(NamedTuple):
    """The FollowedHosts of a running cluster. Its times are those of the journal."""

    hosts: Mapping[str, NodeEntry]
    clients: dict[str, NodeClient]
    wall_s: float

    def seconds_since_scenario_start(self, monotonic: float) -> float:
        return self.wall_s + monotonic

    def reachable_node_clients(self) -> Iterator[tuple[str, NodeClient]]:
        return iter(self.clients.items())


async def record_call_durations(cluster: Cluster, journal: ClusterEventJournal, wall_s: float) -> None:
    """Follow the calls of a cluster until cancelled. ``wall_s`` is the journal's time less the monotonic."""
    log = CallLog(_EveryContainer(), outside="")
    async with AsyncExitStack() as opened:
        opened.callback(journal.record_state, "timing", "all", None)
        clients = {
            entry.config.name: await opened.enter_async_context(connect_node(entry.config, ANSWER_S))
            for entry in cluster.nodes
            if entry.is_alive and not entry.is_paused
        }
        hosts = {entry.config.name: entry for entry in cluster.nodes}
        follower = CallFollower(_FollowedCluster(hosts, clients, wall_s), log)
        opened.push_async_callback(follower.close)
        try:
            await follower.start()
        except ClusterError as error:
            journal.record_state("timing", "all", {"error": str(error)})
            await asyncio.Event().wait()
        journal.record_state("timing", "all", {"error": ""})
        recorder = DurationRecorder(log, journal, wall_s + time.monotonic())
        while True:
            await asyncio.sleep(RECORD_S)
            recorder.record_ended_calls(wall_s + time.monotonic())


class DurationRecorder:
    """Records each call of a log once, under the link, the port and the pair to which it belongs."""

    def __init__(self, log: CallLog, journal: ClusterEventJournal, since: float) -> None:
        self._log, self._journal, self._read_until = log, journal, since
        self._calls: list[Call] = []
        self._attempts: list[Connection] = []
        """Like ``_calls``, those whose outcome is still open."""
        self._callees: dict[tuple[bytes, int], tuple[str, str]] = {}
        """The service and the container that have last answered at an address and port."""
        self._random = random.Random(0)

    def record_ended_calls(self, now: float) -> None:
        """Record the calls that have ended or timed out since the last time."""
        ended: dict[Connection, list[_Point]] = {}
        for connection, point in self._take_ended(now):
            ended.setdefault(connection, []).append(point)
        groups: dict[tuple[str, ...], list[_Point]] = {}
        sites = self._sites_by_container()
        for connection, points in ended.items():
            if subjects := tuple(self._subjects_of(connection, sites)):
                groups.setdefault(subjects, []).extend(points)
        busiest = sorted(groups.items(), key=lambda group: -len(group[1]))[:GROUPS_MAX]
        room = POINTS_MAX // max(1, len(busiest))
        for subjects, points in busiest:
            for mark in ("ok", "failed"):  # apart, so that the sample cannot miss rare failures
                if some := [point for point in points if point.mark == mark]:
                    drawn = self._random.sample(some, min(len(some), room))
                    value = {"subjects": subjects, "count": len(some), "points": drawn}
                    self._journal.record_event("calls", value)

    def _take_ended(self, now: float) -> Iterator[tuple[Connection, _Point]]:
        since, until = math.nextafter(self._read_until, math.inf), now - REPORTED_S
        self._read_until, connections = until, self._log.connections()
        self._callees = {
            (known.address, known.port): (known.callee, known.callee_container)
            for known in connections
            if known.callee
        }
        calls = [*self._calls, *self._log.calls_between(since, until)]
        attempts = [*self._attempts, *(new for new in connections if since <= new.opened <= until)]
        self._calls, self._attempts = [], []
        for call in calls:
            if call.is_push or call.is_blocking:
                continue  # its duration says nothing about the network or the callee
            if call.outcome == "pending" and now < call.began + REPLY_S:
                self._calls.append(call)
            elif call.kind or call.answered is not None:  # unread data may need no reply
                yield call.connection, _point_of(call)
        for attempt in attempts:
            if attempt.is_accepted or attempt.protocol is CallProtocol.UDP:
                continue
            if attempt.closed is None and now < attempt.opened + CONNECT_S:
                self._attempts.append(attempt)
            else:
                began, what = round(attempt.opened, 4), f"connect to port {attempt.port}"
                yield attempt, _Point(began, None, "failed", _caller_of(attempt), what, "no connection")

    def _sites_by_container(self) -> dict[str, str]:
        """Return the site of each container. A call from outside has none: it is timed at the callee."""
        if (topology := self._journal.get("sites", "all")) is None:
            return {}
        return {
            container.name: topology.site_of(node)
            for node, host in self._journal.latest_values_by_key("host").items()
            for container in host["containers"]
        }

    def _subjects_of(self, connection: Connection, sites: Mapping[str, str]) -> Iterator[str]:
        callee, container = connection.callee, connection.callee_container
        if not callee:
            callee, container = self._callees.get((connection.address, connection.port), ("", ""))
        if callee and connection.caller:
            yield subject_key("pair", connection.caller, callee)
        near, far = sites.get(connection.caller_container), sites.get(container)
        if near and far and near != far:
            yield subject_key("link", near, far)
        hosts, address = self._journal.latest_values_by_key("host").values(), format_ip(connection.address)
        if not connection.caller:
            ports = (port for host in hosts for port in host["ports"])
            numbers = {
                port.number for port in ports if (port.owner, port.target) == (callee, connection.port)
            }
            yield from (subject_key("port", str(number)) for number in sorted(numbers))
        elif any(address == host["address"] for host in hosts):
            yield subject_key("port", str(connection.port))


def _caller_of(connection: Connection) -> str:
    return connection.caller or "a client outside"


def _point_of(call: Call) -> _Point:
    duration_s = None if call.ended is None else round(call.ended - call.began, 6)
    mark, said = ("failed", call.status or call.outcome) if is_troubled(call) else ("ok", call.status)
    return _Point(
        round(call.began, 4), duration_s, mark, _caller_of(call.connection), call.kind or "data", said
    )
