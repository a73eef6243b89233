"""Lets the kernel open the real machine's connections to a published port, and carry them to their end.

Offloading an established connection takes milliseconds, which is longer than a short connection lasts. So the
kernel gets whole ports of the real machine. It chooses each connection's server in round-robin order, and
records it in the map `opened`. From there, a node can take the connection over at any time
(node/real_machine/handover.py).

The kernel forwards only connections that it has opened, and only until they pause for RECENT_S. Conntrack
might forget them after that, and would not translate a FIN that is the first packet it sees.
"""

import struct
from collections.abc import Callable, Iterator
from itertools import count, cycle
from socket import inet_aton

from ...host_kernel import netlink_messages as netlink
from ...host_kernel.netlink_messages import NetlinkSocket, parse_attributes
from .commands import nft_map_update_commands
from .nat import PORT_NUMBERS, MarkedRewrite, ServiceNatManager, nat_commands
from .ways import SERVERS_MAX, FastPathEntry, OpenedPort

TABLE = "netdev shoal"
RECENT_S = 5
"""Half of the shortest timeout of conntrack (nat.py)."""
RECORDS_MAX = 1 << 18
"""While `opened` is full, new connections pass the switchboard."""
_DEFAULT_TIMEOUT_S = 1
"""Only the default of the map. Each record brings the timeout of its port."""
SETS = f"""
add map {TABLE} ports {{ type iface_index . ipv4_addr . inet_service : verdict; size {SERVERS_MAX}; }}
add map {TABLE} servers {{ type iface_index . ipv4_addr . inet_service . ipv4_addr : verdict; \
size {SERVERS_MAX}; }}
add map {TABLE} opened {{ type iface_index . inet_service . inet_service : mark; \
flags dynamic, timeout; size {RECORDS_MAX}; timeout {_DEFAULT_TIMEOUT_S}s; }}
"""
"""A value of `opened` is the server's address as a number."""
FIND_PORT = ("iif . ip daddr . tcp dport vmap @ports", "iif . ip saddr . tcp sport . ip daddr vmap @servers")
_RECORD = "iif . tcp sport . tcp dport"
_TO_NAT = "meta pkttype set host accept"

_GET_ELEMENT, _NETDEV = 10 << 8 | 13, 5
"""NFT_MSG_GETSETELEM of NFNL_SUBSYS_NFTABLES, and NFPROTO_NETDEV. The NFTA_* attributes follow."""
_TABLE_NAME, _SET_NAME, _ELEMENTS, _ELEMENT, _VALUE = 1, 2, 3, 1, 1
_KEY, _DATA, _TIMEOUT, _EXPIRATION = 1, 2, 4, 5


class PortRuleManager:
    """Returns the nft commands that give ports to the kernel, and take them back.

    ``choose_lane`` returns the nft statement that gives the frames of an entry their delay, or "".
    """

    def __init__(self, nat: ServiceNatManager, choose_lane: Callable[[FastPathEntry], str]) -> None:
        self._nat, self._choose_lane = nat, choose_lane
        self._installed: dict[OpenedPort, tuple[int, list[MarkedRewrite]]] = {}
        """The number of each port's chains, and the NAT of its servers, there and back."""
        self._next_numbers = count(1)
        self._next_zones = cycle(PORT_NUMBERS)

    def removal_commands(self, wanted: list[OpenedPort]) -> Iterator[str]:
        """Yield the commands that remove all ports but the ``wanted``. They must then be run."""
        for port in self._installed.keys() - set(wanted):
            number, rewrites = self._installed.pop(port)
            yield f"delete element {TABLE} ports {{ {_port_key(port)} }}"
            yield from nft_map_update_commands("delete", f"{TABLE} servers", _server_keys(port))
            yield f"flush chain {TABLE} port{number}"
            yield f"delete chain {TABLE} port{number}"
            for place in range(len(port.servers)):
                yield f"delete chain {TABLE} there{number}_{place}"
                yield f"delete chain {TABLE} back{number}_{place}"
            yield f"delete set {TABLE} recent{number}"
            yield from nat_commands("delete", rewrites)

    def addition_commands(self, wanted: list[OpenedPort]) -> Iterator[str]:
        """Yield the commands that add the ``wanted`` ports which are missing. They must then be run."""
        taken = {rewrite.mark & 0xFFFF for _, rewrites in self._installed.values() for rewrite in rewrites}
        free = (number for number in self._next_zones if number not in taken)
        for port in wanted:
            if port in self._installed:
                continue
            number, rewrites = next(self._next_numbers), []
            for server in port.servers:
                zone = next(free)  # conntrack must see both directions, or a SYN-ACK would be invalid
                rewrites.append(self._nat.mark(server.there, zone, zone))
                rewrites.append(self._nat.mark(server.back, next(free), zone))
            self._installed[port] = number, rewrites
            yield from nat_commands("add", rewrites)
            choices = [
                f"meta mark set {rewrite.mark} {self._choose_lane(way)}"
                for rewrite, way in zip(rewrites, port.ways, strict=True)
            ]
            yield from _chain_commands(port, number, choices)


def _port_key(port: OpenedPort) -> str:
    return f"{port.interface} . {port.address} . {port.number}"


def _server_keys(port: OpenedPort) -> list[str]:
    return [" . ".join(map(str, server.reply)) for server in port.servers]


def _chain_commands(port: OpenedPort, number: int, choices: list[str]) -> Iterator[str]:
    """Yield the chains of a port. ``choices`` has the statements that choose the NAT and lane of each way."""
    recent, by_turn, by_address = f"@recent{number}", [], []
    yield (
        f"add set {TABLE} recent{number} "
        f"{{ type inet_service; flags dynamic, timeout; size 65536; timeout {RECENT_S}s; }}"
    )
    for place, server in enumerate(port.servers):
        there, back = f"there{number}_{place}", f"back{number}_{place}"
        address = int.from_bytes(inet_aton(server.reply[1]), "big")
        by_turn.append(f"{place} : goto {there}")
        by_address.append(f"{address} : goto {there}")
        yield f"add chain {TABLE} {there}"
        record = f"update @opened {{ {_RECORD} timeout {port.timeout_s}s : {address} }}"
        refresh_there, refresh_back = (f"update {recent} {{ tcp {end} }}" for end in ("sport", "dport"))
        mark_there, mark_back = choices[2 * place : 2 * place + 2]
        yield f"add rule {TABLE} {there} {record} {refresh_there} {mark_there} {_TO_NAT}"
        yield f"add rule {TABLE} {there} meta mark set 0"
        yield f"add chain {TABLE} {back}"
        yield f"add rule {TABLE} {back} tcp dport {recent} {refresh_back} {mark_back} {_TO_NAT}"
    choose_recorded = f"meta mark set {_RECORD} map @opened meta mark vmap {{ {', '.join(by_address)} }}"
    is_syn, chain = "tcp flags & (syn | ack) == syn", f"{TABLE} port{number}"
    yield f"add chain {chain}"
    for rule in (
        f"{is_syn} delete @opened {{ {_RECORD} : 0 }}",  # an update would keep the earlier server
        f"{is_syn} numgen inc mod {len(by_turn)} vmap {{ {', '.join(by_turn)} }}",
        f"tcp sport {recent} {choose_recorded}",
        "meta mark set 0",
    ):
        yield f"add rule {chain} {rule}"
    replies = (f"{key} : goto back{number}_{place}" for place, key in enumerate(_server_keys(port)))
    yield from nft_map_update_commands("add", f"{TABLE} servers", replies)
    yield f"add element {TABLE} ports {{ {_port_key(port)} : goto port{number} }}"


def read_opened_connection(
    netfilter: NetlinkSocket, interface: int, source_port: int, port: int
) -> tuple[bytes, float] | None:
    """Return the server of a connection that the kernel has opened, and its idle time in seconds; or None.

    The nft command would fetch the whole map first. Source: linux/netfilter/nf_tables.h.
    """
    key = struct.pack("=I", interface) + struct.pack("!HxxHxx", source_port, port)
    attributes: netlink.Attributes = [
        (_TABLE_NAME, TABLE.split()[1]),
        (_SET_NAME, "opened"),
        (_ELEMENTS, [(_ELEMENT, [(_KEY, [(_VALUE, key)])])]),
    ]
    header = struct.pack("!BBH", _NETDEV, 0, 0)
    try:
        (answer,) = netlink.ask(netfilter, netlink.message(_GET_ELEMENT, 0, header, attributes))
    except FileNotFoundError:
        return None
    elements = parse_attributes(parse_attributes(answer[len(header) :])[_ELEMENTS])
    element = parse_attributes(elements[_ELEMENT])
    (server,) = struct.unpack("=I", parse_attributes(element[_DATA])[_VALUE])
    timeout_ms, left_ms = (int.from_bytes(element[kind], "big") for kind in (_TIMEOUT, _EXPIRATION))
    return server.to_bytes(4, "big"), (timeout_ms - left_ms) / 1000
