"""Asyncio sockets on an emulated IP stack. The stack implements the protocols; these classes add waiting.

Addresses are strings. Errors are OSErrors with the errno that Linux would give. There are no built-in
timeouts, so callers use ``asyncio.timeout``.
"""

import asyncio
import errno
from collections.abc import Awaitable, Callable

from ..datapath.drops import DropReason
from ..interfaces import Closable, ProgramConnection
from ..model.address import format_ip, parse_ip
from ..wire import ipv4
from .echo import EchoError, EchoReply, EchoRequest
from .errors import os_error
from .namespace import EmulatedNetworkNamespace
from .udptable import ANY_OF_BOTH, Address, UdpBinding

TextAddress = tuple[str, int]
"""IP address and port."""
UNBOUND: TextAddress = ("0.0.0.0", 0)  # noqa: S104 - no socket listens there
"""The address of an unbound socket."""
BOTH = "*"
"""Binds to all addresses of both families. "0.0.0.0" takes only IPv4, and "::" only IPv6."""


SOCKETS_MAX = 8192
"""The most open sockets of one owner. A real engine allows a container a million, too many for a laptop."""


Connect = Callable[[], Awaitable[ProgramConnection]]


Expose = Callable[[str, TextAddress, Connect | None], Closable]
"""Makes a port reachable from the real machine, and returns a handle that closes it again.

Arguments: "tcp" or "udp", the address, and a function that connects each client (None: via the local stack).
"""


def parse_bind_address(local: TextAddress) -> Address:
    """Convert a socket's (IP, port) from text to binary; "*" is any IPv4 or IPv6. Raises ValueError."""
    return ANY_OF_BOTH if local[0] == BOTH else parse_ip(local[0]), local[1]


def format_bind_address(local: Address) -> TextAddress:
    """Convert a socket's bound (IP, port) to text. The dual-stack wildcard becomes "*"."""
    return BOTH if local[0] == ANY_OF_BOTH else format_ip(local[0]), local[1]


def to_real_bind_address(local: TextAddress) -> TextAddress:
    """Convert a socket's bound address for use on the real machine: the wildcard "*" becomes 0.0.0.0."""
    return (UNBOUND[0], local[1]) if local[0] == BOTH else local


class Socket:
    """Base class of emulated sockets: registers with its sandbox, and wakes the tasks that wait on it."""

    def __init__(self, namespace: EmulatedNetworkNamespace, owned: dict[Socket, None]) -> None:
        """Create a socket in a network namespace.

        ``owned`` is the set of the sandbox's open sockets. Raises OSError EMFILE if too many are open.
        """
        if len(owned) >= SOCKETS_MAX:
            raise os_error(errno.EMFILE)
        self._namespace = namespace
        self._owned = owned
        self._waiting: list[asyncio.Future[None]] = []
        self.on_event: Callable[[], None] = lambda: None
        """Called when the socket's readiness may have changed; for callers that poll instead of awaiting."""
        self.exposed: Closable | None = None
        """Set while real programs can reach the socket."""

    @property
    def is_open(self) -> bool:
        """Whether the socket has not been closed."""
        return self in self._owned

    def close(self) -> None:
        """Close the socket; waiting tasks get EBADF. Idempotent."""
        if self in self._owned:
            del self._owned[self]
            if self.exposed is not None:
                self.exposed.close()
            self._release()
            self._wake_waiters()

    def _register_as_open(self) -> None:
        """Add this socket to its sandbox's set of open sockets, where it stays until close() is called."""
        self._owned[self] = None

    def _release(self) -> None:
        raise NotImplementedError

    def _check_open(self) -> None:
        if self not in self._owned:
            raise os_error(errno.EBADF)

    def _wake_waiters(self) -> None:
        self.on_event()
        waiting, self._waiting = self._waiting, []
        for future in waiting:
            if not future.done():
                future.set_result(None)

    async def _wait_for_event(self) -> None:
        future = asyncio.get_running_loop().create_future()
        self._waiting.append(future)
        try:
            await future
        finally:
            if future in self._waiting:
                self._waiting.remove(future)


class UdpSocket(Socket):
    """A UDP socket (RFC 768). Programs open it with Sandbox.udp_socket()."""

    def __init__(
        self, namespace: EmulatedNetworkNamespace, owned: dict[Socket, None], expose: Expose | None = None
    ) -> None:
        super().__init__(namespace, owned)
        self._expose = expose
        self._udp = namespace.stack.udp
        self._binding = UdpBinding(self._wake_waiters)
        self._register_as_open()

    @property
    def local(self) -> TextAddress:
        """The local address; ("0.0.0.0", 0) if the socket is not bound."""
        return format_bind_address(self._binding.local)

    @property
    def remote(self) -> TextAddress | None:
        """The address that the socket is connected to, or None."""
        if self._binding.remote is None:
            return None
        address, udp_port = self._binding.remote
        return format_ip(address), udp_port

    @property
    def last_destination_address(self) -> str:
        """The local IP address to which the last received datagram was sent, or "" if it was a broadcast."""
        return format_ip(self._binding.asked) if self._binding.asked else ""

    def bind(self, address: str, udp_port: int) -> None:
        """Bind to a UDP port, 0 for a free one. Raises OSError EADDRINUSE, EADDRNOTAVAIL, EINVAL."""
        self._check_open()
        self._udp.bind(self._binding, parse_bind_address((address, udp_port)))
        if self._expose is not None and udp_port:
            self.exposed = self._expose("udp", to_real_bind_address((address, udp_port)), None)

    def connect(self, address: str, udp_port: int) -> None:
        """Restrict the UDP socket to one peer, and enable ICMP error reports. Raises OSError ENETUNREACH."""
        self._check_open()
        self._udp.connect(self._binding, (parse_ip(address), udp_port))

    def send(
        self, data: bytes, to: TextAddress | None = None, ttl: int = ipv4.TTL_DEFAULT, source: str = ""
    ) -> None:
        """Send a datagram to the address ``to``, or by default to the connected peer.

        ``source`` optionally selects the local IP address to send from. Raises OSError EMSGSIZE, ENETUNREACH
        or EDESTADDRREQ, or the error that ICMP has reported for an earlier datagram.
        """
        self._check_open()
        remote = None if to is None else (parse_ip(to[0]), to[1])
        self._udp.send(
            self._binding, data, remote, self._namespace.clock.now(), ttl, parse_ip(source) if source else b""
        )
        self._namespace.arm_timer()

    @property
    def is_readable(self) -> bool:
        """Whether a datagram or an error is pending."""
        return bool(self._binding.inbox or self._binding.error)

    @property
    def has_datagram(self) -> bool:
        """Whether a datagram is queued and no error is pending ahead of it."""
        return bool(self._binding.inbox) and not self._binding.error

    def take_error(self) -> int:
        """Return and clear the errno of a pending ICMP error (SO_ERROR); 0 if there is none."""
        number, self._binding.error = self._binding.error, 0
        return number

    def receive_nowait(self) -> tuple[bytes, TextAddress] | None:
        """Return the next datagram and its sender without blocking, or None if no datagram is queued.

        Raises OSError, such as ECONNREFUSED, if a datagram sent earlier has caused an ICMP error.
        """
        self._check_open()
        datagram = self._binding.pop_datagram()
        if datagram is None:
            return None
        data, (address, udp_port) = datagram
        return data, (format_ip(address), udp_port)

    async def receive(self) -> tuple[bytes, TextAddress]:
        """Wait for a datagram. Raises OSError if ICMP has reported an error (ECONNREFUSED)."""
        while True:
            if (datagram := self.receive_nowait()) is not None:
                return datagram
            await self._wait_for_event()

    def _release(self) -> None:
        self._udp.unbind_socket(self._binding)


class PingSocket(Socket):
    """A socket for ICMP echo requests, as ping uses it."""

    def __init__(self, namespace: EmulatedNetworkNamespace, owned: dict[Socket, None]) -> None:
        super().__init__(namespace, owned)
        self._binding = namespace.stack.echo.register_ping_socket(self._wake_waiters)
        self._register_as_open()

    def send(
        self,
        destination: str,
        sequence: int,
        payload: bytes,
        ttl: int = 64,
        dont_fragment: bool = False,
    ) -> None:
        """Send one ping. Raises OSError ENETUNREACH or EINVAL, or MessageTooLong with the path's MTU."""
        self._check_open()
        request = EchoRequest(parse_ip(destination), sequence, payload, ttl, dont_fragment)
        self._namespace.stack.icmp.send_echo_request(self._binding, request, self._namespace.clock.now())
        self._namespace.arm_timer()

    async def receive(self) -> EchoReply | EchoError:
        """Wait for the next echo reply or ICMP error in response to this socket's pings, and return it."""
        while True:
            self._check_open()
            if self._binding.inbox:
                return self._binding.inbox.popleft()
            await self._wait_for_event()

    def _release(self) -> None:
        self._namespace.stack.echo.unbind_socket(self._binding)


Answer = Callable[[bytes, TextAddress], bytes | None]
"""Takes a datagram and its sender, and returns the answer or None."""


class UdpServer(Socket):
    """Answers each datagram to one UDP port as soon as it arrives."""

    def __init__(
        self,
        namespace: EmulatedNetworkNamespace,
        owned: dict[Socket, None],
        local: TextAddress,
        answer: Answer,
        *,
        is_hidden: bool = False,
    ) -> None:
        """Bind to ``local``, and reply to each datagram with the result of ``answer``.

        Raises OSError if the address cannot be bound.
        """
        super().__init__(namespace, owned)
        self._answer = answer
        self._binding = UdpBinding(self._answer_queued_datagrams, is_hidden=is_hidden)
        namespace.stack.udp.bind(self._binding, parse_bind_address(local))
        self._register_as_open()

    def send_deferred_response(self, data: bytes, to: TextAddress) -> None:
        """Send a response that was not ready when its request arrived.

        This does nothing if the socket is closed. If there is no route, the datagram is counted as dropped.
        """
        if self in self._owned:
            self._send_reply(data, (parse_ip(to[0]), to[1]))
            self._namespace.arm_timer()

    def _answer_queued_datagrams(self) -> None:
        while (datagram := self._binding.pop_datagram()) is not None:
            data, sender = datagram
            answer = self._answer(data, (format_ip(sender[0]), sender[1]))
            if answer is not None:
                self._send_reply(answer, sender)

    def _send_reply(self, answer: bytes, to: Address) -> None:
        namespace = self._namespace
        try:
            namespace.stack.udp.send(self._binding, answer, to, namespace.clock.now())
        except OSError:
            namespace.counters.record_drop(DropReason.NO_ROUTE)

    def _release(self) -> None:
        self._namespace.stack.udp.unbind_socket(self._binding)
