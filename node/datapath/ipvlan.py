"""Decides which interface receives a frame on an ipvlan parent (Linux: drivers/net/ipvlan/ipvlan_core.c).

             host (parent)   container   container       all have the parent's MAC address
                   |             |           |
    interface  ----+-------------+-----------+----- the switch outside, and the other hosts

The destination's IP address tells them apart. In mode l2 the containers send frames to the LAN themselves.
In mode l3 they use no ARP and get no broadcasts, and the host routes their packets.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from enum import StrEnum

from ..wire import discovery, ethernet, ip
from .drops import DropReason

LEARNED_MAX = 4096
"""The most learned addresses. A full table evicts the least recently seen."""


class IpvlanIsolationMode(StrEnum):
    """How ipvlan containers on the same host interface reach each other.

    They communicate directly (bridge), not at all (private), or through the external switch (vepa).
    """

    BRIDGE = "bridge"
    PRIVATE = "private"
    VEPA = "vepa"


@dataclass(slots=True, eq=False)
class IpvlanDemultiplexer[AnyPort]:
    """Dispatches frames by IP address among a host interface and the ipvlan containers attached to it.

    The ports of the interface and of its containers all share one instance.
    """

    parent: AnyPort
    mac: bytes
    is_l3: bool
    flag: IpvlanIsolationMode
    hairpin: bool
    """Whether the external switch reflects frames back to this host."""
    is_host_address: Callable[[bytes], bool]
    static: dict[bytes, AnyPort] = field(default_factory=dict)
    """The port of each address that the engine has given out."""
    learned: dict[bytes, AnyPort] = field(default_factory=dict)
    """Addresses that containers have added themselves, as their ARP and neighbour discovery show."""

    def remove_port_addresses(self, port: AnyPort) -> None:
        """Forget all IP addresses that are mapped to an ipvlan container's port."""
        for table in (self.static, self.learned):
            for address in [address for address, owner in table.items() if owner is port]:
                del table[address]

    def port_receives_broadcasts(self, port: AnyPort) -> bool:
        """Return whether a port gets broadcast and multicast frames."""
        return not self.is_l3 or port is self.parent

    def receiving_port(self, frame: bytes) -> AnyPort:
        """Choose the port, a container's or the host's, for a frame that arrives at the parent interface."""
        if frame[0] & 1 or self.must_be_routed_by_host(frame):
            return self.parent
        return self._port_of_address(source_and_destination_ips(frame)[1])

    def must_be_routed_by_host(self, frame: bytes) -> bool:
        """Return whether the host must route this frame: a unicast from a container in ipvlan mode l3."""
        return self.is_l3 and frame[6:12] == self.mac and not frame[0] & 1

    def choose_destination_port(self, port: AnyPort, frame: bytes) -> AnyPort | DropReason | None:
        """Decide where a frame sent from ``port`` goes.

        Return the local port to deliver it to, a reason to drop it, or None to send it out on the LAN.
        """
        if port is not self.parent:
            if self.is_l3:
                return self._choose_port_in_l3_mode(frame)
            self._learn_container_address(port, frame)
        if frame[0:6] != frame[6:12]:
            return None
        out = self._port_of_address(source_and_destination_ips(frame)[1])
        if port is self.parent or out is self.parent:
            return out if self.hairpin else DropReason.IPVLAN_PARENT
        if self.flag is IpvlanIsolationMode.PRIVATE:
            return DropReason.PORT_ISOLATED
        return out if self.flag is IpvlanIsolationMode.BRIDGE or self.hairpin else DropReason.HAIRPIN

    def drop_reason(self, port: AnyPort, out: AnyPort) -> DropReason | None:
        """Return the reason to drop a broadcast between two ipvlan ports, or None to deliver it.

        ``port`` is the sender and ``out`` the receiver. The network's isolation mode (bridge, private or
        vepa) does not affect broadcasts.
        """
        with_host = port is self.parent or out is self.parent
        return DropReason.IPVLAN_PARENT if with_host and not self.hairpin else None

    def _choose_port_in_l3_mode(self, frame: bytes) -> AnyPort | DropReason:
        if not self.must_be_routed_by_host(frame) or frame[12:14] not in ip.ETHERTYPES:
            # A kernel keeps soliciting routers. The host ignores that, so it is not counted as a drop.
            return (
                self.parent
                if frame[0] & 1 and discovery.is_unsolicited_discovery_frame(frame)
                else DropReason.IPVLAN_L3
            )
        destination = source_and_destination_ips(frame)[1]
        out = self._port_of_address(destination)
        if out is self.parent or self.flag is IpvlanIsolationMode.VEPA:
            return (
                DropReason.IPVLAN_PARENT if destination and self.is_host_address(destination) else self.parent
            )
        return DropReason.PORT_ISOLATED if self.flag is IpvlanIsolationMode.PRIVATE else out

    def _port_of_address(self, address: bytes) -> AnyPort:
        return self.static.get(address) or self.learned.get(address) or self.parent

    def _learn_container_address(self, port: AnyPort, frame: bytes) -> None:
        """Learn a container's IP address from an ARP or neighbour discovery frame that it sends.

        This is necessary because Shoal, unlike Linux's ipvlan driver, is not told when a container adds an
        address to its interface.
        """
        address, _ = (
            source_and_destination_ips(frame)
            if frame[12:14] == ethernet.ARP
            else discovery.sender_and_target(frame)
        )
        if any(address) and address not in self.static:
            if self.learned.pop(address, None) is None and len(self.learned) >= LEARNED_MAX:
                del self.learned[next(iter(self.learned))]
            self.learned[address] = port


def source_and_destination_ips(frame: bytes) -> tuple[bytes, bytes]:
    """Return a frame's source and destination IP address; for ARP, the sender's and the target's address.

    Both are empty for any other frame.
    """
    kind = frame[12:14]
    if kind == ethernet.IPV4 and len(frame) >= 34:
        return frame[26:30], frame[30:34]
    if kind == ethernet.ARP and len(frame) >= 42:
        return frame[28:32], frame[38:42]
    if kind == ethernet.IPV6 and len(frame) >= 54:
        return frame[22:38], frame[38:54]
    return b"", b""
