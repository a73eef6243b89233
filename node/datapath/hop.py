"""Describes one frame at one point of its way through a node.

Observers see every frame at every point. So the properties that all frames have in common at one
point are in one object, which is made once.
"""

from __future__ import annotations

import msgspec

from ..interfaces import Channel
from .drops import Drop


class ObservationPoint(msgspec.Struct, frozen=True, eq=False, gc=False):
    """Describes a place in a node and what happens to frames there. Each object is equal only to itself."""

    stage: str
    """transmit, answer, encapsulate, receive, deliver or drop."""
    segment: str
    port: str = ""
    peer: str = ""
    """The other node's underlay address, where the frame is in a tunnel."""
    vni: int = 0
    channel: Channel = Channel.DATA
    vlan: int = 0
    """The VLAN that the frame is tagged with in the tunnel; frames are shown without the tag."""
    drop: Drop | None = None
    reached: str = ""
    """If a stack or a fault dropped the frame: the stage that it had reached."""

    @property
    def is_outgoing(self) -> bool:
        """Return whether the frame leaves the sandbox at a port, or the node in a tunnel."""
        if self.drop is None:
            return self.stage in ("transmit", "encapsulate")
        if self.drop is Drop.UNDERLAY_REFUSED:
            return True
        return self.reached in ("transmit", "encapsulate") if self.reached else bool(self.port)


NOWHERE = ObservationPoint("", "")


class Hop(msgspec.Struct, frozen=True, gc=False):
    """Holds one frame at one observation point."""

    at: float
    """Seconds of the node's clock."""
    point: ObservationPoint
    frame: bytes

    @property
    def stage(self) -> str:
        """See ObservationPoint."""
        return self.point.stage

    @property
    def segment(self) -> str:
        """See ObservationPoint."""
        return self.point.segment

    @property
    def port(self) -> str:
        """See ObservationPoint."""
        return self.point.port

    @property
    def peer(self) -> str:
        """See ObservationPoint."""
        return self.point.peer

    @property
    def vni(self) -> int:
        """See ObservationPoint."""
        return self.point.vni

    @property
    def drop(self) -> Drop | None:
        """See ObservationPoint."""
        return self.point.drop
