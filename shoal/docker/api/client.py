"""A blocking client for a node's Docker Engine API, over its unix socket.

For concurrent requests, call it from threads, as testbed/testbed.py does. docker-py would work too, but its
import takes 0.15 s, which would slow down every `shoal status`.
"""

import contextlib
import http.client
import json
import select
import shutil
import socket
import threading
import time
from collections.abc import Coroutine, Mapping, Sequence
from pathlib import Path
from typing import IO, Any, cast
from urllib.parse import urlencode

from shoal.system.machine import timeouts
from shoal.testbed import engine_api
from shoal.testbed.engine_api import EngineApiError as EngineApiError
from shoal.testbed.engine_api import response_body_or_raise
from shoal.testbed.interface import Outcome

TIMED_OUT = 504
"""The HTTP status that the client reports when a node does not answer within the client's own timeout."""
NOT_RELAYED = "Shoal-Not-Relayed"
"""The header of a response that comes from a relay, because the request has not reached its node."""
TIMEOUT_S = 5.0
IDLE_MAX, IDLE_S = 16, 30.0
"""How many connections are kept for later requests, and how long. A node closes them after 75 s."""


def timeout_of_stop(path: str) -> float | None:
    """Return the timeout in seconds of a stop with a long grace period; None for any other request."""
    _, is_stop, grace = path.partition("/stop?t=")
    if not (is_stop and grace.isdecimal()) or int(grace) < timeouts.HANG_S / 2:
        return None
    return int(grace) + timeouts.HANG_S * timeouts.timeout_scale_factor()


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

    def request(
        self,
        method: str,
        path: str,
        body: object = None,
        *,
        timeout_s: float | None = None,
        received: bytearray | None = None,
    ) -> tuple[int, bytes]:
        """Send an Engine API request, and return the response's status and body, even for an HTTP error.

        ``timeout_s`` overrides the client's default timeout, in real seconds. If the default timeout expires,
        the EngineApiError has status 504. Pass a buffer as ``received`` to collect the body while it arrives.
        """
        content = None if body is None else json.dumps(body)
        headers = {"Content-Type": "application/json"} if content else {}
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
                raise EngineApiError(json.loads(response.read())["message"], 0)
            while received is not None and (piece := response.read1()):
                received += piece
            data = response.read() if received is None else bytes(received) + response.read()
            is_reusable = not response.will_close
            return response.status, data
        except (OSError, http.client.HTTPException) as error:
            status = TIMED_OUT if isinstance(error, TimeoutError) and not timeout_s else 0
            raise EngineApiError(f"{self._name} does not answer: {error}", status) from None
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

    def request_json(
        self, method: str, path: str, body: object = None, *, timeout_s: float | None = None, **query: object
    ) -> Any:
        """Send a request; return the decoded JSON response, or None if it is empty."""
        data = self.request_bytes(method, path, body, timeout_s=timeout_s, **query)
        return json.loads(data) if data.strip() else None

    def request_bytes(
        self, method: str, path: str, body: object = None, *, timeout_s: float | None = None, **query: object
    ) -> bytes:
        """Send a request; return the response body."""
        target = path + (f"?{urlencode(query)}" if query else "")
        return response_body_or_raise(*self.request(method, target, body, timeout_s=timeout_s))

    def stream_request(
        self, method: str, path: str, output: IO[bytes], body: IO[bytes] | None = None
    ) -> None:
        """Send an Engine API request without buffering its data in memory.

        The request body, if any, is read from the file ``body``. The response is written to ``output``.
        """
        with contextlib.closing(http.client.HTTPConnection("localhost", blocksize=1 << 20)) as connection:
            connection.sock = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
            try:
                connection.sock.settimeout(
                    max(self._timeout_s, timeouts.HANG_S) * timeouts.timeout_scale_factor()
                )
                connection.sock.connect(str(self._path))
                connection.request(method, path, body)
                if (response := connection.getresponse()).status >= 400:
                    response_body_or_raise(response.status, response.read())
                shutil.copyfileobj(response, output)
            except (OSError, http.client.HTTPException) as error:
                raise EngineApiError(f"a transfer with {self._name} has failed: {error}", 0) from None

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
            self.request_json("POST", f"/containers/{identity}/start")
            ended = self.request_json(
                "POST", f"/containers/{identity}/wait", timeout_s=timeout_s or self._program_s
            )
            return ended["StatusCode"], self.read_container_logs(identity)
        finally:
            self.request_json("DELETE", f"/containers/{identity}", force=1)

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
        query = {"name": name} if name else {}
        return str(self.request_json("POST", "/containers/create", body, timeout_s=None, **query)["Id"])

    def read_container_logs(self, container: str, **options: int) -> str:
        """Return what `docker logs` shows. ``options`` are query parameters, such as tail."""
        return _run_without_event_loop(engine_api.logs(self._make_send_function(), container, **options)).text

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
        received: bytearray | None = None,
        environment: Sequence[str] = (),
    ) -> Outcome:
        """Run a command as `docker exec` does; return its exit code and output, also split by stream."""
        return _run_without_event_loop(
            engine_api.execute(
                self._make_send_function(timeout_s or self._program_s, received),
                container,
                command,
                environment,
            )
        )

    def _make_send_function(
        self, exec_timeout_s: float | None = None, received: bytearray | None = None
    ) -> engine_api.Send:
        async def send(method: str, path: str, body: object) -> tuple[int, bytes]:
            if path.partition("?")[0].endswith("/start"):
                return self.request(method, path, body, timeout_s=exec_timeout_s, received=received)
            return self.request(method, path, body)

        return send


def _run_without_event_loop(call: Coroutine[None, None, Outcome]) -> Outcome:
    """Run a coroutine synchronously and return its result. The coroutine must never suspend."""
    try:
        call.send(None)
    except StopIteration as end:
        return cast("Outcome", end.value)
    raise AssertionError("a blocking request has yielded")
