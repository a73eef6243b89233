"""Parses the protocol of MySQL and MariaDB. The status of an error is its number, such as "1062"."""

from collections import deque
from typing import NamedTuple

from ..model.call_protocols import CallProtocol
from .conversation import LOGIN, OK, Call, Conversation, Outcome, Parser, Request
from .numbers import numbers_in_sql
from .sql import parse_statements
from .sql_connection import PREPARE, Prepared, PreparedStatements, Transaction
from .stream import ByteStream, Content, Encrypted, Reading, Unreadable, summarize
from .traits import ProtocolTraits

MYSQL_TRAITS = ProtocolTraits(
    is_readable=True,
    tells_writes=True,
    can_be_answered=False,
    is_web=False,
    has_paths=False,
    kinds_name_tables=True,
    has_one_timeout=True,
    replies_name_request=False,
    open_call_shows_waiting=True,
    cancels_by_closing=False,
    idempotent_verbs=(),
    reply_timeout_advice=(
        "Set read_timeout in PyMySQL, readTimeout in Go's driver, or socketTimeout in JDBC. The server's"
        " max_execution_time cannot end this wait."
    ),
    connect_timeout_advice=(
        "Set connect_timeout in PyMySQL, timeout in Go's driver, or connectTimeout in mysql2 and JDBC."
    ),
    keepalive_advice=(
        "Renew connections early, with pool_recycle in SQLAlchemy or SetConnMaxIdleTime in Go. In mysql2,"
        " set enableKeepAlive and keepAliveInitialDelay."
    ),
    pool_check_advice=(
        "Check a connection before its use: set pool_pre_ping=True in SQLAlchemy, or CONN_HEALTH_CHECKS in"
        " Django. With plain PyMySQL, call ping(), and connect again if it fails."
    ),
)

_FULL_PACKET = 0xFFFFFF
_COMPRESSION, _PROTOCOL_41, _SSL, _QUERY_ATTRIBUTES = 1 << 5 | 1 << 26, 1 << 9, 1 << 11, 1 << 27
_IN_TRANSACTION, _AUTOCOMMIT, _MORE_RESULTS, _CURSOR_EXISTS = 0x1, 0x2, 0x8, 0x40
_QUIT, _QUERY, _FIELD_LIST, _STATISTICS, _CHANGE_USER = 0x01, 0x03, 0x04, 0x09, 0x11
_PREPARE, _EXECUTE, _LONG_DATA, _CLOSE, _FETCH, _BULK_EXECUTE = 0x16, 0x17, 0x18, 0x19, 0x1C, 0xFA
_OK, _SEND_FILE, _END, _ERROR = b"\0", b"\xfb", b"\xfe", b"\xff"
_LAST_PREPARED = b"\xff\xff\xff\xff"
"""The id with which MariaDB's drivers execute a statement before they know its own id."""
_SETUP_KINDS = {
    0x02: "USE", _FIELD_LIST: "SHOW", 0x07: "FLUSH", _STATISTICS: "SHOW", 0x0C: "KILL", 0x0E: "PING",
    _CHANGE_USER: LOGIN.kind, 0x1A: "RESET", 0x1B: "SET", 0x1F: "RESET",
}  # fmt: skip
_SIZE_BY_TYPE = {1: 1, 2: 2, 3: 4, 4: 4, 5: 8, 6: 0, 8: 8, 9: 4, 13: 2}
_DEADLOCK = "1213"
_OWN_TROUBLE = frozenset({
    1021, 1026, 1030, 1037, 1038, 1041, 1114, 1135, 1180,  # of the disk, the memory or the storage engine
    1040, 1053, 1203, 1927, 4031,  # too many connections, or the end of this one
    1290, 1792, 1836,  # read-only
    1317, 1969, 3024,  # interrupted
})  # fmt: skip


class _Packet(NamedTuple):
    sequence: int
    head: bytes
    rest: Content

    @property
    def marker(self) -> bytes:
        return self.head[:1]

    @property
    def is_eof(self) -> bool:
        """Whether this is an EOF packet. The OK packet that replaces it with DEPRECATE_EOF is longer."""
        return self.marker == _END and len(self.head) == 5

    @property
    def status_flags(self) -> int:
        start = 3 if self.is_eof else _parse_length(self.head, _parse_length(self.head, 1)[1])[1]
        return _integer(self.head[start : start + 2])


class _Waiting(NamedTuple):
    command: int
    call: Call
    prepared: Prepared | None = None


class MysqlParser(Parser):
    protocol = CallProtocol.MYSQL

    def __init__(self, calls: Conversation, *, is_from_start: bool) -> None:
        super().__init__(calls)
        self._is_from_start = is_from_start
        self._capabilities = 0
        self._transaction = Transaction()
        self._statements = PreparedStatements()
        self._waiting: deque[_Waiting] = deque()
        self._long_data = Content()
        self._is_sending_file = False

    def read_requests(self, stream: ByteStream) -> Reading[None]:
        if self._is_from_start:
            login = yield from _read_packet(stream)
            self._capabilities &= _integer(login.head[:4])
            if self._capabilities & _SSL:
                raise Encrypted
            if not self._capabilities & _PROTOCOL_41:
                raise Unreadable("the protocol is too old")
            self._waiting.append(_Waiting(_CHANGE_USER, self._calls.add_whole_request(LOGIN)))
        while True:
            packet = yield from _read_packet(stream)
            if self._is_sending_file:
                self._is_sending_file = bool(packet.head)
            elif packet.sequence == 0 and packet.head:  # all others continue a login
                self._on_command(packet.head[0], packet.head[1:], packet.rest)

    def _on_command(self, command: int, body: bytes, rest: Content) -> None:
        if command == _CLOSE:
            self._statements.remove(body[:4])
        elif command == _LONG_DATA:
            self._long_data.include(summarize(body[4:], rest))
        elif command == _PREPARE:
            content = summarize(body, rest)
            statement = parse_statements(body, is_mysql=True, is_cut_short=rest.size > 0)[0]
            prepared = Prepared(statement, content.size, content.digest)
            self._statements.add(_LAST_PREPARED, prepared)
            self._waiting.append(_Waiting(command, self._calls.add_whole_request(PREPARE, content), prepared))
        elif command != _QUIT:
            call = self._calls.begin_request(*self._describe(command, body, rest))
            if command == _QUERY and call.repeat:
                call.numbers = numbers_in_sql(body)
            self._calls.end_request(call)
            self._waiting.append(_Waiting(command, call))

    def _describe(self, command: int, body: bytes, rest: Content) -> tuple[Request, Content]:
        if command == _QUERY:
            # Without the login, only the number of parameter sets tells: it is 1, which is not text.
            if self._capabilities & _QUERY_ATTRIBUTES or body[1:2] == b"\1":
                body = _skip_query_attributes(body)
            content = summarize(body, rest)
            statements = parse_statements(body, is_mysql=True, is_cut_short=rest.size > 0)
            return self._transaction.describe(statements, content), content
        if command in (_EXECUTE, _BULK_EXECUTE):
            prepared = self._statements.get(body[:4])
            content, self._long_data = self._long_data, Content()
            content.include(Content(prepared.size, prepared.digest))
            has_plain_types = command == _EXECUTE and not self._capabilities & _QUERY_ATTRIBUTES
            values = _remove_types(body[9:], prepared.parameter_count) if has_plain_types else body[4:]
            content.include(summarize(values, rest))
            return self._transaction.describe([prepared.statement], content), content
        if command == _FETCH:
            return Request("FETCH"), Content()
        if command in _SETUP_KINDS:
            return Request(_SETUP_KINDS[command], is_setup=True), Content()
        raise Unreadable("a command is unknown")

    def read_replies(self, stream: ByteStream) -> Reading[None]:
        if self._is_from_start:
            self._on_greeting((yield from _read_packet(stream)))
        may_follow_definitions = False
        while True:
            packet = yield from _read_reply_packet(stream)
            is_leftover, may_follow_definitions = packet.is_eof and may_follow_definitions, False
            if is_leftover or not self._waiting:  # the latter is the farewell to an idle caller
                continue
            command, call, prepared = self._waiting[0]
            last = packet
            if command == _CHANGE_USER:
                while last.marker not in (_OK, _ERROR):
                    last = yield from _read_packet(stream)
            elif prepared and packet.marker == _OK:
                self._calls.begin_reply(call)
                may_follow_definitions = yield from self._read_definitions(stream, packet.head, prepared)
            elif command in (_FETCH, _FIELD_LIST):
                self._calls.begin_reply(call)
                last = yield from _read_rows(stream, packet, call.reply)
            elif command != _STATISTICS:
                last = yield from self._read_results(stream, packet, call)
            self._end_call(last)

    def _on_greeting(self, greeting: _Packet) -> None:
        if greeting.marker == _ERROR:
            self._calls.end_reply(self._calls.add_whole_request(LOGIN), _parse_error(greeting.head))
        after_version = greeting.head.partition(b"\0")[2]
        self._capabilities = _integer(after_version[13:15] + after_version[18:20])

    def _read_definitions(self, stream: ByteStream, head: bytes, prepared: Prepared) -> Reading[bool]:
        """Read the columns and parameters of a prepared statement. Return whether it has any."""
        columns, parameters = _integer(head[5:7]), _integer(head[7:9])
        self._statements.add(head[1:5], prepared._replace(parameter_count=parameters))
        missing = columns + parameters
        while missing:
            missing -= not (yield from _read_packet(stream)).is_eof
        return columns + parameters > 0

    def _read_results(self, stream: ByteStream, packet: _Packet, call: Call) -> Reading[_Packet]:
        """Read all results of a call from their first packet on, and return their last packet."""
        while True:
            if packet.marker == _SEND_FILE:
                self._is_sending_file = True
                packet = yield from _read_reply_packet(stream)
            if not call.is_write:  # rows and earlier results may come before the commit
                self._calls.begin_reply(call)
            if packet.marker in (_OK, _END, _ERROR):
                call.reply.add(packet.head)
                call.is_reply_empty = packet.head[:2] == _OK + b"\0"  # no row is affected
            else:
                packet = yield from _read_result_set(stream, packet.head, call.reply)
            if packet.marker == _ERROR or not packet.status_flags & _MORE_RESULTS:
                return packet
            packet = yield from _read_reply_packet(stream)

    def _end_call(self, last: _Packet) -> None:
        command, call, _ = self._waiting.popleft()
        outcome = _parse_error(last.head) if last.marker == _ERROR else OK
        self._calls.end_reply(call, outcome)
        if self._capabilities & _COMPRESSION:
            raise Unreadable("the connection is compressed")
        if outcome.status == _DEADLOCK and not self._waiting:
            self._transaction.correct(is_open=False)
        elif outcome is OK and command not in (_PREPARE, _STATISTICS):
            self._transaction.is_autocommit = bool(last.status_flags & _AUTOCOMMIT)
            if not self._waiting:
                self._transaction.correct(is_open=bool(last.status_flags & _IN_TRANSACTION))


def _read_packet(stream: ByteStream) -> Reading[_Packet]:
    header = yield from stream.take(4)
    length = _integer(header[:3])
    head, rest = yield from stream.take_head(length)
    while length == _FULL_PACKET:
        length = _integer((yield from stream.take(4))[:3])
        yield from stream.pass_into(rest, length)
    return _Packet(header[3], head, rest)


def _read_reply_packet(stream: ByteStream) -> Reading[_Packet]:
    while (packet := (yield from _read_packet(stream))).head.startswith(b"\xff\xff\xff"):
        pass  # MariaDB reports its progress
    return packet


def _read_result_set(stream: ByteStream, head: bytes, content: Content) -> Reading[_Packet]:
    columns, end = _parse_length(head, 0)
    are_definitions_left_out = head[end:] == b"\0"
    definitions = 0 if are_definitions_left_out else columns
    for _ in range(definitions):
        if (packet := (yield from _read_reply_packet(stream))).marker == _ERROR:
            return packet
    packet = yield from _read_reply_packet(stream)
    if packet.is_eof and not packet.status_flags & _CURSOR_EXISTS:
        packet = yield from _read_reply_packet(stream)
    return (yield from _read_rows(stream, packet, content))


def _read_rows(stream: ByteStream, packet: _Packet, content: Content) -> Reading[_Packet]:
    # A row begins like the end only if its first value has 16 MiB or more.
    while packet.marker not in (_END, _ERROR) or packet.rest.size:
        content.include(summarize(packet.head, packet.rest))
        packet = yield from _read_reply_packet(stream)
    return packet


def _integer(data: bytes) -> int:
    return int.from_bytes(data, "little")


def _parse_length(data: bytes, position: int) -> tuple[int, int]:
    """Return a length-encoded integer and the position after it."""
    if position >= len(data):
        raise Unreadable("a packet is too short")
    end = position + 1 + {0xFC: 2, 0xFD: 3, 0xFE: 8}.get(data[position], 0)
    return _integer(data[position + 1 : end] or data[position:end]), end


def _remove_types(parameters: bytes, count: int) -> bytes:
    """Remove the types from the parameters of an execution, since some drivers send them only once."""
    flag = (count + 7) // 8
    size_of_types = 2 * count if parameters[flag : flag + 1] == b"\1" else 0
    return parameters[:flag] + parameters[flag + 1 + size_of_types :] if count else parameters


def _skip_query_attributes(body: bytes) -> bytes:
    count, position = _parse_length(body, 0)
    position += 1
    if not count:
        return body[position:]
    nulls = _integer(body[position : position + (count + 7) // 8])
    position += (count + 7) // 8 + 1
    types = []
    for index in range(count):
        after_name = sum(_parse_length(body, position + 2))
        if not nulls >> index & 1:
            types.append(body[position])
        position = after_name
    for value_type in types:
        size = _SIZE_BY_TYPE.get(value_type)
        position = sum(_parse_length(body, position)) if size is None else position + size
    return body[position:]


def _parse_error(head: bytes) -> Outcome:
    number = _integer(head[1:3])
    return Outcome("failed" if number in _OWN_TROUBLE or head[3:6] == b"#08" else "refused", str(number))
