"""Connects the gateway of the emulated LAN to the real internet, with ordinary sockets."""

import asyncio
import errno
import ipaddress
import re
import socket
import struct
from pathlib import Path

from .stream import READ_BYTES_MAX, SocketStream

NAME_SERVER_PORT = 53
_KINDS = {
    "tcp": (socket.SOCK_STREAM, 0),
    "udp": (socket.SOCK_DGRAM, 0),
    "icmp": (socket.SOCK_DGRAM, socket.IPPROTO_ICMP),  # see ping_group_range in icmp(7)
}
OWN_ADDRESS = "containers, builds and registries do not reach this machine's own addresses"
_CLOUD_CREDENTIALS = ("fd00:ec2::254", "fd20:ce::254")
_NLMSG_ERROR, _RTM_GETROUTE, _NLM_F_REQUEST, _RTA_DST, _RTN_UNICAST = 2, 26, 1, 1, 1


def require_remote_address(text: str) -> None:
    """Raise OSError (EACCES) unless ``text`` is a unicast IP address of another machine.

    Link-local addresses are rejected too, because cloud metadata services at 169.254.169.254 would reveal
    this machine's credentials.
    """
    address = ipaddress.ip_address(text)
    address = getattr(address, "ipv4_mapped", None) or address
    if address.version == 4:
        family, is_special = socket.AF_INET, not 0 < address.packed[0] < 224
    else:
        family = socket.AF_INET6
        is_special = address.is_unspecified or address.is_multicast or str(address) in _CLOUD_CREDENTIALS
    if is_special or address.is_loopback or address.is_link_local or _is_local_address(family, str(address)):
        raise OSError(errno.EACCES, OWN_ADDRESS)


def _is_local_address(family: int, address: str) -> bool:
    """Whether an IP address belongs to this machine. The result is not cached, as addresses can change."""
    with socket.socket(family, socket.SOCK_DGRAM) as trial:
        try:
            trial.bind((address, 0))
        except OSError as error:
            return error.errno != errno.EADDRNOTAVAIL
    # With ip_nonlocal_bind, Linux binds to any address.
    return _route_type(family, address) != _RTN_UNICAST


def _route_type(family: int, address: str) -> int:
    """Return the type of the route to an address, as `ip route get` finds it (rtnetlink(7)).

    Raises OSError if there is no route.
    """
    packed = socket.inet_pton(family, address)
    question = struct.pack("=BB10xHH", family, 8 * len(packed), 4 + len(packed), _RTA_DST) + packed
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE) as kernel:
        kernel.send(struct.pack("=IHH8x", 16 + len(question), _RTM_GETROUTE, _NLM_F_REQUEST) + question)
        answer, route_type = struct.unpack_from("=4xH17xB", kernel.recv(READ_BYTES_MAX))
    if answer == _NLMSG_ERROR:
        raise OSError(errno.ENETUNREACH, "this machine has no route to it")
    return int(route_type)


class RealInternetConnector:
    """Opens real connections to the internet on behalf of containers.

    It implements InternetConnector (node/interfaces.py).
    """

    async def connect(self, protocol: str, address: str, port: int) -> SocketStream:
        require_remote_address(address)
        return await open_connection(protocol, address, port)

    async def connect_to_localhost(self, protocol: str, port: int) -> SocketStream:
        return await open_connection(protocol, "127.0.0.1", port)

    async def connect_to_name_server(self, protocol: str) -> SocketStream:
        """Connect to this machine's DNS server, which is looked up anew each time because it can change."""
        return await open_connection(protocol, _name_server(), NAME_SERVER_PORT)


def _name_server() -> str:
    """Return this machine's first name server (resolv.conf(5))."""
    found = re.search(rb"^nameserver\s+([!-~]+)", Path("/etc/resolv.conf").read_bytes(), re.MULTILINE)
    return found[1].decode() if found else "127.0.0.1"


async def open_connection(protocol: str, address: str, port: int) -> SocketStream:
    """Connect a real socket to any IP address. Raises OSError."""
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
    return SocketStream(opened)
