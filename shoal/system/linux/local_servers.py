"""Finds out whether an address leads to a server on this machine, and whose process that is.

Sources: sock_diag(7) and proc(5).
"""

import errno
import os
import re
import socket
import struct
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress

_NETLINK_SOCK_DIAG, _SOCK_DIAG_BY_FAMILY, _REQUEST_FLAG = 4, 20, 1
_ALL_STATES, _NO_COOKIE = 0xFFFF_FFFF, b"\xff" * 8
_HEADER = struct.Struct("=IHHII")
"""linux/netlink.h, nlmsghdr: length, type, flags, sequence number, port."""
_REQUEST = struct.Struct("=BBxxI2s2x16s16x4x8s")
"""linux/inet_diag.h, inet_diag_req_v2: family, protocol, states, own port, own address, cookie."""
_INODE = struct.Struct("=68xI")
"""linux/inet_diag.h, inet_diag_msg: its last field."""
_ANSWER_BYTES_MAX = 8192
_BRIDGE = re.compile(r"(docker\d+|docker_gwbridge|br-[0-9a-f]{12}|(cni-)?podman\d+)\s")
_MAPPED_IPV4 = bytes(10) + b"\xff\xff"
_LOOPBACK_OF_ANY = {bytes(4): bytes((127, 0, 0, 1)), bytes(16): bytes(15) + b"\1"}


def as_reached(address: bytes) -> bytes:
    """Return the IP address at which a connection to ``address`` arrives."""
    if address.startswith(_MAPPED_IPV4):
        address = address[len(_MAPPED_IPV4) :]
    return _LOOPBACK_OF_ANY.get(address, address)


def as_text(address: bytes, port: int) -> str:
    """Return an IP address and a port as in a URL."""
    text = socket.inet_ntop(_family_of(address), address)
    return f"[{text}]:{port}" if ":" in text else f"{text}:{port}"


def listener_at(address: bytes, port: int) -> int:
    """Return the inode of this machine's socket that would accept a TCP connection; 0 if there is none."""
    family = _family_of(address)
    request = _REQUEST.pack(
        family, socket.IPPROTO_TCP, _ALL_STATES, port.to_bytes(2, "big"), address, _NO_COOKIE
    )
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, _NETLINK_SOCK_DIAG) as kernel:
        head = _HEADER.pack(_HEADER.size + len(request), _SOCK_DIAG_BY_FAMILY, _REQUEST_FLAG, 0, 0)
        kernel.send(head + request)
        answer = kernel.recv(_ANSWER_BYTES_MAX)
    # A listener at the wildcard address matches the addresses of other machines, too.
    if _HEADER.unpack_from(answer)[1] != _SOCK_DIAG_BY_FAMILY or not _is_own_address(address):
        return 0
    return int(_INODE.unpack_from(answer, _HEADER.size)[0])


def receiver_at(address: bytes, port: int) -> int:
    """Return the inode of this machine's socket that would get a UDP datagram from anybody; 0 if none would.

    It reads /proc, since sock_diag answers for UDP only with a module that many kernels lack.
    """
    for table in ("udp", "udp6"):
        with suppress(FileNotFoundError), open(f"/proc/net/{table}", encoding="ascii") as file:
            for row in (line.split() for line in file if f":{port:04X} " in line):
                own, _, own_port = row[1].partition(":")
                if int(own_port, 16) != port or not row[2].endswith(":0000"):
                    continue
                words = [int(own[start : start + 8], 16) for start in range(0, len(own), 8)]
                bound = struct.pack(f"={len(words)}I", *words)
                is_wildcard = not any(words) and len(bound) >= len(address)
                if (is_wildcard or as_reached(bound) == address) and _is_own_address(address):
                    return int(row[9])
    return 0


def is_in_container_network(address: bytes) -> bool:
    """Return whether an IPv4 address lies on a bridge of this machine's Docker or Podman engine."""
    if len(address) != 4 or _is_own_address(address):
        return False
    number = int.from_bytes(address, sys.byteorder)
    with open("/proc/net/route", encoding="ascii", errors="replace") as file:
        bridges = [line.split() for line in file if _BRIDGE.match(line)]
    return any(number & int(row[7], 16) == int(row[1], 16) and int(row[7], 16) for row in bridges)


def _family_of(address: bytes) -> socket.AddressFamily:
    return socket.AF_INET if len(address) == 4 else socket.AF_INET6


def _is_own_address(address: bytes) -> bool:
    family = _family_of(address)
    with socket.socket(family, socket.SOCK_DGRAM) as probe:
        try:
            probe.bind((socket.inet_ntop(family, address), 0))
        except OSError as error:
            return error.errno != errno.EADDRNOTAVAIL
    return True


def sockets_below(is_root: Callable[[int], bool]) -> set[int]:
    """Return the inodes of the sockets of some processes and of their descendants."""
    inodes = set()
    for process in _descendants(is_root):
        with suppress(OSError):  # it has just ended
            for descriptor in os.listdir(f"/proc/{process}/fd"):
                with suppress(OSError):
                    kind, _, number = os.readlink(f"/proc/{process}/fd/{descriptor}").partition(":[")
                    if kind == "socket":
                        inodes.add(int(number.rstrip("]")))
    return inodes


def _descendants(is_root: Callable[[int], bool]) -> Iterator[int]:
    children: dict[int, list[int]] = {}
    waiting = []
    for process in (int(name) for name in os.listdir("/proc") if name.isdecimal()):
        with suppress(OSError), open(f"/proc/{process}/stat", "rb") as file:
            parent = int(file.read().rpartition(b")")[2].split()[1])
            children.setdefault(parent, []).append(process)
            if is_root(process):
                waiting.append(process)
    while waiting:
        yield (process := waiting.pop())
        waiting += children.pop(process, ())
