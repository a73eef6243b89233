"""Sends calls of the Engine API over a node's unix socket, and blocks until their results come.

For concurrent calls, use threads, as engines/live/testbed.py does. docker-py would work too, but its import
takes 0.15 s, which would slow down every `shoal status`.
"""

import contextlib
import http.client
import io
import json
import select
import shutil
import socket
import threading
import time
from collections.abc import Callable, Coroutine, Mapping, Sequence
from pathlib import Path
from typing import IO, Any, cast

from shoal.docker.api import containers, execs
from shoal.docker.api.call import Call
from shoal.docker.api.errors import EngineApiError
from shoal.system.machine import timeouts
from shoal.testbed.response import Response
lazy from shoal.testbed.command_output import CommandOutput
lazy from shoal.testbed.interface import Outcome

NOT_RELAYED = "Shoal-Not-Relayed"
"""The header of a response that comes from a relay, because the request has not reached its node."""
TIMEOUT_S = 5.0
IDLE_MAX, IDLE_S = 16, 30.0
"""How many connections are kept for later requests, and how long. A node closes them after 75 s."""


class EngineClient:
    """Sends requests to the Engine API of one node. Every method but close() raises EngineApiError."""

    def __init__(
        self, path: Path, timeout_s: float = TIMEOUT_S, name: str = "", *, keeps_alive: bool = False
    ) -> None:
        """Create a client for the Docker socket at ``path``. Error messages refer to the node as ``name``.

        If ``keeps_alive`` is true, connections are reused, and the caller must call close().
        """
        self._path = path
        self._timeout_s = timeout_s
        self._program_s = (
            None if timeout_s >= timeouts.HANG_S else timeouts.HANG_S * timeouts.timeout_scale_factor()
        )
        """The default timeout for a program in a container; None if the client's timeout is long enough."""
        self._name = name or f"the host at {path}"
        self._open: set[socket.socket] = set()
        self._idle_max = IDLE_MAX if keeps_alive else 0
        self._idle: list[tuple[socket.socket, float]] = []
        """Connections without a request, each with the time at which it expires."""
        self._lock = threading.Lock()
        self._is_closed = False

    def close(self) -> None:
        """Abort the requests that other threads are waiting for, and refuse new ones."""
        with self._lock:
            self._is_closed = True
            while self._idle:
                self._idle.pop()[0].close()
        for connected in tuple(self._open):
            with contextlib.suppress(OSError):
                connected.shutdown(socket.SHUT_RDWR)

    def send[Result](self, call: Call[Result], *, timeout_s: float | None = None) -> Result:
        """Send a call, and return its result. ``timeout_s`` is as for request()."""
        return call.result_of(self.request(call.method, call.path, call.body, timeout_s=timeout_s))

    def request(
        self,
        method: str,
        path: str,
        body: object = None,
        *,
        timeout_s: float | None = None,
        receive: Callable[[bytes], None] | None = None,
    ) -> Response:
        """Send a request, and return the response, even if its status is an error.

        ``timeout_s`` overrides the client's default timeout, in real seconds. If the default timeout expires,
        the EngineApiError is late. ``receive`` gets the body of a success as it arrives, and the result none.
        """
        content = body if body is None or isinstance(body, bytes) else json.dumps(body)
        headers = {"Content-Type": "application/json"} if isinstance(content, str) else {}
        connection = http.client.HTTPConnection("localhost")
        reused, is_reusable = self._take_idle_connection(), False
        connection.sock = connected = reused or socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        self._open.add(connected)
        try:
            if self._is_closed:
                raise ConnectionAbortedError("the client is closed")
            connected.settimeout(
                timeout_s or max(self._timeout_s, timeouts.HANG_S) * timeouts.timeout_scale_factor()
            )
            if not reused:
                connected.connect(str(self._path))
            connection.request(method, path, content, headers)
            if not timeout_s:
                timeouts.Deadline(self._timeout_s).wait_readable(connected.fileno())
            response = connection.getresponse()
            if response.getheader(NOT_RELAYED):
                raise EngineApiError(json.loads(response.read())["message"])
            while receive is not None and response.status < 400 and (piece := response.read1(1 << 16)):
                receive(piece)
            data = response.read()
            is_reusable = not response.will_close
            return Response(response.status, data)
        except (OSError, http.client.HTTPException) as error:
            is_late = isinstance(error, TimeoutError) and not timeout_s
            raise EngineApiError(f"{self._name} does not answer: {error}", is_late=is_late) from None
        finally:
            self._open.discard(connected)
            with self._lock:
                if is_reusable and not self._is_closed and len(self._idle) < self._idle_max:
                    self._idle.append((connected, time.monotonic() + IDLE_S))
                else:
                    connection.close()

    def _take_idle_connection(self) -> socket.socket | None:
        """Take a keep-alive connection that is still usable from the pool; None if there is none."""
        with self._lock:
            while self._idle:
                connected, expires = self._idle.pop()
                hangup = select.poll()
                hangup.register(connected, select.POLLIN)
                if time.monotonic() < expires and not hangup.poll(0):
                    return connected
                connected.close()
        return None

    def transfer[Result](self, call: Call[Result], body: IO[bytes] | None = None) -> Result:
        """Send a call whose body is a file, or whose response comes slowly, and return its result."""
        self.download(call, answer := io.BytesIO(), body)
        return call.decode(answer.getvalue())

    def download(self, call: Call[Any], output: IO[bytes], body: IO[bytes] | None = None) -> None:
        """Send a call, and write the body of its response to a file, without holding it in memory."""
        with contextlib.closing(http.client.HTTPConnection("localhost", blocksize=1 << 20)) as connection:
            connection.sock = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
            try:
                connection.sock.settimeout(
                    max(self._timeout_s, timeouts.HANG_S) * timeouts.timeout_scale_factor()
                )
                connection.sock.connect(str(self._path))
                connection.request(call.method, call.path, body)
                if (response := connection.getresponse()).status >= 400:
                    raise EngineApiError.of_response(Response(response.status, response.read()))
                shutil.copyfileobj(response, output)
            except (OSError, http.client.HTTPException) as error:
                raise EngineApiError(f"a transfer with {self._name} has failed: {error}") from None

    def run_container(
        self,
        image: str,
        command: list[str],
        *,
        network: str = "bridge",
        name: str = "",
        timeout_s: float | None = None,
    ) -> tuple[int, str]:
        """Do what `docker run --rm` does; return the exit code and the output."""
        identity = self.create_container(image, command, network=network, name=name)
        try:
            self.send(containers.start(identity))
            ended = self.send(containers.wait(identity), timeout_s=timeout_s or self._program_s)
            return ended.status_code, self.send(containers.logs(identity))
        finally:
            self.send(containers.remove(identity, force=True))

    def create_container(
        self,
        image: str,
        command: list[str],
        *,
        network: str,
        name: str = "",
        ports: Mapping[int, int] | None = None,
    ) -> str:
        """Do what `docker create` does; return the container's id.

        ``ports`` maps TCP ports of the host to those of the container.
        """
        bindings = {
            f"{inside}/tcp": [{"HostPort": str(outside)}] for outside, inside in (ports or {}).items()
        }
        body = {
            "Image": image,
            "HostConfig": {"NetworkMode": network, "PortBindings": bindings},
            **({"Cmd": command} if command else {}),
        }
        return self.send(containers.create(body, name)).id

    def exec_in_container(
        self, container: str, command: Sequence[str], timeout_s: float | None = None
    ) -> tuple[int, str]:
        """Do what `docker exec` does; return the exit code and the output."""
        outcome = self.exec_and_capture(container, command, timeout_s)
        return outcome.code, outcome.text

    def exec_and_capture(
        self,
        container: str,
        command: Sequence[str],
        timeout_s: float | None,
        output: CommandOutput | None = None,
        environment: Sequence[str] = (),
    ) -> Outcome:
        """Run a command as `docker exec` does; return its exit code and output, also split by stream."""

        async def request(method: str, path: str, body: object) -> Response:
            return self.request(method, path, body)

        async def request_start(method: str, path: str, body: object) -> Response:
            receive = output.receive if output else None
            return self.request(method, path, body, timeout_s=timeout_s or self._program_s, receive=receive)

        return _run_without_event_loop(
            execs.execute(
                request, container, command, environment, request_start=request_start, output=output
            )
        )


def _run_without_event_loop(call: Coroutine[None, None, Outcome]) -> Outcome:
    """Run a coroutine synchronously and return its result. The coroutine must never suspend."""
    try:
        call.send(None)
    except StopIteration as end:
        return cast("Outcome", end.value)
    raise AssertionError("a blocking request has yielded")
