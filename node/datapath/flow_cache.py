"""Caches the switchboard's decisions for unicast frames of overlays, as Open vSwitch's microflow cache does.

For outgoing frames, IPv4 addresses and ports map to a tunnel endpoint and flow hash. For incoming frames, the
VXLAN header and the MAC addresses map to a local port.

Only decisions based on static forwarding entries are cached, so nothing expires. The switchboard clears the
cache when a bridge changes, and bypasses it during a container fault. The cache is empty while packets are
being observed. Each hit rechecks the port's state and the tunnel's forwarding entry, so changes to those need
no invalidation.
"""

from dataclasses import dataclass

from ..interfaces import Channel
from ..wire import ethernet
from ..wire.super_frame import SuperFrame
from .observers import FrameObserverRegistry
from .segment import Port, Segment
from .vtep import Vtep

FLOWS_MAX = 4096
"""The size limit of each direction. A full table is cleared."""
KEY_END = 38
"""Bytes 26 to 34 of a frame are the IPv4 addresses. For TCP and UDP, the ports follow up to here."""
WITH_PORTS = frozenset((6, 17))


@dataclass(slots=True)
class CachedFlow:
    """A cached forwarding decision that says which remote node receives an outgoing flow's frames.

    It applies only to frames from the same bridge port and with the same Ethernet header.
    """

    port: Port
    segment: Segment
    vtep: Vtep
    header: bytes
    destination: bytes
    endpoint: str
    hash: int


class FlowCache:
    """Caches forwarding decisions for outgoing and incoming frames.

    The switchboard reads the dicts ``outgoing`` and ``incoming`` directly, because a lookup method would make
    each cache hit about 10% slower.
    """

    __slots__ = ("_observers", "incoming", "outgoing")

    def __init__(self, observers: FrameObserverRegistry) -> None:
        self._observers = observers
        observers.listeners.append(self.clear)
        self.outgoing: dict[bytes, CachedFlow] = {}
        self.incoming: dict[bytes, Port] = {}

    def clear(self) -> None:
        """Discard all cached forwarding decisions."""
        self.outgoing.clear()
        self.incoming.clear()

    def add_outgoing(self, port: Port, segment: Segment, frame: bytes, endpoint: str) -> None:
        """Cache the tunnel endpoint of an outgoing frame, so that the rest of its flow skips the lookup.

        Do nothing if the forwarding decision is not safe to reuse.
        """
        if type(frame) is SuperFrame:
            return  # super-frames never use the cache, so each would replace the entry
        vtep = self._cacheable_tunnel(segment)
        if vtep is None or len(frame) < KEY_END or frame[12:14] != ethernet.IPV4:
            return
        if frame[6:12] not in segment.bridge.static:
            return  # the bridge must learn from each frame
        if len(self.outgoing) >= FLOWS_MAX:
            self.outgoing.clear()
        key = frame[26:38] if frame[23] in WITH_PORTS else frame[26:34]
        self.outgoing[key] = CachedFlow(
            port, segment, vtep, frame[:14], frame[:6], endpoint, vtep.flow_hash(frame)
        )

    def add_incoming(self, segment: Segment, frame: bytes, port: Port) -> None:
        """Cache the local port of a frame from a tunnel, so that later frames skip the lookup.

        Only frames addressed to the port's own MAC address are cached.
        """
        vtep = self._cacheable_tunnel(segment)
        if vtep is None or frame[:6] != port.mac or port.ipvlan is not None:
            return
        if vtep.is_foreign(frame[6:12]):
            return  # the tunnel must learn from each frame
        if len(self.incoming) >= FLOWS_MAX:
            self.incoming.clear()
        self.incoming[vtep.header + frame[:12]] = port

    def _cacheable_tunnel(self, segment: Segment) -> Vtep | None:
        """Return a network segment's tunnel endpoint if its forwarding decisions can be cached, else None.

        Caching is limited to overlays that use no VLANs, encryption or MAC learning, and that accept
        datagrams from any sender. It is off while packets are being observed.
        """
        vtep = segment.vtep
        if self._observers.emit is not None or vtep is None or segment.channel is not Channel.DATA:
            return None
        has_vlans = vtep.tag or segment.vlans is not None
        return None if has_vlans or vtep.is_encrypted or vtep.learning or vtep.peers_only else vtep
