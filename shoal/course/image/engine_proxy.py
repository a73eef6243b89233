"""Runs in the guest: stands between the teacher's tests and their host.

The docker command, Compose and docker-py all send a build's files through this socket. So this is the one
place at which the lab's files can be kept out of a student's image.
"""

from __future__ import annotations

import asyncio
import json
import re
from contextlib import closing, suppress
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

from shoal.course.image.build_contexts import ContextFilter

CONTAINERS_MAX = 10_000
HEAD_BYTES_MAX = 1 << 20
_LENGTH = re.compile(rb"\r\ncontent-length: *(\d+)", re.IGNORECASE)
_CHUNKED = re.compile(rb"\r\ntransfer-encoding: *chunked", re.IGNORECASE)
_UPGRADE = re.compile(rb"\r\nupgrade:", re.IGNORECASE)


class EngineProxy:
    """Forwards requests to the socket ``host``. It changes only the contexts of builds."""

    def __init__(self, host: Path, contexts: ContextFilter) -> None:
        self._host, self._contexts = host, contexts
        self.commands: list[str] = []
        """The commands that the tests have given to containers."""
        self.mounts: dict[Path, bool] = {}
        """The paths that containers have mounted, and whether one of them could write there."""

    async def listen(self, path: Path) -> asyncio.Server:
        """Begin to serve every user at a new socket."""
        server = await asyncio.start_unix_server(self._serve, path, limit=HEAD_BYTES_MAX)
        path.chmod(0o666)  # noqa: ASYNC240
        return server

    async def _serve(self, requests: asyncio.StreamReader, client: asyncio.StreamWriter) -> None:
        with closing(client), suppress(OSError):
            replies, host = await asyncio.open_unix_connection(self._host)
            with closing(host):
                sending = asyncio.create_task(self._forward_requests(requests, host))
                try:
                    await _copy(replies, client)
                finally:
                    sending.cancel()

    async def _forward_requests(self, requests: asyncio.StreamReader, host: asyncio.StreamWriter) -> None:
        with suppress(OSError, EOFError, ValueError, asyncio.LimitOverrunError):
            while True:
                head = await requests.readuntil(b"\r\n\r\n")
                body = self._examine(head.split()[1].decode(), await _read_body(head, requests))
                fields = _CHUNKED.sub(b"", _LENGTH.sub(b"", head)).removesuffix(b"\r\n")
                host.write(b"%bContent-Length: %d\r\n\r\n%b" % (fields, len(body), body))
                await host.drain()
                if _UPGRADE.search(head):  # what follows is the input of a container
                    await _copy(requests, host)
        with suppress(OSError):
            host.write_eof()

    def _examine(self, target: str, body: bytes) -> bytes:
        url = urlsplit(target)
        if url.path.endswith("/build"):
            return self._contexts.rewrite(body, parse_qs(url.query).get("dockerfile", ["Dockerfile"])[0])
        if url.path.endswith(("/containers/create", "/exec")) and len(self.commands) < CONTAINERS_MAX:
            with suppress(ValueError, TypeError, AttributeError):  # the host refuses such a request
                self._record_container(json.loads(body))
        return body

    def _record_container(self, body: dict[str, object]) -> None:
        self.commands.append(json.dumps([body.get("Entrypoint"), body.get("Cmd")]))
        settings = body.get("HostConfig")
        if not isinstance(settings, dict):
            return
        binds = [bind.split(":") for bind in settings.get("Binds") or ()]
        mounts = [(bind[0], "ro" not in bind[-1].split(",")) for bind in binds]
        mounts += [
            (each.get("Source", ""), not each.get("ReadOnly")) for each in settings.get("Mounts") or ()
        ]
        for source, is_writable in mounts:
            if source.startswith("/"):
                self.mounts[Path(source)] = is_writable or self.mounts.get(Path(source), False)


async def _read_body(head: bytes, reader: asyncio.StreamReader) -> bytes:
    if not _CHUNKED.search(head):
        return await reader.readexactly(int(found[1]) if (found := _LENGTH.search(head)) else 0)
    chunks = []
    while size := int((await reader.readline()).partition(b";")[0], 16):
        chunks.append((await reader.readexactly(size + 2))[:-2])
    while (await reader.readline()).strip():  # the trailer
        pass
    return b"".join(chunks)


async def _copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    while data := await reader.read(1 << 16):
        writer.write(data)
        await writer.drain()
