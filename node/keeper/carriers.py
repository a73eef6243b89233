"""Gives each stand-in for a host's veth (mirrors.py) the carrier of the container's real veth pair.

    host's namespace           keeper's namespace           container's namespace
      veth1a2b3c4 ===== veth ===== n1p7      n1p2 ===== veth ===== eth0

When eth0 is set down, n1p2 loses its carrier. The keeper then sets n1p7 down, and the host shows NO-CARRIER.
node/edge/netns/host_takeover.py follows the other direction.
"""

import contextlib
import select
import socket
from collections.abc import Iterable

from shoal.system.linux.links import set_link_state

from .offloads import has_link

_LINK_EVENTS = 1
"""RTMGRP_LINK of rtnetlink(7)."""
_EVENTS_MAX = 1024


class CarrierFollower:
    """Watches the links of the keeper's namespace, which must be the current one, while there are stand-ins.

    Its file descriptor is readable when ``follow`` is due.
    """

    def __init__(self) -> None:
        self._poll = select.epoll()
        self._events: socket.socket | None = None
        self._pairs: list[tuple[int, str]] = []

    def fileno(self) -> int:
        """Return the file descriptor to wait for. It stays the same."""
        return self._poll.fileno()

    def set_pairs(self, pairs: Iterable[tuple[int, str]]) -> None:
        """Take the index of each container's outer end, with the name of its stand-in's outer end."""
        self._pairs = list(pairs)
        if self._pairs and self._events is None:
            self._events = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_NONBLOCK)
            self._events.bind((0, _LINK_EVENTS))
            self._poll.register(self._events, select.EPOLLIN)
        elif not self._pairs and self._events is not None:  # all hosts may share the namespace and its events
            self._poll.unregister(self._events)
            self._events.close()
            self._events = None
        self.follow()

    def follow(self) -> None:
        """Copy the present carriers."""
        if self._events is None:
            return
        with contextlib.suppress(OSError):  # also after an overrun: the whole state is read anyway
            for _ in range(_EVENTS_MAX):
                self._events.recv(1)
        for index, stand_in in self._pairs:
            with contextlib.suppress(OSError):  # a container has deleted one of the devices
                has_carrier = has_link(socket.if_indextoname(index))
                set_link_state(self._events, stand_in, is_up=has_carrier)
