"""Sends single requests to a port of a container, without a driver or a login."""

import asyncio
import contextlib
import json
import socket
from collections.abc import Callable
from dataclasses import dataclass, field

from shoal.docker.deployment.tracker import DockerClient
from shoal.system.machine import timeouts
from shoal.testbed.interface import Testbed

ANSWER_S = 1.0
"""A server of another protocol often just waits, so each wrong guess can take this long."""
REPLY_BYTES_MAX = 1 << 18
"""An unknown program may never stop sending."""


@dataclass(frozen=True, slots=True)
class PortProbe:
    """Asks what listens at a port. Each request has a connection of its own.

    It sends a request only once, so that the handshakes of several databases can share the reply.
    """

    container: str
    port: int
    testbed: Testbed
    docker: DockerClient
    _replies: dict[bytes, bytes] = field(default_factory=dict, init=False)

    async def exchange(self, request: bytes, is_whole: Callable[[bytes], bool] = bool) -> bytes:
        """Send a request, and return the reply once it ``is_whole``, ends or pauses. Raises Unsupported."""
        if request not in self._replies:
            self._replies[request] = await asyncio.to_thread(self._exchange, request, is_whole)
        return self._replies[request]

    async def get_json(self, path: str) -> object:
        """Return the JSON body of an HTTP response; None if there is no such response."""
        request = f"GET {path} HTTP/1.0\r\nHost: localhost\r\n\r\n".encode()
        head, _, body = (await self.exchange(request, lambda _: False)).partition(b"\r\n\r\n")
        if not head.startswith(b"HTTP/"):
            return None
        try:
            return json.loads(body)
        except ValueError, RecursionError:
            return None

    def _exchange(self, request: bytes, is_whole: Callable[[bytes], bool]) -> bytes:
        reply, node = b"", self.docker.containers[self.container].node
        with socket.socket(socket.AF_UNIX) as tunnel, contextlib.suppress(OSError):  # silence is an answer
            tunnel.settimeout(timeouts.HANG_S * timeouts.timeout_scale_factor())
            self.testbed.connect_tunnel(node, self.container, tunnel, "", self.port)
            tunnel.settimeout(ANSWER_S * timeouts.timeout_scale_factor())
            tunnel.sendall(request)
            while not is_whole(reply) and len(reply) < REPLY_BYTES_MAX:
                if not (data := tunnel.recv(REPLY_BYTES_MAX)):
                    break
                reply += data
        return reply
