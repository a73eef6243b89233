"""Finds in HTTP and gRPC what tells a right retry from a doubled write: a key, and the answer's values."""

import re
import zlib
from collections.abc import Mapping

from ..model.call_protocols import Repeat
from .conversation import Call
from .numbers import numbers_in_http

_KEY_HEADER = re.compile(rb"idempoten|dedup|repeatability-request-id|paypal-request-id|^if-(none-)?match$")
_KEY_FIELD = re.compile(
    rb"(?<![\w-])(?:[\w-]{0,24}(?:idempoten|dedup)[\w-]{0,24}|client_?token|nonce|key"
    rb"|(?:request|operation|transaction|txn|event|message)[_-]?(?:id|key))"
    rb"""["']?\s{0,4}[:=]\s{0,4}["']?([\w.:+/-]+)""",
    re.IGNORECASE,
)
_READS_OR_SETS = re.compile(
    r"(?:Batch)?(?:Get|List|Search|Find|Lookup|Read|Query|Describe|Fetch|Check|Validate|Set|Put|Delete|Upsert)"
    r"(?![a-z])"
)
_QUERY_PATHS = ("search", "_search", "query", "lookup", "validate", "verify")
_TIME = re.compile(rb"\d{4}-\d\d-\d\d(?:[T ][\d:.]+Z?)?|\d\d:\d\d:\d\d|\b[12]\d{9}(?:\d{3}|\.\d+)?\b")
_WORD = re.compile(rb"[A-Za-z0-9]+")
_GRPC_PREFIX_BYTES = 5


def repeat_of_request(method: bytes, path: str) -> Repeat:
    """Classify a request that may write. PUT and DELETE are idempotent by definition."""
    if method == b"PUT":
        return "keyed"
    return "same" if method == b"DELETE" or path.rpartition("/")[2] in _QUERY_PATHS else "unknown"


def repeat_of_grpc_method(path: str) -> Repeat:
    """Classify a method by the usual meaning of its first word."""
    return "same" if _READS_OR_SETS.match(path.rpartition("/")[2]) else "unknown"


def watch_request(call: Call, method: bytes, target: bytes, headers: Mapping[bytes, bytes]) -> None:
    """Take the key from a request's head, and keep the beginning of its body and of its reply."""
    call.request.sample, call.reply.sample = bytearray(target + b" "), bytearray()
    keys = [value for name, value in sorted(headers.items()) if _KEY_HEADER.search(name)]
    if method == b"PUT":
        keys = [target.partition(b"?")[0]]
    call.retry_key = zlib.crc32(b" ".join(keys))


def read_key_of_body(call: Call) -> None:
    """Take the numbers of a request that has ended, and its key unless its head had one."""
    sample = bytes(call.request.sample or b"")
    if call.is_write and b"\0" not in sample:  # gRPC and other binary formats hide their numbers
        call.numbers = numbers_in_http(sample)
    if call.is_write and not call.retry_key:
        keys = _KEY_FIELD.findall(sample)
        call.retry_key = zlib.crc32(b" ".join(key for key in keys if key not in (b"null", b"None")))


def read_values_of_reply(call: Call, *, is_grpc: bool = False) -> None:
    """Note the numbers and ids of a reply that has ended. Times and those of the request tell nothing."""
    if call.reply.sample is None:  # it is compressed
        call.reply_values = 0
        return
    numbers = _words_with_digits(_TIME.sub(b" ", call.reply.sample))
    asked = set(_words_with_digits(bytes(call.request.sample or b"")))
    call.reply_values = zlib.crc32(b" ".join(word for word in numbers if word not in asked))
    call.is_reply_empty = call.reply.size <= _GRPC_PREFIX_BYTES if is_grpc else not numbers
    if is_grpc and not (numbers or call.is_reply_empty):  # its numbers are binary
        call.reply_values = call.reply.digest


def _words_with_digits(text: bytes) -> list[bytes]:
    return [word for word in _WORD.findall(text) if not word.isalpha() and word.strip(b"0")]
