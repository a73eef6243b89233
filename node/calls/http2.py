"""Parses HTTP/2 and gRPC. A call is one stream."""

import re
from dataclasses import dataclass

import hpack
from hyperframe import frame as frames
from hyperframe.exceptions import HyperframeError

from ..model.call_protocols import CallProtocol
from .conversation import BROKEN_OFF, Call, Conversation, Outcome, Parser, Request
from .detection import HTTP2_PREFACE
from .http_meaning import describe_request, outcome_of_status
from .http_repeats import read_key_of_body, read_values_of_reply, repeat_of_grpc_method, watch_request
from .stream import MAX_HEAD_BYTES, ByteStream, Content, Reading, Unreadable
from .traits import ProtocolTraits

HTTP2_TRAITS = ProtocolTraits(
    is_readable=True,
    tells_writes=True,
    can_be_answered=False,
    is_web=True,
    has_paths=True,
    kinds_name_tables=False,
    has_one_timeout=False,
    replies_name_request=True,
    open_call_shows_waiting=True,
    cancels_by_closing=False,
    idempotent_verbs=("PUT", "DELETE"),
    reply_timeout_advice=(
        "In Go, set http.Client.Timeout. In Node's http2, pass signal: AbortSignal.timeout(ms) to request()."
    ),
    connect_timeout_advice="In Go, set net.Dialer.Timeout. In httpx, pass Timeout(..., connect=seconds).",
    keepalive_advice="Send pings: set ReadIdleTimeout in Go's http2.Transport, or pingInterval in OkHttp.",
    pool_check_advice="",
)
GRPC_TRAITS = ProtocolTraits(
    is_readable=True,
    tells_writes=False,
    can_be_answered=False,
    is_web=True,
    has_paths=False,
    kinds_name_tables=False,
    has_one_timeout=False,
    replies_name_request=True,
    open_call_shows_waiting=True,
    cancels_by_closing=False,
    idempotent_verbs=(),
    reply_timeout_advice=(
        "Give each call a deadline: timeout= in Python, context.WithTimeout in Go, or the option deadline"
        " in Node."
    ),
    connect_timeout_advice=(
        "A call's deadline also limits its wait for a connection: timeout= in Python, context.WithTimeout"
        " in Go, or the option deadline in Node."
    ),
    keepalive_advice=(
        "Set grpc.keepalive_time_ms and grpc.keepalive_permit_without_calls, or keepalive.ClientParameters"
        " in Go. The server must permit these pings."
    ),
    pool_check_advice=(
        "Let calls wait for the new connection, within a deadline: wait_for_ready=True in Python, or"
        " grpc.WaitForReady(true) in Go."
    ),
)

_MAX_ANSWERED = 1024
_GRPC_METHOD = re.compile(rb"/[A-Za-z_][\w.]*/[A-Za-z_]\w*")
_GRPC_SETUP = (b"/grpc.health.", b"/grpc.reflection.")
_GRPC_OUTCOMES = {
    b"0": Outcome("ok", "OK"),
    b"1": Outcome("refused", "CANCELLED"),
    b"2": Outcome("failed", "UNKNOWN"),
    b"3": Outcome("refused", "INVALID_ARGUMENT"),
    b"4": Outcome("failed", "DEADLINE_EXCEEDED"),
    b"5": Outcome("refused", "NOT_FOUND"),
    b"6": Outcome("refused", "ALREADY_EXISTS"),
    b"7": Outcome("refused", "PERMISSION_DENIED"),
    b"8": Outcome("refused", "RESOURCE_EXHAUSTED"),
    b"9": Outcome("refused", "FAILED_PRECONDITION"),
    b"10": Outcome("refused", "ABORTED"),
    b"11": Outcome("refused", "OUT_OF_RANGE"),
    b"12": Outcome("refused", "UNIMPLEMENTED"),
    b"13": Outcome("failed", "INTERNAL"),
    b"14": Outcome("failed", "UNAVAILABLE"),
    b"15": Outcome("failed", "DATA_LOSS"),
    b"16": Outcome("refused", "UNAUTHENTICATED"),
}
_GRPC_UNKNOWN = _GRPC_OUTCOMES[b"2"]


@dataclass(slots=True)
class _Exchange:
    call: Call
    is_grpc: bool
    outcome: Outcome


class Http2Parser(Parser):
    protocol = CallProtocol.HTTP2

    def __init__(self, calls: Conversation) -> None:
        super().__init__(calls)
        self._exchanges: dict[int, _Exchange] = {}
        self._answered: dict[int, Call] = {}
        """The latest answered calls by stream. A caller cancels one if a fault withholds its reply."""
        self._last_stream_id = 0

    def read_requests(self, stream: ByteStream) -> Reading[None]:
        for expected in HTTP2_PREFACE:
            if (yield from stream.take(1))[0] != expected:
                raise Unreadable("the preface is missing")
        yield from self._read_frames(stream, is_caller=True)

    def read_replies(self, stream: ByteStream) -> Reading[None]:
        yield from self._read_frames(stream, is_caller=False)

    def _read_frames(self, stream: ByteStream, *, is_caller: bool) -> Reading[None]:
        decoder = hpack.Decoder(max_header_list_size=4 * MAX_HEAD_BYTES)
        decoder.max_allowed_table_size = MAX_HEAD_BYTES
        try:
            while True:
                yield from self._read_frame(stream, decoder, is_caller)
        except (HyperframeError, hpack.HPACKError) as error:
            raise Unreadable("a frame is malformed") from error

    def _read_frame(self, stream: ByteStream, decoder: hpack.Decoder, is_caller: bool) -> Reading[None]:
        frame, length = yield from _read_frame_header(stream)
        if isinstance(frame, frames.DataFrame):
            yield from self._read_data(stream, frame, length, is_caller)
        elif isinstance(frame, frames.HeadersFrame):
            headers = yield from _read_headers(stream, frame, length, decoder)
            (self._on_request_headers if is_caller else self._on_reply_headers)(frame.stream_id, headers)
        elif isinstance(frame, frames.PushPromiseFrame):
            yield from _read_headers(stream, frame, length, decoder)  # they change the decoder's table
        elif isinstance(frame, frames.GoAwayFrame) and not is_caller:
            frame.parse_body(memoryview((yield from stream.take(length))))
            for stream_id in [number for number in self._exchanges if number > frame.last_stream_id]:
                self._calls.cancel(self._exchanges.pop(stream_id).call, is_by_caller=False)
        else:
            yield from stream.pass_into(Content(), length)
        if exchange := self._exchanges.get(frame.stream_id):
            if isinstance(frame, frames.RstStreamFrame):
                del self._exchanges[frame.stream_id]
                self._calls.cancel(exchange.call, is_by_caller=is_caller)
            elif "END_STREAM" in frame.flags and is_caller:
                read_key_of_body(exchange.call)
                self._calls.end_request(exchange.call)
            elif "END_STREAM" in frame.flags:
                del self._exchanges[frame.stream_id]
                read_values_of_reply(exchange.call, is_grpc=exchange.is_grpc)
                self._calls.end_reply(exchange.call, exchange.outcome)
                exchange.call.request.sample = exchange.call.reply.sample = None
                self._answered[frame.stream_id] = exchange.call
                if len(self._answered) > _MAX_ANSWERED:
                    del self._answered[next(iter(self._answered))]
        elif is_caller and isinstance(frame, frames.RstStreamFrame) and frame.stream_id in self._answered:
            self._calls.cancel_answered(self._answered.pop(frame.stream_id))

    def _read_data(
        self, stream: ByteStream, frame: frames.Frame, length: int, is_caller: bool
    ) -> Reading[None]:
        padding = 0
        if "PADDED" in frame.flags:
            padding = (yield from stream.take(1))[0]
            length -= 1 + padding
        if length < 0:
            raise Unreadable("a frame is shorter than its padding")
        content = Content()
        if length and (exchange := self._exchanges.get(frame.stream_id)):
            content = exchange.call.request if is_caller else exchange.call.reply
            if not is_caller:
                self._calls.begin_reply(exchange.call)
        yield from stream.pass_into(content, length)
        yield from stream.take(padding)

    def _on_request_headers(self, stream_id: int, headers: dict[bytes, bytes]) -> None:
        if stream_id <= self._last_stream_id:
            return  # trailers
        self._last_stream_id = stream_id
        method, path = headers.get(b":method", b""), headers.get(b":path", b"")
        if not method.isalpha():
            raise Unreadable("a request has no method")
        is_grpc = re.split(rb"[+;]", headers.get(b"content-type", b""))[0] == b"application/grpc"
        if is_grpc:
            self.protocol = CallProtocol.GRPC
        if is_grpc and _GRPC_METHOD.fullmatch(path):
            is_setup = path.startswith(_GRPC_SETUP)
            request = Request(
                path.decode(),
                not is_setup,
                is_setup and path.endswith(b"/Watch"),
                is_setup,
                is_effect_unknown=not is_setup,
                repeat="" if is_setup else repeat_of_grpc_method(path.decode()),
            )
        else:
            request = describe_request(method, path, headers)
        call = self._calls.begin_request(request)
        call.request.add_to_digest(b"%s %s " % (method, path))
        watch_request(call, method, path, headers)
        self._exchanges[stream_id] = _Exchange(call, is_grpc, _GRPC_UNKNOWN if is_grpc else BROKEN_OFF)

    def _on_reply_headers(self, stream_id: int, headers: dict[bytes, bytes]) -> None:
        if not (exchange := self._exchanges.get(stream_id)):
            return
        status = headers.get(b":status", b"")
        if b"content-encoding" in headers:
            exchange.call.reply.sample = None
        if exchange.is_grpc and b"grpc-status" in headers:
            exchange.outcome = _GRPC_OUTCOMES.get(headers[b"grpc-status"], _GRPC_UNKNOWN)
        elif exchange.is_grpc and status == b"200":
            pass  # a server may send these headers before it executes the call
        elif re.fullmatch(rb"[2-9]\d\d", status):
            exchange.outcome = outcome_of_status(int(status))
            self._calls.begin_reply(exchange.call)


def _read_frame_header(stream: ByteStream) -> Reading[tuple[frames.Frame, int]]:
    return frames.Frame.parse_frame_header(memoryview((yield from stream.take(9))))


def _read_headers(
    stream: ByteStream,
    first: frames.HeadersFrame | frames.PushPromiseFrame,
    length: int,
    decoder: hpack.Decoder,
) -> Reading[dict[bytes, bytes]]:
    first.parse_body(memoryview((yield from stream.take(length))))
    block = bytes(first.data)
    frame: frames.Frame = first
    while "END_HEADERS" not in frame.flags:
        frame, length = yield from _read_frame_header(stream)
        if not isinstance(frame, frames.ContinuationFrame) or len(block) + length > MAX_HEAD_BYTES:
            raise Unreadable("the headers do not end")
        block += yield from stream.take(length)
    return dict(decoder.decode(block, raw=True))
