"""Parses version 3 of PostgreSQL's protocol. A call is the login, a Query, an Execute or a preparation.

Without a transaction, the server commits at Sync, and may send rows and CommandComplete before that. So the
reply to such a write begins only with ReadyForQuery.
"""

import io
import re
from collections import deque
from dataclasses import dataclass

from ..model.call_protocols import CallProtocol
from .conversation import LOGIN, MAX_OPEN_CALLS, OK, Call, Conversation, Outcome, Parser, Request
from .numbers import MAX_TEXT_BYTES, Numbers, numbers_in_sql
from .sql import Effect, Statement, parse_statements
from .sql_connection import PREPARE, Prepared, PreparedStatements, Transaction
from .stream import ByteStream, Content, Encrypted, Reading, Unreadable, summarize
from .traits import ProtocolTraits

POSTGRESQL_TRAITS = ProtocolTraits(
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
        "Set command_timeout in asyncpg, query_timeout in node-postgres, or socketTimeout in JDBC. psycopg"
        " has no such setting: shut its socket down from a timer. The server's statement_timeout cannot end"
        " this wait."
    ),
    connect_timeout_advice=(
        "Set connect_timeout in psycopg and libpq, connectionTimeoutMillis in node-postgres, or"
        " connectTimeout in JDBC."
    ),
    keepalive_advice=(
        "Set keepalives_idle in psycopg and libpq, or keepAlive with keepAliveInitialDelayMillis in"
        " node-postgres. Or renew connections early, with pool_recycle in SQLAlchemy."
    ),
    pool_check_advice=(
        "Check a connection before its use: set pool_pre_ping=True in SQLAlchemy, CONN_HEALTH_CHECKS in"
        " Django, or check=ConnectionPool.check_connection in psycopg_pool."
    ),
)

_CANCEL, _SSL, _GSS = 80877102, 80877103, 80877104
_MAX_NAME_BYTES = 63
_MAX_UNANSWERED = 4 * MAX_OPEN_CALLS
_OWN_TROUBLE = ("08", "53", "57", "58", "XX", "F0", "25006")  # the last is a write to a standby
_SQLSTATE = re.compile(rb"[0-9A-Z]{5}")
_QUERY, _PARSE, _BIND, _DESCRIBE, _EXECUTE, _CLOSE, _FLUSH, _SYNC, _FUNCTION = b"QPBDECHSF"
_COPY_DATA, _READY, _ERROR, _NOTIFICATION = b"dZEA"
_LAST_REPLIES = {_PARSE: b"1", _BIND: b"2", _CLOSE: b"3", _DESCRIBE: b"Tn", _EXECUTE: b"CIs"}
"""The replies that finish each message of the extended protocol. ReadyForQuery finishes all others."""
_RESULTS = b"DCIsdV"
_DATA_ROW = ord("D")
_COUNT_OF_ROWS = re.compile(rb"(?P<verb>[A-Z]+)(?: 0)? (?P<count>\d+)\0")
_EMPTY_ROWS = {b"\0\1\xff\xff\xff\xff"} | {
    b"\0\1" + len(value).to_bytes(4) + value for value in (b"f", b"0", bytes(1), bytes(4), bytes(8))
}
"""The rows whose only value is NULL, false or 0, as text or binary."""


@dataclass(slots=True)
class _Unanswered:
    tag: int
    call: Call | None = None
    commits_later: bool = False


class PostgresqlParser(Parser):
    protocol = CallProtocol.POSTGRESQL

    def __init__(self, calls: Conversation, *, is_from_start: bool) -> None:
        super().__init__(calls)
        self._is_from_start = is_from_start
        self._asks_for_encryption = False
        self._transaction = Transaction()
        self._statements, self._portals = PreparedStatements(), PreparedStatements()
        self._unanswered: deque[_Unanswered] = deque()
        self._tags_without_call: set[int] = set()
        self._last_parsed = Content()
        self._uncommitted: list[Call] = []
        self._copying: Call | None = None
        self._outcome = OK

    def read_requests(self, stream: ByteStream) -> Reading[None]:
        if self._is_from_start:
            yield from self._read_startup(stream)
        while True:
            tag, length = yield from _read_header(stream, b"QPBDECHSFdcfpX")
            if tag in b"dcf":
                yield from self._read_copy(stream, tag, length)
            else:
                self._on_request(tag, *(yield from stream.take_head(length)))

    def _read_startup(self, stream: ByteStream) -> Reading[None]:
        while True:
            length = int.from_bytes((yield from stream.take(4)))
            code = int.from_bytes((yield from stream.take(length - 4))[:4])
            if code != _CANCEL and not self._unanswered:
                self._expect(_Unanswered(_QUERY, self._calls.add_whole_request(LOGIN)))
            self._asks_for_encryption = code in (_SSL, _GSS)
            if not self._asks_for_encryption:
                return

    def _read_copy(self, stream: ByteStream, tag: int, length: int) -> Reading[None]:
        call = self._copying
        # The server ignores a Sync between the Execute of a COPY and the end of its data.
        if call and len(self._unanswered) > 1:
            before, last = self._unanswered[-2], self._unanswered[-1]
            if before.call is call and last.tag == _SYNC:
                self._unanswered.pop()
        yield from stream.pass_into(call.request if call else Content(), length)
        if call and tag != _COPY_DATA:
            self._transaction.add_rows(call.request)
            self._calls.end_request(call)
            self._copying = None

    def _on_request(self, tag: int, head: bytes, rest: Content) -> None:
        if tag == _QUERY:
            statements = parse_statements(head, is_mysql=False, is_cut_short=rest.size > 1)
            numbers = numbers_in_sql(head) if any(map(_has_written_values, statements)) else Numbers()
            self._execute(tag, statements, summarize(head, rest), numbers)
        elif tag == _EXECUTE:
            portal = self._portals.get(_split_name(head)[0])
            self._execute(tag, [portal.statement], Content(portal.size, portal.digest), portal.numbers)
        elif tag == _FUNCTION:
            self._execute(tag, [Statement("FUNCTION", Effect.UNKNOWN)], summarize(head, rest), Numbers())
        elif tag in _LAST_REPLIES:
            self._prepare(tag, head, rest)
            self._tags_without_call.add(tag)
            self._expect(_Unanswered(tag))
        elif tag == _SYNC:
            self._expect(_Unanswered(tag))
            self._begin_preparation()
        elif tag == _FLUSH and _BIND not in self._tags_without_call:  # after Bind, an Execute will follow
            self._begin_preparation()

    def _prepare(self, tag: int, head: bytes, rest: Content) -> None:
        name, after = _split_name(head)
        if tag == _PARSE:
            sql = after.partition(b"\0")[0]
            content = self._last_parsed = summarize(sql, rest)
            statement = parse_statements(sql, is_mysql=False, is_cut_short=sql == after)[0]
            text = sql[:MAX_TEXT_BYTES] if _has_written_values(statement) else b""
            self._statements.add(name, Prepared(statement, content.size, content.digest, text=text))
        elif tag == _BIND:
            statement_name, parameters = _split_name(after)
            prepared = self._statements.get(statement_name)
            content = Content(prepared.size, prepared.digest)
            content.include(summarize(parameters, rest))
            is_known = bool(prepared.text) and len(parameters) < MAX_TEXT_BYTES
            numbers = (
                numbers_in_sql(prepared.text, _parameters_as_text(parameters)) if is_known else Numbers()
            )
            portal = Prepared(prepared.statement, content.size, content.digest, numbers=numbers)
            self._portals.add(name, portal)
        elif tag == _CLOSE:
            (self._statements if head[:1] == b"S" else self._portals).remove(_split_name(head[1:])[0])

    def _begin_preparation(self) -> None:
        if self._tags_without_call and self._unanswered:
            request = Request("CLOSE", is_setup=True) if self._tags_without_call == {_CLOSE} else PREPARE
            self._unanswered[-1].call = self._calls.add_whole_request(request, self._last_parsed)
        self._tags_without_call.clear()
        self._last_parsed = Content()

    def _execute(self, tag: int, statements: list[Statement], content: Content, numbers: Numbers) -> None:
        self._tags_without_call.clear()
        call = self._calls.begin_request(self._transaction.describe(statements, content), content)
        call.numbers = numbers
        is_commit = tag == _EXECUTE and statements[0].effect is Effect.COMMIT
        self._expect(_Unanswered(tag, call, commits_later=call.is_write and not is_commit))
        if any(statement.awaits_rows for statement in statements):
            self._copying = call
        else:
            self._calls.end_request(call)

    def _expect(self, message: _Unanswered) -> None:
        if len(self._unanswered) >= _MAX_UNANSWERED:
            raise Unreadable("too many messages wait for a reply")
        self._unanswered.append(message)

    def read_replies(self, stream: ByteStream) -> Reading[None]:
        while True:
            if (yield from stream.peek(1)) != b"E" and self._asks_for_encryption:
                self._asks_for_encryption = False
                if (answer := stream.take_available(1)) != b"N":
                    raise Encrypted if answer == b"S" else Unreadable("the connection uses GSSAPI")
                continue
            tag, length = yield from _read_header(stream, b"123ACDEGHIKNRSTVZcdnstv")
            first = self._unanswered[0] if self._unanswered else None
            if tag in _RESULTS and first and first.call:
                if not first.commits_later:
                    self._calls.begin_reply(first.call)
                yield from _read_result(stream, tag, length, first.call)
            else:
                self._on_status(tag, *(yield from stream.take_head(length)))
            if first and tag in _LAST_REPLIES.get(first.tag, b""):
                self._unanswered.popleft()
                if first.call and first.commits_later:
                    self._uncommitted.append(first.call)
                elif first.call:
                    self._calls.end_reply(first.call)

    def _on_status(self, tag: int, head: bytes, rest: Content) -> None:
        if tag == _NOTIFICATION:
            self._calls.push(summarize(head[4:], rest))
        elif tag == _ERROR:
            self._outcome = _parse_error(head)
            # No ReadyForQuery follows a fatal error, and none comes before the caller's Sync.
            self._end_calls_until_sync()
        elif tag == _READY:
            for _ in range(self._end_calls_until_sync()):
                self._unanswered.popleft()
            self._outcome = OK
            if not any(message.call for message in self._unanswered):
                self._transaction.correct(is_open=head != b"I", has_failed=head == b"E")

    def _end_calls_until_sync(self) -> int:
        """End the calls that the next ReadyForQuery covers, and return the number of their messages."""
        calls, self._uncommitted = self._uncommitted, []
        count = 0
        for message in self._unanswered:
            count += 1
            if message.call:
                calls.append(message.call)
            if message.tag not in _LAST_REPLIES:
                break
        for call in calls:
            self._calls.end_reply(call, self._outcome)
        return count


def _read_header(stream: ByteStream, known_tags: bytes) -> Reading[tuple[int, int]]:
    header = yield from stream.take(5)
    length = int.from_bytes(header[1:]) - 4
    if header[0] not in known_tags or not 0 <= length < 2**30:
        raise Unreadable("a message is unknown")
    return header[0], length


def _read_result(stream: ByteStream, tag: int, length: int, call: Call) -> Reading[None]:
    """Add a row or a command's tag to a reply, and note whether the reply reports nothing."""
    if not call.repeat or length > _MAX_NAME_BYTES:
        yield from stream.pass_into(call.reply, length)
        call.is_reply_empty = False
        return
    body = yield from stream.take(length)
    if tag == _DATA_ROW:
        call.is_reply_empty = call.repeat == "unknown" and not call.reply.size and body in _EMPTY_ROWS
    elif count := _COUNT_OF_ROWS.fullmatch(body):
        is_of_rows = count["verb"] == b"SELECT"
        call.is_reply_empty = count["count"] == b"0" or (is_of_rows and call.is_reply_empty)
    call.reply.add(body)


def _has_written_values(statement: Statement) -> bool:
    return statement.effect is not Effect.READ and not statement.awaits_rows


def _parameters_as_text(bind: bytes) -> list[bytes]:
    """Return the values of a Bind message. A binary one of an integer's size counts as an integer."""
    message, values = io.BytesIO(bind), []

    def take_number(size: int) -> int:
        return int.from_bytes(message.read(size), signed=True)

    formats = [take_number(2) for _ in range(min(take_number(2), len(bind)))] or [0]
    for index in range(min(take_number(2), len(bind))):
        value = message.read(max(0, take_number(4)))
        is_integer = formats[index % len(formats)] and len(value) in (2, 4, 8) and not value.isalnum()
        values.append(b"%d" % int.from_bytes(value) if is_integer else value)
    return values


def _split_name(data: bytes) -> tuple[bytes, bytes]:
    name, _, after = data.partition(b"\0")
    return name[:_MAX_NAME_BYTES], after


def _parse_error(body: bytes) -> Outcome:
    state = next((field[1:] for field in body.split(b"\0") if field.startswith(b"C")), b"")
    status = state.decode() if _SQLSTATE.fullmatch(state) else ""
    return Outcome("failed" if status.startswith(_OWN_TROUBLE) else "refused", status)
