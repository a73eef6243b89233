"""Defines the effects that a node can apply to traffic: their parameters, limits, planes and descriptions.

impairments.py applies them. Users request them with the steps of shoal/scenario/schema/fault_steps.py.
The names are those of Linux netem, if it has one (tc-netem(8)).
"""

from __future__ import annotations

import math
from dataclasses import dataclass
from enum import StrEnum
from typing import ClassVar

from ..errors import InvalidParameter
from ..interfaces import Channel
from .call_kinds import DelayedCall, ForgedAnswer, HeldReply, LostReply, LostRequest
from .durations import check_delay, span
from .planes import Plane as Plane

FLAP_S_MIN, FLAP_S_MAX = 0.01, 1800.0
BURST_MAX = 10_000.0
"""The longest mean length of a burst of losses, in datagrams."""
_ROUNDING = 1e-9
BITS_PER_S_MIN = 1_000.0
BITS_PER_S_MAX = 100_000_000_000.0
QUEUE_BYTES_MAX = 64 << 20
MTU_MIN = 68
MTU_MAX = 65_535
CLOCK_RATE_MIN, CLOCK_RATE_MAX = 0.01, 100.0
CLOCK_OFFSET_S_MAX = 366 * 86_400.0


PLANE_OF = {Channel.DATA: Plane.DATA, Channel.CABLE: Plane.CABLE}
BETWEEN_NODES = (Plane.DATA, Plane.CABLE, Plane.CONTROL)
"""The default planes of a fault, if its kind can apply to them."""
OWN_PLANES = (Plane.CONTROL, Plane.STORE, Plane.TELEMETRY)
"""The traffic of the nodes themselves."""
_DATAGRAMS = (Plane.DATA, Plane.CABLE, Plane.CONTAINERS)
_TRAFFIC = (*BETWEEN_NODES, Plane.STORE, Plane.TELEMETRY, Plane.NAMES, Plane.CONTAINERS)


class Mode(StrEnum):
    """How a partition blocks traffic: silently, or with an error."""

    DROP = "drop"
    """The sender learns nothing."""
    REJECT = "reject"
    """The sender gets an error at once."""


class Flows(StrEnum):
    """Selects which connections a partition cuts, such as only new or only established ones."""

    ALL = "all"
    ESTABLISHED = "established"
    """Connections that carried traffic before the fault began.

    New connections work, as with a stale table.
    """
    NEW = "new"
    """New connections. Established ones continue, as behind a stateful firewall."""
    PAYLOAD = "payload"
    """The data of all TCP connections. Handshakes and acknowledgments pass."""


@dataclass(frozen=True, slots=True)
class Partition:
    """A network partition: a fault that blocks the selected traffic."""

    planes: ClassVar[tuple[Plane, ...]] = (*_TRAFFIC, Plane.PORTS, Plane.TRACKING, Plane.BALANCERS)
    mode: Mode = Mode.DROP
    flows: Flows = Flows.ALL
    period_s: float = 0.0
    """The partition flaps: it cuts the link for this time, then heals it for this time; 0: always cut."""

    def __post_init__(self) -> None:
        if self.period_s and not FLAP_S_MIN <= self.period_s <= FLAP_S_MAX:
            raise InvalidParameter(
                f"a flapping cut changes every {FLAP_S_MIN:g} to {FLAP_S_MAX:g} seconds, "
                f"not {self.period_s:g}"
            )

    def describe(self, cut: str = "no traffic") -> str:
        """Describe the partition for users, such as "no traffic for new connections".

        ``cut`` is the opening phrase of the description.
        """
        if self.flows is Flows.PAYLOAD:
            return f"{cut} for the payload of TCP"
        return cut if self.flows is Flows.ALL else f"{cut} for {self.flows} connections"

    def description_suffix(self) -> str:
        """Return a suffix for the description that says if the partition rejects or flaps; otherwise ""."""
        rejects = ", refused at once" if self.mode is Mode.REJECT else ""
        return rejects + (f", flapping every {span(self.period_s)}" if self.period_s else "")


@dataclass(frozen=True, slots=True)
class Loss:
    """Drops the fraction ``rate`` of all packets.

    If ``burst`` is above 1, losses come in bursts of that mean length (Gilbert's model).
    """

    planes: ClassVar[tuple[Plane, ...]] = _TRAFFIC
    rate: float
    burst: float = 1.0

    def __post_init__(self) -> None:
        _check_rate("loss", self.rate)
        if not 1 <= self.burst <= BURST_MAX:
            raise InvalidParameter(f"a burst of losses is 1 to {BURST_MAX:g} long, not {self.burst:g}")
        if self.burst > 1 and self.rate >= 1:
            raise InvalidParameter("everything is lost already: a burst needs a loss rate below 1")
        if self.rate > (most := self.max_rate_for_burst_length(self.burst)) + _ROUNDING:
            needed = math.ceil(self.rate / (1 - self.rate) - _ROUNDING)
            advice = f"give a burst of at least {needed}" if needed <= BURST_MAX else "leave out the burst"
            raise InvalidParameter(
                f"bursts of {self.burst:g} can lose at most {_format_rate(math.floor(1000 * most) / 1000)}: "
                f"for {100 * self.rate:g}%, {advice}"
            )

    @staticmethod
    def max_rate_for_burst_length(burst: float) -> float:
        """Return the highest loss rate that is possible with bursts of mean length ``burst``.

        The rate is limited because at least one packet passes between two bursts.
        """
        return burst / (burst + 1) if burst > 1 else 1.0

    def describe(self) -> str:
        """Describe the packet loss for users, such as "5% of packets are lost"."""
        bursts = f" in bursts of {self.burst:g}" if self.burst > 1 else ""
        return f"{_format_rate(self.rate)} are lost{bursts}"


@dataclass(frozen=True, slots=True)
class Delay:
    """Delays all traffic by ``delay_s``, plus or minus up to ``jitter_s``, and keeps its order."""

    planes: ClassVar[tuple[Plane, ...]] = _TRAFFIC
    delay_s: float
    jitter_s: float = 0.0

    def __post_init__(self) -> None:
        check_delay("a delay", self.delay_s)
        if not 0 <= self.jitter_s <= self.delay_s:
            raise InvalidParameter(f"jitter is 0 to the delay ({self.delay_s:g} s), not {self.jitter_s:g} s")

    def describe(self) -> str:
        """Describe the delay for users, such as "traffic is delayed by 50ms"."""
        jitter = f" +/- {span(self.jitter_s)}" if self.jitter_s else ""
        return f"traffic is delayed by {span(self.delay_s)}{jitter}"


@dataclass(frozen=True, slots=True)
class Reorder:
    """Reorders packets by delaying the fraction ``rate`` of them by ``hold_s`` seconds."""

    planes: ClassVar[tuple[Plane, ...]] = _DATAGRAMS
    rate: float
    hold_s: float = 0.01

    def __post_init__(self) -> None:
        _check_rate("reordering", self.rate)
        check_delay("holding back", self.hold_s)

    def describe(self) -> str:
        """Describe for users what share of packets is reordered, and how long they are held."""
        return f"{_format_rate(self.rate)} are reordered (held for {span(self.hold_s)})"


@dataclass(frozen=True, slots=True)
class Duplicate:
    """Delivers the fraction ``rate`` of all packets twice."""

    planes: ClassVar[tuple[Plane, ...]] = _DATAGRAMS
    rate: float

    def __post_init__(self) -> None:
        _check_rate("duplication", self.rate)

    def describe(self) -> str:
        """Describe for users what share of packets is duplicated."""
        return f"{_format_rate(self.rate)} are duplicated"


@dataclass(frozen=True, slots=True)
class Corrupt:
    """A fault that flips one bit in the fraction ``rate`` of all packets, sparing the tunnel's headers."""

    planes: ClassVar[tuple[Plane, ...]] = _DATAGRAMS
    rate: float

    def __post_init__(self) -> None:
        _check_rate("corruption", self.rate)

    def describe(self) -> str:
        """Describe for users what share of packets is corrupted."""
        return f"{_format_rate(self.rate)} are corrupted"


@dataclass(frozen=True, slots=True)
class Bandwidth:
    """A fault that limits the bandwidth to each peer to ``bits_per_s``.

    Excess packets wait in a queue of ``queue_bytes`` bytes, and are dropped when that queue is full.
    """

    planes: ClassVar[tuple[Plane, ...]] = _DATAGRAMS
    bits_per_s: float
    queue_bytes: int = 256 << 10

    def __post_init__(self) -> None:
        if not BITS_PER_S_MIN <= self.bits_per_s <= BITS_PER_S_MAX:
            raise InvalidParameter(
                f"a bandwidth is {BITS_PER_S_MIN:.0f} to {BITS_PER_S_MAX:.0f} bit/s, not {self.bits_per_s:g}"
            )
        if not 0 < self.queue_bytes <= QUEUE_BYTES_MAX:
            raise InvalidParameter(f"a queue holds 1 to {QUEUE_BYTES_MAX} bytes, not {self.queue_bytes}")

    def describe(self) -> str:
        """Describe the bandwidth limit and its queue size for users."""
        return f"traffic is limited to {self.bits_per_s / 1e6:g} Mbit/s (queue of {self.queue_bytes} bytes)"


@dataclass(frozen=True, slots=True)
class MtuLimit:
    """A fault that silently drops IP packets longer than ``mtu`` bytes, like an MTU black hole."""

    planes: ClassVar[tuple[Plane, ...]] = _DATAGRAMS
    mtu: int

    def __post_init__(self) -> None:
        if not MTU_MIN <= self.mtu <= MTU_MAX:
            raise InvalidParameter(f"an MTU is {MTU_MIN} to {MTU_MAX} bytes, not {self.mtu}")

    def describe(self) -> str:
        """Describe for users above which size packets are dropped."""
        return f"packets longer than {self.mtu} bytes are dropped"


@dataclass(frozen=True, slots=True)
class StalledWatch:
    """A fault that withholds the store's watch events while it is active. Reads and writes still work."""

    planes: ClassVar[tuple[Plane, ...]] = (Plane.STORE,)

    def describe(self) -> str:
        """Return the phrase that describes this fault to users."""
        return "no watch events from the store"


@dataclass(frozen=True, slots=True)
class ClockSkew:
    """A fault that multiplies a clock's speed by ``rate``, and shifts its wall time by ``offset_s``."""

    planes: ClassVar[tuple[Plane, ...]] = (Plane.CLOCK,)
    rate: float = 1.0
    offset_s: float = 0.0

    def __post_init__(self) -> None:
        if not CLOCK_RATE_MIN <= self.rate <= CLOCK_RATE_MAX:
            raise InvalidParameter(
                f"a clock runs {CLOCK_RATE_MIN:g} to {CLOCK_RATE_MAX:g} times as fast, not {self.rate:g}"
            )
        if not abs(self.offset_s) <= CLOCK_OFFSET_S_MAX:
            raise InvalidParameter("a clock is at most a year ahead or behind")

    def describe(self) -> str:
        """Describe the clock's rate and offset for users."""
        return f"clocks run {self.rate:g} times as fast, {self.offset_s:+g}s"


Kind = (
    Partition
    | MtuLimit
    | Loss
    | Corrupt
    | Duplicate
    | Bandwidth
    | Delay
    | Reorder
    | LostReply
    | LostRequest
    | HeldReply
    | ForgedAnswer
    | DelayedCall
    | StalledWatch
    | ClockSkew
)
"""Faults apply in this order: what is lost is not delayed, and a delay follows the wait for bandwidth."""


def needs_connection_tracking(kind: Kind) -> bool:
    """Return whether a fault needs connection tracking, like a partition that cuts only new connections."""
    return isinstance(kind, Partition) and kind.flows is not Flows.ALL


def default_planes(kind: Kind | type[Kind], *, selects_packets: bool = False) -> tuple[Plane, ...]:
    """Return the planes that a fault of this kind applies to by default.

    ``selects_packets`` says whether the fault is limited to certain containers, protocols or ports.
    """
    if selects_packets and Plane.CLOCK not in kind.planes:
        return (Plane.CONTAINERS,)
    return tuple(plane for plane in kind.planes if plane in BETWEEN_NODES) or kind.planes


def _format_rate(rate: float) -> str:
    return f"{100 * rate:.4g}% of packets"


def _check_rate(what: str, rate: float) -> None:
    if not 0 < rate <= 1:
        raise InvalidParameter(f"the rate of {what} is above 0 and at most 1, not {rate:g}")
