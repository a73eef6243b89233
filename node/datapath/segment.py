"""Defines a segment: one layer-2 domain on one node, with its ports.

Segment --+-- Bridge ---- Port, Port, ...    the interfaces of sandboxes on this node
          +-- Vtep                           the tunnel to other nodes, if the network spans nodes
          +-- NeighborTable                  the remote endpoints for which it answers ARP
"""

from collections.abc import Callable
from dataclasses import dataclass, field

from ..interfaces import Channel
from .address_table import MacAddressTable, NeighborTable
from .hop import NOWHERE, ObservationPoint
from .ipvlan import IpvlanDemultiplexer
from .macvlan import MacvlanPortRole
from .vtep import Vtep

POINTS_MAX = 8192
"""The size limit of each direction's cache of observation points. A full cache is cleared."""


Deliver = Callable[[bytes, float], None]
"""Delivers one frame: (frame, now in seconds)."""


@dataclass(slots=True, eq=False)
class Port:
    """A port of an emulated bridge, which connects a sandbox's interface to a layer-2 network.

    ``mac`` is the interface's hardware address, six bytes; ``mtu`` is in bytes of a frame's payload.
    """

    name: str
    mac: bytes
    deliver: Deliver
    mtu: int = 1500
    isolated: bool = False
    """Whether the port can send IP packets only to ports that are not isolated, such as the gateway's."""
    openings: dict[bytes, frozenset[tuple[int, int]]] = field(default_factory=dict)
    """The exceptions to isolation: the IP protocols and ports that may be reached at each MAC address."""
    macvlan: MacvlanPortRole | None = None
    """Its role on a macvlan parent; None if the host's interface has no macvlan containers."""
    ipvlan: IpvlanDemultiplexer[Port] | None = field(default=None, repr=False)
    """Set for an ipvlan container, and for its parent interface, whose hardware address it has."""
    is_of_host: bool = False
    """Whether it stands for an interface of the host itself, such as docker0."""
    up: bool = True
    segment: Segment | None = field(default=None, repr=False)
    """The segment that it is plugged into."""
    sends: ObservationPoint = NOWHERE
    """The observation points of frames from this port (``sends``) and to it (``takes``)."""
    takes: ObservationPoint = NOWHERE
    detour: Callable[[bytes], bool] | None = field(default=None, repr=False)
    """Sees each frame for this port, and returns True if it takes the frame (node/host_kernel/bridges.py)."""

    def is_destination_of(self, frame: bytes) -> bool:
        """Return whether a frame is for this port, and not a flooded copy of one for an unknown address."""
        if frame[:6] == self.mac or frame[0] & 1 or self.segment is None:
            return True
        learned = self.segment.bridge.addresses.learned.get(frame[:6])
        return learned is not None and learned.destination is self

    def join(self, segment: Segment) -> None:
        """Set the port's segment, and its observation points there."""
        self.segment = segment
        self.sends = ObservationPoint("transmit", segment.name, self.name)
        self.takes = ObservationPoint(
            "deliver", segment.name, self.name, port_mac=self.mac, is_ipvlan=self.ipvlan is not None
        )


class Bridge:
    """The ports and the MAC address table of an emulated learning bridge (IEEE 802.1D-2004).

    The switchboard (switchboard.py) consults this state when it forwards frames.
    """

    __slots__ = ("addresses", "ports", "static")

    def __init__(self) -> None:
        self.ports: dict[str, Port] = {}
        """The ports by name, in the order in which they were plugged in."""
        self.addresses: MacAddressTable[Port] = MacAddressTable()
        self.static = self.addresses.static
        """The ports' own addresses, except for those that have been seen at another port since."""

    def add_port(self, port: Port) -> None:
        """Add a port to the bridge, with a static forwarding entry for the port's MAC address."""
        assert port.name not in self.ports, f"port {port.name} is plugged in already"
        self.ports[port.name] = port
        if port.ipvlan is None:
            self.static[port.mac] = port
            self.addresses.learned.pop(port.mac, None)

    def ports_receiving_broadcasts(self) -> list[Port]:
        """Return the ports that get broadcast and multicast frames."""
        return [
            port
            for port in self.ports.values()
            if port.ipvlan is None or port.ipvlan.port_receives_broadcasts(port)
        ]

    def unplug_port(self, port: Port) -> None:
        """Remove a port and all addresses that were learned there."""
        del self.ports[port.name]
        if self.static.get(port.mac) is port:
            del self.static[port.mac]
        self.addresses.forget_macs_of_destination(port)


class Segment:
    """One layer-2 domain on one node: a bridge, a proxy ARP table and, optionally, a VXLAN tunnel.

    ``name`` is shown to users; ``id`` is unique on the node. ``channel`` selects the UDP socket of the
    tunnel: the socket for overlays, or the socket for the hosts' LAN.
    """

    __slots__ = (
        "bridge",
        "channel",
        "hairpin",
        "id",
        "inward",
        "is_bridge",
        "name",
        "neighbors",
        "networks",
        "outward",
        "vlans",
        "vtep",
    )

    def __init__(
        self, identity: str, name: str, vtep: Vtep | None = None, channel: Channel = Channel.DATA
    ) -> None:
        self.id = identity
        self.name = name
        self.bridge = Bridge()
        self.vtep = vtep
        self.channel = channel
        self.is_bridge = channel is Channel.DATA
        """Whether it is a Linux bridge, and not an interface with macvlan or ipvlan devices."""
        self.neighbors = NeighborTable()
        self.networks: dict[str, None] = {}
        """Names of networks whose traffic is on this segment, if they differ from the segment's name."""
        self.hairpin = False
        """Whether the external switch reflects frames back to the host they came from (IEEE 802.1Qbg)."""
        self.vlans: dict[int, Segment] | None = None
        """The segments of the VLANs that share this tunnel, by VLAN ID; None: tags are not interpreted."""
        self.outward: dict[str, ObservationPoint] = {}
        self.inward: dict[str, ObservationPoint] = {}
        """The observation points of frames in its tunnel to, and from, each peer, as a cache."""

    @property
    def is_flooding_overlay(self) -> bool:
        """Whether it is an overlay that floods. On the LAN, a host's interface filters by address instead."""
        return self.vtep is not None and self.vtep.flood and self.channel is Channel.DATA

    def learn_from_tunnel(self, mac: bytes, peer: str, now: float) -> None:
        """Learn that a MAC address is at another node. It may have moved there, as that of VRRP does."""
        assert self.vtep is not None, "the frame has come through it"
        if peer in self.vtep.peers or not self.vtep.learns_only_from_peers:
            self.vtep.addresses.learn_source_mac(mac, peer, now)
            self.bridge.addresses.learned.pop(mac, None)

    def create_observation_point(self, stage: str, peer: str) -> ObservationPoint:
        """Create and cache the packet capture point for this segment's tunnel traffic with ``peer``.

        ``stage`` is "encapsulate" for outgoing frames, and "receive" for incoming frames.
        """
        assert self.vtep is not None, "a segment without a tunnel has no observation points in it"
        points = self.outward if stage == "encapsulate" else self.inward
        if len(points) >= POINTS_MAX:
            points.clear()
        made = ObservationPoint(stage, self.name, "", peer, self.vtep.vni, self.channel, self.vtep.vlan)
        points[peer] = made
        return made
