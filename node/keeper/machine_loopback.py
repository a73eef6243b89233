"""Leads the relay's connections on the loopback of `--network host` to the node, unless their port is open.

    sender --> lo --+-- the port is in the set `open` ----------------------------> receiver
                    '-- else --> eth0 --> the node, and its LAN --> eth0 --> lo --> receiver

The relay marks its sockets, and a server's socket inherits the mark of its SYN. So the rules keep no state,
and each packet can take either way. node/real_machine/loopback.py has the node's part.
"""

from ..model.host_marks import MACHINE_TABLE
from . import interfaces
from .nftables import NftCommandRunner

RELAY_MARK, _RETURNED_MARK = 0x53480003, 0x53480004
OPEN_PORTS, COUNTER = "open", "passed"
"""The set that the node fills, and the counter of the packets that it lets pass."""

_SETTINGS = {
    "ipv4/fwmark_reflect": "1",  # for the resets of closed sockets
    # A packet that returns has lost its route, and must get one like a packet from outside.
    "ipv4/conf/lo/route_localnet": "1",
    "ipv4/conf/lo/accept_local": "1",
}
_UNTRACKED = f"""
table ip {MACHINE_TABLE} {{
  chain untracked {{
    type filter hook output priority -450;
    meta mark {RELAY_MARK} notrack
  }}
}}
"""
"""Spares each packet the conntrack that the name server's rules turn on. A user's firewall may need it."""


def install(secret_mac: str, *, is_final: bool) -> None:
    """Replace the rules in the current network namespace, with no port open. Raises OSError.

    The node returns frames from ``secret_mac``, which no sender on the LAN knows. Final rules survive
    `nft flush ruleset`, keep the namespace alive, and serve only the connections that exist.
    """
    table = f"netdev {MACHINE_TABLE}"
    rules = f"""
add table {table}
delete table {table}
add table ip {MACHINE_TABLE}
delete table ip {MACHINE_TABLE}
{"" if is_final else _UNTRACKED}
table {table} {{
  {"flags owner;" if is_final else ""}
  set {OPEN_PORTS} {{ type inet_service; }}
  counter {COUNTER} {{ }}
  chain loopback {{
    type filter hook ingress device "lo" priority -500;
    meta mark {RELAY_MARK} tcp dport @{OPEN_PORTS} counter name {COUNTER} accept
    meta mark {RELAY_MARK} tcp sport @{OPEN_PORTS} counter name {COUNTER} accept
    meta mark {RELAY_MARK} fwd to "eth0"
    meta mark {_RETURNED_MARK} meta mark set {RELAY_MARK} meta pkttype set host
  }}
  chain returning {{
    type filter hook ingress device "eth0" priority -500;
    ether saddr {secret_mac} meta mark set {_RETURNED_MARK} fwd to "lo"
  }}
}}
"""
    NftCommandRunner().run_commands(rules, keeps_socket=is_final)
    interfaces.write_sysctls({**_SETTINGS, "ipv4/tcp_fwmark_accept": "0" if is_final else "1"})
