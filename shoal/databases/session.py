"""Defines Session, the blocking connection of one ready client to its server.

An operation that returns is confirmed. One that raises NoEffect has failed. After any other exception, its
outcome is unknown. But NotANumber also fails the run, and an exception that no fault explains makes it
undecided. A session never repeats a request that the server may have executed.
"""

import contextlib
import pkgutil
import re
import socket
import threading
from abc import ABC, abstractmethod
from base64 import b64decode
from collections.abc import Callable, Sequence
from typing import Any, ClassVar, NamedTuple, Protocol

from shoal.databases.catalog import SYSTEMS
from shoal.databases.credentials import Login
from shoal.databases.record import Database
from shoal.judge.values import short_repr

type Value = int | tuple[int, ...] | None
"""The result of a read; None for a write, and for an empty register or queue."""
_NUMBER = re.compile(r"0|-?[1-9][0-9]{0,17}")
"""Matches a number as the clients write it. ``int`` would also take "007", " 7" and "1_0"."""


class WorkloadOptions(Protocol):
    """The keys of a scenario's workload that a session reads."""

    @property
    def system(self) -> str:
        """The name of the database's record."""

    @property
    def model(self) -> str:
        """One of the record's ``models``."""

    @property
    def consistency(self) -> str | None:
        """One of the record's ``consistencies``, if the workload names one."""

    @property
    def server_count(self) -> int:
        """How many servers the workload's clients ask."""

    @property
    def target(self) -> str:
        """The server's host; "" if each client has its server in its own container."""

    @property
    def port(self) -> int | None:
        """The server's port, if it is known."""

    @property
    def user(self) -> str | None:
        """The user, if the workload names one."""

    @property
    def timeout_s(self) -> float:
        """The timeout of an operation."""


class Write(Protocol):
    """An operation of a workload's model, other than its read."""

    @property
    def function(self) -> str:
        """Its name, such as "add", "write", "cas" or "commit"."""

    @property
    def argument(self) -> Any:
        """The number to write; for "cas", the old and the new one."""


class NoEffect(Exception):
    """The operation has certainly changed nothing. The session stays usable."""


class OtherValue(NoEffect):
    """A compare-and-set has found another value. That is an answer, and no error of the server."""

    def __init__(self) -> None:
        super().__init__("the register has another value")


class Conflict(NoEffect):
    """The server has aborted a transaction because of another one. That is no reason to leave the server."""


class NotPrimary(NoEffect):
    """The server is a follower, which takes no writes, and whose reads lag by design."""

    def __init__(self) -> None:
        super().__init__("this server is not the primary")


class NotServing(NoEffect):
    """The server takes no connection, or says that it cannot serve a request now."""


class StoreMissing(NoEffect):
    """The server has no such table, stream or znode. So it has none of the store's values."""


class Unconfirmed(Exception):
    """The operation may or may not take effect. The session stays usable."""


class NotANumber(Exception):
    """A complete reply has a value that no client can have written. The message shows that value."""

    def __init__(self, value: object = None, *, described: str = "", lacks: str = "") -> None:
        self.lacks = lacks
        """The place at which the reply should have had a value. The message then shows the whole reply."""
        if isinstance(value, bytes):
            with contextlib.suppress(UnicodeDecodeError):
                value = value.decode()
        super().__init__(described or ("NULL" if value is None else short_repr(value)))


class LoginUnusable(Exception):
    """The server answers, but does not serve this login. Its database may not exist yet, for example."""


class DatabaseMissing(LoginUnusable):
    """The server has no such database, and so none of the store's values."""


class AccessDenied(LoginUnusable):
    """The server has rejected the credentials."""


class RoleHidden(AccessDenied):
    """The user may not ask whether the server is a follower."""


class MemberState(NamedTuple):
    """What a server says about its own part in a store."""

    leads: tuple[str, ...] = ()
    """The shards whose primary it is. The only shard of a store is called ""."""
    holds_data: bool = False


class _Tunnel(socket.socket):
    """A socket that remembers its files, because drivers leave them open when a connection breaks."""

    def __init__(self) -> None:
        super().__init__(socket.AF_UNIX)
        self.files: list[Any] = []

    def makefile(self, *arguments: Any, **options: Any) -> Any:
        self.files.append(file := super().makefile(*arguments, **options))
        return file


class Tunnels:
    """Opens the connections of one session from inside its container. Any thread can cut them."""

    def __init__(self, connect: Callable[[socket.socket, str, int], None], spec: WorkloadOptions) -> None:
        self._connect = connect
        self.server = spec.target, spec.port or SYSTEMS[spec.system].port
        """The host and the port. An empty host is the container itself."""
        self._lock = threading.Lock()
        self._opened: list[_Tunnel] = []
        self._is_cut = False

    def open(self, server: tuple[str, int] | None = None) -> socket.socket:
        """Return a blocking connection to the workload's server, or to another one. Raises OSError."""
        tunnel = _Tunnel()
        with self._lock:
            self._opened = [*(other for other in self._opened if other.fileno() >= 0), tunnel]
        try:
            self._connect(tunnel, *(server or self.server))
            if self._is_cut:
                raise ConnectionAbortedError("the client has given up")
        except BaseException:
            tunnel.close()
            raise
        return tunnel

    def cut(self) -> None:
        """End all connections, which wakes a driver that waits for a reply."""
        with self._lock:
            self._is_cut = True
            for tunnel in self._opened:
                with contextlib.suppress(OSError):  # the driver has closed it
                    tunnel.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        """Close the sockets, once the driver no longer uses them."""
        for tunnel in self._opened:
            for file in tunnel.files:
                with contextlib.suppress(OSError, ValueError):  # it holds bytes that can no longer be sent
                    file.close()
            tunnel.close()


class Session(ABC):
    """One client's connection to a server. Its methods block, and one thread calls them all."""

    has_own_timeout: ClassVar[bool] = False
    """Whether it ends a request by itself after ``timeout_s``, and can then keep its connection."""
    fault_errors: ClassVar[tuple[type[Exception], ...]] = ()
    """What the driver raises for an error reply or a broken connection, besides OSError."""

    def __init__(self, spec: WorkloadOptions, login: Login, tunnels: Tunnels) -> None:
        self.spec, self.login, self.tunnels = spec, login, tunnels
        self.consistency = spec.consistency or SYSTEMS[spec.system].consistencies[0]
        self.timeout_s = spec.timeout_s
        self.cleanup = contextlib.ExitStack()
        """Frees the driver's resources, after the connections were cut."""
        self.numbers_read: list[int] = []
        """The values in the replies of the current call, even if it goes on to fail."""
        self.shards: tuple[str, ...] = ()
        """The tags with which the client spreads its keys over the shards. ``create_store`` chooses them."""
        self.redirected_to = ""
        """The host to which the server has sent the client in the current call, if any."""
        self.token: Any = None
        """What the next request carries. A confirmed operation replaces it with the token of its answer."""

    @abstractmethod
    def connect(self) -> None:
        """Connect, and log in."""

    @abstractmethod
    def has_store(self, store: str) -> bool:
        """Return whether a table, a stream or a prefix of keys has this name. Followers answer, too."""

    @abstractmethod
    def create_store(self, store: str) -> None:
        """Create a store. A repeated or late call must do no harm."""

    @abstractmethod
    def read(self, store: str, key: int, *, may_lag: bool) -> Value:
        """Do the model's read. Raises StoreMissing.

        ``may_lag`` marks a read outside the run's time, such as a final read. A follower then answers from
        its copy, and each value is fetched, even if an index lists them all.
        """

    @abstractmethod
    def write(self, store: str, key: int, request: Write) -> None:
        """Do one of the model's other functions."""

    @abstractmethod
    def leads_store(self, store: str) -> bool:
        """Return whether this very server takes itself for the primary or the leader of a store."""

    def read_member_state(self, store: str, *, asks_for_data: bool) -> MemberState:
        """Return the server's part in a store. Whether it holds data is asked only with ``asks_for_data``."""
        return MemberState(("",) if self.leads_store(store) else (), asks_for_data and self.has_store(store))

    def require_store(self, store: str) -> None:
        """Raise NoEffect unless the server has a store that was created a moment ago."""
        if not self.has_store(store):
            raise NoEffect(f"{store} was created, but has not arrived here: do the servers form one cluster?")

    def require_primary(self) -> None:  # noqa: B027 - the followers of most systems forward requests
        """Raise NotPrimary on a follower that answers from its own copy."""

    def read_settings(self) -> dict[str, str]:
        """Return the settings that decide whether a confirmed write can be lost, if the protocol has them."""
        return {}

    def parse_number(self, stored: object) -> int:
        """Return the number in a stored text or bytes, and add it to ``numbers_read``. Raises NotANumber.

        Every stored value must pass through here as soon as it has arrived, so that no later error hides it.
        """
        text = stored.decode("latin-1") if isinstance(stored, bytes) else stored
        if not (isinstance(text, str) and _NUMBER.fullmatch(text)):
            raise NotANumber(stored)
        self.numbers_read.append(number := int(text))
        return number

    def parse_register(self, stored: Sequence[object]) -> int | None:
        """Return the number among the values that one key has; None if it has none. Raises NotANumber."""
        if len(stored) > 1:
            raise NotANumber(stored)
        return self.parse_number(stored[0]) if stored else None

    def describe_error(self, error: Exception) -> str:
        """Return the text of a driver's error for the history."""
        return str(error) or type(error).__name__


def load_driver(record: Database) -> type[Session]:
    """Import the driver of a database, with its library, and return its session."""
    session: type[Session] = pkgutil.resolve_name(f"shoal.databases.drivers.{record.driver}")
    return session


def decode_base64(encoded: str | None) -> object:
    """Return the bytes of a value in a JSON reply. Servers leave out an empty value, or send it as null."""
    try:
        return b64decode("" if encoded is None else encoded, validate=True)
    except ValueError, TypeError:
        raise NotANumber(encoded) from None
