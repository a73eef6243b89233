"""Sends and receives datagrams between nodes over real UDP sockets.

A node receives on one UDP port for each channel (4789 and 8472). It sends from eight sockets with dynamic
ports (49152-65535), and each flow always uses the same of these sockets.

Datagrams that follow each other closely leave in one system call (send_batching.py), and the kernel coalesces
arriving ones (UDP_GRO). On the wire each is a datagram of its own.

A super-frame goes whole to a node of this machine (local_links.py). For any other peer it is cut only here,
after all faults. With NumPy, a node joins the datagrams as soon as they arrive (wire/segment_batches.py).

The outer source port carries the inner flow's hash, so that a network between the nodes can spread
flows over its links and still keep each in order (RFC 7348 section 5). A kernel's vtep does the same,
so nothing may be learned from a peer's port: answers always go to the channel's own port.

Two details follow the VXLAN that Linux sends for Docker. The outer UDP checksum is on (RFC 7348 would
prefer zero, and obliges receivers to accept both): it costs the kernel almost nothing, and SO_NO_CHECK
would prevent UDP_SEGMENT. Don't Fragment is off, so that an outer network with a small MTU is slow but
works.
"""

import asyncio
import errno
import os
import socket
import struct
from collections.abc import Callable, Mapping
from contextlib import suppress
from time import monotonic

from ...chaos.lateness import LatenessMeter
from ...errors import Unavailable
from ...interfaces import Channel
from ...wire.super_frame import SuperFrame
from .datagram_receiver import DatagramReceiver, Receive, Unpack, split_batch
from .local_links import UnixSocketLinkListener, UnixSocketLinkPool
from .send_batching import Address, SendBatcher, send, send_batch
from .sender_check import UdpSenderTrustCache
lazy from ...wire.segment_batches import BatchCodec

SENDERS = 8
"""Number of sending sockets, a power of two; the flow's hash chooses one."""
BUFFER_BYTES = 8 * 1024 * 1024
"""Requested buffer of each socket; the kernel grants at most net.core.rmem_max and wmem_max."""
BELIEVED_S = 10.0
"""How long a source stays trusted before it is checked again."""
LINKED_FLOWS_MAX = 4096
"""The most flows remembered as having sent a super-frame. The one that was idle longest is evicted."""

_FIRST_SENDER_PORT = 49_152
_SENDER_PORTS = (65_536 - _FIRST_SENDER_PORT) // SENDERS
_SENDER_ATTEMPTS = 16

# Values of Linux that Python's socket module does not name.
_IP_MTU_DISCOVER = 10
_IP_PMTUDISC_DONT = 0
_UDP_GRO = 104
_SO_MEMINFO = 55
_MEMINFO = struct.Struct("9I")
_MEMINFO_DROPS = 8


class UdpUnderlay:
    """Sends and receives datagrams over UDP (see the underlay interfaces in node/interfaces.py)."""

    def __init__(self, address: str, udp_ports: Mapping[Channel, int]) -> None:
        """Open all sockets. Raises Unavailable, with advice, if an address or port cannot be used."""
        self._address = address
        self._udp_ports = dict(udp_ports)
        self._cut, self._unpack = _choose_batch_functions(address)
        self._receivers: dict[Channel, socket.socket] = {}
        self._senders: list[socket.socket] = []
        self._trusted = UdpSenderTrustCache()
        self._loop: asyncio.AbstractEventLoop | None = None
        self._batcher: SendBatcher | None = None
        self._links = UnixSocketLinkPool(address, BUFFER_BYTES, self._count_refused_datagram)
        self._listeners: dict[Channel, UnixSocketLinkListener] = {}
        self._receive: Receive | None = None
        self._overrun_before = 0
        """The kernel's drop counts of receiving sockets that were closed when a channel changed its port."""
        self._linked: dict[tuple[str, int], None] = {}
        """Peer and hash of the flows with super-frames. Their short frames follow on the link, in order."""
        self.refused_late: Callable[[], None] = lambda: None
        """Called for each datagram that send() queued but the kernel refused.

        Set it before register_receiver().
        """
        self.lateness = LatenessMeter()
        """Measures the delayed datagrams. Replace it before register_receiver()."""
        try:
            for channel, port in self._udp_ports.items():
                self._receivers[channel] = _open_udp_socket(address, port)
            self._senders.extend(_open_sending_socket(address, index) for index in range(SENDERS))
        except OSError as error:
            self.close()
            raise Unavailable(_explain_bind_failure(address, self._udp_ports, error)) from error

    @property
    def kernel_drop_count(self) -> int:
        """The number of incoming datagrams that the kernel dropped because the node read too slowly.

        The count comes from the socket option SO_MEMINFO.
        """
        return self._overrun_before + sum(_kernel_drops(receiver) for receiver in self._receivers.values())

    def send(self, channel: Channel, destination: str, flow_hash: int, datagram: bytes) -> bool:
        sender, address = self._senders[flow_hash % SENDERS], (destination, self._udp_ports[channel])
        if type(datagram) is SuperFrame or (self._linked and (destination, flow_hash) in self._linked):
            if self._batcher is not None and (link := self._links.link_to(address)) is not None:
                self._linked[destination, flow_hash] = self._linked.pop((destination, flow_hash), None)
                if len(self._linked) > LINKED_FLOWS_MAX:
                    del self._linked[next(iter(self._linked))]
                self._batcher.flush()
                return link.send(datagram)
            if type(datagram) is SuperFrame:
                return self._send_as_segments(sender, address, datagram)
        if self._batcher is None:
            return send(sender, address, datagram)
        return self._batcher.send(sender, address, datagram)

    def send_at(
        self, channel: Channel, destination: str, flow_hash: int, datagram: bytes, due: float
    ) -> bool:
        """Send a datagram whose delay has ended at the monotonic time ``due``, and measure its lateness.

        A node on the same machine measures it on arrival, so that the time in its own queue counts too.
        """
        if self._batcher is not None and (
            link := self._links.link_to((destination, self._udp_ports[channel]))
        ):
            self._batcher.flush()
            return link.send(datagram, due)
        self.lateness.record_delivery(due, monotonic())
        return self._loop is not None and self.send(channel, destination, flow_hash, datagram)

    def _count_refused_datagram(self) -> None:
        self.refused_late()

    def _send_as_segments(self, sender: socket.socket, address: Address, datagram: SuperFrame) -> bool:
        if self._batcher is not None:
            self._batcher.flush()
        refused = send_batch(sender, address, self._cut(datagram), datagram.longest_segment_length)
        if refused == datagram.segments:
            return False
        for _ in range(refused):
            self.refused_late()
        return True

    def register_receiver(self, receive: Receive) -> None:
        """Deliver incoming datagrams to ``receive``. Call it only once, in the running event loop."""
        assert self._loop is None, "an underlay has one listener"
        self._loop = asyncio.get_running_loop()
        self._batcher = SendBatcher(self._loop, self.refused_late)
        self._expire_trusted_senders()
        self._receive = receive
        for channel in self._receivers:
            self._start_reading(channel)

    def _start_reading(self, channel: Channel) -> None:
        assert self._loop is not None
        assert self._receive is not None
        receiver = self._receivers[channel]
        arrivals = DatagramReceiver(
            self._loop, channel, receiver, self._trusted, self._receive, self._unpack, self.lateness
        )
        self._loop.add_reader(receiver.fileno(), arrivals.read)
        with suppress(OSError):  # another program has the name, so peers send wire frames
            self._listeners[channel] = UnixSocketLinkListener(
                (self._address, self._udp_ports[channel]), arrivals.deliver_unix_socket_datagrams
            )

    def change_udp_port(self, channel: Channel, udp_port: int) -> None:
        if udp_port == self._udp_ports[channel]:
            return
        before, self._receivers[channel] = self._receivers[channel], _open_udp_socket(self._address, udp_port)
        self._udp_ports[channel] = udp_port
        self._overrun_before += _kernel_drops(before)
        if self._loop is not None:
            self._loop.remove_reader(before.fileno())
            if (listener := self._listeners.pop(channel, None)) is not None:
                listener.close()
            self._start_reading(channel)
        before.close()

    def _expire_trusted_senders(self) -> None:
        """Periodically clear the cache that records which UDP senders are trusted.

        Trust depends on which user owns the sending port, and a port can pass to another user.
        """
        if self._loop is not None:
            self._trusted.clear()
            self._loop.call_later(BELIEVED_S, self._expire_trusted_senders)

    def close(self) -> None:
        """Close all sockets; after that nothing is delivered, and nothing may be sent."""
        if self._loop is not None:
            for receiver in self._receivers.values():
                self._loop.remove_reader(receiver.fileno())
            if self._batcher is not None:
                self._batcher.flush()
            self._links.close()
            for listener in self._listeners.values():
                listener.close()
            self._loop = self._batcher = None
        for udp_socket in (*self._receivers.values(), *self._senders):
            udp_socket.close()


def _choose_batch_functions(address: str) -> tuple[Callable[[SuperFrame], memoryview], Unpack]:
    """Return the functions with which the node at ``address`` cuts super-frames, and unpacks arrivals."""
    # Peers on loopback take super-frames whole.
    if address.startswith("127."):
        return lambda frame: memoryview(b"".join(frame.split_into_frames())), split_batch
    os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")  # or NumPy starts a thread for each core
    codec = BatchCodec()
    return codec.cut, codec.join


def _open_udp_socket(address: str, port: int) -> socket.socket:
    """Open a non-blocking UDP socket that is bound to the given address and port.

    SO_REUSEPORT is deliberately off, because two nodes on one port would receive each other's datagrams.
    """
    opened = socket.socket(socket.AF_INET, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
    try:
        opened.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, BUFFER_BYTES)
        opened.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, BUFFER_BYTES)
        with suppress(OSError):  # Linux before 5.0 has no UDP_GRO
            opened.setsockopt(socket.SOL_UDP, _UDP_GRO, 1)
        opened.setsockopt(socket.IPPROTO_IP, _IP_MTU_DISCOVER, _IP_PMTUDISC_DONT)
        opened.bind((address, port))
    except BaseException:
        opened.close()
        raise
    return opened


def _open_sending_socket(address: str, index: int) -> socket.socket:
    """Open one of the eight UDP sockets from which a node sends to other nodes.

    ``index`` selects the range of source ports to try. If they are all in use, the kernel picks a free port.
    """
    first = _FIRST_SENDER_PORT + index * _SENDER_PORTS
    for port in range(first, first + _SENDER_ATTEMPTS):
        try:
            sender = _open_udp_socket(address, port)
        except OSError as error:
            if error.errno != errno.EADDRINUSE:
                raise
        else:
            break
    else:
        sender = _open_udp_socket(address, 0)
    # Nobody reads this socket, so stray datagrams must not fill a buffer.
    sender.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 0)
    return sender


def _kernel_drops(receiver: socket.socket) -> int:
    state = receiver.getsockopt(socket.SOL_SOCKET, _SO_MEMINFO, _MEMINFO.size)
    return int(_MEMINFO.unpack(state)[_MEMINFO_DROPS])


def _explain_bind_failure(address: str, udp_ports: Mapping[Channel, int], error: OSError) -> str:
    ports = " and ".join(str(port) for port in udp_ports.values())
    if error.errno == errno.EADDRINUSE:
        return (
            f"UDP port {ports} of {address} is in use: stop what uses it"
            f" (see `ss -lunp src {address}`), or give the host another underlay_address"
        )
    if error.errno == errno.EADDRNOTAVAIL:
        return f"this machine has no address {address}: give the host one of its own as underlay_address"
    if error.errno == errno.EACCES:
        return f"not allowed to open UDP port {ports} of {address}: choose ports of 1024 and above"
    return f"cannot open UDP port {ports} of {address}: {error.strerror}"
