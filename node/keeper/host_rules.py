"""Prepares the namespace of `--network host` to route for its host (node/host_kernel), and reads its rules.

Everything here acts on the current network namespace.
"""

import contextlib
import json
import socket
from pathlib import Path
from typing import Any

from ..model.host_marks import DNS_TABLE, MACHINE_TABLE, OWN_TABLE, RETURN_MAC, RETURN_MARK, HostRules
from . import interfaces as devices
from .nftables import NftCommandRunner

_BRIDGE_FILTER = "bridge/bridge-nf-call-iptables"
NEEDED_SETTINGS = {
    "ipv4/fwmark_reflect": "1",  # the reset for a packet that returns to the node gets its mark
}
SETTINGS = {
    **NEEDED_SETTINGS,
    _BRIDGE_FILTER: "1",  # as in a swarm
    "netfilter/nf_conntrack_tcp_be_liberal": "1",  # it takes over connections whose windows it has not seen
    "ipv4/icmp_ratemask": "0",  # the errors that are dropped by their mark must not use up the limit
    "ipv4/conf/all/send_redirects": "0",
    "ipv4/conf/default/send_redirects": "0",
}
_RETURNED = socket.IPPROTO_TCP, socket.IPPROTO_UDP, socket.IPPROTO_ICMP, socket.IPPROTO_ESP
_BUFFER_BYTES = 4 << 20
_NETLINK_NETFILTER, _NFTABLES_GROUP = 12, 0x40
_NEW_AND_ENDED_CONNECTIONS = 0x1 | 0x4
_ROUTE_GROUPS = 0x1 | 0x8 | 0x10 | 0x40 | 0x100
"""Devices, queueing disciplines, IPv4 addresses, IPv4 routes and IPv6 addresses."""

# An owned table survives `nft flush ruleset`.
_RULES = f"""
table ip {OWN_TABLE} {{
  flags owner;
  chain returning {{
    type filter hook input priority 2000000000;
    ether saddr {RETURN_MAC.hex(":")} meta mark set {RETURN_MARK};
  }}
  chain silent {{
    type filter hook output priority -2000000000;
    meta mark {RETURN_MARK} drop;
  }}
}}
"""


def install(nft: NftCommandRunner) -> list[int]:
    """Install Shoal's rules, and return sockets. Raises OSError.

    They are: two that ask rtnetlink and netfilter, three for the events of rtnetlink, nftables and conntrack,
    a socket that sends packets, and those that receive the packets which return to the node.
    """
    with contextlib.ExitStack() as stack:

        def open_raw(family: int, protocol: int) -> socket.socket:
            opened = stack.enter_context(socket.socket(family, socket.SOCK_RAW, protocol))
            for option in (socket.SO_RCVBUF, socket.SO_SNDBUF):
                opened.setsockopt(socket.SOL_SOCKET, option, _BUFFER_BYTES)
            return opened

        asking, routes = (open_raw(socket.AF_NETLINK, socket.NETLINK_ROUTE) for _ in range(2))
        netfilter, rules, connections = (open_raw(socket.AF_NETLINK, _NETLINK_NETFILTER) for _ in range(3))
        connections.bind((0, _NEW_AND_ENDED_CONNECTIONS))
        routes.bind((0, _ROUTE_GROUPS))
        rules.bind((0, _NFTABLES_GROUP))
        sending = open_raw(socket.AF_INET, socket.IPPROTO_RAW)
        sending.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        returning = [open_raw(socket.AF_INET, protocol) for protocol in _RETURNED]
        for opened in returning:
            devices.filter_by_mark(opened, RETURN_MARK, is_wanted=True)
        devices.write_sysctls(SETTINGS)
        nft.run_commands(_RULES, keeps_socket=True)
        return [
            opened.detach() for opened in (asking, netfilter, routes, rules, connections, sending, *returning)
        ]


def read(nft: NftCommandRunner) -> HostRules:
    """Return the rules in force. Raises OSError."""
    settings = {name: Path("/proc/sys/net", name) for name in NEEDED_SETTINGS}
    forwarding = Path("/proc/sys/net/ipv4/conf").glob("*/forwarding")
    return HostRules(
        ruleset=_read_tables(nft),
        changed_settings=[
            f"net.{name.replace('/', '.')}"
            for name, path in settings.items()
            if path.exists() and path.read_text().strip() != NEEDED_SETTINGS[name]
        ],
        has_legacy_ipv6=bool(_read_if_present(Path("/proc/thread-self/net/ip6_tables_names"))),
        has_bridge_filter=Path("/proc/sys/net", _BRIDGE_FILTER).exists(),
        has_legacy_ipv4=bool(_read_if_present(Path("/proc/thread-self/net/ip_tables_names"))),
        is_forwarding_off="0" in map(_read_if_present, forwarding),
    )


def _read_if_present(path: Path) -> str:
    try:
        return path.read_text().strip()
    except FileNotFoundError:
        return ""


def _read_tables(nft: NftCommandRunner) -> list[dict[str, Any]]:
    """Return the contents of all tables but Shoal's, for whose flag libnftables 1.0.6 writes broken JSON."""
    items = []
    for table in nft.run_commands("list tables").splitlines():
        if table.split()[1:3] in (["ip", OWN_TABLE], ["ip", DNS_TABLE], ["netdev", MACHINE_TABLE]):
            continue
        try:
            items += json.loads(nft.run_commands(f"list {table}", as_json=True))["nftables"]
        except OSError:
            if table in nft.run_commands("list tables").splitlines():  # or else it has just been deleted
                raise
    return items
