"""The ready client of Redis. It uses single connections of redis-py, which repeat no command."""

import itertools
import socket
from collections.abc import Callable
from typing import Any

import redis
from redis import exceptions
from redis.connection import DefaultParser
from redis.crc import key_slot

from shoal.databases.session import (
    AccessDenied,
    MemberState,
    NoEffect,
    NotANumber,
    NotPrimary,
    OtherValue,
    Session,
    Unconfirmed,
    Value,
    Write,
)

type Command = tuple[str | int, ...]
type Parse = Callable[[object], Value]
REJECTIONS = ("ASK", "CLUSTERDOWN", "MASTERDOWN", "MISCONF", "MOVED", "NOREPLICAS", "OOM", "READONLY")
"""The error codes with which processCommand, in Redis's server.c, rejects a command before it runs."""
NOT_OFFERED = ("ERR", "NOPERM")
"""The error codes of a command that was renamed, or that the user may not run."""
SETTINGS = ("appendonly", "appendfsync", "min-replicas-to-write", "cluster-node-timeout")
SLOTS = 16_384
"""The hash slots of every Redis Cluster, by its specification."""
SNAPSHOT_ATTEMPTS = 3
"""Clients that keep adding could spoil every attempt. After these, the read fails, and claims nothing."""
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
        super().__init__(  # type: ignore[no-untyped-call]
            socket_timeout=None,
            parser_class=_Parser,
            # The usual handshake sends commands before the session has logged in.
            redis_connect_func=lambda _: self._parser.on_connect(self),
            protocol=2,
        )
        self._tunnel = tunnel

    def _connect(self) -> socket.socket:
        return self._tunnel

    def _host_error(self) -> str:
        return "the server"


class RedisSession(Session):
    """Keeps its data under the keys STORE:NUMBER.

    In a Redis Cluster, each key ends with the hash tag of a shard, and a set has a key in every shard. The
    session follows each key to its primary.
    """

    fault_errors = (exceptions.ConnectionError, exceptions.TimeoutError, exceptions.ResponseError)

    def connect(self) -> None:
        self._connections: dict[tuple[str, int], Any] = {}
        self._owners: dict[str, tuple[str, int]] = {}
        self._is_primary = self._shows_role = False
        self._connection_to(self.tunnels.server)

    def has_store(self, store: str) -> bool:
        # A cluster can lose the key STORE with its shard, and keep the data of that earlier workload.
        marks = [f"{store}{{{tag}}}" for tag in self.shards or self._choose_shard_tags()]
        return any(self._call(name, ("EXISTS", name))[0] for name in (store, f"{store}:0", *marks))

    def create_store(self, store: str) -> None:
        self.shards = self._choose_shard_tags()
        self.require_primary()
        for tag in self.shards:  # these keys show which members have a part of the store
            self._call(name := f"{store}{{{tag}}}", ("SET", name, 0))
        self._call(store, ("SET", store, 0))

    def _choose_shard_tags(self) -> tuple[str, ...]:
        """Return a hash tag for each master of a cluster; none if the server is in no cluster."""
        ranges = self._ask_if_offered(("CLUSTER", "SLOTS"))
        if isinstance(ranges, _ErrorReply):
            return ()
        slots_by_master: dict[bytes, set[int]] = {}
        for first, last, (_, _, master, *_), *_ in sorted(ranges, key=lambda slots: slots[0]):
            slots_by_master.setdefault(master, set()).update(range(first, last + 1))
        if sum(map(len, slots_by_master.values())) < SLOTS:
            raise NoEffect("the cluster does not cover all slots yet: create it in `setup`")
        return tuple(
            next(str(tag) for tag in itertools.count() if key_slot(b"%d" % tag) in slots)
            for slots in slots_by_master.values()
        )

    def _key_name(self, store: str, key: int, place: int) -> str:
        """Return the name of a key. In a cluster, the number ``place`` chooses its shard."""
        return f"{store}:{key}" + (f"{{{self.shards[place % len(self.shards)]}}}" if self.shards else "")

    def read(self, store: str, key: int, *, may_lag: bool) -> Value:
        name = self._key_name(store, key, key)
        if self.spec.model == "set" and self.shards:
            return self._read_all_shards(store, key)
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

    def _read_all_shards(self, store: str, key: int) -> tuple[int, ...]:
        """Return the set as it was at one instant: when its last part was read, no other part had grown."""
        names = [self._key_name(store, key, place) for place in range(len(self.shards))]
        for _ in range(SNAPSHOT_ATTEMPTS):
            parts = [self._call(name, ("SMEMBERS", name), parse=self._parse_value)[0] for name in names]
            sizes = [self._call(name, ("SCARD", name))[0] for name in names[:-1]]
            if sizes == [len(part) for part in parts[:-1]]:
                return tuple(itertools.chain(*parts))
        raise NoEffect("the shards have changed during each read")

    def leads_store(self, store: str) -> bool:
        return bool(self._call("", ("ROLE",))[0][0] == b"master")

    def require_primary(self) -> None:
        """Raise NotPrimary on a replica, which may well accept a write. In a cluster, it would redirect."""
        if self._is_primary or self.shards or self.consistency == "local":
            return
        role = self._ask_if_offered(("ROLE",))
        self._shows_role = _error_code(role) not in NOT_OFFERED
        if self._shows_role and isinstance(role, _ErrorReply):
            raise NoEffect(str(role))
        if self._shows_role and role[0] != b"master":
            raise NotPrimary
        self._is_primary = True

    def read_member_state(self, store: str, *, asks_for_data: bool) -> MemberState:
        if not self.shards:
            return super().read_member_state(store, asks_for_data=asks_for_data)
        # After READONLY, a server redirects only the keys of other shards.
        questions: list[Command] = [("EXISTS", f"{store}{{{tag}}}") for tag in self.shards]
        _, *replies = self._exchange(self.tunnels.server, (("READONLY",), *questions))
        own = tuple(tag for tag, reply in zip(self.shards, replies, strict=True) if not _error_code(reply))
        return MemberState(own if self.leads_store(store) else (), 1 in replies)

    def read_settings(self) -> dict[str, str]:
        replies = self._call("", *(("CONFIG", "GET", name) for name in SETTINGS))
        return {name: reply[1].decode() for name, reply in zip(SETTINGS, replies, strict=True) if reply}

    def _parse_value(self, reply: object) -> Value:
        if self.spec.model not in ("set", "log"):
            return None if reply is None else self.parse_number(reply)
        if not isinstance(reply, list):
            raise NotANumber(reply)
        return tuple(map(self.parse_number, reply))

    def write(self, store: str, key: int, request: Write) -> None:
        name = self._key_name(store, key, request.argument if self.spec.model == "set" else key)
        if request.function != "cas":
            verbs = {"set": "SADD", "counter": "INCRBY", "queue": "RPUSH", "log": "RPUSH"}
            self._change(name, (verbs.get(self.spec.model, "SET"), name, request.argument))
        elif self._change(name, ("EVAL", COMPARE_AND_SET, 1, name, *request.argument)) is None:
            raise OtherValue

    def _change(self, name: str, command: Command, parse: Parse | None = None) -> Any:
        """Send a command that writes, and wait for what `consistency` asks."""
        self.require_primary()
        further: dict[str, Command] = {}  # in one packet, so that nobody reads the value before it is saved
        if self._shows_role:
            further["role"] = ("ROLE",)
        if self.consistency == "save":
            further["save"] = ("SAVE",)
        if self.consistency == "wait":
            # Half of the timeout, in milliseconds, so that the server answers before the client gives up.
            further["wait"] = "WAIT", 1, max(1, int(self.timeout_s * 500))
        reply, *rest = self._call(name, command, *further.values(), parse=parse)
        replies = dict(zip(further, rest, strict=True))
        if "role" in replies and replies["role"][0] != b"master":
            self._is_primary = False
            raise Unconfirmed("the server has become a replica, and has still accepted the write")
        if "wait" in replies and not replies["wait"]:
            raise Unconfirmed("no replica has acknowledged the write")
        return reply

    def _call(self, name: str, *commands: Command, parse: Parse | None = None) -> list[Any]:
        """Send commands together to the server of the key ``name``. Only the first may change that key.

        ``parse`` converts the first reply, unless that is an error.
        """
        server = self._owners.get(name, self.tunnels.server)
        replies = self._exchange(server, commands, parse)
        if _error_code(replies[0]) == "MOVED":
            host, _, port = replies[0].detail.partition(" ")[2].rpartition(":")  # SLOT HOST:PORT
            self._owners[name] = host or server[0], int(port)
            server = self._owners[name]
            replies = self._exchange(server, commands, parse)
        self.redirected_to = "" if server == self.tunnels.server else server[0]
        if _error_code(replies[0]) == "READONLY" and self.consistency != "local":
            self._is_primary = False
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

    def _ask_if_offered(self, command: Command) -> Any:
        """Send a command that a proxy may not know. Some, such as twemproxy, then end the connection.

        A fault could do that too, but hardly twice, with a login before, between and after.
        """
        server = self.tunnels.server
        for _ in range(2):
            try:
                return self._exchange(server, (command,))[0]
            except exceptions.ConnectionError:
                del self._connections[server]
                self._connection_to(server)
        return _ErrorReply("ERR the proxy does not offer this command")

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
