"""The firewall of a host: which networks reach each other, masquerading, and published ports.

Traffic from a bridge to the LAN is masqueraded behind the host's address. Traffic from the LAN reaches a
bridge only through published ports. One bridge reaches another directly only if the destination has Docker's
gateway mode "routed".

Docker sets up the same rules with iptables (moby: libnetwork/drivers/bridge/internal/iptabler).
"""

import functools
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from ipaddress import IPv4Address
from typing import NamedTuple

from ..datapath.drops import DropReason
from ..model.failpoint import Failpoint, PacketFaultEffect
from ..stack.forward import ForwardedPacket, PacketRejection
from ..stack.interface import LOOPBACK
from ..stack.name_sockets import PORT as NAME_SERVER_PORT
from ..stack.sandbox import Sandbox
from ..stack.translation.flow import End, Flow
from ..stack.translation.translator import NatFlowEntry, NatTable
from ..wire import icmp, ipv4
from ..wire.ipv4 import Packet

NAT, NAT_UNPROTECTED, ROUTED, ISOLATED = "nat", "nat-unprotected", "routed", "isolated"
PROTOCOLS = {"tcp": ipv4.PROTOCOL_TCP, "udp": ipv4.PROTOCOL_UDP}


@dataclass(frozen=True, slots=True)
class BridgeFirewallSettings:
    """The firewall and NAT settings of one bridge network, for either IPv4 or IPv6."""

    internal: bool = False
    masquerade: bool = True
    mode: str = NAT
    snat_address: bytes | None = None
    """Source address for masqueraded traffic; None means the host's own address."""
    trusted: tuple[str, ...] = ()
    """Host interfaces from which published ports may be reached at the container's own address."""
    subnet: str = ""
    icc: bool = True
    """Whether its containers reach each other. The switchboard enforces that."""


class PublishedPort(NamedTuple):
    """A port of the host, and the container's port to which it leads."""

    protocol: int
    host: End
    serving: End
    is_of_service: bool


class Firewall:
    """Filters the packets that a host forwards between its interfaces, and does NAT for published ports.

    ``lan`` names the host's external interface. Two hooks inject faults: ``port_failpoint`` can drop or
    refuse each packet to a published port, and ``tracking_failpoint`` can prevent the removal of stale NAT
    entries.
    """

    def __init__(
        self,
        host: Sandbox,
        lan: str,
        port_failpoint: Callable[[Packet], PacketFaultEffect],
        tracking_failpoint: Failpoint,
    ) -> None:
        self.bridges: dict[str, BridgeFirewallSettings] = {}
        """The IPv4 rules of each bridge, by the name of the host's interface."""
        self._bridges6: dict[str, BridgeFirewallSettings] = {}
        self._by_length = {4: self.bridges, 16: self._bridges6}
        self.offline: Callable[[Packet], None] | None = lambda packet: None
        """Callback for packets to the internet, which are rejected. None if the host has internet access."""
        self.on_change: Callable[[], None] = lambda: None
        """Called when a bridge or a port comes or goes."""
        self.is_machine_at_published_port: Callable[[Packet], bool] = lambda packet: False
        """Tells whether the real machine sends a packet to a published port, which the LAN may not see."""
        self._host = host
        self._lan = lan
        self._published: dict[tuple[int, int], dict[bytes, End]] = {}
        """The container's address and port, by (protocol, host port) and then by host address."""
        self._for_containers: dict[tuple[int, int], None] = {}
        """Published ports that the host's own containers reach by DNAT instead of through docker-proxy."""
        self._direct: Counter[tuple[int, End]] = Counter()
        """How often each container port is published. Routed and trusted packets reach it without NAT."""
        self._port_failpoint = port_failpoint
        self._tracking_failpoint = tracking_failpoint
        self.translator = NatTable(
            self._find_dnat_target,
            self._is_used_by_socket,
            host.stack.counters.observers.of_decisions,
            self._is_between_neighbors,
        )
        rules = host.stack.rules
        rules.admit = self.filter_incoming_packet
        rules.judge, rules.snat_address, rules.translator = (
            self.forwarding_drop_reason,
            self.snat_address,
            self.translator,
        )

    def add_bridge(
        self, interface: str, rules: BridgeFirewallSettings, rules6: BridgeFirewallSettings | None = None
    ) -> None:
        """Set the firewall rules for a bridge interface.

        ``rules`` is for IPv4. The IPv6 rules, ``rules6``, default to the same.
        """
        self.bridges[interface], self._bridges6[interface] = rules, rules6 or rules
        self.on_change()

    def remove_bridge(self, interface: str) -> None:
        """Remove the rules of a bridge interface."""
        del self.bridges[interface], self._bridges6[interface]
        self.on_change()

    def list_published_ports(self) -> list[PublishedPort]:
        """Return the ports of the host that lead to containers."""
        return [
            PublishedPort(protocol, (address, port), serving, (protocol, port) in self._for_containers)
            for (protocol, port), holders in self._published.items()
            for address, serving in holders.items()
        ]

    def list_open_container_ports(self) -> list[tuple[int, End]]:
        """Return the protocol, address and port of each published port of a container."""
        return list(self._direct)

    def find_server(self, protocol: int, published_at: End) -> End | None:
        """Return the address and port to which a port leads that was published at exactly this address."""
        return self._published.get((protocol, published_at[1]), {}).get(published_at[0])

    def is_published(self, protocol: int, destination: End) -> bool:
        """Return whether this address and port of the host are forwarded to a container."""
        holders = self._published.get((protocol, destination[1]), {})
        address = destination[0]
        return address in holders or (bytes(len(address)) in holders and self._is_own_address(address))

    def publish_port(self, protocol: str, host: End, serving: End, *, for_containers: bool = False) -> None:
        """Publish a container's port, by forwarding traffic from a port of the host to it.

        ``host`` is the (address, port) on the host, where the address may be a wildcard, and ``serving`` is
        the container's (address, port). IPv6 traffic for an IPv4 container is left to docker-proxy. With
        ``for_containers``, traffic from the host's own containers is forwarded too, as for service ports
        (moby: libnetwork/service_linux.go, programIngress).
        """
        key = PROTOCOLS[protocol], host[1]
        self._published.setdefault(key, {})[host[0]] = serving
        if len(host[0]) == len(serving[0]):
            self.allow_direct_access(protocol, serving)
        if for_containers:
            self._for_containers[key] = None

    def unpublish_port(self, protocol: str, host: End) -> None:
        """Stop forwarding a published port, and remove the NAT entries of the container behind it.

        With stale entries, a client that keeps sending UDP would still be sent to the old container
        (moby#8795).
        """
        key = PROTOCOLS[protocol], host[1]
        serving = self._published[key].pop(host[0])
        if len(host[0]) == len(serving[0]):
            self.revoke_direct_access(protocol, serving)
        if len(host[0]) == 4:  # services have no IPv6
            self._for_containers.pop(key, None)
        if not self._published[key]:
            del self._published[key]
        if not self._tracking_failpoint().lost:
            self.translator.remove_entries_for_address(serving[0])

    def allow_direct_access(self, protocol: str, serving: End) -> None:
        """Let packets from outside the host reach a container's port directly, without NAT.

        ``serving`` is the container's (address, port). The rule takes effect only if the container's bridge
        network has Docker's gateway mode "routed", or is configured to trust the interface on which a packet
        arrives.
        """
        self._direct[PROTOCOLS[protocol], serving] += 1
        self.on_change()

    def revoke_direct_access(self, protocol: str, serving: End) -> None:
        """Withdraw permission for outside packets to reach a container's (address, port) without NAT.

        Permissions are reference-counted, so this undoes one call of allow_direct_access().
        """
        key = PROTOCOLS[protocol], serving
        self._direct[key] -= 1
        if self._direct[key] <= 0:
            del self._direct[key]
        self.on_change()

    def filter_incoming_packet(self, packet: Packet, now: float) -> PacketRejection | None:
        """Return why an incoming packet is rejected, or None to accept it.

        An injected fault may reject packets to published ports. A host without internet access rejects IPv4
        packets to the internet, so that programs fail fast instead of timing out. IPv6 never has a route to
        the internet.
        """
        number = int.from_bytes(packet.payload[2:4], "big")
        if self.offline is not None and len(packet.destination) == 4:
            is_question = (packet.protocol, number) == (ipv4.PROTOCOL_UDP, NAME_SERVER_PORT)
            if is_question and self._is_gateway(packet.destination):
                self.offline(packet)  # the gateway of --host-port resolves only its own name
            elif (is_question or _is_public_ipv4_address(packet.destination)) and _is_off_link(
                self._host, packet.destination
            ):
                self.offline(packet)
                return PacketRejection(
                    DropReason.NO_INTERNET,
                    True,
                    icmp.PORT_UNREACHABLE if is_question else icmp.NET_UNREACHABLE,
                )
        is_published = self.is_published(packet.protocol, (packet.destination, number))
        if packet.fragment_offset or not (is_published or self.is_machine_at_published_port(packet)):
            return None
        passage = self._port_failpoint(packet)
        if passage.lost or passage.refused:
            for _ in range(packet.segment_count - 1):  # each segment of a super-frame is a hit
                self._port_failpoint(packet)
            return PacketRejection(DropReason.PORT_CLOSED, sends_icmp=passage.refused)
        return None

    def _is_gateway(self, address: bytes) -> bool:
        return any(
            route.gateway == address for route in self._host.stack.routes.routes_via_interface(self._lan)
        )

    def _is_between_neighbors(self, row: NatFlowEntry) -> bool:
        """Return whether an IPv4 connection begins and ends neither at the host nor in the internet."""
        assert row.other is not None, "the table has both directions"
        client, server = row.client_address, row.other.client_address
        if len(client) != 4 or self._is_gateway(server):
            return False
        own = self._host.stack.own
        return not any(own.is_local(end) or _is_off_link(self._host, end) for end in (client, server))

    def _is_own_address(self, address: bytes, interface: str = "") -> bool:
        """Return whether an IP address belongs to the emulated host.

        If ``interface`` is given, only the addresses of that interface count.
        """
        interfaces = self._host.stack.interfaces
        chosen = [interfaces[interface]] if interface else interfaces.values()
        return any(own.address == address for device in chosen for own in device.addresses)

    def forwarding_drop_reason(self, crossing: ForwardedPacket) -> DropReason | None:
        """Return the reason to drop a packet that the host would forward, or None to let it pass."""
        if crossing.is_known:
            return None
        bridges = self._by_length[len(crossing.packet.destination)]
        inside, outside = bridges.get(crossing.in_interface), bridges.get(crossing.out_interface)
        if inside is not None and outside is not None:
            is_routed = outside.mode == ROUTED and not (inside.internal or outside.internal)
            is_open = crossing.is_published or (is_routed and self._targets_published_port(crossing))
            return None if is_open else DropReason.ISOLATED_NETWORKS
        if (inside is not None and inside.internal) or (outside is not None and outside.internal):
            return DropReason.INTERNAL_NETWORK
        if outside is None or crossing.is_published:
            return None
        is_icmp = crossing.packet.protocol == ipv4.PROTOCOL_ICMP
        if (
            crossing.in_interface in outside.trusted
            and not is_icmp
            and self._targets_published_port(crossing)
        ):
            return None
        if outside.mode == NAT_UNPROTECTED or (
            outside.mode == ROUTED and self._targets_published_port(crossing)
        ):
            return None
        return DropReason.NOT_PUBLISHED

    def snat_address(self, crossing: ForwardedPacket) -> bytes | None:
        """Return the SNAT address for a new connection from a bridge, or None to keep its source."""
        inside = self._by_length[len(crossing.packet.destination)].get(crossing.in_interface)
        if inside is None or not inside.masquerade or inside.mode == ROUTED:
            return None
        interface = self._host.stack.interfaces[crossing.out_interface]
        return inside.snat_address or interface.source_address_for(crossing.packet.destination)

    def _targets_published_port(self, crossing: ForwardedPacket) -> bool:
        """Whether a packet is addressed to a container port that is published. Always True for ICMP."""
        packet = crossing.packet
        wanted = packet.destination, int.from_bytes(packet.payload[2:4], "big")
        return packet.protocol == ipv4.PROTOCOL_ICMP or (packet.protocol, wanted) in self._direct

    def _find_dnat_target(self, protocol: int, destination: End, interface: str) -> End | None:
        """Return the container address and port to which a host port is forwarded (DNAT), or None.

        Packets that come from the host's own containers are forwarded only for the ports of swarm services.
        """
        is_container = interface not in (self._lan, LOOPBACK)
        is_of_service = len(destination[0]) == 4 and (protocol, destination[1]) in self._for_containers
        if is_container and not is_of_service:
            return None
        holders = self._published.get((protocol, destination[1]))
        if holders is None:
            return None
        serving = holders.get(destination[0])
        reached = "" if is_container else self._lan
        if serving is None and (interface == LOOPBACK or self._is_own_address(destination[0], reached)):
            serving = holders.get(bytes(len(destination[0])))
        return serving if serving is not None and len(serving[0]) == len(destination[0]) else None

    def _is_used_by_socket(self, answer: Flow) -> bool:
        """Return whether a socket of the host already uses this flow's addresses and ports."""
        stack = self._host.stack
        if answer.protocol == ipv4.PROTOCOL_TCP:
            return stack.tcp.table.find_connection(answer.destination, answer.source) is not None
        if answer.protocol == ipv4.PROTOCOL_UDP:
            return stack.udp.has_socket_for(answer.destination, answer.source)
        return stack.echo.find_ping_socket(answer.destination[1]) is not None


def _is_off_link(host: Sandbox, address: bytes) -> bool:
    route = host.stack.routes.find_route(address)
    return route is None or route.gateway is not None


@functools.lru_cache(4096)
def _is_public_ipv4_address(address: bytes) -> bool:
    return IPv4Address(address).is_global
