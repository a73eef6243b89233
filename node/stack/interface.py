"""The interfaces of a stack, with their addresses and counters."""

import builtins
import errno
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field

from ..datapath.counters import Counters
from ..datapath.drops import DropReason
from ..model.address import (
    BROADCAST_IPV4,
    LOOPBACK_IPV6,
    ZERO_IPV4,
    is_in_subnet,
    is_link_local,
    link_local_ipv6_from_mac,
    parse_cidr,
)
from ..wire import ipv6
from ..wire.super_frame import SuperFrame, segment_count
from .errors import os_error

LOOPBACK = "lo"
ADDRESSES_MAX = 4096
"""A balancer has the virtual addresses of all services in its network."""

Transmit = Callable[[bytes, float], None]
"""Sends an Ethernet frame: (frame, now in seconds)."""
WAITING_MAX = 1_000
"""Linux's net.core.netdev_max_backlog."""
LOOPBACK_BURST_MAX = 10_000
"""The most packets delivered in one burst. The rest is dropped, so that two programs cannot hang the node."""
_RESERVED_IPV6 = bytes(10)


@dataclass(frozen=True, slots=True)
class InterfaceAddress:
    """An IP address with its prefix length."""

    address: bytes
    prefix: int

    @property
    def network_address(self) -> bytes:
        """The address of the subnet, such as 10.0.1.0 for 10.0.1.3/24."""
        size = len(self.address)
        host_bits = 8 * size - self.prefix
        return (int.from_bytes(self.address, "big") >> host_bits << host_bits).to_bytes(size, "big")

    @property
    def broadcast_address(self) -> bytes | None:
        """The subnet's broadcast address; None for IPv6, and for /31 and /32 subnets (RFC 3021)."""
        if self.prefix >= 31 or len(self.address) != 4:
            return None
        return (int.from_bytes(self.address, "big") | 0xFFFFFFFF >> self.prefix).to_bytes(4, "big")


@dataclass(slots=True)
class TrafficCounter:
    """Counts the packets, bytes and drops of an interface, for either sent or received traffic."""

    packets: int = 0
    bytes: int = 0
    dropped: int = 0

    def count_packet(self, size: int) -> None:
        """Count one packet of ``size`` bytes."""
        self.packets += 1
        self.bytes += size

    def count_frame(self, frame: builtins.bytes) -> None:
        """Count a frame and its bytes. A super-frame counts as the segments into which it would be cut."""
        if type(frame) is SuperFrame:
            self.packets += frame.segments
            self.bytes += frame.wire_bytes
        else:
            self.packets += 1
            self.bytes += len(frame)


@dataclass(slots=True, eq=False)
class Interface:
    """A network interface of an emulated IP stack. ``transmit`` sends a frame; it is None for loopback."""

    index: int
    name: str
    mac: bytes
    mtu: int
    """The longest IP packet in bytes."""
    transmit: Transmit | None
    changed: Callable[[Interface], None]
    """Called after the addresses have changed."""
    peer_index: int = 0
    """The index of the interface at the other end, as in ``eth0@if7``; 0 if none is shown."""
    parent_link: str = ""
    """The interface that a VLAN's interface is built on, as in ``eth0.10@eth0``."""
    addresses: tuple[InterfaceAddress, ...] = ()
    received: TrafficCounter = field(default_factory=TrafficCounter)
    sent: TrafficCounter = field(default_factory=TrafficCounter)
    link_local: InterfaceAddress | None = None
    """The link-local IPv6 address derived from the MAC; None while there is no other IPv6 address."""
    has_carrier: bool = True
    no_arp: bool = False
    """Linux's IFF_NOARP: no address is resolved, and frames go to the interface's own MAC address."""
    device_id: int = 0
    """Linux's dev_id: if not 0, it makes the link-local address unique among those that share a MAC."""

    @property
    def all_addresses(self) -> tuple[InterfaceAddress, ...]:
        """The interface's configured IP addresses, plus its automatic IPv6 link-local address."""
        if self.link_local is None or self.link_local in self.addresses:
            return self.addresses
        return (*self.addresses, self.link_local)

    def add_address(self, cidr: str) -> None:
        """Add an address such as "10.0.1.3/24" or "fd00::3/64".

        Raises ValueError, and OSError EEXIST, ENOSPC, or EINVAL if the MTU is too small for IPv6.
        """
        added = InterfaceAddress(*parse_cidr(cidr))
        is_ipv6 = len(added.address) == ipv6.ADDRESS_BYTES
        if is_ipv6 and self.mtu < ipv6.MTU_MIN_BYTES:
            raise os_error(errno.EINVAL)
        if added in self.addresses:
            raise os_error(errno.EEXIST)
        if len(self.addresses) >= ADDRESSES_MAX:
            raise os_error(errno.ENOSPC)
        self.addresses = (*self.addresses, added)
        if is_ipv6 and self.transmit is not None:
            self.link_local = InterfaceAddress(link_local_ipv6_from_mac(self.mac, self.device_id), 64)
        self.changed(self)

    def remove_address(self, cidr: str) -> None:
        """Remove an IP address, given in CIDR notation, from the interface.

        Removing the last IPv6 address also removes the automatic link-local address.
        """
        removed = InterfaceAddress(*parse_cidr(cidr))
        self.addresses = tuple(own for own in self.addresses if own != removed)
        if all(len(own.address) == 4 for own in self.addresses):
            self.link_local = None
        self.changed(self)

    def source_address_for(self, next_hop: bytes) -> bytes | None:
        """Choose this interface's source address for packets to ``next_hop``; None if it has none.

        An address in the next hop's subnet is preferred; otherwise the first address of the same IP version
        is used.
        """
        addresses = self.addresses if len(next_hop) == 4 else self.all_addresses
        for own in addresses:
            if is_in_subnet(next_hop, own.address, own.prefix):
                return own.address
        for own in addresses:
            if len(own.address) == len(next_hop) and not is_link_local(own.address):
                return own.address
        return None


class LocalAddressSet:
    """The set of a stack's local and broadcast addresses, reference-counted over its interfaces."""

    def __init__(self) -> None:
        self._own: dict[bytes, int] = {}
        """How many interfaces have each address."""
        self._broadcast: dict[bytes, int] = {}
        self._counted: dict[str, tuple[InterfaceAddress, ...]] = {}
        """The addresses that were counted for each interface."""
        self.any_ip: Callable[[bytes], bool] | None = None
        """Predicate for addresses that count as local although no interface has them (Linux: AnyIP)."""

    def refresh_from_interface(self, interface: Interface) -> None:
        """Update the set of the stack's local addresses after an interface's addresses have changed."""
        for address in self._counted.pop(interface.name, ()):
            self._adjust_reference_counts(address, -1)
        for address in interface.all_addresses:
            self._adjust_reference_counts(address, 1)
        if interface.addresses:
            self._counted[interface.name] = interface.all_addresses

    def _adjust_reference_counts(self, address: InterfaceAddress, step: int) -> None:
        for table, key in ((self._own, address.address), (self._broadcast, address.broadcast_address)):
            if key is not None and not _adjust_reference_count(table, key, step):
                del table[key]

    def is_local(self, address: bytes) -> bool:
        """Whether an address belongs to this stack; all of 127.0.0.0/8 does (RFC 1122 section 3.2.1.3)."""
        return (
            address in self._own
            or (address[0] == 127 and len(address) == 4)
            or (self.any_ip is not None and self.any_ip(address))
        )

    def is_group(self, address: bytes) -> bool:
        """Whether an address is a broadcast or multicast address."""
        return address in self._broadcast or address == BROADCAST_IPV4 or is_multicast(address)

    def is_martian(self, source: bytes, destination: bytes) -> bool:
        """Whether a received packet has a source or destination address that is invalid on the wire.

        Examples are a loopback address and a multicast source (RFC 1812 section 5.3.7, RFC 4291).
        """
        if len(source) == 4:
            is_reserved = (
                source[0] >= 224
                or (source[0] == 0 and (source != ZERO_IPV4 or destination != BROADCAST_IPV4))
                or destination[0] in (0, 127)
            )
        else:  # ::/80 has the unspecified address, the loopback address, and those that stand for IPv4
            is_reserved = source.startswith(_RESERVED_IPV6) or destination.startswith(_RESERVED_IPV6)
        return is_reserved or self.is_local(source) or self.is_group(source)


def _adjust_reference_count(table: dict[bytes, int], key: bytes, step: int) -> int:
    table[key] = table.get(key, 0) + step
    return table[key]


def is_loopback(address: bytes) -> bool:
    """Whether an address is in 127.0.0.0/8, or is ::1."""
    return address[0] == 127 if len(address) == 4 else address == LOOPBACK_IPV6


def is_multicast(address: bytes) -> bool:
    """Whether an address is in 224.0.0.0/4 or ff00::/8."""
    return 224 <= address[0] < 240 if len(address) == 4 else address[0] == 0xFF


class Loopback:
    """The loopback interface's queue: delivers a stack's packets to itself in order, without recursion."""

    def __init__(
        self, interface: Interface, counters: Counters, deliver: Callable[[Interface, bytes, float], None]
    ) -> None:
        """Create an empty queue. ``deliver`` is called with each packet that leaves the queue."""
        self._interface = interface
        self._counters = counters
        self._waiting: deque[bytes] = deque()
        self._deliver = deliver
        self._is_delivering = False

    def enqueue_and_deliver(self, packet: bytes, now: float) -> None:
        """Queue a packet, and drain the queue unless a delivery is already in progress."""
        if len(self._waiting) >= WAITING_MAX:
            self._count_dropped_packet(packet)
            return
        self._waiting.append(packet)
        if self._is_delivering:
            return
        self._is_delivering = True
        try:
            self._deliver_all(now)
        finally:
            self._is_delivering = False

    def _deliver_all(self, now: float) -> None:
        for _ in range(LOOPBACK_BURST_MAX):
            if not self._waiting:
                return
            packet = self._waiting.popleft()
            self._interface.sent.count_packet(len(packet))
            self._interface.received.count_packet(len(packet))
            self._deliver(self._interface, packet, now)
        while self._waiting:
            self._count_dropped_packet(self._waiting.popleft())

    def _count_dropped_packet(self, packet: bytes) -> None:
        self._interface.sent.dropped += segment_count(packet)
        self._counters.record_drop(DropReason.LOOPBACK_FULL, segment_count(packet))
