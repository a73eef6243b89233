"""Passes the requests that a proxy gets on to the hosts, and their answers back, as they come."""

import asyncio
import contextlib
import json
from collections.abc import AsyncGenerator, Mapping
from dataclasses import replace
from functools import partial
from http.client import parse_headers
from io import BytesIO
from pathlib import Path
from typing import Any
from urllib.parse import quote, urlencode

import aiohttp
from yarl import URL

from shoal.docker.api.call import Call
from shoal.node.api.http import (
    JSON_TYPE,
    RAW_STREAM,
    Answer,
    HijackResponse,
    RawClientConnection,
    Request,
    Response,
    StreamingResponse,
    json_bytes,
)
from shoal.node.errors import InvalidParameter, Unavailable

READ_BYTES = 1 << 16
_OF_ONE_CONNECTION = ("connection", "content-length", "date", "host", "transfer-encoding", "expect")


def request_for(call: Call[Any]) -> Request:
    """Return a call of Shoal's own as a request like those of the proxy's clients."""
    return with_body(Request.from_request_target(call.method, call.path, {}, b""), call.body)


def with_query(request: Request, **values: str) -> Request:
    """Return a request in which some parameters of the query have new values."""
    pairs = [*((name, value) for name, value in request.pairs if name not in values), *values.items()]
    return replace(request, query={**request.query, **values}, pairs=pairs)


def with_body(request: Request, body: object) -> Request:
    """Return a request with a JSON body; with None, the same request."""
    if body is None:
        return request
    return replace(request, body=json_bytes(body), headers={**request.headers, "content-type": JSON_TYPE})


def json_of(answer: Answer) -> Any:
    """Return the JSON of a successful answer; None for any other answer."""
    is_success = isinstance(answer, Response) and answer.status < 300 and answer.body
    return json.loads(answer.body) if isinstance(answer, Response) and is_success else None


class Hosts:
    """The Engine APIs at some unix sockets, by the names of their hosts."""

    def __init__(self, sockets: Mapping[str, Path]) -> None:
        self.sockets = sockets
        self._sessions = {
            host: aiohttp.ClientSession(
                # A host that has been killed would leave dead connections in a pool.
                connector=aiohttp.UnixConnector(str(path), force_close=True, limit=0),
                timeout=aiohttp.ClientTimeout(total=None),
                auto_decompress=False,
                skip_auto_headers=("Content-Type", "Accept-Encoding"),
            )
            for host, path in sockets.items()
        }

    async def close(self) -> None:
        """End all connections."""
        await asyncio.gather(*(session.close() for session in self._sessions.values()))

    async def send(self, host: str, request: Request) -> Answer:
        """Pass a request to a host, and return its answer. Raises Unavailable if the host is down."""
        body = request.body if request.pieces is None else request.iter_body_chunks()
        try:
            answer = await self._sessions[host].request(
                request.method,
                URL(f"http://localhost{_target_of(request)}", encoded=True),
                headers=_end_to_end(request.headers),
                data=body or None,
            )
            headers = _end_to_end(answer.headers)
            if answer.status == 200 and answer.content_length is None and request.method != "HEAD":
                return StreamingResponse(_pieces_of(answer), headers, answer.close)
            async with answer:
                return Response(answer.status, await answer.read(), headers)
        except (aiohttp.ClientError, OSError) as error:
            raise Unavailable(f"the emulated host {host} does not answer: {error}") from None

    async def get[Result](self, host: str, call: Call[Result]) -> Result | None:
        """Return the result of a call that shows an object; None if the host lacks it, or is down."""
        with contextlib.suppress(Unavailable):
            answer = await self.send(host, request_for(call))
            if isinstance(answer, Response) and answer.status < 300 and answer.body:
                return call.decode(answer.body)
        return None

    async def get_from_all[Result](self, call: Call[Result]) -> dict[str, Result]:
        """Return the result of a call that shows an object, from each host that has it."""
        found = await asyncio.gather(*(self.get(host, call) for host in self.sockets))
        return {host: shown for host, shown in zip(self.sockets, found, strict=True) if shown is not None}

    async def list_on_all(self, request: Request) -> list[Any]:
        """Return the JSON from each host that is up. Raises InvalidParameter if a host refuses the query."""

        async def ask(host: str) -> Any:
            with contextlib.suppress(Unavailable):
                answer = await self.send(host, request)
                if isinstance(answer, Response) and answer.status >= 400:
                    raise InvalidParameter(json.loads(answer.body)["message"])
                return json_of(answer)
            return None

        return [listed for listed in await asyncio.gather(*map(ask, self.sockets)) if listed is not None]

    async def hijack(self, host: str, request: Request) -> Answer:
        """Pass on a request whose connection becomes a two-way stream. Raises Unavailable."""
        headers = {**_end_to_end(request.headers), "host": "localhost", "content-length": len(request.body)}
        headers["connection"] = "Upgrade" if request.has_upgrade_header else "close"
        lines = [
            f"{request.method} {_target_of(request)} HTTP/1.1",
            *(f"{k}: {v}" for k, v in headers.items()),
        ]
        with contextlib.ExitStack() as opened:
            try:
                reader, writer = await asyncio.open_unix_connection(self.sockets[host])
                opened.callback(writer.close)
                writer.write("\r\n".join([*lines, "", ""]).encode(errors="surrogateescape") + request.body)
                status = int((await reader.readline()).split()[1])
                fields = parse_headers(BytesIO(await reader.readuntil(b"\r\n\r\n")))
                if status != 101 and "Content-Length" in fields:
                    body = await reader.readexactly(int(fields["Content-Length"]))
                    return Response(status, body, _end_to_end(dict(fields)))
            except (OSError, EOFError, IndexError) as error:
                raise Unavailable(f"the emulated host {host} does not answer: {error}") from None
            talk = partial(_copy_both_ways, reader, writer)
            content_type = fields.get("Content-Type", RAW_STREAM)
            return HijackResponse(content_type, talk, opened.pop_all().close, upgrades=status == 101)


def _target_of(request: Request) -> str:
    query = f"?{urlencode(request.pairs)}" if request.pairs else ""
    return f"/v{request.version[0]}.{request.version[1]}{quote(request.path)}{query}"


def _end_to_end(headers: Mapping[str, str]) -> dict[str, str]:
    return {str(name): value for name, value in headers.items() if name.lower() not in _OF_ONE_CONNECTION}


async def _pieces_of(answer: aiohttp.ClientResponse) -> AsyncGenerator[bytes]:
    with contextlib.suppress(aiohttp.ClientError):  # a fault has killed the host, so the stream ends
        async for piece in answer.content.iter_any():
            yield piece


async def _copy_both_ways(
    reader: asyncio.StreamReader, writer: asyncio.StreamWriter, client: RawClientConnection
) -> None:
    async def copy_input() -> None:
        with contextlib.suppress(OSError):
            while data := await client.read():
                writer.write(data)
                await writer.drain()
            writer.write_eof()
            await client.wait_for_disconnect()
        writer.close()

    copying = asyncio.ensure_future(copy_input())
    try:
        while data := await reader.read(READ_BYTES):
            await client.write(data)
    finally:
        copying.cancel()
        await asyncio.wait([copying])
