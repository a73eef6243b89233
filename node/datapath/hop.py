"""A hop: one frame at one observation point on its path through a node.

Observers see every frame at every point, so this is a hot path. What all frames at a point have in common is
kept in one ObservationPoint, which is allocated once.
"""

import msgspec

from ..interfaces import Channel
from .drops import DropReason


class ObservationPoint(msgspec.Struct, frozen=True, eq=False, gc=False):
    """A point on a frame's path through a node, such as delivery at a port, at which it can be captured.

    Instances are compared by identity.
    """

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
    drop: DropReason | None = None
    reached: str = ""
    """If a stack or a fault dropped the frame: the stage that it had reached."""
    port_mac: bytes = b""
    """At a delivery: the port's MAC address, and whether it is an ipvlan container's."""
    is_ipvlan: bool = False

    @property
    def is_outgoing(self) -> bool:
        """Whether frames at this point are being sent (by a sandbox, or into a tunnel), not received."""
        if self.drop is None:
            return self.stage in ("transmit", "encapsulate")
        if self.drop is DropReason.UNDERLAY_REFUSED:
            return True
        return self.reached in ("transmit", "encapsulate") if self.reached else bool(self.port)


NOWHERE = ObservationPoint("", "")


class ObservedFrameHop(msgspec.Struct, frozen=True, gc=False):
    """One step on a frame's path through a node: the frame, and where and when it was observed."""

    at: float
    """Seconds of the node's clock."""
    point: ObservationPoint
    frame: bytes

    @property
    def forwarding_stage(self) -> str:
        """What happened to the frame: transmit, answer, encapsulate, receive, deliver or drop."""
        return self.point.stage

    @property
    def segment_name(self) -> str:
        """The name of the layer-2 network segment that the frame is on."""
        return self.point.segment

    @property
    def bridge_port_name(self) -> str:
        """The name of the bridge port, if the frame is at one."""
        return self.point.port

    @property
    def peer_underlay_address(self) -> str:
        """The other node's underlay address, if the frame is in a tunnel."""
        return self.point.peer

    @property
    def vni(self) -> int:
        """The VXLAN network identifier, if the frame is in a tunnel."""
        return self.point.vni

    @property
    def drop_reason(self) -> DropReason | None:
        """Why the frame was dropped, or None."""
        return self.point.drop
