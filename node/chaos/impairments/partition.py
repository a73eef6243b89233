"""Defines the partition, which blocks all traffic or some connections."""

import math
from dataclasses import dataclass

from msgspec.structs import replace

from ...errors import InvalidParameter
from ..durations import span
from ..effects import CombinedFaultEffect
from ..faults import Direction
from ..kinds import TRAFFIC_PLANES, Flows, Mode, Plane
from .packet_fault import Harm, Packet, PacketFault, Stage

FLAP_S_MIN, FLAP_S_MAX = 0.01, 1800.0


@dataclass(frozen=True)
class Partition(PacketFault):
    """A network partition: a fault that blocks the selected traffic."""

    planes = (*TRAFFIC_PLANES, Plane.PORTS, Plane.TRACKING, Plane.BALANCERS)
    harm = Harm.DROPS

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

    @property
    def stage(self) -> Stage:
        return Stage.REJECT if self.rejects else Stage.CUT

    @property
    def rejects(self) -> bool:
        return self.mode is Mode.REJECT

    @property
    def needs_connection_tracking(self) -> bool:
        return self.flows is not Flows.ALL

    def apply(self, effect: CombinedFaultEffect, packet: Packet) -> CombinedFaultEffect:
        if packet.traffic.is_error and self.rejects:
            return effect
        is_cutting = self._next_cutting_time(packet.active.fault.start, packet.now) <= packet.now
        if is_cutting and self._cuts_connection(packet):
            return replace(effect, mode=self.mode, resets_receiver=self.flows is not Flows.ALL)
        return effect

    def count_alike_segments(self, packet: Packet, segments: int, size: int) -> int:
        return segments

    def _cuts_connection(self, packet: Packet) -> bool:
        tracked, active = packet.traffic.tracked, packet.active
        if self.flows is Flows.ALL or tracked is None:
            return self.flows is Flows.ALL
        if self.flows is Flows.PAYLOAD:
            return tracked.has_payload
        if self.flows is Flows.ESTABLISHED:
            return tracked.after_fault < active.number
        # A firewall that blocks calls in one direction lets the replies to the other side's calls pass.
        is_spared = tracked.is_reply and active.fault.scope.direction is not Direction.BOTH
        return tracked.after_fault >= active.number and not is_spared

    def next_blocking_time(self, start: float, now: float) -> float:
        return self._next_cutting_time(start, now) if self.flows is Flows.ALL else math.inf

    def next_change_time(self, start: float, now: float) -> float:
        return _next_period_start(start, now, self.period_s) if self.period_s else math.inf

    def _next_cutting_time(self, start: float, now: float) -> float:
        """Return when a partition that began at ``start`` next blocks traffic; ``now`` if it does already."""
        if not self.period_s or (now - start) % (2 * self.period_s) < self.period_s:
            return now
        return _next_period_start(start, now, 2 * self.period_s)


def _next_period_start(start: float, now: float, period_s: float) -> float:
    return start + (math.floor((now - start) / period_s) + 1) * period_s
