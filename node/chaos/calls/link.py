"""Knows who is at the ends of a connection or a UDP flow, and reports what happens on it."""

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from ...calls.events import CallEvent
from ...datapath.segment import Port
from ...model.call_protocols import CallProtocol
from ...wire.tcp_head import End
from ..faults import TrafficAttributes
from .reports import Carried, Identified, Opened, Read, Report

DATA_REPORT_S, PACKET_REPORT_S = 0.01, 1.0
"""The least time between two reports that only say that data, or any packet, has passed."""


@dataclass(slots=True, eq=False)
class Link:
    """The two ends of a connection, at the caller's port; with ``is_from_outside``, at the callee's."""

    number: int
    port: Port
    owner: str
    """The id of the port's container."""
    traffic: TrafficAttributes
    """What faults match on. Its ``names`` are those of the port's container."""
    caller: End
    callee: End
    is_from_outside: bool
    opened: float
    report: Callable[[Report], None]
    protocol: CallProtocol = CallProtocol.UNKNOWN
    is_accepted: bool = False
    _data_at: float = -math.inf
    _packet_at: float = -math.inf

    @property
    def callees(self) -> tuple[str, ...]:
        """The names of the called container, if it is known."""
        return self.traffic.names if self.is_from_outside else self.traffic.to

    def opening(self) -> Opened:
        """Return the first report."""
        callers = () if self.is_from_outside else self.traffic.names
        return Opened(self.number, self.opened, callers, self.callees, self.caller, self.callee)

    def identity(self, now: float) -> Identified:
        """Return the report of all that was learned since the first."""
        return Identified(self.number, now, self.callees, self.protocol, self.is_accepted)

    def identify(self, protocol: CallProtocol, now: float, *, is_accepted: bool = True) -> None:
        """Report the protocol and the callee's consent, if they have changed."""
        if protocol is not self.protocol or is_accepted > self.is_accepted:
            self.protocol, self.is_accepted = protocol, is_accepted or self.is_accepted
            self.report(self.identity(now))

    def report_events(self, events: Sequence[CallEvent], now: float) -> None:
        """Report what the reader has found."""
        for event in events:
            self._data_at = self._packet_at = now
            self.report(Read.of_event(self.number, now, event))

    def report_packet(self, now: float, *, has_data: bool, is_reply: bool = False) -> None:
        """Report that a packet has passed, unless a recent report shows that."""
        if now >= (self._data_at + DATA_REPORT_S if has_data else self._packet_at + PACKET_REPORT_S):
            self._packet_at, self._data_at = now, now if has_data else self._data_at
            self.report(Carried(self.number, now, has_data, is_reply))
