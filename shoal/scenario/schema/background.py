"""Defines what runs beside the timeline: traffic, workloads and watched commands."""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated, Literal, TypeAlias

import msgspec

from shoal.scenario.models.table import FUNCTIONS, MODELS
from shoal.scenario.schema.values import Seconds, Struct, seconds


class ScenarioCommand(Struct, frozen=True, kw_only=True):
    """The command of an operation, with regular expressions for its output."""

    command: tuple[str, ...]
    """The program and its arguments. `{value}`, `{old}` and `{client}` in them are replaced."""
    ok: str = ""
    """The operation is confirmed if the command exits with 0, and its output matches this."""
    failed: str = ""
    """The operation certainly had no effect if the output matches this."""
    values: str = ""
    """Each match, or its group, is a value that a read returns. Output without a match is an empty result
    only if it is blank, or matches `ok`."""


Command: TypeAlias = tuple[str, ...] | ScenarioCommand | None

if TYPE_CHECKING:
    ModelName: TypeAlias = str
    _Commands = Struct
else:
    ModelName = Literal[("", *MODELS)]
    _FIELDS = [
        (name, Annotated[Command, msgspec.Meta(description=text)], None) for name, text in FUNCTIONS.items()
    ]
    _Commands = msgspec.defstruct("_Commands", _FIELDS, bases=(Struct,), frozen=True, kw_only=True)


class ScenarioTraffic(_Commands, frozen=True, kw_only=True):
    """A request that is sent at a regular interval or, with `model`, a workload of commands."""

    source: str | tuple[str, ...] = msgspec.field(name="from")
    """The container that sends it. A workload can have several."""
    to: str = ""
    """A container, a service, or any name or address."""
    every: Seconds | None = None
    """The least time between two requests; by default 1s, and for each client of a workload 100ms."""
    kind: Literal["ping", "resolve", "fetch"] = "ping"
    """The request: a ping, a DNS query, or an HTTP request."""
    timeout: Seconds | None = None
    """After this time, a request has failed, or an operation is unknown. By default 1s; for a workload,
    2s."""
    may_lose: int | None = None
    """The run fails if more requests than this fail. By default there is no limit."""
    model: ModelName = ""
    """Clients run the commands for the operations of this model, and their history is judged."""
    clients: int | None = None
    """The number of clients in each container; by default 2."""
    reads: float | None = None
    """The share of reads among the operations; by default 0.5, and for a set only the final read."""
    settle: Seconds | None = None
    """Writes are lost once the final reads have gained none of them for this long; by default 30s."""

    @property
    def sources(self) -> tuple[str, ...]:
        """The containers in `from`."""
        return (self.source,) if isinstance(self.source, str) else self.source

    @property
    def name(self) -> str:
        """A few words that stand for it in messages."""
        if self.model:
            return f"{self.model} from {', '.join(self.sources)}"
        return f"{self.kind} {self.source} -> {self.to}"

    @property
    def every_s(self) -> float:
        """`every`, or its default."""
        return (0.1 if self.model else 1.0) if self.every is None else self.every

    @property
    def timeout_s(self) -> float:
        """`timeout`, or its default."""
        return (2.0 if self.model else 1.0) if self.timeout is None else self.timeout

    @property
    def settle_s(self) -> float:
        """`settle`, or its default."""
        return 30.0 if self.settle is None else self.settle

    @property
    def clients_each(self) -> int:
        """`clients`, or its default."""
        return 2 if self.clients is None else self.clients

    @property
    def client_count(self) -> int:
        """The number of clients in all its containers; 0 without a model."""
        return self.clients_each * len(self.sources) if self.model else 0

    def command_of(self, function: str) -> ScenarioCommand:
        """Return the command for a function of its model."""
        command = getattr(self, function)
        return command if isinstance(command, ScenarioCommand) else ScenarioCommand(command=command)


class ScenarioWatch(Struct, frozen=True, kw_only=True):
    """A command that runs periodically in some containers. The report shows when its output changed."""

    containers: tuple[str, ...]
    """The containers that run the command."""
    command: tuple[str, ...]
    """The program and its arguments. Its answer is the last line of its output."""
    pattern: str = ""
    """A regular expression. With it, the answer is its first match in the output, or that match's group."""
    every: Seconds = seconds(1.0)
    """The time from one run of the command to the next."""
    timeout: Seconds = seconds(5.0)
    """After this time, the container counts as having given no answer."""
