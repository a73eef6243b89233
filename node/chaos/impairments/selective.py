"""Defines the faults that hit some packets, and spare the others."""

import math
from dataclasses import dataclass

from msgspec.structs import replace

from ...errors import InvalidParameter
from ..durations import check_delay, span
from ..effects import CombinedFaultEffect
from ..kinds import FRAME_PLANES, TRAFFIC_PLANES, KernelEffect, Mode
from .packet_fault import Harm, Packet, SelectiveFault, Stage

BURST_MAX = 10_000.0
"""The longest mean length of a burst of losses, in datagrams."""
_ROUNDING = 1e-9


@dataclass(frozen=True)
class Loss(SelectiveFault):
    """Drops the fraction ``rate`` of all packets.

    If ``burst`` is above 1, losses come in bursts of that mean length (Gilbert's model).
    """

    planes = TRAFFIC_PLANES
    stage = Stage.LOSS
    harm = Harm.DROPS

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

    def selects(self, packet: Packet) -> bool:
        if self.burst == 1:
            return packet.rng.random() < self.rate
        # Gilbert (1960): a burst ends with probability 1/burst, and starts often enough to lose `rate`.
        is_in_burst = bool(packet.link_state)
        chance_of_change = 1 / self.burst if is_in_burst else self.rate / ((1 - self.rate) * self.burst)
        if packet.rng.random() < chance_of_change:
            is_in_burst = not is_in_burst
            packet.link_state = is_in_burst
        return is_in_burst

    def hit(self, effect: CombinedFaultEffect, packet: Packet) -> CombinedFaultEffect:
        return replace(effect, mode=Mode.DROP)

    @property
    def kernel_effect(self) -> KernelEffect | None:
        return KernelEffect(loss=self.rate) if self.burst == 1 else None

    def stops_all_traffic(self, start: float, now: float) -> bool:
        return self.rate == 1


@dataclass(frozen=True)
class Corrupt(SelectiveFault):
    """A fault that flips one bit in the fraction ``rate`` of all packets, sparing the tunnel's headers."""

    planes = FRAME_PLANES
    stage = Stage.DAMAGE
    harm = Harm.DAMAGES

    rate: float

    def __post_init__(self) -> None:
        _check_rate("corruption", self.rate)

    def describe(self) -> str:
        """Describe for users what share of packets is corrupted."""
        return f"{_format_rate(self.rate)} are corrupted"

    def selects(self, packet: Packet) -> bool:
        return packet.rng.random() < self.rate

    def hit(self, effect: CombinedFaultEffect, packet: Packet) -> CombinedFaultEffect:
        return replace(effect, flipped_bit=packet.rng.randrange(1 << 30))


@dataclass(frozen=True)
class Duplicate(SelectiveFault):
    """Delivers the fraction ``rate`` of all packets twice."""

    planes = FRAME_PLANES
    stage = Stage.COPY
    harm = Harm.COPIES

    rate: float

    def __post_init__(self) -> None:
        _check_rate("duplication", self.rate)

    def describe(self) -> str:
        """Describe for users what share of packets is duplicated."""
        return f"{_format_rate(self.rate)} are duplicated"

    def selects(self, packet: Packet) -> bool:
        return packet.rng.random() < self.rate

    def hit(self, effect: CombinedFaultEffect, packet: Packet) -> CombinedFaultEffect:
        return replace(effect, copies=2)


@dataclass(frozen=True)
class Reorder(SelectiveFault):
    """Reorders packets by delaying the fraction ``rate`` of them by ``hold_s`` seconds."""

    planes = FRAME_PLANES
    stage = Stage.REORDER
    harm = Harm.DELAYS

    rate: float
    hold_s: float = 0.01

    def __post_init__(self) -> None:
        _check_rate("reordering", self.rate)
        check_delay("holding back", self.hold_s)

    def describe(self) -> str:
        """Describe for users what share of packets is reordered, and how long they are held."""
        return f"{_format_rate(self.rate)} are reordered (held for {span(self.hold_s)})"

    def selects(self, packet: Packet) -> bool:
        return packet.rng.random() < self.rate

    def hit(self, effect: CombinedFaultEffect, packet: Packet) -> CombinedFaultEffect:
        return effect.with_delivery_time(max(packet.now, effect.due) + self.hold_s, packet.now)


def _format_rate(rate: float) -> str:
    return f"{100 * rate:.4g}% of packets"


def _check_rate(what: str, rate: float) -> None:
    if not 0 <= rate <= 1:
        raise InvalidParameter(f"the rate of {what} is 0 to 1 (100%), not {rate:g}")
