"""The values by which a node tells the kernel of its host network what to do with a packet."""

RETURN_MAC = bytes.fromhex("065300000001")
"""The source of a frame whose packet returns to the node after the INPUT chain."""
RETURN_MARK = 0x53484F41
"""The firewall mark that such a packet gets. The kernel's own replies to it have the mark too."""
DNAT_MAC_PREFIX = bytes.fromhex("0654")
"""Begins the source of a frame for a published port. The container's address follows; the IP id is its port.

So the kernel needs no list of published ports, which could be out of date.
"""
OWN_TABLE, DNAT_TABLE = "shoal_host", "shoal_ports"
UPLINK_PREFIX = "shoal"
"""Begins the name of the bridge port that leads to the node's switchboard."""
