"""The forwarding database: where each MAC address is reached (IEEE 802.1D-2004, section 7.9).

Each row below shows a kind of entry, then where such entries come from and how they change:

static    configured entries: they never age, and learning does not change them
learned   source addresses of frames: they age, and move when they are seen elsewhere
"""

from dataclasses import dataclass

from ..model.address import ZERO_MAC, format_ipv4
from ..wire import arp, ethernet

AGEING_S = 300.0
"""The default ageing time of the standard, and of Linux."""
LEARNED_MAX = 4096
"""The most learned addresses. A full table evicts the least recently seen."""

NEIGHBORS_MAX = 65_536


@dataclass(slots=True)
class LearnedAddress[Destination]:
    """A learned forwarding entry: where a MAC address was last seen, and at what time in seconds."""

    destination: Destination
    seen: float


class MacAddressTable[Destination]:
    """Maps MAC addresses to destinations: ports of a bridge, or remote tunnel endpoints of a VTEP."""

    def __init__(self) -> None:
        self.static: dict[bytes, Destination] = {}
        self.learned: dict[bytes, LearnedAddress[Destination]] = {}

    def learn_source_mac(self, mac: bytes, destination: Destination, now: float) -> None:
        """Learn a frame's source address. Static, multicast and zero addresses are ignored."""
        if mac in self.static or mac[0] & 1 or mac == ZERO_MAC:
            return
        entry = self.learned.pop(mac, None)
        if entry is None:
            if len(self.learned) >= LEARNED_MAX:
                del self.learned[next(iter(self.learned))]
            entry = LearnedAddress(destination, now)
        entry.destination, entry.seen = destination, now
        self.learned[mac] = entry  # reinserted, so the dict stays in LRU order

    def forget_macs_of_destination(self, destination: Destination) -> None:
        """Forget all MAC addresses that were learned at this bridge port or tunnel endpoint."""
        for mac in [mac for mac, entry in self.learned.items() if entry.destination == destination]:
            del self.learned[mac]

    def find_destination(self, mac: bytes, now: float) -> Destination | None:
        """Return the port or tunnel endpoint for a MAC address; None if it is unknown or has aged out."""
        destination = self.static.get(mac)
        if destination is not None:
            return destination
        entry = self.learned.get(mac)
        if entry is None:
            return None
        if now - entry.seen > AGEING_S:
            del self.learned[mac]
            return None
        return entry.destination


class NeighborTable:
    """Maps the IPv4 addresses of remote endpoints to hardware addresses, to answer ARP requests.

    An overlay never sends ARP through the tunnel. Every node has each remote endpoint in this table, and
    answers requests itself, as Linux does for a VXLAN device with the `proxy` flag.
    """

    def __init__(self) -> None:
        self.entries: dict[bytes, bytes] = {}

    def set_mac(self, address: bytes, mac: bytes) -> None:
        """Set the MAC address for an IP address in the proxy ARP table, replacing any earlier entry.

        The table has room for more addresses than a network can have, so a full table is treated as a bug.
        """
        assert len(self.entries) < NEIGHBORS_MAX, f"no room for neighbor {format_ipv4(address)}"
        self.entries[address] = mac

    def remove(self, address: bytes, mac: bytes) -> None:
        """Remove the entry for an IP address, but only if it still maps to ``mac``."""
        if self.entries.get(address) == mac:
            del self.entries[address]

    def proxy_arp_reply(self, frame: bytes) -> bytes | None:
        """Build the reply to an ARP request for an endpoint on another node (proxy ARP).

        Return None for any other ARP frame. Raises MalformedPacket if the frame cannot be parsed.
        """
        if not self.entries:
            return None
        request = arp.parse(frame[ethernet.HEADER_BYTES :])
        mac = self.entries.get(request.target_ip)
        if mac is None or request.operation != arp.REQUEST or request.target_ip == request.sender_ip:
            return None
        return ethernet.emit(frame[6:12], mac, ethernet.TYPE_ARP, arp.reply(request, mac).emit())
