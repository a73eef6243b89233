"""Messages of the protocol: one JSON object a line (Maelstrom, doc/protocol.md)."""

from typing import Any

import msgspec

from shoal.system.decoding import prepared

LINE_BYTES_MAX = 1 << 20
"""The longest message, without its newline."""
SHOWN_CHARACTERS = 120
"""How much of a malformed line an error message quotes."""

Body = dict[str, Any]


class Message(msgspec.Struct, frozen=True):
    """One protocol message. The network assigns its ``id``."""

    src: str
    dest: str
    body: Body
    id: int = 0


class MalformedMessage(Exception):
    """A line or a response violates the protocol. The error message says how."""


_decode = msgspec.json.Decoder(prepared(Message)).decode
_encode = msgspec.json.Encoder().encode


def parse(line: bytes) -> Message:
    """Parse a line of a program's stdout as a message. Raises MalformedMessage."""
    try:
        return _decode(line)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise MalformedMessage(f"{quote_line_for_error(line)} is not a message: {error}") from None


def encode_message(message: Message) -> bytes:
    """Serialize a message as a line of JSON, including the newline."""
    return _encode(message) + b"\n"


def quote_line_for_error(line: bytes) -> str:
    """Return a line, truncated and quoted for an error message."""
    text = line[: SHOWN_CHARACTERS * 4].decode(errors="backslashreplace")
    return f'"{text[:SHOWN_CHARACTERS]}{"..." if len(text) > SHOWN_CHARACTERS else ""}"'


def payload_fields_of(body: Body) -> Body:
    """Return a message body without its envelope fields: type, msg_id and in_reply_to."""
    return {key: value for key, value in body.items() if key not in ("type", "msg_id", "in_reply_to")}


def is_client(name: str) -> bool:
    """Return whether a name is that of a client."""
    return name.startswith("c")


ERRORS = {
    0: "timeout",
    1: "node not found",
    10: "not supported",
    11: "temporarily unavailable",
    12: "malformed request",
    13: "crash",
    14: "abort",
    20: "key does not exist",
    21: "key already exists",
    22: "precondition failed",
    30: "transaction conflict",
}
"""The protocol's error codes. Programs can define their own, from 1000 up."""
INDEFINITE = frozenset({0, 13})
"""After these error codes, and after custom ones, the operation may have taken effect."""


ABOUT_DATA = {code: {"code": code} for code in (20, 21, 22)}
"""The errors that say something about the data, each with its result in the history that a rule gets."""


def is_definite_error(code: object) -> bool:
    """Return whether this error code guarantees that the operation had no effect."""
    return isinstance(code, int) and code in ERRORS and code not in INDEFINITE


def error_body(code: int, text: str) -> Body:
    """Return the body of an error response."""
    return {"type": "error", "code": code, "text": text}
