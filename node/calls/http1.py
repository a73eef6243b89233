"""Parses HTTP/1. httptools gets only the heads, since it cannot be told that a reply to HEAD has no body."""

import re
from collections import deque
from contextlib import suppress

import httptools

from ..model.call_protocols import CallProtocol
from .conversation import BROKEN_OFF, Call, Conversation, Outcome, Parser
from .http_meaning import describe_request, outcome_of_status
from .http_repeats import read_key_of_body, read_values_of_reply, watch_request
from .stream import MAX_HEAD_BYTES, ByteStream, Content, Reading, Unreadable
from .traits import ProtocolTraits

HTTP1_TRAITS = ProtocolTraits(
    is_readable=True,
    tells_writes=True,
    can_be_answered=True,
    is_web=True,
    has_paths=True,
    kinds_name_tables=False,
    has_one_timeout=False,
    replies_name_request=False,
    open_call_shows_waiting=True,
    cancels_by_closing=True,
    idempotent_verbs=("PUT", "DELETE"),
    reply_timeout_advice=(
        "Pass timeout= in Python's requests, or signal: AbortSignal.timeout(ms) to fetch. In Go, set"
        " http.Client.Timeout; in nginx, proxy_read_timeout."
    ),
    connect_timeout_advice=(
        "Pass timeout=(connect, read) in Python's requests. In Go, set net.Dialer.Timeout; in nginx,"
        " proxy_connect_timeout."
    ),
    keepalive_advice=(
        "Close idle connections early: set keepalive_expiry in httpx.Limits, IdleConnTimeout in Go's"
        " http.Transport, or keepalive_timeout in nginx's upstream block."
    ),
    pool_check_advice=(
        "Retry idempotent requests on a new connection: use HTTPAdapter(max_retries=Retry(...)) in Python's"
        " requests, or proxy_next_upstream in nginx."
    ),
)

_STATUS = re.compile(rb"HTTP/1\.[01] ([1-9]\d\d)")
_END_OF_HEAD = re.compile(rb"\n\r?\n")
_CHUNK_SIZE = re.compile(rb"([0-9a-fA-F]{1,16})[;\s]")
_SWITCHING_PROTOCOLS = 101


class _Head:
    """Receives the callbacks of httptools."""

    def __init__(self) -> None:
        self.target = b""
        self.headers: dict[bytes, bytes] = {}

    def on_url(self, url: bytes) -> None:
        self.target += url

    def on_header(self, name: bytes, value: bytes) -> None:
        self.headers[name.lower()] = value.strip()

    @property
    def is_chunked(self) -> bool:
        return self.headers.get(b"transfer-encoding", b"").lower().endswith(b"chunked")


class Http1Parser(Parser):
    protocol = CallProtocol.HTTP1

    def __init__(self, calls: Conversation) -> None:
        super().__init__(calls)
        self._waiting: deque[tuple[Call, bytes]] = deque()
        self._outcome_at_close = BROKEN_OFF

    def outcome_at_close(self) -> Outcome:
        return self._outcome_at_close

    def read_requests(self, stream: ByteStream) -> Reading[None]:
        while True:
            if not (yield from _skip_empty_lines(stream)).isupper():
                raise Unreadable("a request has no method")
            head = _Head()
            parser = httptools.HttpRequestParser(head)
            yield from _read_head(stream, parser)
            method = parser.get_method()
            call = self._calls.begin_request(describe_request(method, head.target, head.headers))
            call.request.add_to_digest(b"%s %s " % (method, head.target))
            watch_request(call, method, head.target, head.headers)
            self._waiting.append((call, method))
            yield from _read_body(stream, head, call.request)
            read_key_of_body(call)
            self._calls.end_request(call)

    def read_replies(self, stream: ByteStream) -> Reading[None]:
        while True:
            yield from _skip_empty_lines(stream)
            line = _STATUS.match((yield from stream.peek(len("HTTP/1.1 200"))))
            if not line:
                raise Unreadable("a reply has no status")
            status = int(line[1])
            if status < 200 and status != _SWITCHING_PROTOCOLS:
                yield from _read_reply_head(stream)
            elif self._waiting:
                yield from self._read_reply(stream, status)
            else:
                content = Content()
                yield from _read_body(stream, (yield from _read_reply_head(stream)), content)
                self._calls.push(content)

    def _read_reply(self, stream: ByteStream, status: int) -> Reading[None]:
        call, method = self._waiting.popleft()
        self._calls.begin_reply(call)
        head = yield from _read_reply_head(stream)
        if b"content-encoding" in head.headers:
            call.reply.sample = None
        is_tunnel = status == _SWITCHING_PROTOCOLS or (method == b"CONNECT" and status < 300)
        if not is_tunnel and method != b"HEAD" and status not in (204, 304):
            if head.is_chunked or b"content-length" in head.headers:
                yield from _read_body(stream, head, call.reply)
            else:
                self._outcome_at_close = outcome_of_status(status)
                while True:  # only the callee's FIN ends this reply
                    read_values_of_reply(call)
                    yield from stream.peek(1)
                    call.reply.add(stream.take_available(len(stream.unread)))
        read_values_of_reply(call)
        self._calls.end_reply(call, outcome_of_status(status))
        if is_tunnel:
            raise Unreadable("the connection has changed its protocol")


def _skip_empty_lines(stream: ByteStream) -> Reading[bytes]:
    """Return the first byte of the next message, which stays unread."""
    while (first := (yield from stream.peek(1))) in b"\r\n":
        stream.take_available(1)
    return first


def _read_reply_head(stream: ByteStream) -> Reading[_Head]:
    head = _Head()
    yield from _read_head(stream, httptools.HttpResponseParser(head))
    return head


def _read_head(
    stream: ByteStream, parser: httptools.HttpRequestParser | httptools.HttpResponseParser
) -> Reading[None]:
    searched = 0
    while not (end := _END_OF_HEAD.search(stream.unread, max(0, searched - 2), MAX_HEAD_BYTES)):
        searched = len(stream.unread)
        if searched >= MAX_HEAD_BYTES:
            raise Unreadable("the headers are too long")
        yield
    # The two ends decide what is valid, and many accept more than the standard does.
    parser.set_dangerous_leniencies(
        lenient_headers=True, lenient_chunked_length=True, lenient_optional_cr_before_lf=True
    )
    try:
        with suppress(httptools.HttpParserUpgrade):  # the reply's status decides
            parser.feed_data(stream.take_available(end.end()))
    except httptools.HttpParserError as error:
        raise Unreadable("the headers are malformed") from error


def _read_body(stream: ByteStream, head: _Head, content: Content) -> Reading[None]:
    if not head.is_chunked:
        length = head.headers.get(b"content-length", b"0")
        if not length.isdigit() or len(length) > 20:
            raise Unreadable("a length is malformed")
        yield from stream.pass_into(content, int(length))
        return
    while size := _parse_chunk_size((yield from stream.take_line())):
        yield from stream.pass_into(content, size)
        yield from stream.take_line()
    while (yield from stream.take_line()).strip():
        pass  # a trailer


def _parse_chunk_size(line: bytes) -> int:
    if size := _CHUNK_SIZE.match(line):
        return int(size[1], 16)
    raise Unreadable("a chunk has no size")
