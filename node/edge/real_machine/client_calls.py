"""Reads the calls of the real machine's clients from the relay's tap (keeper/relay_tap.py).

The readers of the protocols and the reports are those of containers (node/chaos/calls).
"""

from collections.abc import Callable, Iterator, Sequence

from ...calls.events import CallEvent
from ...calls.opaque import PAUSE_S
from ...calls.reader import ConnectionReader
from ...chaos.calls import reports
from ...keeper.relay_tap import RECORD, Tapped
from ...model.call_protocols import CallProtocol

type _Report = Callable[[reports.Report], None]


class _ClientConnection:
    """Reads the connection of one client. It counts as accepted once its server has."""

    def __init__(self, opening: reports.MachineOpened, report: _Report, *, is_new: bool) -> None:
        self._opening, self._number, self._report = opening, opening.connection, report
        self._reader = ConnectionReader(is_from_start=is_new)
        self._protocol, self._is_accepted = CallProtocol.UNKNOWN, not is_new
        self._request_at = self._reply_at = opening.at

    def introduction(self) -> tuple[reports.Report, ...]:
        return self._opening, self._identity(self._opening.at)

    def _identity(self, at: float) -> reports.Identified:
        return reports.Identified(self._number, at, (), self._protocol, self._is_accepted)

    def _identify(self, at: float, *, is_accepted: bool) -> None:
        if self._reader.protocol is not self._protocol or is_accepted > self._is_accepted:
            self._protocol, self._is_accepted = self._reader.protocol, self._is_accepted or is_accepted
            self._report(self._identity(at))

    def _report_events(self, events: Sequence[CallEvent], at: float) -> None:
        for event in events:
            self._report(reports.Read.of_event(self._number, at, event))

    def read_request(self, data: bytes, at: float) -> None:
        at = max(at, self._request_at)
        events = self._reader.feed_from_caller(data, is_after_pause=at >= self._request_at + PAUSE_S)
        self._request_at = at
        self._identify(at, is_accepted=False)
        self._report_events(events, at)

    def read_reply(self, data: bytes, at: float) -> None:
        self._reply_at = at
        events = self._reader.feed_from_callee(data) if data else self._reader.end_of_callee()
        self._identify(at, is_accepted=bool(data))
        self._report_events(events, at)
        if data and not events:
            self._report(reports.Carried(self._number, at, has_data=True, is_reply=True))

    def report_unread(self) -> None:
        self._report(reports.Unread(self._number, self._reply_at))

    def report_closed(self, at: float, *, is_by_caller: bool, is_accepted: bool) -> None:
        self._identify(at, is_accepted=is_accepted)
        self._report(reports.Closed(self._number, max(at, self._request_at), is_by_caller))


class ClientCallReader:
    """Turns the records of one tap into reports. ``host`` is the LAN address that the relay calls."""

    def __init__(self, host: bytes, numbers: Iterator[int], report: _Report) -> None:
        self._host, self._numbers, self._report = host, numbers, report
        self._connections: dict[int, tuple[int, _ClientConnection]] = {}
        """By the tap's number, with the number in the reports. The relay limits its connections."""
        self._unread = bytearray()

    def introductions(self) -> list[reports.Report]:
        """Return the first reports about the open connections."""
        return [report for _, known in self._connections.values() for report in known.introduction()]

    def feed(self, data: bytes) -> None:
        """Read the next bytes of the tap."""
        unread, begin = self._unread, 0
        unread += data
        while begin + RECORD.size <= len(unread):
            kind, tapped, at, value, size = RECORD.unpack_from(unread, begin)
            end = begin + RECORD.size + size
            if end > len(unread):
                break
            self._read_record(Tapped(kind), tapped, at, value, bytes(unread[end - size : end]))
            begin = end
        del unread[:begin]

    def _read_record(self, kind: Tapped, tapped: int, at: float, value: int, data: bytes) -> None:
        if kind is Tapped.PORT_CLOSED:
            self._report(reports.PortClosed(0, at, value))
            return
        if kind in (Tapped.OPENED, Tapped.JOINED):
            opening = reports.MachineOpened(next(self._numbers), at, (self._host, value))
            connection = _ClientConnection(opening, self._report, is_new=kind is Tapped.OPENED)
            self._connections[tapped] = opening.connection, connection
            for report in connection.introduction():
                self._report(report)
            return
        number, connection = self._connections[tapped]
        if kind is Tapped.UNREAD:
            connection.report_unread()
            return
        if kind is Tapped.REQUEST and data:
            connection.read_request(data, at)
        elif kind is Tapped.REPLY:
            connection.read_reply(data, at)
        if not data:
            is_by_caller = kind in (Tapped.REQUEST, Tapped.CLIENT_GONE)
            connection.report_closed(at, is_by_caller=is_by_caller, is_accepted=bool(value))
        if kind in (Tapped.CLIENT_GONE, Tapped.ENDED):
            del self._connections[tapped]
            self._report(reports.Forgotten(number, at))
