"""Defines a call of the Engine API, and sends it to a host of a live, simulated or guest cluster."""

import json
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from http import HTTPStatus
from typing import Any, Protocol
from urllib.parse import quote

import msgspec

from shoal.docker.api.errors import EngineApiError
from shoal.system.decoding import prepared
from shoal.testbed.response import Response

type Parameter = str | int | Mapping[str, object] | None
"""A value in a query. A mapping is sent as JSON, as `filters` is."""
type Body = Mapping[str, Any]
"""The JSON of a request, with Docker's own names."""


class Document(msgspec.Struct, frozen=True, rename="pascal"):
    """A JSON object of the Engine API. The field ``exit_code`` is Docker's `ExitCode`."""


@dataclass(frozen=True, slots=True)
class Call[Result]:
    """A request, and how to read the body of its response."""

    method: str
    path: str
    """With its query, and quoted."""
    decode: Callable[[bytes], Result]
    body: object = None

    def with_query(self, **parameters: Parameter) -> Call[Result]:
        """Return the call with further parameters. Those that are None, False or "" are left out."""
        path = self.path
        for name, value in parameters.items():
            if value is not None and value is not False and value != "":
                path += f"{'&' if '?' in path else '?'}{name}={_encode_parameter(value)}"
        return replace(self, path=path)

    def stale(self) -> Call[Result]:
        """Return the call so that a host answers from its own view of the swarm, which needs no store."""
        return self.with_query(stale=True)

    def whole(self) -> Call[Any]:
        """Return the call so that its result is the whole JSON document, in dicts and lists."""
        return Call(self.method, self.path, plain_json, self.body)

    def result_of(self, response: Response) -> Result:
        """Return the result in a response. Raises EngineApiError. A 304, "nothing to do", is a success."""
        if response.status >= HTTPStatus.BAD_REQUEST:
            raise EngineApiError.of_response(response)
        return self.decode(response.body)


def _encode_parameter(value: str | int | Mapping[str, object]) -> str:
    if isinstance(value, int):
        return str(int(value))
    return quote(value if isinstance(value, str) else json.dumps(value))


def json_as[Result](kind: type[Result]) -> Callable[[bytes], Result]:
    """Return a decoder for a body that is JSON of a type."""
    return lambda body: msgspec.json.decode(body, type=prepared(kind))


def plain_json(body: bytes) -> Any:
    """Decode a body into dicts and lists; None if it is empty."""
    return json.loads(body) if body.strip() else None


def nothing(_body: bytes) -> None:
    """Decode the body of a call that has no result."""


def typed[Result: Document](document: Mapping[str, Any], kind: type[Result]) -> Result:
    """Return the typed view of a document that was read whole."""
    return msgspec.convert(document, prepared(kind))


class Transport(Protocol):
    """Carries requests to hosts by their names. Every Testbed is one."""

    async def request(self, node: str, method: str, path: str, body: object = None) -> Response:
        """Return a host's response, whatever its status. Raises EngineApiError if none comes."""


async def send[Result](transport: Transport, node: str, call: Call[Result]) -> Result:
    """Send a call to a host, and return its result. Raises EngineApiError."""
    return call.result_of(await transport.request(node, call.method, call.path, call.body))


async def try_send[Result](transport: Transport, node: str, call: Call[Result]) -> Result | None:
    """Send a call to a host, and return its result; None if it fails for any reason."""
    try:
        return await send(transport, node, call)
    except EngineApiError:
        return None
