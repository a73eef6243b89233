"""Defines the request that a route receives, and the three kinds of response that it returns.

Each row below shows a response class and what it sends to the client:

    Response            status, headers, the whole body
    StreamingResponse   the headers at once, then the body in chunks
    HijackResponse      the connection becomes a two-way stream of bytes (attach, exec)

node/edge/http/engine_server.py reads and writes the sockets.
"""

from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Protocol
from urllib.parse import parse_qsl, unquote

import msgspec

from ..errors import InvalidParameter
from ..model.facts import API_VERSION
from .fields import JsonFieldReader

JSON_TYPE = "application/json"
"""Without a charset: the CLI prints the raw body if the type is not exactly this."""
RAW_STREAM = "application/vnd.docker.raw-stream"
MULTIPLEXED_STREAM = "application/vnd.docker.multiplexed-stream"

OBJECT_BYTES_MAX = 256 * 1024
"""The size limit of a JSON body: its record can be three times as large, and the store's limit is 1 MiB."""

_FALSE = ("", "0", "no", "false", "none")
_NUMBER_MAX = 2**63


@dataclass(frozen=True, slots=True)
class Request:
    """An HTTP request to the Engine API.

    Header names are in lower case. An API version prefix such as "/v1.47" is removed from ``path`` before the
    request reaches its handler.
    """

    method: str
    path: str
    query: Mapping[str, str]
    headers: Mapping[str, str]
    body: bytes = b""
    pieces: AsyncIterator[bytes] | None = None
    """The body as a stream of chunks, for routes that accept any size; ``body`` is then empty."""
    version: tuple[int, int] = API_VERSION
    """The API version that the client uses."""
    pairs: Sequence[tuple[str, str]] = ()
    """The query as (name, value) pairs, including repeated names."""
    client_pid: int = 0
    """The process that has sent it over a unix socket, if the server was asked to name its clients."""

    @classmethod
    def from_request_target(
        cls, method: str, target: str, headers: Mapping[str, str], body: bytes
    ) -> Request:
        """Build a request from the target of a request line, such as "/v1.50/networks?filters=..."."""
        path, _, query = target.partition("?")
        pairs = parse_qsl(query, keep_blank_values=True) if query else []
        first = dict(reversed(pairs))  # if a name has several values, Go takes the first
        return cls(
            method, unquote(path), first, {k.lower(): v for k, v in headers.items()}, body, pairs=pairs
        )

    def query_value(self, name: str) -> str:
        """Return the value of a URL query parameter, or "" if it is not set."""
        return self.query.get(name, "")

    def query_values(self, name: str) -> list[str]:
        """Return every value of a URL query parameter that may appear more than once."""
        return [value for key, value in self.pairs if key == name]

    def query_bool(self, name: str, *, default: bool = False) -> bool:
        """Parse a query parameter as a boolean (moby: httputils.BoolValue).

        "", "0", "no", "false" and "none" mean False, and any other value means True.
        """
        value = self.query.get(name)
        return default if value is None else value.strip().lower() not in _FALSE

    def query_int(self, name: str) -> int | None:
        """Parse a query parameter as an integer; None if it is not set. Raises InvalidParameter."""
        text = self.query_value(name)
        if not text:
            return None
        digits = text.removeprefix("-")
        if not (digits.isascii() and digits.isdecimal()) or len(digits) > 19 or int(digits) >= _NUMBER_MAX:
            raise InvalidParameter(f'invalid value for {name}: "{text}" is not a number')
        return int(text)

    def json_field_reader(self) -> JsonFieldReader:
        """Return a reader for the fields of the request's JSON body.

        A missing body is treated as an empty object. Raises InvalidParameter if the body is invalid.
        """
        return JsonFieldReader(self.json_body())

    def json_body(self, bytes_max: int = OBJECT_BYTES_MAX) -> dict[str, Any]:
        """Parse the request's JSON body into a dict, which is empty if there is no body.

        Raises InvalidParameter if the body is too large or is not a JSON object.
        """
        if not self.body:
            return {}
        if len(self.body) > bytes_max:
            raise InvalidParameter(f"the body has more than {bytes_max} bytes: send less")
        kind = self.headers.get("content-type", "")
        if kind.partition(";")[0].strip().lower() != JSON_TYPE:
            raise InvalidParameter(f"unsupported Content-Type header ({kind}): must be '{JSON_TYPE}'")
        try:
            value = msgspec.json.decode(self.body)
        except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
            raise InvalidParameter(f"invalid JSON: {error}") from None
        if value is not None and not isinstance(value, dict):
            raise InvalidParameter("invalid JSON: the body must be an object")
        return value or {}

    async def iter_body_chunks(self) -> AsyncGenerator[bytes]:
        """Yield the body in chunks, whether it is streamed or buffered."""
        if self.pieces is None:
            yield self.body
            return
        async for piece in self.pieces:
            yield piece

    @property
    def has_upgrade_header(self) -> bool:
        """Whether the request has an Upgrade header, as attach and exec clients send."""
        return "upgrade" in self.headers


def _do_nothing() -> None:
    pass


@dataclass(frozen=True, slots=True)
class Response:
    """An HTTP response with a complete body."""

    status: int
    body: bytes = b""
    headers: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class StreamingResponse:
    """An HTTP response whose headers are sent immediately, and whose body follows in chunks.

    The server must call ``close`` when it is done, even if it never started to send the body.
    """

    pieces: AsyncGenerator[bytes]
    headers: Mapping[str, str]
    close: Callable[[], object] = _do_nothing


class RawClientConnection(Protocol):
    """The raw two-way connection to an HTTP client, as used by `docker attach` and `docker exec`."""

    async def read(self) -> bytes:
        """Return the next bytes from the client; b"" at EOF. Raises ConnectionError."""

    async def write(self, data: bytes) -> None:
        """Send data, and wait while the client is slow. Raises ConnectionError if it has disconnected."""

    async def wait_for_disconnect(self) -> None:
        """Wait until the client has disconnected."""


@dataclass(frozen=True, slots=True)
class HijackResponse:
    """A response that turns the HTTP connection into a raw two-way stream, for attach and exec.

    The server passes the connection to the callback ``talk``, and disconnects when ``talk`` returns. It must
    always call ``close`` at the end, even if it never called ``talk``.
    """

    content_type: str
    talk: Callable[[RawClientConnection], Awaitable[None]]
    close: Callable[[], object]
    upgrades: bool = True
    """Whether the client requested an upgrade: if so the status is 101, else 200, with the same stream."""
    websocket: bool = False
    """Whether the client requested a WebSocket. Each chunk is then one message."""


Answer = Response | StreamingResponse | HijackResponse


def json_bytes(value: Any) -> bytes:
    """Encode a value as JSON with a newline at the end, as the engine does."""
    return msgspec.json.encode(value) + b"\n"


def json_response(value: Any, status: int = 200) -> Response:
    """Build a response with a JSON body."""
    return Response(status, json_bytes(value), {"Content-Type": JSON_TYPE})
