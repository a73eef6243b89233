"""Defines the base classes of timeline steps and of fault steps."""

from typing import ClassVar, Literal, NamedTuple

import msgspec

from shoal.node.chaos import kinds
from shoal.node.chaos.faults import Direction, IpProtocol
from shoal.node.chaos.kinds import Plane
from shoal.scenario.schema.values import Seconds, Struct


class Step(Struct, tag_field="do", frozen=True, kw_only=True):
    """The base of all timeline steps. ``at`` is the time since the start."""

    at: Seconds
    """The step's time since the start of the timeline."""
    id: str = ""
    """A name for `heal`; by default `step-0`, `step-1` and so on. `shoal chaos list` omits names that begin
    with "hidden"."""

    @property
    def is_baseline(self) -> bool:
        """Whether this is a fault with the amount 0. It changes nothing, and is a curve's first point."""
        return False


def with_default_id(step: Step, number: int) -> Step:
    """Return the step with an id. The default id is `step-N`, where N is its position in the file."""
    return step if step.id else msgspec.structs.replace(step, id=f"step-{number}")


class ChaosCommand(NamedTuple):
    """A subcommand of `shoal chaos`. The last paragraph of ``help`` has its examples."""

    name: str
    help: str
    after: tuple[str, str] | None = None
    """A command to suggest afterwards, and its purpose."""


class ChaosCliParameter(NamedTuple):
    """The help text, name and unit of a fault step's field when it is a parameter of `shoal chaos`."""

    help: str = ""
    name: str = ""
    unit: Literal["fraction", "bandwidth", "bytes"] | None = None


class FaultStep(Step, frozen=True, kw_only=True):
    """The base class of fault steps, with the keys that select a fault's nodes, traffic and duration."""

    command: ClassVar[ChaosCommand | None] = None
    """Its `shoal chaos` command; None if it has none or a custom one (shoal/cli/commands/chaos_custom.py)."""
    only_planes: ClassVar[tuple[Plane, ...]] = ()
    """The planes that this kind of fault implies. If set, its command has no flags that select traffic."""
    text: ClassVar[str] = ""
    """Overrides the description of its effect."""

    lasts: Seconds = msgspec.field(name="for")
    """The fault's duration, unless `heal` ends it earlier."""
    on: tuple[str, ...] = ()
    """The hosts that have the fault; by default all."""
    peers: tuple[str, ...] = ()
    """Selects traffic with these hosts."""
    direction: Direction = Direction.BOTH
    """Selects what a host receives, what it sends, or both."""
    planes: tuple[Plane, ...] = ()
    """Selects kinds of traffic. The default depends on the fault."""
    networks: tuple[str, ...] = ()
    """Selects traffic of these networks."""
    containers: tuple[str, ...] = ()
    """Selects these containers, including their traffic within a host."""
    to: tuple[str, ...] = ()
    """Selects packets between `containers` and these containers."""
    protocols: tuple[IpProtocol, ...] = ()
    """Selects packets of these protocols."""
    ports: tuple[int, ...] = ()
    """Selects packets with one of these TCP or UDP ports at either end."""

    @property
    def selects_packets(self) -> bool:
        """Whether the fault is limited to some containers, protocols or ports."""
        return bool(self.containers or self.to or self.protocols or self.ports)

    def to_impairment(self) -> kinds.Kind:
        """Return the impairment that the nodes apply (node/chaos/impairments). Raises InvalidParameter."""
        raise NotImplementedError(f"no node applies {type(self).__name__}")

    def breaks_connections(self) -> bool:
        """Return whether the automatic checks excuse a program that loses its connections under the fault."""
        return self.to_impairment().breaks_connections

    def default_planes(self) -> tuple[Plane, ...]:
        """Return the kinds of traffic (planes) that the fault affects if the step does not list any."""
        return self.only_planes or kinds.default_planes(
            self.to_impairment(), selects_packets=self.selects_packets
        )

    def describe(self) -> str:
        """Describe the fault, without its scope and duration."""
        return self.text or self.to_impairment().describe()
