"""Counts the frames of the fast path by their addresses, while a node asks for it (node/metering).

The rules exist only during that time, and change no frame's way. Frames without NAT are counted where they
are forwarded. Frames with NAT are counted before and after it, so that one of the two has the client's view.
Frames with a delay count as arrived when they return from the delay line.
"""

import re
import socket
import time
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from ...keeper.nftables import NftCommandRunner
from ...model.flows import Sighting
from ...wire import ethernet
from .ports import TABLE

FLOWS_MAX = 8192
"""The size of each set. A full set has missed frames, so its totals are withheld."""
FRESH_S = 0.3
"""One reading of the sets serves all nodes for this long."""
CHAINS = f"""
add chain {TABLE} forwarded
add chain {TABLE} delayed
add chain {TABLE} lost
add chain {TABLE} lost_delayed
add rule {TABLE} lost drop
add rule {TABLE} lost_delayed drop
"""
"""These always exist. They are empty, or only drop, unless frames are counted."""
COUNT_FORWARDED, COUNT_AND_DROP = "jump forwarded", "goto lost"
COUNT_DELAYED, COUNT_AND_DROP_DELAYED = "jump delayed", "goto lost_delayed"
"""For frames that return from the delay line. Their mark must be the number of their receiver."""

_NAT_TABLE = "ip shoal_counts"
_RECEIVER = "meta mark"
_ELEMENT = re.compile(
    r'("[^"]+"|0x\w+|\d+) \. ([\w:.]+) \. ([\w:.]+)(?: \. (\d+))?[^,}]*? counter packets (\d+) bytes (\d+)'
)


class _CountingSet(NamedTuple):
    table: str
    chain: str
    sighting: Sighting
    interface: str = "iif"
    family: str = "ip"
    port: str = ""
    """The field of the published port, if the set is for the packets of such ports."""

    @property
    def name(self) -> str:
        return f"{self.chain}_{self.family}_{self.port or 'any'}"

    @property
    def header_bytes(self) -> int:
        """What the kernel counts beside each IP packet: at the delay line's exit, the Ethernet header."""
        return ethernet.HEADER_BYTES if self.interface == _RECEIVER else 0

    def set_command(self) -> str:
        address = "ipv4_addr" if self.family == "ip" else "ipv6_addr"
        place = "mark" if self.interface == _RECEIVER else "iface_index"
        key = f"{place} . {address} . {address}" + (" . inet_service" if self.port else "")
        limits = f"flags dynamic, timeout; size {FLOWS_MAX}; timeout 2m"
        return f"add set {self.table} {self.name} {{ type {key}; {limits}; }}"

    def rule_commands(self, ports: Collection[int]) -> Iterator[str]:
        start, key = f"add rule {self.table} {self.chain}", f"{self.family} saddr . {self.family} daddr"
        if not self.port:
            yield f"{start} update @{self.name} {{ {self.interface} . {key} counter }}"
        elif ports:
            is_published = f"meta l4proto {{ tcp, udp }} th {self.port} {{ {', '.join(map(str, ports))} }}"
            update = f"update @{self.name} {{ {self.interface} . {key} . th {self.port} counter }}"
            yield f"{start} {is_published} {update} {'drop' if self.sighting == 'lost' else 'return'}"


_SETS = (
    _CountingSet(TABLE, "forwarded", "arrived"),
    _CountingSet(TABLE, "forwarded", "arrived", family="ip6"),
    _CountingSet(TABLE, "lost", "lost", port="dport"),
    _CountingSet(TABLE, "lost", "lost"),
    _CountingSet(TABLE, "lost", "lost", family="ip6"),
    _CountingSet(TABLE, "delayed", "arrived", _RECEIVER, port="sport"),
    _CountingSet(TABLE, "delayed", "arrived", _RECEIVER),
    _CountingSet(TABLE, "delayed", "arrived", _RECEIVER, "ip6"),
    _CountingSet(TABLE, "lost_delayed", "lost", _RECEIVER, port="sport"),
    _CountingSet(TABLE, "lost_delayed", "lost", _RECEIVER),
    _CountingSet(TABLE, "lost_delayed", "lost", _RECEIVER, "ip6"),
    _CountingSet(_NAT_TABLE, "before", "sent", port="dport"),
    _CountingSet(_NAT_TABLE, "before", "sent"),
    _CountingSet(_NAT_TABLE, "after", "arrived", "oif", port="sport"),
    _CountingSet(_NAT_TABLE, "after", "arrived", "oif"),
)
_FLUSH = tuple(f"flush chain {TABLE} {chain}" for chain in ("forwarded", "delayed", "lost", "lost_delayed"))
_DROP = f"add rule {TABLE} lost drop\nadd rule {TABLE} lost_delayed drop"


class KernelFlowCounter:
    """Maintains the rules that count, and reads their sets."""

    def __init__(self, packet_filter: NftCommandRunner) -> None:
        self._filter = packet_filter
        self._ports: frozenset[int] | None = None
        self._is_refused = False
        self.receivers: Mapping[int, int] = {}
        """The number by which the delay line knows each interface."""
        self._reading: tuple[float, list[tuple[Any, ...]] | None] = 0.0, None

    @property
    def is_on(self) -> bool:
        """Whether the rules exist."""
        return self._ports is not None

    def count(self, ports: frozenset[int] | None) -> None:
        """Count with these published ports, or stop with None. A kernel that cannot count is left alone."""
        if ports == self._ports or self._is_refused:
            return
        try:
            self._filter.run_commands(
                "\n".join(_stop_commands() if ports is None else _start_commands(ports))
            )
        except OSError:
            self._is_refused = True
        else:
            self._ports, self._reading = ports, (0.0, None)

    def read(self) -> tuple[float, list[tuple[Any, ...]] | None]:
        """Return a time.monotonic(), and the totals at that time; None for them if they are incomplete.

        A row has the fields of AddressedFlow, with an interface's name and with addresses as text. Then come
        the name of the set, and the number of bytes, or of lost packets. Raises OSError.
        """
        if self.is_on and time.monotonic() > self._reading[0] + FRESH_S:
            at, sets = time.monotonic(), [list(self._read_set(counting)) for counting in _SETS]
            is_full = self._is_refused or any(len(rows) >= FLOWS_MAX for rows in sets)
            self._reading = at, None if is_full else [row for rows in sets for row in rows]
        return self._reading

    def _read_set(self, counting: _CountingSet) -> Iterator[tuple[Any, ...]]:
        listed = self._filter.run_commands(f"list set {counting.table} {counting.name}")
        for place, source, destination, port, packets, size in _ELEMENT.findall(listed):
            interface = self._receiver_name(int(place, 16)) if place.startswith("0x") else place.strip('"')
            ports = (int(port), 0) if counting.port == "sport" else (0, int(port or 0))
            ip_bytes = int(size) - int(packets) * counting.header_bytes
            amount = int(packets) if counting.sighting == "lost" else ip_bytes
            yield counting.sighting, interface, source, destination, *ports, counting.name, amount

    def _receiver_name(self, number: int) -> str:
        with suppress(OSError):  # it has gone
            for interface, known in self.receivers.items():
                if known == number:
                    return socket.if_indextoname(interface)
        return ""


def _start_commands(ports: Collection[int]) -> Iterator[str]:
    yield f"add table {_NAT_TABLE}"
    # Between the chain `admit` of nat.py and DNAT (-100), and after SNAT (100).
    for chain, hook in (("before", "prerouting priority -440"), ("after", "postrouting priority 200")):
        yield f"add chain {_NAT_TABLE} {chain} {{ type filter hook {hook}; }}"
        yield f"flush chain {_NAT_TABLE} {chain}"
    yield f"add rule {_NAT_TABLE} after meta priority != none return"  # it goes to the delay line
    yield from _FLUSH
    for counting in _SETS:
        yield counting.set_command()
        yield from counting.rule_commands(ports)
    yield _DROP


def _stop_commands() -> Iterator[str]:
    yield from (*_FLUSH, _DROP, f"delete table {_NAT_TABLE}")
    yield from (f"delete set {TABLE} {counting.name}" for counting in _SETS if counting.table == TABLE)
