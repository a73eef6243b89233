"""The ready client of ZooKeeper. It uses kazoo."""

import contextlib
import logging
import socket
import threading
from collections.abc import Sequence
from typing import Any

from kazoo import exceptions
from kazoo.client import KazooClient
from kazoo.handlers.threading import KazooTimeoutError, SequentialThreadingHandler
from kazoo.retry import KazooRetry

from shoal.databases.session import (
    AccessDenied,
    NotANumber,
    OtherValue,
    Session,
    StoreMissing,
    Unconfirmed,
    Value,
    Write,
)
from shoal.system.machine.timeouts import NO_ANSWER

SESSION_S = 60.0
"""The timeout to ask for. A server grants at most 20 of its ticks."""
_SILENT = logging.Logger(__name__, logging.CRITICAL + 1)


class _TunnelHandler(SequentialThreadingHandler):  # type: ignore[misc]
    """Gives kazoo one open socket, and keeps it from leaving a server that is silent."""

    def __init__(self, tunnel: socket.socket) -> None:
        super().__init__()
        self._tunnels = [tunnel]
        self.has_connected_or_failed = threading.Event()

    def create_connection(self, *_arguments: object, **_options: object) -> socket.socket:
        if not self._tunnels:
            self.has_connected_or_failed.set()
            raise ConnectionAbortedError("the connection has ended")
        return self._tunnels.pop()

    def select(
        self, reading: Sequence[Any], writing: Sequence[Any], failing: Sequence[Any], wait_s: float
    ) -> Any:
        if len(reading) < 2:  # within a message
            return super().select(reading, writing, failing)
        # Between messages, kazoo must wake up to ping. After an empty list, it would leave a silent server.
        return super().select(reading, writing, failing, wait_s)[0] or [None], [], []


class ZookeeperSession(Session):
    """Keeps each element of a set, and each register, in the znode /STORE/NUMBER.

    A new session needs a quorum. So only an old session can show what a deposed leader answers, and it is
    kept after a timeout.
    """

    has_own_timeout = True
    fault_errors = (exceptions.KazooException,)

    def connect(self) -> None:
        handler, login = _TunnelHandler(self.tunnels.open()), self.login
        self._client = KazooClient(
            handler=handler,
            timeout=SESSION_S,
            # The second attempt only tells the handler that the first has failed.
            connection_retry=KazooRetry(max_tries=2, delay=0, max_jitter=0),
            auth_data=[("digest", f"{login.user}:{login.password}")] if login.password else None,
            logger=_SILENT,
        )
        self._client.add_listener(lambda _: handler.has_connected_or_failed.set())
        self._client.start_async()
        self.cleanup.callback(self._client.close)
        self.cleanup.callback(self._client.stop)
        handler.has_connected_or_failed.wait(self.timeout_s)
        if not self._client.connected:
            raise ConnectionError("the server has not opened a session")

    def has_store(self, store: str) -> bool:
        return self._await(self._client.exists_async(f"/{store}")) is not None

    def create_store(self, store: str) -> None:
        if not self.has_store(store):
            self._await(self._client.create_async(f"/{store}"))

    def read(self, store: str, key: int, *, may_lag: bool) -> Value:
        try:
            if self.consistency == "quorum":
                self._await(self._client.set_async(f"/{store}", b""))
            elif self.consistency == "sync":
                self._await(self._client.sync_async(f"/{store}"))
            if self.spec.model == "set":
                return self._read_set(store, fetches=may_lag)
        except exceptions.NoNodeError:
            raise StoreMissing(f"the znode /{store} does not exist") from None
        return self._get_register(f"/{store}/{key}")[0]

    def _read_set(self, store: str, *, fetches: bool) -> tuple[int, ...]:
        try:
            names = self._await(self._client.get_children_async(f"/{store}"))
        except UnicodeDecodeError as error:
            raise NotANumber(error.object) from None
        listed = tuple(map(self.parse_number, names))
        if not fetches:
            return listed
        replies, fetched = [self._client.get_async(f"/{store}/{name}") for name in names], []
        for reply in replies:
            with contextlib.suppress(exceptions.NoNodeError):  # it is listed, but nobody can read it
                fetched.append(self.parse_number(self._await(reply)[0]))
        return tuple(fetched)

    def leads_store(self, store: str) -> bool:
        # `srvr` is the only four-letter command that a server allows by default.
        with self.tunnels.open() as tunnel, tunnel.makefile("rb") as reply:
            tunnel.sendall(b"srvr")
            return b"Mode: leader" in reply.read().splitlines()

    def write(self, store: str, key: int, request: Write) -> None:
        path = f"/{store}/{key}"
        try:
            if request.function == "add":
                self._await(
                    self._client.create_async(f"/{store}/{request.argument}", b"%d" % request.argument)
                )
            elif request.function == "write":
                self._set_or_create(path, b"%d" % request.argument)
            else:
                old, new = request.argument
                value, version = self._get_register(path)
                if value != old:
                    raise OtherValue
                self._await(self._client.set_async(path, b"%d" % new, version))
        except exceptions.BadVersionError, exceptions.NodeExistsError:
            raise OtherValue from None

    def _set_or_create(self, path: str, data: bytes) -> None:
        try:
            self._await(self._client.set_async(path, data))
        except exceptions.NoNodeError:
            self._await(self._client.create_async(path, data))

    def _get_register(self, path: str) -> tuple[int | None, int]:
        """Return the value of a znode, and its version."""
        try:
            data, status = self._await(self._client.get_async(path))
        except exceptions.NoNodeError:
            return None, 0
        return self.parse_number(data), status.version

    def _await(self, reply: Any) -> Any:
        try:
            return reply.get(timeout=self.timeout_s)
        except (exceptions.NoAuthError, exceptions.AuthFailedError) as error:
            raise AccessDenied(self.describe_error(error)) from None
        except KazooTimeoutError:
            # Across a network, an old connection could still be backing off long after a partition.
            raise (TimeoutError if self.spec.target else Unconfirmed)(
                f"{NO_ANSWER} {self.timeout_s:g} s"
            ) from None
