"""The values on which a node and its keeper agree about the kernel of the host network."""

from typing import Any, TypedDict

RETURN_MAC = bytes.fromhex("065300000001")
"""The source of a frame whose packet returns to the node after the INPUT chain."""
RETURN_MARK = 0x53484F41
"""The firewall mark that such a packet gets. The kernel's own replies to it have the mark too."""
OWN_TABLE, DNS_TABLE, MACHINE_TABLE = "shoal_host", "shoal", "shoal_machine"
UPLINK_PREFIX = "shoal"
"""Begins the name of the bridge port that leads to the node's switchboard."""


class HostRules(TypedDict):
    """The state of a host's packet filter."""

    ruleset: list[dict[str, Any]]
    """In the format of libnftables-json(5)."""
    changed_settings: list[str]
    """The sysctls that no longer have the value that Shoal needs."""
    has_legacy_ipv4: bool
    """Whether iptables-legacy has tables, whose rules are not in ``ruleset``."""
    has_legacy_ipv6: bool
    has_bridge_filter: bool
    """Whether the kernel has br_netfilter."""
    is_forwarding_off: bool
    """Whether a sysctl keeps some device from forwarding."""
