"""Routes the packets that the fast path has translated (nat.py) to the interfaces of their receivers.

Containers on different hosts often have the same address. So each route goes into the first routing table
that lacks its address, and the upper half of a packet's mark selects the table. The kernel tries its rules
for that one by one, which is why the tables are as few as possible. The first table needs no rule.
"""

import socket
from contextlib import suppress
from itertools import count

from ...keeper import interfaces
from .commands import interface_exists
from .ways import FastPathEntry

ADDRESSES_MAX = 16
"""For each interface. The connections of its further addresses pass the switchboard."""

_OWN_TABLES = 256
"""The kernel's own routing tables have lower numbers."""
_NEXT_HOP = "169.254.0.1"
"""Stands for the receiver in each route. No packet has this address."""


class ReceiverRoutes:
    """Maintains the routes in the fast path's network namespace. Creating it raises OSError."""

    def __init__(self) -> None:
        # Without the routes of lo, the kernel refuses a next hop that is "onlink".
        interfaces.run_ip_batch(["link set lo up", "route replace blackhole default"])
        self._macs: dict[int, str] = {}
        self._tables: dict[int, dict[str, int]] = {}
        """By interface and address: the number of the table that has the route."""
        self._taken: set[tuple[str, int]] = set()
        """The address and the table of each route."""
        self._table_count = 1

    def remove_stale(self) -> None:
        """Forget the routes that the kernel has removed with their interfaces."""
        for interface in [index for index in self._tables if not interface_exists(index)]:
            self._taken.difference_update(self._tables.pop(interface).items())
            del self._macs[interface]

    def add(self, way: FastPathEntry) -> bool:
        """Add the route that an entry with NAT needs, unless it exists. Return whether it exists now."""
        assert way.rewrite is not None, "only ways with NAT are routed"
        address, mac, tables = way.rewrite.destination, way.rewrite.mac, self._tables.get(way.to, {})
        if address in tables and self._macs[way.to] == mac:
            return True
        if address in tables:
            table = tables[address]
        elif len(tables) < ADDRESSES_MAX:
            table = next(number for number in count() if (address, number) not in self._taken)
        else:
            return False
        with suppress(OSError):  # its interface has just gone, or the kernel has no policy routing
            if table == self._table_count:
                self._add_table(table)
            place = f"{_NEXT_HOP} dev {socket.if_indextoname(way.to)}"
            interfaces.run_ip_batch(
                [
                    f"neigh replace {place} lladdr {mac} nud permanent",
                    f"route replace {address} via {place} onlink table {_name_of(table)}",
                ]
            )
            self._macs[way.to], self._tables[way.to] = mac, tables | {address: table}
            self._taken.add((address, table))
            return True
        return False

    def _add_table(self, table: int) -> None:
        name = _name_of(table)
        commands = [
            f"route replace blackhole default table {name}",
            f"rule add fwmark {table << 16:#x}/0xffff0000 table {name} priority {table}",
        ]
        if table == 1:  # no packet is for this namespace, and the rule would cost each a lookup
            commands.append("rule delete priority 0 table local")
        interfaces.run_ip_batch(commands)
        self._table_count += 1

    def mark_of(self, way: FastPathEntry) -> int:
        """Return the upper half of the mark of an entry whose route has been added."""
        assert way.rewrite is not None, "only ways with NAT are routed"
        return self._tables[way.to][way.rewrite.destination] << 16


def _name_of(table: int) -> str:
    return str(_OWN_TABLES + table) if table else "main"
