"""Creates the devices of the detour through the delay line, and the rules that queue its frames."""

import os
import socket
import struct
from contextlib import suppress
from pathlib import Path

from ....host_kernel import netlink_messages as netlink
from ....keeper import interfaces
from ....keeper.networks import WITHOUT_IPV6
from ....keeper.nftables import NftCommandRunner
from .marks import LANE_SHIFT
from .queues import open_netfilter_socket

ENTRANCE, EXIT = "to-delay", "from-delay"
"""The veth pair in the fast path's namespace. Frames leave by the first, and return through the second."""

_PORT, _BRIDGE, _MTU = "port", "line", 65_535
_BRIDGE_CALLS_IP = [Path(f"/proc/sys/net/bridge/bridge-nf-call-{name}") for name in ("iptables", "ip6tables")]
_FAMILIES = {"ip": socket.AF_INET, "ip6": socket.AF_INET6}
_NEW_RULE = 10 << 8 | 6
"""A message type of linux/netfilter/nf_tables.h. Its attributes follow."""
_RULE_TABLE, _RULE_CHAIN, _RULE_EXPRESSIONS, _ELEMENT, _NAME, _DATA = 1, 2, 4, 1, 1, 2
_TARGET_NAME, _TARGET_REVISION, _TARGET_INFO = 1, 2, 3


def create_entrance(namespace: int) -> None:
    """Create the devices in the fast path's namespace, and one in the delay line's. Raises OSError."""
    interfaces.write_sysctls(WITHOUT_IPV6)
    place = f"/proc/{os.getpid()}/fd/{namespace}"
    interfaces.run_ip_batch(
        [
            f"link add {ENTRANCE} mtu {_MTU} type veth peer name {EXIT} mtu {_MTU}",
            f"link set {ENTRANCE} up",
            f"link set {EXIT} up",
            f"link add {_PORT} link {EXIT} netns {place} type macvlan mode passthru",
        ]
    )


class QueueRules:
    """Leads the frames of each lane into the queue of the same number, in the delay line's namespace.

    Creating it raises OSError if the kernel has no way to queue the frames of a bridge.
    """

    def __init__(self) -> None:
        interfaces.write_sysctls(WITHOUT_IPV6)
        interfaces.run_ip_batch(
            [
                f"link add {_BRIDGE} mtu {_MTU} type bridge mcast_snooping 0",
                f"link set {_PORT} master {_BRIDGE} up",
                f"link set {_PORT} type bridge_slave hairpin on learning off",
                f"link set {_BRIDGE} up",
            ]
        )
        self._filter = NftCommandRunner()
        self._lanes: set[int] = set()
        # Distributions have nft's statement `queue`. Kernels for virtual machines often have only the target
        # of iptables, and build in the module that shows a bridge's packets to it.
        try:
            self._families = ["bridge"]
            self._filter.run_commands(_table("bridge") + "add rule bridge delays trial queue num 0")
        except OSError:
            if not _BRIDGE_CALLS_IP[0].exists():
                raise OSError("the kernel has no queue in nftables (nft_queue)") from None
            self._families = list(_FAMILIES)
            self._filter.run_commands("".join(map(_table, _FAMILIES)))
            self._add_target("ip", "trial", 0)
        for setting in _BRIDGE_CALLS_IP:
            with suppress(FileNotFoundError):
                setting.write_text("0" if self._families == ["bridge"] else "1")

    def add(self, lane: int) -> None:
        """Queue the frames of a lane. The rule stays, for the next lane with this number. Raises OSError."""
        if lane in self._lanes:
            return
        for family in self._families:
            table, chain = f"{family} delays", f"lane{lane}"
            self._filter.run_commands(
                f"add chain {table} {chain}\n"
                f"add element {table} lanes {{ {lane << LANE_SHIFT} : goto {chain} }}\n"
                + (f"add rule {table} {chain} queue num {lane}" if family == "bridge" else "")
            )
            if family != "bridge":
                self._add_target(family, chain, lane)
        self._lanes.add(lane)

    def _add_target(self, family: str, chain: str, queue: int) -> None:
        """Add the target NFQUEUE of iptables to a chain. The nft command has no words for it."""
        options = struct.pack("=H6x", queue)
        target: netlink.Attributes = [
            (_TARGET_NAME, "NFQUEUE"),
            (_TARGET_REVISION, 0),
            (_TARGET_INFO, options),
        ]
        rule: netlink.Attributes = [
            (_RULE_TABLE, "delays"),
            (_RULE_CHAIN, chain),
            (_RULE_EXPRESSIONS, [(_ELEMENT, [(_NAME, "target"), (_DATA, target)])]),
        ]
        header = struct.pack("!BBH", _FAMILIES[family], 0, 0)
        added = netlink.message(_NEW_RULE, netlink.CREATE | netlink.APPEND, header, rule)
        with open_netfilter_socket() as link:
            try:
                netlink.ask(link, netlink.transaction(added))
            except FileNotFoundError:
                raise OSError("the kernel has no queue in nftables (nft_queue or xt_NFQUEUE)") from None


def _table(family: str) -> str:
    return f"""
table {family} delays {{
    map lanes {{ type mark : verdict; }}
    chain trial {{ }}
    chain arrive {{
        type filter hook prerouting priority 0;
        meta mark & {0xFFFF << LANE_SHIFT} vmap @lanes
    }}
}}
"""
