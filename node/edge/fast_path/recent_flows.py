"""Records in nftables sets which UDP, SCTP and ICMP flows the fast path has recently forwarded.

Faults need this to tell existing flows from new ones (node/chaos/connections.py). TCP is not recorded,
because a SYN shows that a connection is new. If a set is full, or a protocol has no set, the frame goes to
the switchboard, which tracks the flow itself.
"""

import re
import socket
from collections.abc import Iterator
from contextlib import suppress

from ...chaos.connections import IDLE_S
from ...keeper.nftables import NftCommandRunner

FLOWS_MAX = 8192
"""The size of each set. A fault waits until all are listed."""
REMEMBER = "jump remember"
"""The nft statement that records the flow of a non-TCP frame before the frame is forwarded."""

RecentFlow = tuple[int, str, str, int, int, float]
"""Protocol, source and destination address, source and destination port, and the idle time in seconds."""

_FAMILIES = (("ip", "ipv4_addr", "icmp"), ("ip6", "ipv6_addr", "icmpv6"))
_ELEMENT = re.compile(
    r"([\w:.]+) \. ([\w:.]+) \. (\w+)(?: \. (\d+))?(?: timeout \w+)? expires (?:(\d+)m(?!s))?(?:(\d+)s)?"
)


class RecentFlowTracker:
    """Records the non-TCP flows that the kernel forwards, in nftables sets.

    Creating it adds the sets to ``table``, along with a chain named `remember` that fills them. Raises
    OSError.
    """

    def __init__(self, packet_filter: NftCommandRunner, table: str) -> None:
        self._filter, self._table = packet_filter, table
        self._protocols: dict[str, int] = {}
        """Maps the name of each set to its IP protocol number."""
        packet_filter.run_commands(f"add chain {table} remember")
        for family, address, icmp in _FAMILIES:
            ends = f"{family} saddr . {family} daddr"
            udp_type = f"type {address} . {address} . inet_service . inet_service"
            self._add_flow_set(socket.IPPROTO_UDP, family, udp_type, "", f"{ends} . udp sport . udp dport")
            sctp_type = f"type {address} . {address} . inet_proto"
            self._add_flow_set(
                socket.IPPROTO_SCTP, family, sctp_type, "meta l4proto 132", f"{ends} . meta l4proto"
            )
            ping, is_echo = f"{ends} . {icmp} id", f"{icmp} type {{ echo-request, echo-reply }}"
            with suppress(OSError):  # an older nft has no type for the id, and pings take the switchboard
                self._add_flow_set(socket.IPPROTO_ICMP, family, f"typeof {ping}", is_echo, ping)
        for later_fragment in ("ip frag-off & 0x1fff != 0", "frag frag-off != 0"):
            packet_filter.run_commands(f"insert rule {table} remember {later_fragment} return")
        packet_filter.run_commands(f"add rule {table} remember accept")

    def _add_flow_set(self, protocol: int, family: str, key_type: str, condition: str, key: str) -> None:
        name = f"recent_{family}_{protocol}"
        limits = f"flags dynamic, timeout; size {FLOWS_MAX}; timeout {IDLE_S}s"
        self._filter.run_commands(
            f"add set {self._table} {name} {{ {key_type}; {limits}; }}\n"
            f"add rule {self._table} remember {condition} update @{name} {{ {key} }} return"
        )
        self._protocols[name] = protocol

    def read(self) -> Iterator[RecentFlow]:
        """Yield the non-TCP flows that the kernel has forwarded in the last IDLE_S seconds.

        Raises OSError.
        """
        for name, protocol in self._protocols.items():
            listed = self._filter.run_commands(f"list set {self._table} {name}")
            for source, destination, third, fourth, minutes, seconds in _ELEMENT.findall(listed):
                ports = (0, 0) if protocol == socket.IPPROTO_SCTP else (int(third), int(fourth or third))
                idle_s = IDLE_S - 60 * int(minutes or 0) - int(seconds or 0)
                yield protocol, source, destination, *ports, idle_s
