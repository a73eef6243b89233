"""Builds the call graph of services from the frames that their containers send and receive.

A connection is tracked at the callee's port, where frames are in order. The caller is the container that sent
a SYN with the same sequence number, which NAT preserves. If no container did, the caller is outside the
project.
"""

from __future__ import annotations

from collections.abc import Collection, Hashable, Iterator
from dataclasses import dataclass, field
from typing import TypeVar

from shoal.node.chaos.lost_replies import SEARCHED_BYTES, compile_whole_word_pattern
from shoal.node.wire import ip, ipv4, tcp
from shoal.node.wire.tcp_head import End, TcpHeaderFields, peek_tcp_header
from shoal.scenario.results.experiments import TESTS, CallGraphEdge

CONNECTIONS_MAX = 50_000
"""Beyond this number, the oldest connection is forgotten."""
FRAME_BYTES = 128 + SEARCHED_BYTES
"""How much of each frame is needed."""
WRITES = (
    *("POST", "PATCH", "COMMIT", "INSERT", "UPDATE"),
    *("EVAL", "EVALSHA", "EXEC", "RPUSH", "LPUSH", "XADD", "INCR", "INCRBY", "HINCRBY", "DECR", "DECRBY"),
)
"""The requests of HTTP, SQL and Redis that may not be idempotent, the most telling first."""
_VERB = compile_whole_word_pattern(*WRITES, "GET", "HEAD", "PUT", "DELETE", "SELECT", "SET")
"""The first verb counts: `SELECT ... FOR UPDATE` is no update."""

Key = TypeVar("Key", bound=Hashable)
Value = TypeVar("Value")


@dataclass(slots=True)
class _Connection:
    callee: str
    port: int
    opening: Hashable
    """The key that identifies the caller: the SYN's sequence number, or both ends of a UDP flow."""
    opened: float
    is_udp: bool = False
    used: float | None = None
    """When it last carried data."""
    asked: float | None = None
    """Since when the caller waits for a reply."""
    closed: float | None = None
    writes: dict[str, float] = field(default_factory=dict)
    """When each word of WRITES was last seen."""


class ServiceCallTracker:
    """Tracks the TCP and UDP connections between Compose services, to find out which service calls which.

    All times are in seconds, and must come from the same clock.
    """

    def __init__(self) -> None:
        self.is_complete = True
        """False once a frame was missed, or a connection forgotten."""
        self._callers: dict[Hashable, str] = {}
        self._connections: dict[tuple[str, int, End, End], _Connection] = {}
        """The connections, keyed by callee, protocol, the caller's end and the callee's end."""
        self._sizes: dict[str, dict[int, float]] = {}
        """When each service last received TCP data of each size. An IP packet has at most 65,535 bytes."""

    def observe_frame(self, at: float, service: str, frame: bytes, *, is_outgoing: bool) -> None:
        """Update the tracked connections with a frame that ``service`` has sent or received."""
        if (segment := peek_tcp_header(frame)) is not None:
            (self._record_sent_segment if is_outgoing else self._record_received_segment)(
                at, service, segment
            )
            return
        head = ip.peek_ip_header_in_frame(frame)
        if head is None or head.protocol != ipv4.PROTOCOL_UDP or head.ports is None:
            return
        source, destination = (head.source, head.ports[0]), (head.destination, head.ports[1])
        if is_outgoing:
            if (service, head.protocol, destination, source) not in self._connections:
                self._insert_evicting_oldest(self._callers, (source, destination), service)
        elif (destination, source) not in self._callers:
            flow = _Connection(service, destination[1], (source, destination), at, is_udp=True, used=at)
            self._insert_evicting_oldest(
                self._connections, (service, head.protocol, source, destination), flow
            )

    def reset_time_origin(self, now: float) -> None:
        """Shift the stored connection times so that ``now`` becomes time 0.

        The requests and message sizes that were recorded so far are discarded.
        """
        self._sizes.clear()
        for connection in self._connections.values():
            connection.opened -= now
            connection.asked, connection.writes = None, {}
            if connection.used is not None:
                connection.used -= now

    def _record_sent_segment(self, at: float, service: str, segment: TcpHeaderFields) -> None:
        if _is_initial_syn(segment):
            self._insert_evicting_oldest(self._callers, segment.sequence, service)
            return
        connection = self._connections.get((service, ipv4.PROTOCOL_TCP, segment.destination, segment.source))
        if connection is None or connection.closed is not None:
            return
        if segment.data:
            connection.used, connection.asked = at, None
        if segment.flags & (tcp.FIN | tcp.RST):
            connection.closed, connection.asked = at, None

    def _record_received_segment(self, at: float, service: str, segment: TcpHeaderFields) -> None:
        key = service, ipv4.PROTOCOL_TCP, segment.source, segment.destination
        if segment.data:
            self._sizes.setdefault(service, {})[segment.size] = at
        if _is_initial_syn(segment):
            self._insert_evicting_oldest(
                self._connections, key, _Connection(service, segment.destination[1], segment.sequence, at)
            )
        connection = self._connections.get(key)
        if connection is None or connection.closed is not None:
            return
        if segment.data:
            connection.used = at
            if connection.asked is None:
                connection.asked = at
                if verb := _VERB.search(segment.data, 0, SEARCHED_BYTES):
                    connection.writes[verb[1].decode().upper()] = at
        if segment.flags & (tcp.FIN | tcp.RST):
            connection.closed = at

    def _insert_evicting_oldest(self, table: dict[Key, Value], key: Key, value: Value) -> None:
        if key not in table and len(table) >= CONNECTIONS_MAX:
            del table[next(iter(table))]
            self.is_complete = False
        table[key] = value

    def _caller_of(self, connection: _Connection) -> str:
        return self._callers.get(connection.opening, TESTS)

    def call_graph_edges(self, since: float, last_run: float) -> tuple[CallGraphEdge, ...]:
        """Return an edge of the call graph for each pair of services that has used a connection.

        The user's tests run several times. ``since`` is the start of the first run to consider, and
        ``last_run`` is the start of the latest run.
        """
        by_pair: dict[tuple[str, str], list[_Connection]] = {}
        for connection in self._connections.values():
            if connection.used is not None:
                by_pair.setdefault((self._caller_of(connection), connection.callee), []).append(connection)
        return tuple(
            _build_call_graph_edge(*pair, by_pair[pair], since, last_run) for pair in sorted(by_pair)
        )

    def received_message_sizes(self, service: str, since: float) -> frozenset[int]:
        """Return the sizes in bytes of the TCP data that a service has received since a time."""
        return frozenset(size for size, at in self._sizes.get(service, {}).items() if at >= since)

    def unanswered_requests(
        self, callers: Collection[str], since: float, until: float
    ) -> Iterator[tuple[str, float, bool]]:
        """Find the requests that ``callers`` sent between ``since`` and ``until`` without getting a reply.

        For each, yield the called service, the seconds waited, and whether the connection has been closed.
        """
        for connection in self._connections.values():
            asked, closed = connection.asked, connection.closed
            if asked is not None and since <= asked <= until and self._caller_of(connection) in callers:
                yield connection.callee, (until if closed is None else closed) - asked, closed is not None


def _is_initial_syn(segment: TcpHeaderFields) -> bool:
    return segment.flags & (tcp.SYN | tcp.ACK) == tcp.SYN


def _build_call_graph_edge(
    caller: str, callee: str, connections: list[_Connection], since: float, last_run: float
) -> CallGraphEdge:
    used = [flow for flow in connections if flow.used is not None and flow.used >= since]
    words = {word for flow in used for word, at in flow.writes.items() if at >= since}
    return CallGraphEdge(
        caller=caller,
        callee=callee,
        ports=tuple(sorted({flow.port for flow in used or connections if not flow.is_udp})),
        udp_ports=tuple(sorted({flow.port for flow in used or connections if flow.is_udp})),
        connections=len(connections),
        is_used=bool(used),
        is_kept_open=any(flow.opened < last_run and flow.closed is None and not flow.is_udp for flow in used),
        writes=tuple(word for word in WRITES if word in words),
    )
