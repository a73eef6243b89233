"""Tells the protocol of a connection from its bytes."""

import re

from ..model.call_protocols import CallProtocol
from .redis_commands import COMMANDS
from .stream import MAX_HEAD_BYTES

HTTP2_PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
_METHODS = (
    "GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS|CONNECT|TRACE|QUERY|PURGE|SEARCH|REPORT"
    "|PROPFIND|PROPPATCH|MKCOL|MKCALENDAR|COPY|MOVE|LOCK|UNLOCK"
)
_FIRST_WORDS = COMMANDS | set(_METHODS.split("|"))
_REQUEST_LINE = re.compile(rb"[A-Z-]{3,16} \S+ HTTP/1\.[01]\r?\n")
_REDIS_ARRAY = re.compile(rb"\*\d{1,9}\r\n\$")
_MONGODB_AFTER_LENGTH = rb".{4}\0{4}[\xd4\xdd]\x07\0\0"
_MONGODB_REQUEST = re.compile(rb"...[\0-\2]" + _MONGODB_AFTER_LENGTH, re.DOTALL)
# A handshake has 32 to 2303 bytes. With any length, short messages of other protocols would stay undecided.
_MONGODB_HANDSHAKE = rb"([\x20-\xff]\0|.[\x01-\x08])\0\0" + _MONGODB_AFTER_LENGTH
# Redis has these commands too, but memcached accepts them only in lower case.
_MEMCACHED = frozenset({"get", "set", "append", "incr", "decr", "touch", "watch", "quit", "shutdown"})

# Each row has a signature and an example of it. The example completes bytes that are too few to decide.
_Signatures = tuple[tuple[CallProtocol, bytes, bytes], ...]
_CALLER_SIGNATURES: _Signatures = (
    (CallProtocol.MONGODB, _MONGODB_HANDSHAKE, b"\0\1" + bytes(10) + b"\xd4\7\0\0"),
    (CallProtocol.TLS, rb"\x16\x03[\0-\4]", b"\x16\3\1"),
    (CallProtocol.HTTP2, re.escape(HTTP2_PREFACE), HTTP2_PREFACE),
    (CallProtocol.REDIS, rb"\*[1-9]", b"*1"),
    (CallProtocol.POSTGRESQL, rb"\0\0..\0\x03\0[\0-\x09][A-Za-z_]", b"\0\0\0\x20\0\3\0\0u"),
    (CallProtocol.POSTGRESQL, rb"\0\0..\x04\xd2\x16[\x2e-\x30]", b"\0\0\0\x08\x04\xd2\x16\x2f"),
)
_CALLEE_SIGNATURES: _Signatures = (
    (CallProtocol.MYSQL, rb".\0\0\0(\x0a\d|\xff.)", b"J\0\0\0\x0a8"),
    (CallProtocol.HTTP2, rb"\0\0.\x04\0{5}", b"\0\0\0\4\0\0\0\0\0"),
)


def detect_from_caller(data: bytes) -> CallProtocol | None:
    """Return the protocol whose caller begins with `data`, or None if that takes more bytes."""
    protocol = _match(_CALLER_SIGNATURES, data)
    if protocol is not CallProtocol.UNKNOWN:
        return protocol
    word = re.split(rb"[ \r\n]", data[:32], maxsplit=1)[0].decode("latin-1")
    name = word.upper()
    if len(word) == len(data) and any(known.startswith(name) for known in _FIRST_WORDS):
        return None
    if name not in _FIRST_WORDS or word in _MEMCACHED:
        return CallProtocol.UNKNOWN
    if b"\n" not in data:
        return None if len(data) < MAX_HEAD_BYTES else CallProtocol.UNKNOWN
    if _REQUEST_LINE.match(data):
        return CallProtocol.HTTP1
    return CallProtocol.REDIS if name in COMMANDS else CallProtocol.UNKNOWN


def detect_from_callee(data: bytes) -> CallProtocol | None:
    """Return the protocol whose callee greets with `data`, or None if that takes more bytes."""
    return _match(_CALLEE_SIGNATURES, data)


def detect_in_open_connection(data: bytes) -> CallProtocol:
    """Return the protocol in which `data` is clearly the beginning of a request."""
    if _REQUEST_LINE.match(data):
        return CallProtocol.HTTP1
    if _REDIS_ARRAY.match(data):
        return CallProtocol.REDIS
    if _MONGODB_REQUEST.match(data):
        return CallProtocol.MONGODB
    if data.startswith((b"\x17\3\3", b"\x16\3\1")):
        return CallProtocol.TLS
    if _is_postgresql_request(data):
        return CallProtocol.POSTGRESQL
    is_one_packet = int.from_bytes(data[:4], "little") == len(data) - 4
    if is_one_packet and re.match(
        rb"[\x03\x16](\0\x01)?[\s -~]{5}|\x17.{5}\x01\0\0\0|\x0e\Z", data[4:16], re.S
    ):
        return CallProtocol.MYSQL
    return CallProtocol.UNKNOWN


def _match(signatures: _Signatures, data: bytes) -> CallProtocol | None:
    for protocol, signature, example in signatures:
        if re.match(signature, data + example[len(data) :], re.DOTALL):
            return protocol if len(data) >= len(example) else None
    return CallProtocol.UNKNOWN


def _is_postgresql_request(data: bytes) -> bool:
    position = 0
    while position < len(data) and data[position] in b"QPBDECHS":
        length = int.from_bytes(data[position + 1 : position + 5])
        if length < 4:
            return False
        position += 1 + length
    return position == len(data) and data[0] in b"QPB"
