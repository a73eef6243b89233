"""Runs in the guest: stands between the teacher's tests and their host.

The docker command, Compose and docker-py all send a build's files through this socket. So this is the one
place at which the lab's files can be kept out of a student's image.
"""

import asyncio
import json
import os
import re
from contextlib import closing, suppress
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlsplit

from shoal.course.guest.inside import PROGRAMS
from shoal.course.image.slow_starts import ContainerStarts
from shoal.course.image.work_folder import WorkFolder
from shoal.node.edge.sockets.unix_socket import peer_pid

COMMANDS_MAX = 10_000
HEAD_BYTES_MAX = 1 << 20
_LENGTH = re.compile(rb"\r\ncontent-length: *(\d+)", re.IGNORECASE)
_CHUNKED = re.compile(rb"\r\ntransfer-encoding: *chunked", re.IGNORECASE)
_UPGRADE = re.compile(rb"\r\nupgrade:", re.IGNORECASE)


class EngineProxy:
    """Forwards requests to the socket ``host``. It changes builds, mounts and the times of starts."""

    def __init__(self, host: Path, folder: WorkFolder, starts: ContainerStarts) -> None:
        self._host, self._folder, self._starts = host, folder, starts
        self._latest_client: tuple[int, Path] | None = None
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
            is_docker = self._is_docker(client)
            replies, host = await asyncio.open_unix_connection(self._host)
            with closing(host):
                sending = asyncio.create_task(self._forward_requests(requests, host, is_docker=is_docker))
                try:
                    await _copy(replies, client)
                finally:
                    sending.cancel()

    async def _forward_requests(
        self, requests: asyncio.StreamReader, host: asyncio.StreamWriter, *, is_docker: bool
    ) -> None:
        with suppress(OSError, EOFError, ValueError, asyncio.LimitOverrunError):
            while True:
                head = await requests.readuntil(b"\r\n\r\n")
                body = await self._examine(
                    head.split()[1].decode(), await _read_body(head, requests), is_docker=is_docker
                )
                fields = _CHUNKED.sub(b"", _LENGTH.sub(b"", head)).removesuffix(b"\r\n")
                host.write(b"%bContent-Length: %d\r\n\r\n%b" % (fields, len(body), body))
                await host.drain()
                if _UPGRADE.search(head):  # what follows is the input of a container
                    await _copy(requests, host)
        with suppress(OSError):
            host.write_eof()

    def _is_docker(self, client: asyncio.StreamWriter) -> bool:
        """Return whether a client is docker or Compose. Both connect before they read a build's files."""
        pid = peer_pid(client.get_extra_info("socket"))
        program = Path(os.path.realpath(f"/proc/{pid}/exe"))
        if (pid, program) != self._latest_client:
            self._latest_client = pid, program
            self._folder.opened_programs()  # what was read before now is not for this client's builds
        return program.parent == PROGRAMS

    async def _examine(self, target: str, body: bytes, *, is_docker: bool) -> bytes:
        url = urlsplit(target)
        if url.path.endswith("/build"):
            dockerfile = parse_qs(url.query).get("dockerfile", ["Dockerfile"])[0]
            return self._folder.contexts.rewrite(body, dockerfile, is_from_docker=is_docker)
        if url.path.endswith(("/containers/create", "/exec")):
            with suppress(ValueError, TypeError, AttributeError, LookupError):  # the host refuses it, too
                container = json.loads(body)
                if len(self.commands) < COMMANDS_MAX:
                    self.commands.append(json.dumps([container.get("Entrypoint"), container.get("Cmd")]))
                self._follow_mounts(container.get("HostConfig") or {})
                if url.path.endswith("/create"):
                    await self._starts.delay(container)
                return json.dumps(container).encode()
        if re.search(r"/containers/[^/]+/start$", url.path):
            await self._starts.count()
        return body

    def _follow_mounts(self, settings: dict[str, Any]) -> None:
        """Record a container's mounts, and cover those of their files that it gets from elsewhere."""
        binds, mounts = (
            [bind.split(":") for bind in settings.get("Binds") or ()],
            settings.get("Mounts") or [],
        )
        found = [(bind[0], bind[1], "ro" not in bind[-1].split(",")) for bind in binds if len(bind) > 1]
        found += [(mount.get("Source", ""), mount["Target"], not mount.get("ReadOnly")) for mount in mounts]
        covers = {}
        for source, target, is_writable in found:
            if source.startswith("/"):
                real = Path(os.path.realpath(source))
                self.mounts[real] = is_writable or self.mounts.get(real, False)
                for cover, within in self._folder.covers_below(real):
                    covers[Path(target, within)] = (
                        f"{cover}:{Path(target, within)}:{'rw' if is_writable else 'ro'}"
                    )
        if covers:
            kept = [":".join(bind) for bind in binds if len(bind) == 1 or Path(bind[1]) not in covers]
            settings["Binds"] = [*kept, *covers.values()]
            settings["Mounts"] = [mount for mount in mounts if Path(mount["Target"]) not in covers]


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
