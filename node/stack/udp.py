"""UDP of one stack (RFC 768): sends and receives datagrams, and handles ICMP errors about them."""

import errno
from dataclasses import dataclass

from ..datapath.counters import Counters
from ..datapath.drops import DropReason
from ..wire import icmp, ip, ipv4, udp
from ..wire.ipv4 import Packet
from ..wire.malformed import MalformedPacket
from .errors import os_error
from .icmp import IcmpLayer, QuotedPacket
from .interface import LocalAddressSet
from .output import IpPacketSender
from .udptable import Address, UdpBinding, UdpSocketTable, bound_address_matches, is_wildcard

_ERRORS = {
    icmp.NET_UNREACHABLE: errno.ENETUNREACH,
    icmp.HOST_UNREACHABLE: errno.EHOSTUNREACH,
    icmp.PROTOCOL_UNREACHABLE: errno.ENOPROTOOPT,
    icmp.PORT_UNREACHABLE: errno.ECONNREFUSED,
    icmp.FRAGMENTATION_NEEDED: errno.EMSGSIZE,
    icmp.ADMINISTRATIVELY_PROHIBITED: errno.EHOSTUNREACH,
}
"""The errno for each ICMP "unreachable" code (Linux: icmp_err_convert)."""


@dataclass(eq=False, repr=False)
class UdpLayer:
    """The UDP layer of one stack."""

    _output: IpPacketSender
    _own: LocalAddressSet
    _icmp: IcmpLayer
    _table: UdpSocketTable
    _counters: Counters

    def bind(self, binding: UdpBinding, local: Address) -> None:
        """Bind to a local address, or a wildcard. Raises OSError EADDRNOTAVAIL, EADDRINUSE, ..."""
        if (
            not is_wildcard(local[0])
            and not self._own.is_local(local[0])
            and not self._own.is_group(local[0])
        ):
            raise os_error(errno.EADDRNOTAVAIL)
        self._table.bind(binding, local)

    def unbind_socket(self, binding: UdpBinding) -> None:
        """Unbind a UDP socket, and free its port."""
        self._table.release_port(binding)

    def connect(self, binding: UdpBinding, remote: Address) -> None:
        """Connect a UDP socket, so that it exchanges datagrams only with ``remote``.

        Raises OSError ENETUNREACH, EINVAL or EADDRINUSE.
        """
        if remote[1] == 0:
            raise os_error(errno.EINVAL)
        path = self._output.resolve_route_to(remote[0], _bound_source_address(binding, remote[0]))
        if binding.local[1] == 0:
            self._table.bind(binding, (path.source, 0))
        elif is_wildcard(binding.local[0]):
            binding.local = (path.source, binding.local[1])
        binding.remote = remote

    def send(
        self,
        binding: UdpBinding,
        data: bytes,
        to: Address | None,
        now: float,
        ttl: int = ipv4.TTL_DEFAULT,
        source: bytes = b"",
    ) -> None:
        """Send a datagram. Raises OSError EDESTADDRREQ, EMSGSIZE, ENETUNREACH, or a pending ICMP error."""
        if binding.error:
            number, binding.error = binding.error, 0
            raise os_error(number)
        remote = to or binding.remote
        if remote is None:
            raise os_error(errno.EDESTADDRREQ)
        if remote[1] == 0:
            raise os_error(errno.EINVAL)
        if udp.HEADER_BYTES + len(data) > ip.max_payload_length(remote[0]):
            raise os_error(errno.EMSGSIZE)
        if binding.local[1] == 0:
            self._table.bind(binding, (bytes(len(remote[0])), 0))
        path = self._output.resolve_route_to(remote[0], source or _bound_source_address(binding, remote[0]))
        datagram = udp.Datagram(binding.local[1], remote[1], data).emit(path.source, remote[0])
        packet = Packet(
            path.source,
            remote[0],
            ipv4.PROTOCOL_UDP,
            datagram,
            ttl=ttl,
            identification=self._output.next_packet_id(),
        )
        self._output.send_packet(packet, path, now)

    def has_socket_for(self, local: Address, sender: Address) -> bool:
        """Whether any UDP socket would receive a datagram from ``sender`` to ``local``."""
        return self._table.find_receiving_socket(local, sender) is not None

    def receive_packet(self, packet: Packet, now: float) -> None:
        """Deliver a datagram to the socket bound to its port; if there is none, answer "port unreachable"."""
        try:
            datagram = udp.parse(packet.payload, packet.source, packet.destination)
        except MalformedPacket:
            self._counters.record_drop(DropReason.MALFORMED_PACKET)
            return
        local = (packet.destination, datagram.destination_port)
        sender = (packet.source, datagram.source_port)
        if is_group := self._own.is_group(packet.destination):
            listeners = self._table.find_all(local, sender)
        else:
            listener = self._table.find_receiving_socket(local, sender)
            listeners = [] if listener is None else [listener]
        if not listeners:
            self._counters.record_drop(DropReason.NO_LISTENER)
            self._icmp.send_error(packet, icmp.UNREACHABLE, icmp.PORT_UNREACHABLE, now)
        for listener in listeners:
            if not listener.enqueue_datagram(
                datagram.payload, sender, b"" if is_group else packet.destination
            ):
                self._counters.record_drop(DropReason.SOCKET_QUEUE_FULL)

    def receive_icmp_error(
        self, quotation: QuotedPacket, error: icmp.Error, source: bytes, now: float
    ) -> None:
        """Report an ICMP error to the UDP socket that caused it, if that socket is connected.

        An unconnected socket gets no errors, because its program could not tell which peer has failed.
        """
        local = (quotation.source, int.from_bytes(quotation.payload[0:2], "big"))
        remote = (quotation.destination, int.from_bytes(quotation.payload[2:4], "big"))
        binding = self._table.find_receiving_socket(local, remote)
        if binding is None:
            self._counters.record_drop(DropReason.NO_CONNECTION)
        elif binding.remote is not None and error.kind == icmp.UNREACHABLE:
            binding.set_pending_error(_ERRORS.get(error.code, errno.EHOSTUNREACH))


def _bound_source_address(binding: UdpBinding, remote: bytes) -> bytes | None:
    """Return the source address that a socket must use to reach ``remote``; None if routing may choose.

    A wildcard of the wrong IP version is returned as it is, which makes the caller's route lookup fail.
    """
    address, port = binding.local
    return None if not port or (is_wildcard(address) and bound_address_matches(address, remote)) else address
