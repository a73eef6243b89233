"""Leads the frames between a host and the user's machine over the link between their sites."""

from collections.abc import Callable
from functools import partial

from ..chaos.delay_line import DelayedCallbackQueue
from ..chaos.delayed_sender import HELD_MAX
from ..chaos.faults import Direction
from ..chaos.kernel_effects import Effects
from ..datapath.drops import DropReason
from ..datapath.vtep import flow_hash
from ..wire.ethernet import HEADER_BYTES
from ..wire.super_frame import segment_count
from .links import SiteLinks


class MachineLink:
    """Applies both directions of the link, because the user's machine has no node of its own."""

    def __init__(self, links: SiteLinks) -> None:
        self._parts = links.parts
        self._line = DelayedCallbackQueue(links.parts.clock)
        self._held = 0
        site = links.topology.machine_site
        self._directions = {
            Direction.OUTGOING: links.link_to(site),
            Direction.INCOMING: links.link_from(site),
        }

    def forward_frame(self, direction: Direction, receiver: Callable[[bytes], None], frame: bytes) -> None:
        """Pass a frame to ``receiver`` when it has crossed the link. OUTGOING means towards the machine."""
        link = self._directions[direction]
        assert link is not None, "the machine lies in another site"
        sent_at = self._parts.frame_sent_at(self._parts.clock.now())
        for part, effect in link.carry(frame, -HEADER_BYTES, flow_hash(frame), sent_at):
            if effect.delay_s <= 0:
                receiver(part)
            elif self._held >= HELD_MAX:
                self._parts.counters.count_segment_drops(DropReason.UNDERLAY_FULL, "", segment_count(part))
            else:
                self._held += segment_count(part)
                self._line.schedule_callback(effect.due, partial(self._release, effect.due, receiver, part))

    def offload(self, direction: Direction, mtu: int) -> Effects | None:
        """Return the effects with which the kernel stands in for one direction; None if it cannot."""
        link = self._directions[direction]
        assert link is not None, "the machine lies in another site"
        return link.offload(0, mtu)

    def count_arrival(self, direction: Direction, frame: bytes) -> None:
        """Count a frame that has passed both the link and the faults."""
        link = self._directions[direction]
        assert link is not None, "the machine lies in another site"
        link.count_arrival(frame, -HEADER_BYTES)

    def _release(self, due: float, receiver: Callable[[bytes], None], frame: bytes) -> None:
        self._held -= segment_count(frame)
        self._parts.lateness.record_delivery(due, self._parts.clock.now())
        receiver(frame)
