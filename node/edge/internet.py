"""Connects the gateway with the internet, by ordinary sockets. See Internet (node/seams.py)."""

from __future__ import annotations

import asyncio
import contextlib
import errno
import ipaddress
import re
import socket
import struct
from pathlib import Path

READ_BYTES_MAX = 65_536
NAME_SERVER_PORT = 53
_KINDS = {
    "tcp": (socket.SOCK_STREAM, 0),
    "udp": (socket.SOCK_DGRAM, 0),
    "icmp": (socket.SOCK_DGRAM, socket.IPPROTO_ICMP),  # see ping_group_range in icmp(7)
}


def check_foreign(text: str) -> None:
    """Raise OSError EACCES unless an IPv4 address is that of one other machine.

    Link-local ones are refused, too: in a cloud, 169.254.169.254 hands out the machine's credentials.
    """
    address = ipaddress.ip_address(text)
    if (
        address.version == 4
        and 0 < address.packed[0] < 224
        and not (address.is_loopback or address.is_link_local)
    ):
        with socket.socket(type=socket.SOCK_DGRAM) as trial:
            try:
                trial.bind((text, 0))  # the kernel knows all own addresses, also those of a moment ago
            except OSError as error:
                if error.errno == errno.EADDRNOTAVAIL:
                    return
    raise OSError(errno.EACCES, "containers and builds do not reach this machine's own addresses")


class RealInternet:
    """See Internet."""

    async def connect(self, protocol: str, address: str, port: int) -> RealStream:
        """See Internet."""
        check_foreign(address)
        return await _open(protocol, address, port)

    async def connect_to_machine(self, protocol: str, port: int) -> RealStream:
        """See Internet."""
        return await _open(protocol, "127.0.0.1", port)

    async def connect_to_name_server(self, protocol: str) -> RealStream:
        """See Internet. A laptop has another in each network, so the file is read each time."""
        return await _open(protocol, _name_server(), NAME_SERVER_PORT)


def _name_server() -> str:
    """The first one of this machine (resolv.conf(5))."""
    found = re.search(rb"^nameserver\s+([!-~]+)", Path("/etc/resolv.conf").read_bytes(), re.MULTILINE)
    return found[1].decode() if found else "127.0.0.1"


async def _open(protocol: str, address: str, port: int) -> RealStream:
    try:
        opened = socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, *_KINDS[protocol])
    except PermissionError:
        raise OSError(errno.EHOSTUNREACH, "this machine lets its users send no pings") from None
    try:
        opened.setblocking(False)
        if protocol == "tcp":
            opened.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            opened.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
            await asyncio.get_running_loop().sock_connect(opened, (address, port))
        else:
            opened.connect(socket.getaddrinfo(address, port, flags=socket.AI_NUMERICHOST)[0][4])
    except BaseException:
        opened.close()
        raise
    return RealStream(opened)


class RealStream:
    """A connected socket. See Stream (node/seams.py)."""

    def __init__(self, opened: socket.socket) -> None:
        self._socket = opened
        self._loop = asyncio.get_running_loop()

    async def read(self) -> bytes:
        """See Conversation."""
        await asyncio.sleep(0)  # a fast download must leave time to the rest of the node
        return await self._loop.sock_recv(self._socket, READ_BYTES_MAX)

    async def write(self, data: bytes) -> None:
        """See Conversation."""
        await self._loop.sock_sendall(self._socket, data)

    def finish(self) -> None:
        """See Conversation."""
        self._socket.shutdown(socket.SHUT_WR)

    def abort(self) -> None:
        """See Stream."""
        with contextlib.suppress(OSError):
            self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.close()

    def close(self) -> None:
        """See Conversation."""
        if self._socket.fileno() >= 0:  # the next socket may get this number at once
            self._loop.remove_reader(self._socket)
            self._loop.remove_writer(self._socket)
            self._socket.close()
