"""The node's connection to its keeper (node/keeper): sends requests, and receives exit events."""

import asyncio
import contextlib
import os
import socket
from collections import deque
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, NamedTuple, cast

from shoal.system.machine import timeouts

from ...errors import Failed, TimedOut
from ...keeper import messages
from ...keeper.messages import Request
from ...model.status import FastPathStatus
from . import start as keeper_start
lazy from ..fast_path.client import FastPathClient, FastPathConnection
lazy from ..veth.wire import VethFrameRelay

ANSWER_S = timeouts.HANG_S
"""The default request timeout."""


class KeeperError(Failed, OSError):
    """A request to the keeper has failed.

    It subclasses OSError, so that code which gets its sockets from the keeper can treat it as a socket error.
    """

    def __init__(self, reason: str, number: int | None = None) -> None:
        """Create the error from a message, and from the errno ``number`` if the keeper reported one."""
        super().__init__(reason)
        self.number = number


class KeeperTimedOut(KeeperError, TimedOut):
    """The keeper has not answered in time."""


class ExitStatus(NamedTuple):
    """The exit status of a program."""

    code: int
    out_of_memory: bool = False
    """Whether the OOM killer has killed a process of its container."""
    cpu_s: float = 0.0


class KeeperClient:
    """Sends a node's requests to its keeper process. Use ``KeeperClient.start`` to create an instance."""

    def __init__(self, connection: socket.socket, remedy: str) -> None:
        self.remedy = remedy
        """The command that would give containers more users than root; "" if they have them."""
        self.oom_listeners: dict[str, Callable[[], object]] = {}
        """Callbacks by container name, called when the container survives an OOM kill."""
        self.missing_id_listeners: dict[str, Callable[[bool], None]] = {}
        """Callbacks by container name, for the events of keeper/id_watch.py. They get its "is_seen"."""
        self.crash_listeners: list[Callable[[], None]] = []
        """Called if the keeper exits without a call of ``close``."""
        self.wires: VethFrameRelay | None = None
        """Carries the frames of the keeper's containers to and from the switchboard."""
        self.direct: FastPathClient | None = None
        """The client of the fast path; None without one."""
        self.without_fast_path = FastPathStatus("off")
        """Why ``direct`` is None."""
        self._connection = connection
        self._unsent: deque[tuple[dict[str, Any], list[int]]] = deque()
        """Queued messages, with duplicates of their file descriptors."""
        self._number = 0
        self._waiting: dict[int, asyncio.Future[tuple[dict[str, Any], list[int]]]] = {}
        self._ended: dict[str, asyncio.Future[ExitStatus]] = {}
        asyncio.get_running_loop().add_reader(connection.fileno(), self._receive_message)

    @classmethod
    async def start(cls, directory: Path) -> KeeperClient:
        """Start a keeper for the node in ``directory``, and return a client that is connected to it.

        Raises Unavailable with a message that says what this machine lacks.
        """
        return cls(*await keeper_start.start(directory))

    @classmethod
    async def start_in_fast_path_namespaces(
        cls, directory: Path, fast_path: FastPathConnection
    ) -> KeeperClient | None:
        """Start a keeper in the fast path's namespaces; return None if that fails."""
        connection = await keeper_start.start_in_fast_path_namespaces(directory, fast_path)
        return None if connection is None else cls(connection, fast_path.remedy)

    async def run_request[**P, T](self, request: Request[T, P], /, *args: P.args, **kwargs: P.kwargs) -> T:
        """Run a request in the keeper, and return its result. Raises KeeperError.

        ``request`` is the keeper's handler method, such as ``FileRequestHandlers.delete``.
        Its arguments follow.
        """
        return (await self.call_with_descriptors(request, (), ANSWER_S, *args, **kwargs))[0]

    async def call_with_descriptors[**P, T](
        self,
        request: Request[T, P],
        fds: Sequence[int],
        timeout_s: float | None,
        /,
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> tuple[T, list[int]]:
        """Run a request in the keeper, and pass it the file descriptors ``fds``. Raises KeeperError.

        Returns the result, and the file descriptors that came with it. A ``timeout_s`` of None waits forever.
        """
        self._number += 1
        number = self._number
        future: asyncio.Future[tuple[dict[str, Any], list[int]]] = asyncio.get_running_loop().create_future()
        self._waiting[number] = future
        self._send_message(
            {"do": request.__name__, "number": number, "args": args, "kwargs": kwargs},
            fds,
        )
        try:
            async with timeouts.timeout(timeout_s, "the keeper") if timeout_s else contextlib.nullcontext():
                answer, opened = await future
        except TimeoutError:
            raise KeeperTimedOut(f"the keeper has not answered in time: {timeouts.REMEDY}") from None
        finally:
            self._waiting.pop(number, None)
        if "error" in answer:
            raise KeeperError(answer["error"], answer.get("errno"))
        return cast(T, answer.get("result")), opened

    def send_without_waiting[**P, T](
        self, request: Request[T, P], /, *args: P.args, **kwargs: P.kwargs
    ) -> None:
        """Send a request to the keeper without waiting for a result. Requests arrive in the order sent."""
        self._send_message({"do": request.__name__, "number": 0, "args": args, "kwargs": kwargs}, ())

    def _send_message(self, message: dict[str, Any], files: Sequence[int]) -> None:
        if self.is_closed:
            raise KeeperError("the keeper has ended")
        self._unsent.append((message, [os.dup(file) for file in files]))
        self._send_queued()

    def _send_queued(self) -> None:
        """Send the queued messages. If the socket's buffer is full, continue when it is writable."""
        loop = asyncio.get_running_loop()
        loop.remove_writer(self._connection.fileno())
        while self._unsent:
            message, files = self._unsent[0]
            try:
                messages.send(self._connection, message, files)
            except BlockingIOError:
                loop.add_writer(self._connection.fileno(), self._send_queued)
                return
            except OSError:
                return  # it has ended, and _receive will notice
            self._unsent.popleft()
            for file in files:
                os.close(file)

    @property
    def is_closed(self) -> bool:
        """Whether the keeper has ended."""
        return self._connection.fileno() < 0

    def exit_future(self, name: str) -> asyncio.Future[ExitStatus]:
        """Return a future for a program's exit status. Call this before the program starts."""
        future = self._ended[name] = asyncio.get_running_loop().create_future()
        future.add_done_callback(lambda _: self._ended.pop(name, None))  # also if it could not start
        return future

    def _receive_message(self) -> None:
        try:
            message, opened = messages.receive(self._connection)
        except BlockingIOError:
            return
        except OSError:
            message, opened = None, []
        if message is None:
            self.close()
            for listener in self.crash_listeners:
                listener()
            return
        if message.get("event") == "oom":
            self.oom_listeners.get(message["name"], lambda: None)()
            return
        if message.get("event") == "missing id":
            if on_missing_id := self.missing_id_listeners.get(message["name"]):
                on_missing_id(message["is_seen"])
            return
        if "event" in message:
            future = self._ended.get(message["name"])
            if future is not None and not future.done():
                future.set_result(ExitStatus(message["code"], message["out_of_memory"], message["cpu_s"]))
            return
        waiting = self._waiting.get(message.pop("number"))
        if waiting is not None and not waiting.done():
            waiting.set_result((message, opened))
            return
        for file in opened:  # the request has timed out or was cancelled
            os.close(file)

    def close(self) -> None:
        """Close the connection. The keeper then exits, and all its containers die."""
        if self.is_closed:
            return
        loop, connection = asyncio.get_running_loop(), self._connection.fileno()
        loop.remove_reader(connection)
        loop.remove_writer(connection)
        self._connection.close()
        for _, files in self._unsent:
            for file in files:
                os.close(file)
        self._unsent.clear()
        if self.direct is not None:
            self.direct.close()
        if self.wires is not None:
            self.wires.close()
        for future in self._ended.values():
            if not future.done():
                future.set_result(ExitStatus(137))
        for waiting in self._waiting.values():
            if not waiting.done():
                waiting.set_result(({"error": "the keeper has ended"}, []))
