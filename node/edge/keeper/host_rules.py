"""Prepares the namespace of `--network host` to route for its host (node/host_kernel), and reads its rules.

Everything here acts on the current network namespace.
"""

from __future__ import annotations

import contextlib
import json
import socket
from pathlib import Path
from typing import Any, TypedDict

from ...model.host_marks import DNAT_MAC_PREFIX, DNAT_TABLE, OWN_TABLE, RETURN_MAC, RETURN_MARK
from . import interfaces as devices
from .host_dnat import install_dnat
from .nftables import NftCommandRunner

NEEDED_SETTINGS = {
    "ipv4/fwmark_reflect": "1",  # the reset for a packet that returns to the node gets its mark
    "bridge/bridge-nf-call-iptables": "0",  # a bridge has all containers at one port
}
SETTINGS = {
    **NEEDED_SETTINGS,
    "ipv4/icmp_ratemask": "0",  # the errors that are dropped by their mark must not use up the limit
    "ipv4/conf/all/send_redirects": "0",
    "ipv4/conf/default/send_redirects": "0",
}
_RETURNED = socket.IPPROTO_TCP, socket.IPPROTO_UDP, socket.IPPROTO_ICMP, socket.IPPROTO_ESP
_BUFFER_BYTES = 4 << 20
_NETLINK_NETFILTER, _NFTABLES_GROUP = 12, 0x40
_ROUTE_GROUPS = 0x1 | 0x8 | 0x10 | 0x40 | 0x100
"""Devices, queueing disciplines, IPv4 addresses, IPv4 routes and IPv6 addresses."""

# An owned table survives `nft flush ruleset`. A zone for each container makes a flow new if its container is.
# The other tables have the chains of Docker, so that users can add rules, and so that a flush shows.
_RULES = f"""
table ip {OWN_TABLE} {{
  flags owner;
  chain zones {{
    type filter hook prerouting priority -250;
    @ll,48,16 0x{DNAT_MAC_PREFIX.hex()} ct original zone set @ll,80,16;
  }}
  chain returning {{
    type filter hook input priority 2000000000;
    ether saddr {RETURN_MAC.hex(":")} meta mark set {RETURN_MARK};
  }}
  chain silent {{
    type filter hook output priority -2000000000;
    meta mark {RETURN_MARK} drop;
  }}
}}
table ip nat {{
  chain DOCKER {{ }}
  chain PREROUTING {{
    type nat hook prerouting priority -100;
    counter jump DOCKER;
  }}
}}
table ip filter {{
  chain DOCKER-USER {{ }}
  chain DOCKER-FORWARD {{ }}
  chain FORWARD {{
    type filter hook forward priority 0;
    counter jump DOCKER-USER;
    counter jump DOCKER-FORWARD;
  }}
}}
"""


class HostRules(TypedDict):
    """What containers have set up in a host's packet filter."""

    ruleset: list[dict[str, Any]]
    """In the format of libnftables-json(5)."""
    changed_settings: list[str]
    has_legacy_ipv6: bool


def install(nft: NftCommandRunner) -> list[int]:
    """Install Shoal's rules, and return sockets. Raises OSError.

    They are: one that asks rtnetlink, one each for the events of rtnetlink and nftables, one that sends
    packets, and those that receive the packets which return to the node.
    """
    with contextlib.ExitStack() as stack:

        def open_raw(family: int, protocol: int) -> socket.socket:
            opened = stack.enter_context(socket.socket(family, socket.SOCK_RAW, protocol))
            for option in (socket.SO_RCVBUF, socket.SO_SNDBUF):
                opened.setsockopt(socket.SOL_SOCKET, option, _BUFFER_BYTES)
            return opened

        asking, routes = (open_raw(socket.AF_NETLINK, socket.NETLINK_ROUTE) for _ in range(2))
        rules = open_raw(socket.AF_NETLINK, _NETLINK_NETFILTER)
        routes.bind((0, _ROUTE_GROUPS))
        rules.bind((0, _NFTABLES_GROUP))
        sending = open_raw(socket.AF_INET, socket.IPPROTO_RAW)
        sending.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        returning = [open_raw(socket.AF_INET, protocol) for protocol in _RETURNED]
        for opened in returning:
            devices.filter_by_mark(opened, RETURN_MARK, is_wanted=True)
        devices.write_sysctls(SETTINGS)
        owner = open_raw(socket.AF_NETLINK, _NETLINK_NETFILTER)
        install_dnat(owner)
        nft.run_commands(_RULES, keeps_socket=True)
        owner.detach()  # the table lasts as long as this process
        return [opened.detach() for opened in (asking, routes, rules, sending, *returning)]


def accept_bridges(nft: NftCommandRunner, bridges: list[str]) -> None:
    """End the chain FORWARD for the packets of Docker's bridges, as Docker does. The node judges them."""
    chain = "ip filter DOCKER-FORWARD"
    names = [name for name in bridges if '"' not in name]
    rules = [
        f'add rule {chain} {way} "{name}" counter accept' for name in names for way in ("iifname", "oifname")
    ]
    with contextlib.suppress(OSError):  # a container has removed the chain, which the node reports
        nft.run_commands("\n".join([f"flush chain {chain}", *rules]))


def read(nft: NftCommandRunner) -> HostRules:
    """Return the rules in force. Raises OSError."""
    settings = {name: Path("/proc/sys/net", name) for name in NEEDED_SETTINGS}
    legacy = Path("/proc/thread-self/net/ip6_tables_names")
    return HostRules(
        ruleset=_read_tables(nft),
        changed_settings=[
            f"net.{name.replace('/', '.')}"
            for name, path in settings.items()
            if path.exists() and path.read_text().strip() != NEEDED_SETTINGS[name]
        ],
        has_legacy_ipv6=legacy.exists() and bool(legacy.read_text()),
    )


def _read_tables(nft: NftCommandRunner) -> list[dict[str, Any]]:
    """Return the contents of all tables but Shoal's, for whose flag libnftables 1.0.6 writes broken JSON."""
    items = []
    for table in nft.run_commands("list tables").splitlines():
        if table.split()[1:3] in (["ip", OWN_TABLE], ["ip", DNAT_TABLE]):
            continue
        try:
            items += json.loads(nft.run_commands(f"list {table}", as_json=True))["nftables"]
        except OSError:
            if table in nft.run_commands("list tables").splitlines():  # or else it has just been deleted
                raise
    return items
