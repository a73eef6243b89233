"""Takes the ARP entries of a container out of the limit that all namespaces of the machine share.

Linux keeps one neighbor table, by default of 1,024 entries (gc_thresh3). While it is full, no program of the
machine reaches a new peer. An entry with the flag extern_learn does not count. The kernel still probes and
updates it, and only never collects it, as in a small table. Source: net/core/neighbour.c.
"""

import contextlib
import socket
import struct

from ..host_kernel import netlink_messages as netlink

EXEMPT_MAX = 2048
"""The most exempt entries of a container. Further ones count, so that a scan cannot use up the memory."""

_NEW, _GET = 28, 30
"""RTM_NEWNEIGH and RTM_GETNEIGH."""
_HEADER = struct.Struct("=BxxxiHBB")
"""struct ndmsg: family, interface, state, flags and type."""
_DESTINATION = 1
_USE, _EXTERN_LEARN = 0x01, 0x10
"""With NTF_USE, a request changes only the flags, and the kernel keeps the state."""
_RESOLVED = 0x02 | 0x04 | 0x08 | 0x10
"""The states REACHABLE, STALE, DELAY and PROBE."""


def exempt_neighbors() -> None:
    """Exempt the resolved IPv4 neighbors of the current network namespace. Raises OSError."""
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_NONBLOCK) as link:
        dump = netlink.message(_GET, netlink.DUMP, _HEADER.pack(netlink.IPV4, 0, 0, 0, 0))
        room, counted = EXEMPT_MAX, []
        for entry in netlink.ask(link, dump):
            _, interface, state, flags, _ = _HEADER.unpack_from(entry)
            if flags & _EXTERN_LEARN:
                room -= 1
            elif state & _RESOLVED:
                counted.append((interface, state, netlink.parse_attributes(entry[_HEADER.size :])))
        for interface, state, attributes in counted[: max(0, room)]:
            header = _HEADER.pack(netlink.IPV4, interface, state, _USE | _EXTERN_LEARN, 0)
            address = [(_DESTINATION, attributes[_DESTINATION])]
            with contextlib.suppress(FileNotFoundError):  # it has just been collected
                netlink.ask(link, netlink.message(_NEW, netlink.REPLACE, header, address))
