"""Decides which senders of datagrams to trust: on this machine, only the same user and root.

Every user of a machine can send from 127.0.0.3 like a node. Such frames would reach all networks, and the
hosts' LAN would learn wrong addresses from them. But /proc/net/udp shows which user owns a socket.

Datagrams from other machines are not checked: their sender cannot be verified
(docs/reference/cluster/machines.md).
"""

import os
import socket
import sys
from pathlib import Path

SOCKETS = Path("/proc/net/udp")
ROOT = 0
SOURCES_MAX = 4096
"""Number of cached sources; when the cache is full, it is cleared."""

Source = tuple[str, int]
"""Address and port."""


class UdpSenderTrustCache(dict[Source, bool]):
    """A cache that maps the (address, port) of a UDP sender to whether its datagrams are accepted.

    Missing entries are computed on access. A sender on this machine must belong to this user or to root.
    """

    def __missing__(self, source: Source) -> bool:
        if len(self) >= SOURCES_MAX:
            self.clear()
        if not source[0].startswith("127."):
            self[source] = True
            return True
        sockets = _read_trust_by_udp_address()
        self.update((address, True) for address, is_believed in sockets.items() if is_believed)
        anywhere = "0.0.0.0", source[1]  # noqa: S104 - how the kernel writes a socket without an address
        for place in (source, anywhere):
            if place in sockets:
                self[source] = sockets[place]
                return self[source]
        return False  # the socket is gone, and a node may get its port next


def _read_trust_by_udp_address() -> dict[Source, bool]:
    """Return every UDP socket of this machine, and whether this user or root owns it (proc(5))."""
    found = {}
    for line in SOCKETS.read_text().splitlines()[1:]:
        fields = line.split()
        address, port = fields[1].split(":")
        raw = int(address, 16).to_bytes(4, sys.byteorder)
        found[socket.inet_ntoa(raw), int(port, 16)] = int(fields[7]) in (ROOT, os.getuid())
    return found
