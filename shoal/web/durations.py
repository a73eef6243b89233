"""Records the durations of calls for the plots, as their clients have seen them.

Following calls takes all containers off the fast path, so it happens only while a page asks for it.
"""

import asyncio
import random
import re
import time
from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import AsyncExitStack
from typing import NamedTuple

from shoal.cluster.calls.call_log import CallLog
from shoal.cluster.calls.client_view import ClientOutcome, view_of_call, view_of_connect
from shoal.cluster.calls.entries import Call, Connection
from shoal.cluster.calls.follower import CallFollower
from shoal.cluster.connections import connect_node
from shoal.cluster.record import Cluster, ClusterError, NodeEntry
from shoal.node.edge.grpc.client import NodeClient
from shoal.node.model.call_protocols import CallProtocol
from shoal.web.call_subjects import CallSubjects
from shoal.web.journal import ClusterEventJournal
from shoal.web.load_samples import subject_key

RECORD_S = 1.0
GROUPS_MAX, POINTS_MAX = 50, 100
"""A record keeps the busiest groups of calls, and a random sample of their durations. Counts are exact."""
OPEN_MAX = 100_000
"""So many calls and connections can wait for their outcome. Beyond that, the oldest are given up."""
LONG_WAIT_S = 3.0
NOTED_MAX = 500
"""So many subjects can have notes."""
ANSWER_S = 10.0
_TASK = re.compile(r"([^.]+)\.\w+\.[a-z0-9]{25}")

ALL = "all"
"""The key of the notes that concern every subject."""
MISSED = "Shoal has missed some calls, so they are not counted."
CROWDED_OUT = f"Some calls are not counted, because only the {GROUPS_MAX} busiest pairs and ports are."
LOST_TRACK = "Shoal has lost track of a connection, so some of its calls are not counted."
CLOSED = "This port was closed for a while. Your machine then refuses calls itself, so they are not counted."
NO_END = "A container gives up a connect without a packet, so such a failure lasts until Shoal is sure of it."
ONLY_AT_SERVER = "Calls to this port have been seen only at the server, so they are not timed."
BY_PROTOCOL = {
    CallProtocol.TLS: "TLS hides where calls begin and end, so only its failed connects are counted.",
    CallProtocol.UDP: "Calls over UDP are not timed.",
    CallProtocol.UNKNOWN: (
        "Shoal cannot read some of these calls. It times them up to the first bytes of an answer, "
        "and does not count data that gets none."
    ),
}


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
    recorder = DurationRecorder(journal)
    async with AsyncExitStack() as opened:
        opened.callback(journal.record_state, "timing", "all", None)
        clients = {
            entry.config.name: await opened.enter_async_context(connect_node(entry.config, ANSWER_S))
            for entry in cluster.nodes
            if entry.is_alive and not entry.is_paused
        }
        hosts = {entry.config.name: entry for entry in cluster.nodes}
        follower = CallFollower(_FollowedCluster(hosts, clients, wall_s), recorder.log, with_machine=True)
        opened.push_async_callback(follower.close)
        try:
            await follower.start()
        except ClusterError as error:
            journal.record_state("timing", "all", {"error": str(error)})
            await asyncio.Event().wait()
        journal.record_state("timing", "all", {"error": ""})
        opened.callback(lambda: recorder.record_ended_calls(wall_s + time.monotonic()))
        while True:
            await asyncio.sleep(RECORD_S)
            recorder.record_ended_calls(wall_s + time.monotonic())


class DurationRecorder:
    """Records each call of its ``log`` once, under the link, the port and the pair to which it belongs.

    What it cannot time, it says in the notes of these subjects.
    """

    def __init__(self, journal: ClusterEventJournal) -> None:
        self.log, self._journal = CallLog(_EveryContainer(), outside=""), journal
        self._open: list[Call | Connection] = []
        """Those whose outcome is not recorded yet."""
        self._notes: dict[str, dict[str, None]] = {}
        self._called_ports: dict[str, set[bytes]] = {}
        """The ports that have been timed, each with the hosts at which this machine has called it."""
        self._served_ports: set[str] = set()
        """The ports whose servers have had connections from outside."""
        self._random = random.Random(0)
        self.log.on_entry = self._open.append

    def record_ended_calls(self, now: float) -> None:
        """Record the calls whose clients have got their answers or have given up since the last time."""
        subjects, entries = CallSubjects(self._journal), self._open[-OPEN_MAX:]
        if len(self._open) > OPEN_MAX or self.log.has_missed_reports:
            self._note((ALL,), MISSED)
        self._open.clear()
        groups: dict[tuple[str, ...], list[_Point]] = {}
        waiting: Counter[str] = Counter()
        for entry in entries:
            connection = entry.connection if isinstance(entry, Call) else entry
            keys = subjects.of(connection)
            self._note_connection(connection, keys, has_call=isinstance(entry, Call))
            if not (connection.caller or connection.is_from_machine):
                continue  # it is seen at the server, and timed at its client if that can be
            view = view_of_call(entry, now) if isinstance(entry, Call) else view_of_connect(entry, now)
            if view == "waiting":
                self._open.append(entry)
                if isinstance(entry, Call) and entry.kind and now > entry.began + LONG_WAIT_S:
                    waiting.update(keys if entry.ended is None else ())
            elif isinstance(view, ClientOutcome) and keys:
                groups.setdefault(keys, []).append(_point_of(view, connection))
                if view.ended is None:
                    self._note(keys, NO_END)
        self._record_groups(groups)
        self._note_closed_ports(subjects)
        self._record_notes(waiting)

    def _record_groups(self, groups: Mapping[tuple[str, ...], list[_Point]]) -> None:
        by_size = sorted(groups.items(), key=lambda group: -len(group[1]))
        for keys, _ in by_size[GROUPS_MAX:]:
            self._note(keys, CROWDED_OUT)
        busiest = by_size[:GROUPS_MAX]
        room = POINTS_MAX // max(1, len(busiest))
        for keys, points in busiest:
            for mark in ("ok", "failed"):  # apart, so that the sample cannot miss rare failures
                if some := [point for point in points if point.mark == mark]:
                    drawn = self._random.sample(some, min(len(some), room))
                    value = {"subjects": keys, "count": len(some), "points": drawn}
                    self._journal.record_event("calls", value)

    def _note(self, keys: tuple[str, ...], sentence: str) -> None:
        for key in keys:
            if key in self._notes or key == ALL or len(self._notes) < NOTED_MAX:
                self._notes.setdefault(key, {})[sentence] = None

    def _note_connection(self, connection: Connection, keys: tuple[str, ...], *, has_call: bool) -> None:
        ports = [key for key in keys if key.startswith("port ")]
        if connection.protocol is CallProtocol.UDP:
            self._note(keys, BY_PROTOCOL[CallProtocol.UDP])
        elif not (connection.caller or connection.is_from_machine):
            self._served_ports.update(ports)
        else:
            for port in ports:
                hosts = self._called_ports.setdefault(port, set())
                hosts.update([connection.address] if connection.is_from_machine else [])
            if has_call and connection.protocol in BY_PROTOCOL:
                self._note(keys, BY_PROTOCOL[connection.protocol])
            if connection.has_lost_track:
                self._note(keys, LOST_TRACK)

    def _note_closed_ports(self, subjects: CallSubjects) -> None:
        closed = {subject_key("port", str(number)) for number in self.log.closed_ports}
        for port, hosts in self._called_ports.items():
            is_closed = port in closed or any(map(subjects.is_host_dead, hosts))
            self._journal.record_state("closed", port, port if is_closed else None)
            if is_closed:
                self._note((port,), CLOSED)

    def _record_notes(self, waiting: Mapping[str, int]) -> None:
        notes = {key: list(sentences) for key, sentences in self._notes.items()}
        for port in self._served_ports - self._called_ports.keys():
            notes.setdefault(port, []).append(ONLY_AT_SERVER)
        for key, count in waiting.items():
            calls = "1 call has" if count == 1 else f"{count:,} calls have"
            notes.setdefault(key, []).append(
                f"{calls} waited for over {LONG_WAIT_S:g} s. A call counts once its client has an answer "
                "or gives up."
            )
        for key in {*self._journal.latest_values_by_key("untimed"), *notes}:
            self._journal.record_state("untimed", key, notes.get(key))


def _point_of(outcome: ClientOutcome, connection: Connection) -> _Point:
    duration_s = None if outcome.ended is None else round(outcome.ended - outcome.began, 6)
    mark, who = "failed" if outcome.is_failure else "ok", connection.caller or "your machine"
    return _Point(round(outcome.began, 4), duration_s, mark, who, outcome.what, outcome.said)
