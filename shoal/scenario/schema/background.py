"""Defines what runs beside the timeline: traffic, workloads and watched commands."""

import math
import random
from typing import TYPE_CHECKING, Annotated, Literal

import msgspec
from msgspec.structs import replace

from shoal.databases.catalog import SHELLS, SYSTEMS
from shoal.databases.record import LOGIN_KEYS, Shell
from shoal.judge.isolation.levels import LEVELS
from shoal.scenario.schema.http_request import HttpRequest, Method, Statuses
from shoal.scenario.schema.operations import ScenarioCarry
from shoal.scenario.schema.operations import ScenarioCommand as ScenarioCommand
from shoal.scenario.schema.values import Fraction, Seconds, Struct, seconds
from shoal.scenario.workload_models.base import WorkloadModel
from shoal.scenario.workload_models.table import FUNCTIONS, MODELS

CLIENTS_MAX = 48
"""The most clients that all workloads of a run can have together."""
CONNECTIONS = 2048
SETTLE_S = 30.0
READY_TRANSACTION_EVERY_S = 0.02
READY_REGISTERS = 3
"""With several registers, the final reads can tell a replica that has skipped a write from a slow one."""
CLIENTS_WITH_RATE = 16
"""The default number of clients that share a `rate`. Three such workloads fit into a run."""
SERVER = "{server}"
"""Stands for the server of `to` that a client asks, in the user's own commands."""
SYSTEM_KEYS = ("consistency", "port", "carry", *LOGIN_KEYS)
"""The keys that only a workload with `system` has."""


class ScenarioClient(Struct, frozen=True, kw_only=True):
    """A long-running program that reads statements from stdin."""

    command: tuple[str, ...]
    """The program and its arguments."""
    echo: str = ""
    """A statement that prints `{mark}` on a line, to end a reply. Shoal knows it for common database shells.
    Without it, each reply is one line."""

    @property
    def database_client_preset(self) -> Shell:
        """The built-in settings for this client program, such as psql; empty settings if it is unknown."""
        return SHELLS.get(self.command[0].rpartition("/")[2] if self.command else "", Shell())

    def for_server(self, server: str) -> ScenarioClient:
        """Return the program with this name in place of `{server}`; unchanged without a name."""
        if not server:
            return self
        return replace(self, command=tuple(word.replace(SERVER, server) for word in self.command))


class ScenarioSetup(Struct, frozen=True, kw_only=True):
    """A command that must succeed before the clients and the timeline start."""

    containers: tuple[str, ...]
    """The containers that run the command, in turn."""
    command: tuple[str, ...]
    """The program and its arguments."""
    within: Seconds = seconds(30.0)
    """How long Shoal retries until the exit code is 0."""


type Command = tuple[str, ...] | str | ScenarioCommand | None

if TYPE_CHECKING:
    type ModelName = str
    type SystemName = str
    type Level = str
    _Commands = Struct
else:
    ModelName = Literal[("", *MODELS)]
    SystemName = Literal[("", *SYSTEMS)]
    Level = Literal[(*LEVELS,)]
    _FIELDS = [
        (name, Annotated[Command, msgspec.Meta(description=text)], None) for name, text in FUNCTIONS.items()
    ]
    _Commands = msgspec.defstruct("_Commands", _FIELDS, bases=(Struct,), frozen=True, kw_only=True)


class ScenarioTraffic(_Commands, frozen=True, kw_only=True):
    """Sends requests at regular intervals or, with `model`, runs a workload."""

    source: str | tuple[str, ...] = msgspec.field(name="from")
    """The container that sends the requests. A workload can have several."""
    to: str | tuple[str, ...] = ""
    """A container, service, name or address. With a list, a client takes the next one after an error. With
    `system`, it defaults to the server in each client's container. A workload's own commands get it as
    `{server}`."""
    rate: float | str | None = None
    """The requests a second of the whole entry, such as `200` or `200/s`, in place of `every`. It holds
    through an outage, and the time for which a request waits counts in its latency."""
    every: Seconds | None = None
    """The minimum time between a client's requests; by default 1s, or 100ms in a workload, 5ms with `client`,
    and 20ms for a ready client's transactions. On virtual time, workloads default to a lower rate."""
    kind: Literal["ping", "resolve", "fetch"] = "ping"
    """An HTTP request, a ping, or a DNS query."""
    method: Method | None = None
    """The HTTP method; by default GET, or POST with a `body`."""
    body: str | None = None
    """The HTTP body, sent as JSON if it begins with `{` or `[`, else as a form."""
    status: Statuses | None = None
    """The expected HTTP status; by default any below 400."""
    keep_alive: bool | None = None
    """Whether a `fetch` keeps its connections for later requests; by default only with `rate`."""
    connections: int | None = None
    """How many requests may be open at once; by default 2048. Further ones wait, until their timeout."""
    timeout: Seconds | None = None
    """After this time, a request has failed, and an operation is unknown. The default is 1s (2s in a
    workload), plus six times the longest round trip between sites."""
    may_lose: int | str | None = None
    """How many requests may fail, such as `3` or `5%`; by default any number."""
    latency: dict[str, Seconds] = {}
    """Upper limits for latency percentiles of all requests, such as `{p95: 300ms}`."""
    model: ModelName = ""
    """The data type that the workload tests."""
    system: SystemName = ""
    """Uses Shoal's ready client for this system in place of your commands. With `http`, `write` and `read`
    describe its requests."""
    consistency: str | None = None
    """The guarantee that a ready client asks for. Each system has its own values."""
    port: int | None = None
    """The TCP port of a ready client's server. Shoal finds it by itself, except for `http`."""
    carry: str | ScenarioCarry | None = None
    """With `system: http`, the token to carry, or just its JSON field."""
    user: str | None = None
    """A ready client's login; by default from the server's variables. The password can be a token."""
    password: str | None = None
    """A ready client's login; by default from the server's variables. The password can be a token."""
    database: str | None = None
    """Where a ready client creates its table or collection."""
    clients: int | None = None
    """The clients in each container; by default 2, or 5 for list-append. Ready clients of several members of
    Consul, etcd, NATS, ZooKeeper or an HTTP register default to 1. With `rate`, a workload without `client`
    has 16 in all, and with a list in `to` at least one for each server."""
    readers: int | None = None
    """Further clients in each container that only read, even while writes hang; by default 0."""
    client: tuple[str, ...] | ScenarioClient | None = None
    """A program, such as `psql`, that gets the operations."""
    keys: int | None = None
    """How many values of `{key}` are in use at once; by default 5 for list-append, and 3 for causal and for
    registers with `system`."""
    appends: int | None = None
    """The appends to each key of list-append; by default 32."""
    pause: Seconds | None = None
    """The longest random pause between a transaction's statements; by default 0s."""
    isolation: Level | None = None
    """The level that list-append checks; by default serializable."""
    recovery: Seconds | None = None
    """A write must succeed within this time after the last fault."""
    reads: Fraction | None = None
    """The share of reads; by default 0.5, or 0.05 for a log. By default, a set is read only at the end."""
    settle: Seconds | None = None
    """How long the traffic may take to work again once the timeline is over and the containers run, and how
    long the final reads wait for a missing write; by default the scenario's `settle`."""
    may_stay_broken: bool = False
    """This traffic need not work again after the faults."""
    may_differ: bool | None = None
    """The replicas need not agree at the end, if one final read contains all writes."""

    @property
    def source_containers(self) -> tuple[str, ...]:
        """The names of the containers that send this traffic (the key `from`), always as a tuple."""
        return (self.source,) if isinstance(self.source, str) else self.source

    @property
    def targets(self) -> tuple[str, ...]:
        """The servers that the clients ask (the key `to`), always as a tuple, which can be empty."""
        if isinstance(self.to, str):
            return (self.to,) if self.to else ()
        return self.to

    @property
    def target(self) -> str:
        """The only server of `to`, or its first; "" if it has none."""
        return self.targets[0] if self.targets else ""

    @property
    def fails_over(self) -> bool:
        """Whether `to` names several servers."""
        return len(self.targets) > 1

    @property
    def routes(self) -> tuple[str, ...]:
        """The ways on which a workload reaches its system, each of which can lead to another replica.

        They are named after the servers of a list in `to`, or else after the containers of `from`.
        """
        return self.targets if self.fails_over else self.source_containers

    def towards(self, server: str) -> ScenarioTraffic:
        """Return the entry with this server of its list as the ``target``."""
        return replace(self, to=(server, *(name for name in self.targets if name != server)))

    @property
    def server_count(self) -> int:
        """How many servers a workload's clients ask."""
        return len(self.targets or self.source_containers)

    @property
    def has_limits(self) -> bool:
        """Whether it has `may_lose` or `latency`."""
        return self.may_lose is not None or bool(self.latency)

    @property
    def rate_per_s(self) -> float | None:
        """The key `rate` as a number, if it is given. Raises ValueError."""
        if isinstance(self.rate, str):
            return float(self.rate.removesuffix("/s"))
        return self.rate

    @property
    def name(self) -> str:
        """A short name for this traffic in messages."""
        if self.model:
            return f"{self.model} from {', '.join(self.source_containers)}"
        return ", ".join((f"{self.kind} {self.source} -> {self.http_request}", *self.targets[1:]))

    @property
    def http_request(self) -> HttpRequest:
        """The HTTP request that this traffic sends to its first server if it has `kind: fetch`."""
        return HttpRequest(self.target, self.method, self.body, self.status)

    @property
    def every_s(self) -> float:
        """The seconds between two requests: of the whole entry with `rate`, and otherwise of one client."""
        if rate := self.rate_per_s:
            return 1 / rate
        if self.every is not None:
            return self.every
        if self.system and self.has_command("begin"):
            return READY_TRANSACTION_EVERY_S
        if self.client:
            return 0.005
        return 0.1 if self.model else 1.0

    @property
    def keeps_connections(self) -> bool:
        """Whether requests share connections: `keep_alive`, or its default."""
        return self.rate is not None if self.keep_alive is None else self.keep_alive

    @property
    def connections_max(self) -> int:
        """How many requests may be open at once: `connections`, or its default."""
        return CONNECTIONS if self.connections is None else self.connections

    @property
    def timeout_s(self) -> float:
        """The timeout of a request in seconds: `timeout`, or its default."""
        if self.timeout is not None:
            return self.timeout
        return 2.0 if self.model else 1.0

    @property
    def settle_s(self) -> float:
        """How many seconds this traffic may take to work again after the timeline (the key `settle`)."""
        return SETTLE_S if self.settle is None else self.settle

    @property
    def clients_per_container(self) -> int:
        """The number of clients in each container: `clients`, or its default."""
        if self.clients is not None:
            return self.clients
        containers = max(1, len(self.source_containers))
        usual = min(MODELS[self.model].clients, max(1, CLIENTS_MAX // containers))
        has_several_writers = bool(self.system) and not SYSTEMS[self.system].has_one_writer
        if (
            has_several_writers
            and len(self.source_containers) > 1
            and not MODELS[self.model].has_moving_clients
        ):
            usual = 1
        if self.rate is not None and not self.client:
            usual = max(usual, CLIENTS_WITH_RATE // containers)
        return max(usual, math.ceil(len(self.targets) / containers))

    @property
    def key_count(self) -> int:
        """The number of keys that the workload reads and writes; 0 if its commands take no key."""
        if self.system and self.keys is None and MODELS[self.model].write_replaces:
            return READY_REGISTERS
        return (MODELS[self.model].keys or 0) if self.keys is None else self.keys

    @property
    def client_spec(self) -> ScenarioClient | None:
        """The value of `client` as a ScenarioClient, even if the file gives only a command."""
        return ScenarioClient(command=self.client) if isinstance(self.client, tuple) else self.client

    @property
    def has_command_per_operation(self) -> bool:
        """Whether this is a workload that starts a command for each operation."""
        return bool(self.model) and not (self.system or self.client)

    @property
    def carry_spec(self) -> ScenarioCarry | None:
        """The value of `carry` as a ScenarioCarry, even if the file gives only the name of a field."""
        return ScenarioCarry(field=self.carry) if isinstance(self.carry, str) else self.carry

    @property
    def client_count(self) -> int:
        """The total number of workload clients in all containers, or 0 if this traffic is not a workload."""
        return (
            (self.clients_per_container + (self.readers or 0)) * len(self.source_containers)
            if self.model
            else 0
        )

    def command_of(self, function: str) -> ScenarioCommand:
        """Return the user's command for an operation such as "read"; an empty command if there is none."""
        command = getattr(self, function)
        if (
            command is None
            and function == "rollback"
            and self.client_spec
            and self.client_spec.database_client_preset.is_sql
        ):
            command = "rollback"
        return command if isinstance(command, ScenarioCommand) else ScenarioCommand(command=command or ())

    def has_command(self, function: str) -> bool:
        """Return whether the scenario or its ready client has a command for an operation, such as "begin"."""
        if self.system and self.model:
            return function in MODELS[self.model].functions | MODELS[self.model].optional
        return getattr(self, function) is not None

    def for_deployment(self) -> ScenarioTraffic:
        """Return a workload that has `system`, without the keys that matter only once its clients run."""
        kept = {key: getattr(self, key) for key in ("system", "model", "to", "write", "read", *SYSTEM_KEYS)}
        return ScenarioTraffic(source=self.source_containers, clients=1, **kept)

    def create_workload_model(self, rng: random.Random) -> WorkloadModel:
        """Create the workload's model, such as a set or a register, which chooses the clients' operations."""
        level, is_framed = self.isolation or "serializable", self.has_command("begin")
        return MODELS[self.model](
            rng,
            self.reads,
            keys=self.key_count,
            isolation=level,
            has_transactions=is_framed,
            appends=self.appends,
        )


class ScenarioWatch(Struct, frozen=True, kw_only=True):
    """A command that runs periodically. The report shows when its answer changed."""

    containers: tuple[str, ...]
    """Where the command runs."""
    command: tuple[str, ...]
    """The program and its arguments. Its last line of output is the answer."""
    pattern: str = ""
    """A regular expression whose first match, or its group, becomes the answer."""
    every: Seconds = seconds(1.0)
    """The time between runs."""
    timeout: Seconds = seconds(5.0)
    """A slower run counts as no answer."""
    same_at_end: bool = False
    """All running containers must answer alike within `settle` after the timeline."""
    never_falls: bool = False
    """Each container's answer must be a number that never decreases."""
