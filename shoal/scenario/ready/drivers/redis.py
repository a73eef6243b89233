"""The ready client of Redis. It uses single connections of redis-py, which repeat no command."""

from __future__ import annotations

import socket
from collections.abc import Callable
from typing import Any, TypeAlias

import redis
from redis import exceptions
from redis.connection import DefaultParser

from shoal.scenario.models.base import Request
from shoal.scenario.ready.session import (
    OTHER_VALUE,
    AccessDenied,
    NoEffect,
    NotANumber,
    NotPrimary,
    Session,
    Unconfirmed,
    Value,
)

Command: TypeAlias = tuple[str | int, ...]
Parse: TypeAlias = Callable[[object], Value]
REJECTIONS = ("ASK", "CLUSTERDOWN", "MASTERDOWN", "MISCONF", "MOVED", "NOREPLICAS", "OOM", "READONLY")
"""The error codes with which processCommand, in Redis's server.c, rejects a command before it runs."""
COMPARE_AND_SET = "return redis.call('get', KEYS[1]) == ARGV[1] and redis.call('set', KEYS[1], ARGV[2])"


class _Parser(DefaultParser):  # type: ignore[misc, valid-type]
    """Keeps the code of each error reply. Which codes redis-py removes or knows depends on its version."""

    def parse_error(self, response: str) -> Exception:
        error: Exception = super().parse_error(response)
        return _ErrorReply(response) if isinstance(error, exceptions.ResponseError) else error


class _ErrorReply(exceptions.ResponseError):
    """An error reply that leaves the connection usable. Its text begins with its code."""

    def __init__(self, response: str) -> None:
        super().__init__(response)
        self.code, _, self.detail = response.partition(" ")


class _TunnelConnection(redis.Connection):
    """A connection over a socket that is already open. It cannot reconnect."""

    def __init__(self, tunnel: socket.socket) -> None:
        resp2 = {"protocol": 2} if redis.VERSION >= (5,) else {}  # earlier versions have no other protocol
        super().__init__(  # type: ignore[no-untyped-call]
            socket_timeout=None,
            parser_class=_Parser,
            # The usual handshake sends commands before the session has logged in.
            redis_connect_func=lambda _: self._parser.on_connect(self),
            **resp2,
        )
        self._tunnel = tunnel

    def _connect(self) -> socket.socket:
        return self._tunnel

    def _host_error(self) -> str:
        return "the server"


class RedisSession(Session):
    """Keeps its data under the keys STORE:NUMBER. In a Redis Cluster, it follows each key to its primary."""

    fault_errors = (exceptions.ConnectionError, exceptions.TimeoutError, exceptions.ResponseError)

    def connect(self) -> None:
        self._connections: dict[tuple[str, int], Any] = {}
        self._owners: dict[str, tuple[str, int]] = {}
        self._connection_to(self.tunnels.server)

    def has_store(self, store: str) -> bool:
        # A cluster can lose the key STORE with its shard, and keep the data of that earlier workload.
        return any(self._call(name, ("EXISTS", name))[0] for name in (store, f"{store}:0"))

    def create_store(self, store: str) -> None:
        self._call(store, ("SET", store, 0))

    def read(self, store: str, key: int, *, may_lag: bool) -> Value:
        name = f"{store}:{key}"
        value: Value
        if self.spec.model == "queue":
            # A replica refuses to dequeue, but can tell that its queue is empty.
            is_empty = may_lag and not self._call(name, ("LLEN", name))[0]
            value = None if is_empty else self._change(name, ("LPOP", name), self._parse_value)
        else:
            commands: dict[str, Command] = {"set": ("SMEMBERS", name), "log": ("LRANGE", name, 0, -1)}
            command = commands.get(self.spec.model, ("GET", name))
            if may_lag or self.consistency == "local":
                (value,) = self._call(name, command, parse=self._parse_value)
            else:
                value, role = self._call(name, command, ("ROLE",), parse=self._parse_value)
                if role[0] != b"master":
                    raise NotPrimary
        return value

    def _parse_value(self, reply: object) -> Value:
        if self.spec.model not in ("set", "log"):
            return None if reply is None else self.parse_number(reply)
        if not isinstance(reply, list):
            raise NotANumber(reply)
        return tuple(map(self.parse_number, reply))

    def write(self, store: str, key: int, request: Request) -> None:
        name = f"{store}:{key}"
        if request.function != "cas":
            verbs = {"set": "SADD", "counter": "INCRBY", "queue": "RPUSH", "log": "RPUSH"}
            self._change(name, (verbs.get(self.spec.model, "SET"), name, request.argument))
        elif self._change(name, ("EVAL", COMPARE_AND_SET, 1, name, *request.argument)) is None:
            raise NoEffect(OTHER_VALUE)

    def _change(self, name: str, command: Command, parse: Parse | None = None) -> Any:
        """Send a command that writes, and wait for what `consistency` asks."""
        if self.consistency == "save":  # in one packet, so that nobody reads the value before it is saved
            return self._call(name, command, ("SAVE",), parse=parse)[0]
        if self.consistency == "wait":
            wait = "WAIT", 1, max(1, int(self.timeout_s * 500))
            reply, replicas = self._call(name, command, wait, parse=parse)
            if not replicas:
                raise Unconfirmed("no replica has acknowledged the write")
            return reply
        return self._call(name, command, parse=parse)[0]

    def _call(self, name: str, *commands: Command, parse: Parse | None = None) -> list[Any]:
        """Send commands together to the server of the key ``name``. Only the first may change that key.

        ``parse`` converts the first reply, unless that is an error.
        """
        server = self._owners.get(name, self.tunnels.server)
        replies = self._exchange(server, commands, parse)
        if _error_code(replies[0]) == "MOVED":
            host, _, port = replies[0].detail.partition(" ")[2].rpartition(":")  # SLOT HOST:PORT
            self._owners[name] = host or server[0], int(port)
            replies = self._exchange(self._owners[name], commands, parse)
        if _error_code(replies[0]) == "READONLY" and self.consistency != "local":
            raise NotPrimary
        for number, reply in enumerate(replies):
            if isinstance(reply, _ErrorReply):
                is_rejected = number == 0 and reply.code in REJECTIONS
                raise (NoEffect if is_rejected else Unconfirmed)(str(reply))
        return replies

    def _exchange(
        self, server: tuple[str, int], commands: tuple[Command, ...], parse: Parse | None = None
    ) -> list[Any]:
        connection = self._connection_to(server)
        replies: list[Any] = []
        connection.send_packed_command(connection.pack_commands(commands))
        for _ in commands:
            try:
                reply = connection.read_response()
                replies.append(parse(reply) if parse and not replies else reply)
            except _ErrorReply as error:
                if error.code == "WRONGTYPE":
                    raise NotANumber(described="a value of another type (WRONGTYPE)") from None
                replies.append(error)
        return replies

    def _connection_to(self, server: tuple[str, int]) -> Any:
        if server not in self._connections:
            self._connections[server] = _TunnelConnection(self.tunnels.open(server))
            self.cleanup.callback(self._connections[server].disconnect)
            self._log_in(server)
        return self._connections[server]

    def _log_in(self, server: tuple[str, int]) -> None:
        """Authenticate, or check that the server needs no password."""
        user, password = self.login.user, self.login.password
        command: Command = ("PING",)
        if user or password:
            command = "AUTH", user or "default", password  # a user without a password accepts any
        try:
            (reply,) = self._exchange(server, (command,))
        except exceptions.AuthenticationError as error:
            raise AccessDenied(str(error)) from None
        if isinstance(reply, _ErrorReply) and reply.code not in REJECTIONS:
            raise reply


def _error_code(reply: object) -> str:
    return reply.code if isinstance(reply, _ErrorReply) else ""
