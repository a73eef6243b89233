"""Defines Database, the record of all that Shoal knows about a database without its driver."""

from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping
from typing import Literal, NamedTuple, Protocol

import msgspec

LOGIN_KEYS = ("user", "password", "database")
KEY_VALUE_MODELS = ("set", "register", "cas-register")
SQL_MODELS = (*KEY_VALUE_MODELS, "counter", "list-append")
SQL_LEVELS = ("serializable", "repeatable-read", "read-committed", "default")

type Settings = Mapping[str, str]
"""A server's settings about durability and failover, by their names."""
type Occasion = Literal["crash", "power failure", "failover", "replacement", "other"]
"""What has happened to a store when it lost a write."""
type Part = Literal["member", "coordinator", "router", "proxy", "no store"]
"""What a server does for its store. A "proxy" answers like a server, but runs another program."""


def has_crash(occasions: Collection[Occasion]) -> bool:
    """Return whether a server has ended without the time to write its files."""
    return "crash" in occasions or "power failure" in occasions


class Probe(Protocol):
    """Asks what listens at a port, without a login. Each request has a connection of its own."""

    async def exchange(self, request: bytes, is_whole: Callable[[bytes], bool] = bool) -> bytes:
        """Send a request, and return the reply once it ``is_whole``, ends or pauses."""

    async def get_json(self, path: str) -> object:
        """Return the JSON body of an HTTP response; None if there is no such response."""


async def read_greeting(probe: Probe) -> bytes:
    """Return what a server says before its client has said anything."""
    return await probe.exchange(b"", lambda data: data.endswith((b"\r\n", b"\0")))


class Role(NamedTuple):
    """What a server has said about itself in a handshake."""

    part: Part = "member"
    failover_s: float = 0.0
    """After how long it takes a primary for dead; 0 if it has not said."""


class Account(NamedTuple):
    """The environment variables or the command's options that define a user of a server."""

    password: str
    user: str = ""
    default_user: str = ""
    empty_if: tuple[str, ...] = ()
    """The variables that allow the password to be empty."""
    random_if: tuple[str, ...] = ()
    """The variables that replace the password with a random one."""


class UserAndPassword(NamedTuple):
    """A login that a configuration file defines. A token is a password without a user."""

    user: str
    password: str


class FailoverSetting(NamedTuple):
    """The setting that says after how long a primary counts as dead."""

    name: str
    unit_s: float
    needs_shards: bool = False
    """Whether it has no effect in a store without shards."""


class Manager(NamedTuple):
    """A program that starts the server in its container, and decides its role, as Patroni does."""

    programs: tuple[str, ...]
    """Any word of its command can be one of these, since an interpreter may come first."""
    read_settings: Callable[[Probe], Awaitable[Settings | None]]
    """Asks one of its ports. Returns None if that is the wrong one."""


class Shell(NamedTuple):
    """What a workload needs to drive a database's own shell, such as psql, as its `client`."""

    echo: str = ""
    """The statement that makes it print {mark} on a line of its own."""
    flags: tuple[str, ...] = ()
    """Added to its command: print bare values at once, and go on after an error."""
    is_sql: bool = False
    """Its statements end with a semicolon, and `rollback` ends a transaction."""
    guard: str = ""
    """A statement that makes the shell exit if `begin` has failed.

    With a guard, a whole transaction is sent at once. So the server must ignore all statements after an
    error, and answer the commit with ROLLBACK.
    """
    notice: str = ""
    """Matches a line that it prints beside its replies, with the end of that line."""


async def _no_handshake(_probe: Probe) -> Role | None:
    return None


class Database(msgspec.Struct, frozen=True, kw_only=True):
    """The record of a database. Its functions keep no state, and reach a server only through a Probe."""

    name: str
    """The value of `system` in a scenario, and the name of the record's module."""
    fork_of: str = ""
    """The database whose protocol it speaks. A database and its forks are a family: each one's client takes
    the servers of all, and they can form one cluster."""
    driver: str
    """Its Session, as "MODULE:CLASS" in shoal/databases/drivers."""
    library: str = "http"
    """The Python package that the driver imports."""

    # What a scenario can ask for
    models: tuple[str, ...]
    consistencies: tuple[str, ...]
    """The values of `consistency`. The first is the default."""
    login_keys: tuple[str, ...] = ("user", "password")
    """Those of LOGIN_KEYS that a workload may have."""
    shells: Mapping[str, Shell] = {}
    """By the name of the program."""

    # How its servers are recognized
    port: int
    """The usual one. Shoal tries it first."""
    peer_port_offset: int = 0
    """A server talks to its peers at its own port plus this number, where no client should knock."""
    images: tuple[str, ...] = ()
    """The last parts of the names of its images, in any registry."""
    programs: tuple[str, ...] = ()
    """The names of the server's executables; for Java, of its main classes."""
    launchers: tuple[str, ...] = ()
    """The programs that start the server, and are none themselves."""
    manager: Manager | None = None
    coordinator_programs: tuple[str, ...] = ()
    """The executables that answer like the server, but hold no data."""
    coordinator_marks: tuple[str, ...] = ()
    """The options and process titles that show that one of ``programs`` runs as such a coordinator."""
    client_programs: tuple[str, ...] = ()
    """A service that runs only these is no server. Names that end in -cli, dump or restore need no entry."""
    handshake: Callable[[Probe], Awaitable[Role | None]] = _no_handshake
    """Returns None unless the port answers as this database. It must change nothing in any server."""
    handshake_rank: int = 9
    """An unknown program gets the handshakes with the lowest ranks first. A wrong one can cost a second."""

    # Where its servers keep their data
    data_files: str = ""
    """Matches the files from which a server recovers its confirmed writes. The group is their data folder."""
    closes_data_files: bool = False
    """Whether a server can have a data folder in which it keeps no file open."""
    works_in_data_folder: bool = False
    """Whether a server changes into its data folder."""
    data_folders: tuple[str, ...] = ()
    """The usual ones, besides /var/lib/IMAGE and /bitnami/IMAGE."""

    # How a client logs in
    accounts: tuple[Account, ...] = ()
    """In the order in which they are tried. Those whose password is not known come last."""
    logins_in_file: Callable[[str], Iterable[UserAndPassword]] = lambda _text: ()
    """Returns the logins that a configuration file may define. It gets files of other programs, too."""
    configuration_variables: tuple[str, ...] = ()
    """The environment variables that hold the text of a configuration file."""
    database_variables: tuple[str, ...] = ()
    """The environment variables that name the database."""
    default_databases: Callable[[str], tuple[str, ...]] = lambda _user: ("",)
    """Returns the databases to try for a user, if nothing names one."""

    # How a cluster behaves
    has_one_writer: bool = False
    """Whether followers usually refuse writes, instead of forwarding them to the leader."""
    primary_word: str = "leader"
    """What its own manual calls the primary."""
    coordinates_others: bool = False
    """Whether a cluster of it that another store calls is that store's coordinator."""
    replicates_late: bool = False
    """Whether a new replica needs some seconds before it gets any data."""
    failover_setting: FailoverSetting | None = None

    # What decides whether it loses a write
    setting_patterns: Mapping[str, str] = {}
    """The settings that the driver cannot ask for. Each pattern searches the server's command, variables and
    configuration files, and its group is the value."""
    derived_consistency: str | None = None
    """For a derived scenario, if the default asks for more than the server's settings give to any client."""
    remedies: Callable[[Settings, Collection[Occasion]], Iterable[str]] = lambda _settings, _occasions: ()
    """Returns a sentence for each setting for which the database documents a loss on these occasions.

    The settings include the workload's "consistency". docs/reference/experiments/clients.md has the sources.
    """

    @property
    def family(self) -> str:
        """The name of the database of which it is a fork, or else its own."""
        return self.fork_of or self.name

    @property
    def server_programs(self) -> tuple[str, ...]:
        """The executables that answer in its protocol."""
        return *self.programs, *self.coordinator_programs
