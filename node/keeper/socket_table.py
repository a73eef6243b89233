"""Reads the sockets of a network namespace from /proc/net (proc(5))."""

import ipaddress
import struct
from collections.abc import Iterator
from typing import NamedTuple

_SERVING_STATES = {"tcp": "0A", "udp": "07"}


class SocketRow(NamedTuple):
    """A socket with its local address and port. An IPv4-mapped address is given as IPv4."""

    protocol: str
    address: ipaddress.IPv4Address | ipaddress.IPv6Address
    port: int
    remote_port: int
    is_serving: bool
    """Whether it listens (TCP), or is not connected (UDP)."""
    inode: int


def read_sockets(protocol: str, process: str = "thread-self") -> Iterator[SocketRow]:
    """Yield the open IPv4 and IPv6 sockets of "tcp" or "udp" in the network namespace of a process."""
    for table in (protocol, f"{protocol}6"):
        try:
            with open(f"/proc/{process}/net/{table}") as file:
                rows = [line.split() for line in file][1:]
        except FileNotFoundError:
            continue  # a kernel without IPv6
        for _, local, remote, state, *_, inode in (row[:10] for row in rows if row[9] != "0"):
            address, port = local.split(":")
            yield SocketRow(
                protocol,
                _parse_address(address),
                int(port, 16),
                int(remote.partition(":")[2], 16),
                state == _SERVING_STATES[protocol],
                int(inode),
            )


def _parse_address(digits: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address:
    """Read an address, which the kernel prints as 32-bit words in its own byte order."""
    words = [int(digits[start : start + 8], 16) for start in range(0, len(digits), 8)]
    address = ipaddress.ip_address(struct.pack(f"={len(words)}I", *words))
    return address.ipv4_mapped or address if isinstance(address, ipaddress.IPv6Address) else address
