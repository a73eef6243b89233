"""Parses the protocol of MongoDB. A call is one command.

A request is described only at its end, since the fields of its transaction may follow its documents.
"""

import struct
from typing import NamedTuple

from ..model.call_protocols import CallProtocol
from .bson import Document, Value, peek_length, read_document
from .conversation import Call, Conversation, Parser
from .mongodb_commands import (
    MEANINGFUL_FIELDS,
    VARYING_FIELDS,
    Transactions,
    has_changed_nothing,
    outcome_of_reply,
    retry_key_of,
)
from .stream import ByteStream, Content, Reading, Unreadable
from .traits import ProtocolTraits

MONGODB_TRAITS = ProtocolTraits(
    is_readable=True,
    tells_writes=True,
    can_be_answered=False,
    is_web=False,
    has_paths=False,
    kinds_name_tables=True,
    has_one_timeout=True,
    replies_name_request=True,
    open_call_shows_waiting=True,
    cancels_by_closing=False,
    idempotent_verbs=(),
    reply_timeout_advice=(
        "Set timeoutMS in the connection string, or socketTimeoutMS for older drivers. The server enforces"
        " maxTimeMS, so that cannot end this wait."
    ),
    connect_timeout_advice="Set serverSelectionTimeoutMS and connectTimeoutMS in the connection string.",
    keepalive_advice="Close idle connections early: set maxIdleTimeMS in the connection string.",
    pool_check_advice=(
        "Keep retryReads and retryWrites on. Drivers retry writes only with a replica set or a sharded"
        " cluster, not with a standalone server."
    ),
)

_HEADER = struct.Struct("<IIIII")
_OP_REPLY, _OP_QUERY, _OP_COMPRESSED, _OP_MSG = 1, 2004, 2012, 2013
_HAS_CHECKSUM, _MORE_TO_COME = 0x1, 0x2
_BODY, _DOCUMENT_SEQUENCE = b"\0", b"\1"
_MAX_MESSAGE_BYTES = 48_000_000


class _Header(NamedTuple):
    length: int
    request_id: int
    response_to: int
    opcode: int
    flags: int

    @property
    def has_more_to_come(self) -> bool:
        """Whether the sender goes on without waiting for the other end."""
        return self.opcode == _OP_MSG and bool(self.flags & _MORE_TO_COME)


class _Waiting(NamedTuple):
    call: Call
    is_setup: bool


class MongodbParser(Parser):
    protocol = CallProtocol.MONGODB

    def __init__(self, calls: Conversation) -> None:
        super().__init__(calls)
        self._waiting: dict[int, _Waiting] = {}
        self._transactions = Transactions()

    def read_requests(self, stream: ByteStream) -> Reading[None]:
        while True:
            header = yield from _read_header(stream, _OP_QUERY)
            command = yield from _read_message(stream, header)
            request = self._transactions.describe(command)
            call = self._calls.begin_request(request, command.content)
            call.retry_key = retry_key_of(command)
            self._calls.end_request(call)
            if header.has_more_to_come:  # a write with w=0, which succeeds for its caller at once
                self._calls.end_reply(call)
            else:
                self._waiting[header.request_id] = _Waiting(call, request.is_setup)

    def read_replies(self, stream: ByteStream) -> Reading[None]:
        is_streaming_data = False  # as an exhaust cursor does, but not the stream of replies to hello
        while True:
            header = yield from _read_header(stream, _OP_REPLY)
            if waiting := self._waiting.pop(header.response_to, None):
                self._calls.begin_reply(waiting.call)
            reply = yield from _read_message(stream, header)
            if waiting:
                waiting.call.reply, waiting.call.is_reply_empty = reply.content, has_changed_nothing(reply)
                self._calls.end_reply(waiting.call, outcome_of_reply(reply))
                is_streaming_data = header.has_more_to_come and not waiting.is_setup
            elif is_streaming_data:
                self._calls.push(reply.content)


def _read_header(stream: ByteStream, legacy_opcode: int) -> Reading[_Header]:
    # A message that cannot be read stays in the stream, as the beginning of an opaque call.
    header = _Header(*_HEADER.unpack((yield from stream.peek(_HEADER.size))))
    if header.opcode == _OP_COMPRESSED:
        raise Unreadable("the connection is compressed")
    if (
        header.opcode not in (_OP_MSG, legacy_opcode)
        or not _HEADER.size < header.length <= _MAX_MESSAGE_BYTES
    ):
        raise Unreadable("a message is unknown")
    stream.take_available(_HEADER.size)
    return header


def _read_message(stream: ByteStream, header: _Header) -> Reading[Document]:
    """Read all that follows a header, and return the command or the reply in it."""
    missing = header.length - _HEADER.size
    if header.opcode == _OP_MSG:
        checksum_size = 4 if header.flags & _HAS_CHECKSUM else 0
        body = yield from _read_sections(stream, missing - checksum_size)
        yield from stream.take(checksum_size)
        return body
    if header.opcode == _OP_QUERY:
        missing -= yield from _skip_to_command(stream)
    else:
        missing -= len((yield from stream.take(16)))  # the cursor, and its position and length
    body = yield from _read_body(stream, missing)
    yield from stream.pass_into(Content(), missing - body.size)
    return body


def _skip_to_command(stream: ByteStream) -> Reading[int]:
    """Skip what precedes the command in an OP_QUERY, and return its size."""
    namespace = yield from stream.take_line(b"\0")
    if not namespace.endswith(b".$cmd\0"):
        raise Unreadable("the protocol is too old")
    size = len(namespace) + len((yield from stream.take(8)))  # how many documents to skip and to return
    if (yield from stream.peek(12))[4:] == b"\3$query\0":  # a wrapper that adds a read preference
        size += len(stream.take_available(12))
    return size


def _read_sections(stream: ByteStream, missing: int) -> Reading[Document]:
    body, sequences = None, Content(sample=bytearray())
    while missing > 0:
        kind = yield from stream.take(1)
        size = yield from peek_length(stream)
        if kind == _BODY and body is None:
            body = yield from _read_body(stream, missing - 1)
        elif kind == _DOCUMENT_SEQUENCE and 4 < size < missing:
            yield from stream.pass_into(sequences, size)
        else:
            raise Unreadable("a section is malformed")
        missing -= 1 + size
    if body is None:
        raise Unreadable("a message has no body")
    body.content.include(sequences)
    if sample := sequences.sample:  # the only sequence of an update has its changes
        body.fields.setdefault(
            b"updates", Value(head=bytes(sample), is_cut_short=sequences.size > len(sample))
        )
    return body


def _read_body(stream: ByteStream, limit: int) -> Reading[Document]:
    return read_document(stream, limit, wanted=MEANINGFUL_FIELDS, left_out=VARYING_FIELDS)
