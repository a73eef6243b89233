"""Opens the ports of an emulated host on this machine, so that `curl localhost:8080` reaches a container.

Real sockets listen at localhost and at the node's own address, such as 127.0.0.2, and forward into the
emulated network. All hosts share one localhost, so only the first host to open a port gets it there. Once
that port has been free for some seconds, whichever other host binds it first takes it over.
"""

import asyncio
import errno
import os
import socket
from collections.abc import Callable, Mapping
from contextlib import ExitStack
from dataclasses import replace
from ipaddress import ip_address

from ...errors import Unavailable
from ...interfaces import HostPort
from ...tasks import start_task
from .port_forwarding import Connect, Forwarder, make_forwarder

ANY = "0.0.0.0"  # noqa: S104 - an emulated host's wildcard address; nothing binds to it here
ANY_IPV6 = "::"
LOCALHOST, LOCALHOST_IPV6 = "127.0.0.1", "::1"
LOOK_S = 1.0
"""Time between two checks whether a port is free."""
FREE_LOOKS = 3
"""So many checks in a row must find a port free before another host takes it: its owner may restart."""
BACKLOG = 1024
PRIVILEGED = (errno.EACCES, errno.EPERM)
IPV6_IS_MISSING = (errno.EADDRNOTAVAIL, errno.EAFNOSUPPORT)

Place = tuple[str, ...]
"""Addresses of this machine that are bound together or not at all; the first is shown to users."""


class MachinePortPublisher:
    """Makes an emulated host's ports reachable from the real machine, by listening on real sockets.

    It implements RealMachinePortPublisher. ``address`` is the node's real IP address, and ``lan_address`` is
    its address on the emulated LAN. ``on_partly_open(port, reason)`` is called if binding a port fails on one
    or more of the real addresses.
    """

    def __init__(self, address: str, lan_address: str, on_partly_open: Callable[[int, str], None]) -> None:
        self._address = address
        self._lan_address = lan_address
        self._on_partly_open = on_partly_open
        self._open: dict[ForwardedMachinePort, None] = {}
        self.make_forwarder: Callable[[HostPort, Connect], Forwarder] = make_forwarder

    def open_real_port(self, port: HostPort, connect: Connect) -> ForwardedMachinePort:
        forwarder = self.make_forwarder(port, connect)
        opened = ForwardedMachinePort(port, self._addresses_to_bind(port), forwarder, self._open)
        is_elsewhere = port.service and opened.places  # every host routes to the same tasks
        is_explained = port.address == ANY_IPV6 and any(  # by its IPv4 half
            other.missing and other.port == replace(port, address=ANY, with_ipv6=False)
            for other in self._open
        )
        if opened.missing and not is_elsewhere and not is_explained:
            # Reported later: a caller that can use another port closes this one at once.
            asyncio.get_running_loop().call_soon(self._report_bind_failures, opened)
        return opened

    def _report_bind_failures(self, opened: ForwardedMachinePort) -> None:
        if opened in self._open:
            self._on_partly_open(opened.port.number, self._explain_bind_failures(opened.port, opened.missing))

    def unavailable_error(self, port: HostPort) -> Unavailable | None:
        missing = {}
        for place in self._addresses_to_bind(port):
            if any((address, port.protocol, port.number) in self._bound_endpoints() for address in place):
                continue  # this host has bound it, and checks for its own conflicts
            if number := _errno_of_trial_bind(port, place):
                missing[place] = number
        return Unavailable(self._explain_bind_failures(port, missing)) if missing else None

    def _explain_bind_failures(self, port: HostPort, missing: Mapping[Place, int]) -> str:
        """Tell the user why a port could not be bound on this machine, and how else to reach it.

        ``missing`` maps each group of addresses that failed to its errno.
        """
        inside = f"port {port.number} is open to emulated hosts and containers alone"
        if any(number in PRIVILEGED for number in missing.values()):
            return f"{inside}: on your own machine, ports below 1024 need root"
        rest = [place[0] for place in self._addresses_to_bind(port) if place not in missing]
        if not rest and errno.EADDRINUSE in missing.values():
            return f"{inside}: another program of your machine has it"
        if not rest:
            return f"{inside}: {os.strerror(next(iter(missing.values()))).lower()} on your own machine"
        taken = "localhost" if LOCALHOST in next(iter(missing)) else self._address
        return f"{taken}:{port.number} belongs to another host or program: use {rest[0]}:{port.number}"

    def _bound_endpoints(self) -> set[tuple[str, str, int]]:
        return {
            (address, opened.port.protocol, opened.port.number)
            for opened in self._open
            for place in opened.places
            for address in place
        }

    def list_open_ports(self) -> tuple[HostPort, ...]:
        return tuple(
            replace(opened.port, address=place[0])
            for opened in self._open
            for place in sorted(opened.places, key=lambda place: place[0] != LOCALHOST)
        )

    def _addresses_to_bind(self, port: HostPort) -> list[Place]:
        """Return the IP addresses of this machine on which to listen for an emulated host's port.

        The addresses are grouped, and each group is bound either completely or not at all. A port that is
        private to the emulated host is never exposed to other machines.
        """
        address = port.address
        if ":" in address:
            return [(LOCALHOST_IPV6,)] if address in (ANY_IPV6, LOCALHOST_IPV6) else []
        own = address in (ANY, self._lan_address) or ip_address(self._address).is_loopback
        places: list[Place] = []
        if address == LOCALHOST:
            places = [(LOCALHOST,)]
        elif address == ANY and self._address != ANY:
            places = [(LOCALHOST, LOCALHOST_IPV6) if port.with_ipv6 else (LOCALHOST,)]  # localhost is either
        if own and not (places and self._address == LOCALHOST):
            places.append((self._address,))
        return places


class ForwardedMachinePort:
    """A listening port on the real machine that forwards to a port of an emulated host.

    If the port is already taken at one of its IP addresses, binding is retried in the background. The object
    stays in ``registry``, the collection of open ports, until it is closed.
    """

    def __init__(
        self,
        port: HostPort,
        places: list[Place],
        forwarder: Forwarder,
        registry: dict[ForwardedMachinePort, None],
    ) -> None:
        self.port = port
        self.places: list[Place] = []
        self.missing: dict[Place, int] = {}
        """The addresses that could not be bound, each with its errno."""
        self._forwarder = forwarder
        self._registry = registry
        registry[self] = None
        for place in places:
            self._try_to_bind(place)
        self._waiting = start_task(self._bind_when_free(), "shared port") if self.is_shared else None

    @property
    def is_shared(self) -> bool:
        return errno.EADDRINUSE in self.missing.values()

    def _try_to_bind(self, place: Place) -> None:
        try:
            self._forwarder.serve(_open_listeners(self.port, place))
        except OSError as error:
            self.missing[place] = error.errno or errno.EIO
        else:
            self.missing.pop(place, None)
            self.places.append(place)

    async def _bind_when_free(self) -> None:
        free = dict.fromkeys(self.missing, 0)
        while self.is_shared:
            await asyncio.sleep(LOOK_S)
            for place in [place for place, number in self.missing.items() if number == errno.EADDRINUSE]:
                free[place] = 0 if _errno_of_trial_bind(self.port, place) else free[place] + 1
                if free[place] >= FREE_LOOKS:
                    self._try_to_bind(place)

    def close(self) -> None:
        """Stop listening on the port. For a published Docker port, also close the open TCP connections."""
        self._registry.pop(self, None)
        if self._waiting is not None:
            self._waiting.cancel()
        self._forwarder.close(ends_all=self.port.is_published)


def _errno_of_trial_bind(port: HostPort, place: Place) -> int:
    """Test whether a port can be bound at the addresses in ``place``. Returns 0 if so, or else the errno."""
    try:
        for held in _bind_sockets(port, place):
            held.close()
    except OSError as error:
        return error.errno or errno.EIO
    return 0


def _open_listeners(port: HostPort, place: Place) -> list[socket.socket]:
    """Open a listening TCP socket or a bound UDP socket for a port, at each address in ``place``.

    If one fails, all are closed and OSError is raised.
    """
    held = _bind_sockets(port, place)
    try:
        for bound in held:
            if port.protocol == "tcp":
                bound.listen(BACKLOG)
    except OSError:
        for bound in held:
            bound.close()
        raise
    return held


def _bind_sockets(port: HostPort, place: Place) -> list[socket.socket]:
    """Bind a socket to a port at each address in ``place``. If one fails, close all and raise OSError."""
    with ExitStack() as opened:
        held = []
        for address in place:
            kind = socket.SOCK_STREAM if port.protocol == "tcp" else socket.SOCK_DGRAM
            try:
                made = socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, kind)
                held.append(opened.enter_context(made))
                made.setblocking(False)
                if ":" in address:
                    made.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
                if port.protocol == "tcp":
                    made.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                made.bind((address, port.number))
            except OSError as error:
                if address == place[0] or error.errno not in IPV6_IS_MISSING:
                    raise
                held = held[:1]
        opened.pop_all()
        return held
