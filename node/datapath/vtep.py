"""A VXLAN tunnel endpoint (RFC 7348): maps each remote MAC address to the node that has it.

Docker's overlay knows every endpoint in advance. So the control plane writes static entries, and a frame for
an unknown MAC address is dropped. Only addresses that no endpoint has are learned, such as those behind a
bridge in a container.

The LAN between the hosts works like a switch: it floods such a frame to all peers, and learns from received
frames. Only a datagram's source address is learned, because its source port is a hash of the inner flow.
"""

import zlib

from ..model.address import is_in_subnet, mac_from_ipv4
from ..wire import ethernet, ip, vlan, vxlan
from .address_table import MacAddressTable

PEERS_MAX = 2048
FLOWS_MAX = 4096
"""The size limit of the flow hash cache. A full cache is cleared."""
SOURCE_PORT_MIN, SOURCE_PORTS = 49_152, 16_384
"""The range of outer source ports that RFC 7348 section 5 recommends."""

_WITH_PORTS = (b"\x06", b"\x11")
"""The protocol numbers of TCP and UDP in an IPv4 header."""


class Vtep:
    """A VXLAN tunnel endpoint: the forwarding table and the peer nodes of one network segment's tunnel.

    Peers are identified by their underlay addresses, as text.
    """

    def __init__(
        self, vni: int, *, flood: bool = False, learning: bool = False, vlan_number: int = 0
    ) -> None:
        self.vni = vni
        self.vlan = vlan_number
        """The VLAN tag of its frames inside the tunnel; 0: none."""
        self.tag = vlan.tag(vlan_number) if vlan_number else b""
        self.flood = flood
        """Whether unknown unicast and multicast frames go to all peers (head-end replication)."""
        self.learning = learning
        self.learns_only_from_peers = False
        self.is_encrypted = False
        """Whether its frames leave only in ESP, and are accepted only from ESP."""
        self.peers_only = False
        """Drop frames from addresses that are not peers. Off by default: Docker's kernel does not check."""
        self.addresses: MacAddressTable[str] = MacAddressTable()
        """Hardware address -> tunnel endpoint."""
        self.static = self.addresses.static
        """The entries that the control plane writes."""
        self.subnet: tuple[bytes, int] | None = None
        """Of an overlay: the network and prefix length from which its endpoints' addresses are derived."""
        self.peers: dict[str, int] = {}
        """The reference count of each peer."""
        self.header = vxlan.header(vni)
        """The VXLAN header in front of every frame of the network."""
        self._flows: dict[bytes, int] = {}

    def is_foreign(self, mac: bytes) -> bool:
        """Return whether an overlay must learn where an address is, because no endpoint can have it."""
        if mac in self.static or self.subnet is None:
            return False
        return mac != mac_from_ipv4(mac[2:]) or not is_in_subnet(mac[2:], *self.subnet)

    def add_peer(self, endpoint: str) -> None:
        """Add a peer node to the tunnel. Peers are reference-counted, so each call needs a remove_peer()."""
        assert endpoint in self.peers or len(self.peers) < PEERS_MAX, f"no room for peer {endpoint}"
        self.peers[endpoint] = self.peers.get(endpoint, 0) + 1

    def remove_peer(self, endpoint: str) -> None:
        """Release one reference to a peer node. With the last reference, forget its learned MAC addresses."""
        count = self.peers.get(endpoint, 0) - 1
        if count > 0:
            self.peers[endpoint] = count
            return
        self.peers.pop(endpoint, None)
        self.addresses.forget_macs_of_destination(endpoint)

    def flow_hash(self, frame: bytes) -> int:
        """Hash a frame's addresses and ports, to select the UDP source port of its VXLAN datagram.

        Results are cached, except for IPv6.
        """
        if frame[12] == 0x86 and frame[13] == 0xDD:  # IPv6; a slice would be slower
            return flow_hash(frame)
        # Bytes 26 to 34 are the IPv4 addresses; for TCP and UDP the ports follow.
        key = frame[26:38] if frame[23:24] in _WITH_PORTS else frame[26:34]
        value = self._flows.get(key)
        if value is None:
            if len(self._flows) >= FLOWS_MAX:
                self._flows.clear()
            value = self._flows[key] = flow_hash(frame)
        return value


def flow_hash(frame: bytes) -> int:
    """Hash a frame's addresses and ports, to select the UDP source port of its VXLAN datagram.

    This lets the underlay spread flows over several paths without reordering any flow (RFC 7348 section 5).
    Both directions of a flow get the same hash, as in Linux (skb_get_hash).
    """
    if frame[12:14] == ethernet.IPV6 and (head := ip.peek_ip_header_in_frame(frame)) is not None:
        is_whole = head.payload_at == ip.fixed_header_length(head.source)  # all fragments must hash alike
        ports = head.ports if head.ports and is_whole else (0, 0)
        ends = head.source + ports[0].to_bytes(2, "big"), head.destination + ports[1].to_bytes(2, "big")
        return zlib.crc32(b"".join(sorted(ends)), head.protocol)
    if frame[12:14] != ethernet.IPV4 or len(frame) < 34:
        return zlib.crc32(bytes(a ^ b for a, b in zip(frame[0:6], frame[6:12], strict=False)))
    both = int.from_bytes(frame[26:30], "big") ^ int.from_bytes(frame[30:34], "big")
    protocol = frame[23]
    if protocol in (6, 17) and frame[14] == 0x45 and len(frame) >= 38 and not (frame[20] & 0x3F or frame[21]):
        both ^= (int.from_bytes(frame[34:36], "big") ^ int.from_bytes(frame[36:38], "big")) << 8
    # Multiplicative hashing (Knuth, volume 3, 6.4) is fast, and spreads similar values well.
    return ((both ^ protocol) * 2654435761) >> 7 & 0xFFFFFFFF
