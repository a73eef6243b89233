"""Opens and closes ports in the rules of node/keeper/machine_loopback.py, and counts the frames that pass.

The node speaks netlink itself, so that a port is closed before a fault begins. Source:
linux/netfilter/nf_tables.h.
"""

import asyncio
import contextlib
import socket
import struct
from collections.abc import Collection

from ...datapath.counters import Counters
from ...host_kernel import netlink_messages as netlink
from ...keeper.machine_loopback import COUNTER, OPEN_PORTS
from ...model.host_marks import MACHINE_TABLE
from ...wire import ethernet

COUNT_S = 1.0
"""Time between two reads of the counter, while a port is open."""

_NFTABLES, _NETDEV = 10, 5
_DELETE_TABLE, _ADD_ELEMENTS, _DELETE_ELEMENTS, _GET_OBJECT = (
    _NFTABLES << 8 | kind for kind in (2, 12, 14, 19)
)
_TABLE, _NAME, _ELEMENTS, _ELEMENT, _KEY, _VALUE = 1, 2, 3, 1, 1, 1
_OBJECT_TYPE, _OBJECT_DATA, _IS_COUNTER, _BYTES, _PACKETS = 3, 4, 1, 1, 2
_HEADER = struct.pack("!BBH", _NETDEV, 0, 0)


class LoopbackGate:
    """Owns ``netfilter``, a netlink socket in the namespace of the loopback. At first, no port is open."""

    def __init__(self, netfilter: socket.socket, counters: Counters) -> None:
        self._netfilter, self._counters = netfilter, counters
        self._open: set[int] = set()
        self._counted = 0, 0
        self._counting: asyncio.TimerHandle | None = None

    def open_only(self, ports: Collection[int]) -> None:
        """Let the packets of these ports pass, and lead all others to the node. Raises OSError."""
        if self._open == set(ports):
            return
        names: netlink.Attributes = [(_TABLE, MACHINE_TABLE), (_NAME, OPEN_PORTS)]
        changes = netlink.message(_DELETE_ELEMENTS, 0, _HEADER, names)  # without a list, it deletes all
        if ports:
            elements = [(_ELEMENT, [(_KEY, [(_VALUE, port.to_bytes(2, "big"))])]) for port in ports]
            changes += netlink.message(
                _ADD_ELEMENTS, netlink.CREATE, _HEADER, [*names, (_ELEMENTS, elements)]
            )
        self._commit(changes)
        self._open = set(ports)
        self._count()

    def _commit(self, changes: bytes) -> None:
        netlink.ask(self._netfilter, netlink.transaction(changes))

    def _count(self) -> None:
        if self._counting is not None:
            self._counting.cancel()
        self._counting = asyncio.get_running_loop().call_later(COUNT_S, self._count) if self._open else None
        names: netlink.Attributes = [(_TABLE, MACHINE_TABLE), (_NAME, COUNTER), (_OBJECT_TYPE, _IS_COUNTER)]
        (answer,) = netlink.ask(self._netfilter, netlink.message(_GET_OBJECT, 0, _HEADER, names))
        values = netlink.parse_attributes(netlink.parse_attributes(answer[len(_HEADER) :])[_OBJECT_DATA])
        packets, size = (int.from_bytes(values[kind], "big") for kind in (_PACKETS, _BYTES))
        frames, more_bytes = packets - self._counted[0], size - self._counted[1]
        self._counted = packets, size
        self._counters.count_fast_path_frames(frames, more_bytes + frames * ethernet.HEADER_BYTES, frames)

    def remove_rules(self) -> None:
        """Let all packets pass, because nobody would return them."""
        with contextlib.suppress(OSError):  # final rules cannot be removed
            self.open_only(())
            self._commit(netlink.message(_DELETE_TABLE, 0, _HEADER, [(_TABLE, MACHINE_TABLE)]))

    def close(self) -> None:
        """Close the socket, which keeps the namespace alive."""
        if self._counting is not None:
            self._counting.cancel()
        self._netfilter.close()
