"""Reads the kernel's traffic counters of single interfaces, with RTM_GETSTATS of rtnetlink(7).

/proc/net/dev would list the interfaces of all nodes, so that each reading would grow with the cluster.
"""

import errno
import socket
import struct
from typing import NamedTuple

from ...host_kernel import netlink_messages as netlink
from ...stack.interface import TrafficCounter

_GET_STATS, _LINK_64 = 94, 1
_REQUEST = struct.Struct("=4xII")
"""A struct if_stats_msg: the interface's index, and a bit for each wanted attribute."""
_ANSWER = struct.Struct("=16x4Q")
"""That struct, the header of the only attribute, and the start of a struct rtnl_link_stats64."""


class InterfaceCounters(NamedTuple):
    """The totals of an interface. The outer end of a veth pair receives what its container sends."""

    received: int
    sent: int
    received_bytes: int
    sent_bytes: int


def open_counter_socket() -> socket.socket:
    """Return a socket with which any process can read the counters of this process's network namespace."""
    return socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_NONBLOCK, socket.NETLINK_ROUTE)


def read_interface_counters(link: socket.socket, index: int) -> InterfaceCounters | None:
    """Return the totals of an interface, or None if it has gone. Raises OSError."""
    try:
        (body,) = netlink.ask(link, netlink.message(_GET_STATS, 0, _REQUEST.pack(index, 1 << _LINK_64 - 1)))
    except OSError as error:
        if error.errno != errno.ENODEV:
            raise
        return None
    return InterfaceCounters(*_ANSWER.unpack_from(body))


def advance_counter(counter: TrafficCounter, packets: int, size: int) -> tuple[int, int]:
    """Bring an interface's traffic counter up to the totals that the kernel reports.

    Returns the number of packets and bytes added, which the caller counts as fast path traffic. The result
    may include a few frames that are still queued for the switchboard; later calls then return
    correspondingly less.
    """
    more, more_bytes = max(0, packets - counter.packets), max(0, size - counter.bytes)
    counter.packets += more
    counter.bytes += more_bytes
    return more, more_bytes
