"""Reads the calls of one TCP connection, in whichever protocol it uses."""

from ..model.call_protocols import CallProtocol
from .conversation import Conversation, Parser
from .detection import detect_from_callee, detect_from_caller, detect_in_open_connection
from .events import CallEvent
from .opaque import read_opaque_reply, read_opaque_request
from .protocols import create_parser
from .stream import ByteStream, Encrypted, Reading

MAX_ATTEMPTS_TO_JOIN = 32


class _Direction:
    """The bytes of one end, and the generator that parses them."""

    def __init__(self) -> None:
        self.stream = ByteStream()
        self.reading: Reading[None] | None = None


class ConnectionReader:
    """Implements `CallReader`. It never raises, and its memory is bounded.

    What it cannot parse is opaque: a call of the kind "" is the caller's data up to the callee's next data,
    or up to a pause. Without `is_from_start`, the connection is opaque until a request clearly begins.
    """

    def __init__(self, *, is_from_start: bool = True) -> None:
        self.fallback_reason = ""
        """The exception that has ended the parsing, if any."""
        self._is_from_start = is_from_start
        self._is_detecting = is_from_start
        self._attempts_to_join = 0 if is_from_start else MAX_ATTEMPTS_TO_JOIN
        self._calls = Conversation()
        self._caller, self._callee = _Direction(), _Direction()
        self._parser: Parser | None = None
        self._opaque_protocol = CallProtocol.UNKNOWN

    @property
    def protocol(self) -> CallProtocol:
        return self._parser.protocol if self._parser else self._opaque_protocol

    def feed_from_caller(self, data: bytes, *, is_after_pause: bool = False) -> list[CallEvent]:
        return self._feed(self._caller, data, is_after_pause=is_after_pause)

    def feed_from_callee(self, data: bytes) -> list[CallEvent]:
        return self._feed(self._callee, data)

    def end_of_callee(self) -> list[CallEvent]:
        """End the replies that have begun. One that the FIN cuts short has failed."""
        if self._parser:
            for call in list(self._calls.open_calls.values()):
                if call.has_reply_begun:
                    self._calls.end_reply(call, self._parser.outcome_at_close())
        return self._calls.take_events()

    def _feed(self, direction: _Direction, data: bytes, *, is_after_pause: bool = False) -> list[CallEvent]:
        if not data:
            return []
        was_opaque = self._parser is None
        direction.stream.unread += data
        try:
            if not self._parser:
                self._detect(direction)
            if direction.reading:
                next(direction.reading)
        except Exception as error:  # noqa: BLE001 - even a parser's bug must not stop a node's traffic
            self._fall_back(error)
            # The parser may have used up the bytes that must now begin or end an opaque call.
            expected = self._callee if self._calls.open_calls else self._caller
            if direction is expected and not direction.stream.unread:
                direction.stream.unread += data
        if not self._parser and not self._is_detecting:
            self._read_opaque(self._other(direction))
            self._read_opaque(direction, is_after_pause=is_after_pause and was_opaque)
        return self._calls.take_events()

    def _other(self, direction: _Direction) -> _Direction:
        return self._callee if direction is self._caller else self._caller

    def _detect(self, direction: _Direction) -> None:
        is_caller = direction is self._caller
        if self._is_detecting:
            detect = detect_from_caller if is_caller else detect_from_callee
            protocol = detect(bytes(direction.stream.unread))
            # Only in HTTP/2 do both ends begin without waiting for each other.
            if self._other(direction).stream.unread and protocol is not CallProtocol.HTTP2:
                protocol = CallProtocol.UNKNOWN
            if protocol:
                self._start(protocol)
        elif self._attempts_to_join and is_caller and not self._calls.open_calls:
            self._attempts_to_join -= 1
            self._start(detect_in_open_connection(bytes(direction.stream.unread)))

    def _start(self, protocol: CallProtocol) -> None:
        self._is_detecting = False
        if protocol is CallProtocol.TLS:
            raise Encrypted
        self._parser = create_parser(protocol, self._calls, is_from_start=self._is_from_start)
        if self._parser:
            self._caller.reading = self._parser.read_requests(self._caller.stream)
            self._callee.reading = self._parser.read_replies(self._callee.stream)

    def _fall_back(self, error: Exception) -> None:
        self.fallback_reason = f"{type(error).__name__}: {error}"
        self._parser = self._caller.reading = self._callee.reading = None
        self._is_detecting = False
        if isinstance(error, Encrypted):
            self._opaque_protocol = CallProtocol.TLS
            self._attempts_to_join = 0

    def _read_opaque(self, direction: _Direction, *, is_after_pause: bool = False) -> None:
        data = direction.stream.take_available(len(direction.stream.unread))
        if data and direction is self._caller:
            read_opaque_request(self._calls, data, is_after_pause=is_after_pause)
        elif data:
            read_opaque_reply(self._calls, data)
