"""Builds the log of calls from the reports of the nodes (node/chaos/calls/reports.py)."""

import math
from bisect import bisect_left, bisect_right, insort
from collections.abc import Callable, Hashable, Mapping, Sequence
from dataclasses import dataclass, field
from operator import attrgetter

from shoal.cluster.calls.entries import Call, CallOutcome, Connection
from shoal.node.calls import events
from shoal.node.chaos.calls import reports

CALLS_MAX = 200_000
CONNECTIONS_MAX = 50_000
"""Beyond these numbers, the oldest tenth is evicted: of the connections, closed ones first."""
UNFINISHED_MAX = 16_384
"""The most calls of one connection that can still be updated."""
HALF_CLOSE_S = 0.05
"""A caller has not given up if its FIN is this close to its request, or to the reply."""
PROMPT_S = 0.1
"""A caller has connected for a call if it sends it so soon after it could. A pool connects in advance."""

_began = attrgetter("began")


@dataclass(slots=True)
class _Followed:
    """A connection about which further reports can come."""

    connection: Connection
    calls: dict[int, Call] = field(default_factory=dict)
    """The calls whose reply has not ended."""
    latest: tuple[int, Call] | None = None
    """The latest call and its number. Its request may end after its reply."""
    is_callee_done: bool = False
    is_connecting: bool = True
    """Whether the caller has done nothing yet but connect and log in, without a pause."""

    def begin(self, number: int, call: Call) -> None:
        connection = self.connection
        self.is_connecting &= call.began <= connection.ready + PROMPT_S
        if self.is_connecting:
            call.connecting_s = call.began - connection.opened
            if self.latest is not None:
                self.latest[1].prepares_next = True
        self.is_connecting &= call.is_setup and call.kind.upper() != "PING"
        self.calls[number], self.latest, connection.has_calls = call, (number, call), True

    def forget(self, at: float, *, is_by_caller: bool) -> None:
        self.close(at, is_by_caller=is_by_caller)
        self.connection.is_forgotten = True

    def close(self, at: float, *, is_by_caller: bool) -> None:
        if self.connection.closed is None:
            self.connection.closed, self.connection.is_closed_by_callee = at, not is_by_caller
        self.is_callee_done |= not is_by_caller
        for call in self.calls.values():
            _give_up(call, at, is_by_caller=is_by_caller)


class CallLog:
    """Holds the connections and calls of the containers that ``services`` maps to their services.

    ``outside`` is the name for all callers outside the cluster.
    """

    def __init__(self, services: Mapping[str, str], outside: str) -> None:
        self._services, self._outside = services, outside
        self._calls: list[Call] = []
        self._connections: list[Connection] = []
        self._followed: dict[tuple[Hashable, int], _Followed] = {}
        self._holders: dict[bytes, str] = {}
        """The container that has last had each address."""
        self._lost_until = -math.inf
        self.on_entry: Callable[[Call | Connection], None] = lambda entry: None
        """Called once with each new call and connection."""
        self.closed_ports: set[int] = set()
        """The ports of this machine that have been closed, and have taken no connection since."""
        self.has_missed_reports = False

    def calls_between(self, since: float, until: float = math.inf) -> list[Call]:
        """Return the calls that began in a period, including its ends, oldest first."""
        calls = self._calls
        return calls[bisect_left(calls, since, key=_began) : bisect_right(calls, until, key=_began)]

    def connections(self) -> list[Connection]:
        """Return all connections, open or not."""
        return list(self._connections)

    def is_complete_since(self, at: float) -> bool:
        """Return whether nothing from this time on was lost or evicted."""
        return self._lost_until == -math.inf or at > self._lost_until

    def reset_time_origin(self, now: float) -> None:
        """Shift all times, so that ``now`` becomes 0."""

        def shifted(at: float | None) -> float | None:
            return None if at is None else at - now

        self._lost_until -= now
        for call in self._calls:
            call.began -= now
            call.ended, call.answered = shifted(call.ended), shifted(call.answered)
        for connection in self._connections:
            connection.opened -= now
            connection.last_packet -= now
            connection.ready -= now
            connection.unread_since = shifted(connection.unread_since)
            connection.used, connection.closed = shifted(connection.used), shifted(connection.closed)

    def record(self, node: Hashable, report: reports.Report, at: float) -> None:
        """Apply a report from the time ``at``. ``node`` identifies its node, and differs after a restart."""
        key = node, report.connection
        if isinstance(report, reports.Opened):
            self._open(key, report, at)
            return
        if isinstance(report, reports.MachineOpened):
            address, port = report.called
            connection = Connection(caller=self._outside, callee="", address=address, port=port)
            connection.is_from_machine = True
            self.closed_ports.discard(port)
            self._add_connection(key, connection, at)
        elif isinstance(report, reports.PortClosed):
            self.closed_ports.add(report.port)
        elif isinstance(report, reports.Missed) and not report.connection:
            self._lost_until = max(self._lost_until, at)
            self._lose_track_of(node)
        elif (followed := self._followed.get(key)) is not None:
            self._update(key, followed, report, at)

    def _lose_track_of(self, node: Hashable) -> None:
        self.has_missed_reports = True
        for (reporter, _), followed in self._followed.items():
            followed.connection.has_lost_track |= reporter == node

    def _update(
        self, key: tuple[Hashable, int], followed: _Followed, report: reports.Report, at: float
    ) -> None:
        connection = followed.connection
        match report:
            case reports.Read():
                connection.used = connection.last_packet = at
                self._apply_event(followed, report.event, at)
            case reports.Carried():
                connection.last_packet, connection.used = at, at if report.has_data else connection.used
                if report.has_data and report.is_reply:
                    connection.ready = at
            case reports.Identified():
                if report.is_accepted and not (connection.is_accepted or connection.is_from_machine):
                    connection.ready = at  # this machine accepts its clients at once
                connection.protocol, connection.is_accepted = report.protocol, report.is_accepted
                if callee := self._known_name(report.callees):
                    connection.callee, connection.callee_container = self._services[callee], callee
            case reports.Hit() if report.call in followed.calls:
                followed.calls[report.call].fault = report.fault
            case reports.Withheld() if report.reply.number in followed.calls:
                followed.calls[report.reply.number].reply = report.reply
            case reports.Closed():
                followed.close(at, is_by_caller=report.is_by_caller)
            case reports.Unread() if connection.unread_since is None:
                connection.unread_since = at
            case reports.Forgotten():
                self._followed.pop(key).forget(at, is_by_caller=True)
            case reports.Missed():
                self._lost_until, connection.has_lost_track = max(self._lost_until, at), True
                self._followed.pop(key).forget(at, is_by_caller=True)

    def record_end_of_node(self, node: Hashable, at: float, *, is_loss: bool = False) -> None:
        """Close the connections of a node that has ended; with ``is_loss``, only its reports have."""
        if is_loss:
            self._lost_until = math.inf
            self._lose_track_of(node)
        for key in [key for key in self._followed if key[0] == node]:
            followed = self._followed.pop(key)
            followed.forget(at, is_by_caller=bool(followed.connection.caller_container))

    def _known_name(self, names: Sequence[str]) -> str:
        return next((name for name in names if name in self._services), "")

    def _open(self, key: tuple[Hashable, int], report: reports.Opened, at: float) -> None:
        caller, callee = self._known_name(report.callers), self._known_name(report.callees)
        is_old_address = report.callee_end[0] in self._holders  # the caller may mean its former holder
        if (report.callers and not caller) or (report.callees and not (callee or is_old_address)):
            return
        for name, (address, _) in ((caller, report.caller_end), (callee, report.callee_end)):
            if name and len(self._holders) < CONNECTIONS_MAX:
                self._holders[address] = name
        callee = callee or self._holders.get(report.callee_end[0], "")
        connection = Connection(
            caller=self._services[caller] if caller else self._outside,
            callee=self._services.get(callee, ""),
            caller_container=caller,
            callee_container=callee,
            address=report.callee_end[0],
            port=report.callee_end[1],
            caller_port=report.caller_end[1],
        )
        self._add_connection(key, connection, at)

    def _add_connection(self, key: tuple[Hashable, int], connection: Connection, at: float) -> None:
        connection.opened = connection.last_packet = connection.ready = at
        self._followed[key] = _Followed(connection)
        self._connections.append(connection)
        self.on_entry(connection)
        if len(self._connections) > CONNECTIONS_MAX:
            self._evict_connections(at)

    def _evict_connections(self, now: float) -> None:
        by_age = sorted(
            self._connections, key=lambda connection: (connection.closed is None, connection.last_packet)
        )
        evicted = set(by_age[: CONNECTIONS_MAX // 10])
        ends = (now if connection.closed is None else connection.closed for connection in evicted)
        self._lost_until = max(self._lost_until, *ends)
        for connection in evicted:
            connection.has_lost_track |= not connection.is_forgotten
        self._connections = [connection for connection in self._connections if connection not in evicted]
        self._followed = {
            key: followed for key, followed in self._followed.items() if followed.connection not in evicted
        }

    def add_call(self, call: Call) -> None:
        """Add a call at the place of its beginning."""
        insort(self._calls, call, key=_began)
        self.on_entry(call)
        if len(self._calls) > CALLS_MAX:
            self._lost_until = max(self._lost_until, self._calls[CALLS_MAX // 10 - 1].began)
            del self._calls[: CALLS_MAX // 10]

    def _apply_event(self, followed: _Followed, event: events.CallEvent, at: float) -> None:
        calls = followed.calls
        if isinstance(event, events.ReplyEnded | events.Pushed):
            followed.connection.ready = at
        if isinstance(event, events.RequestBegan):
            call = Call(connection=followed.connection, kind=event.kind, began=at)
            call.is_write, call.is_blocking, call.is_setup = event.is_write, event.is_blocking, event.is_setup
            call.is_effect_unknown, call.repeat = event.is_effect_unknown, event.repeat
            call.key_digest, call.lifetime_s = event.key_digest, event.lifetime_s
            followed.begin(event.number, call)
            self.add_call(call)
            if followed.is_callee_done:
                _give_up(call, at, is_by_caller=False)
            if len(calls) > UNFINISHED_MAX:
                self._lost_until = max(self._lost_until, calls.pop(next(iter(calls))).began)
        elif isinstance(event, events.Pushed):
            call = Call(connection=followed.connection, kind="", began=at, is_push=True, outcome="ok")
            call.ended, call.answered, call.reply_size, call.reply_digest = at, at, event.size, event.digest
            self.add_call(call)
        elif event.number in calls:
            _update_call(calls[event.number], event, at)
            if isinstance(event, events.ReplyEnded):
                del calls[event.number]
        elif followed.latest is not None and followed.latest[0] == event.number:
            _update_call(followed.latest[1], event, at)


def _update_call(call: Call, event: events.CallEvent, at: float) -> None:
    match event:
        case events.RequestEnded():
            call.request_size, call.request_digest, call.retry_key = event.size, event.digest, event.retry_key
            call.key_numbers, call.other_numbers = event.key_numbers, event.other_numbers
        case events.RequestGrew():
            call.request_size, call.request_digest = event.size, event.digest
        case events.ReplyBegan():
            call.answered = at
            if _was_half_closed(call, at):
                call.outcome, call.ended = "pending", None
        case events.ReplyEnded():
            call.reply = event
            call.status, call.reply_size, call.reply_digest = event.status, event.size, event.digest
            if call.outcome not in ("abandoned", "broken"):
                call.outcome, call.ended = event.reply_class, at
        case events.Cancelled():
            _give_up(call, at, is_by_caller=event.is_by_caller)


def _was_half_closed(call: Call, answered: float) -> bool:
    closed = call.connection.closed
    if call.outcome != "abandoned" or call.fault or closed is None or closed != call.ended:
        return False
    return min(closed - call.began, answered - closed) < HALF_CLOSE_S


def _give_up(call: Call, at: float, *, is_by_caller: bool) -> None:
    """End a pending call. A caller that leaves during the reply has got what it wanted."""
    if call.outcome == "pending":
        left: CallOutcome = "abandoned" if call.answered is None else "ok"
        call.outcome, call.ended = left if is_by_caller else "broken", at
