"""Diverts containers' frames that are tagged, or are neither IP nor ARP, to a socket that can read them.

    outer veth end --> the fast path's rules --+-- forwarded by the kernel
                                               +-- untagged IPv4, IPv6, ARP --> a socket for each EtherType
                                               '-- all else --> lo --> a socket for all EtherTypes

A socket for one EtherType is served after the fast path's rules, but Linux has removed the VLAN tag by then.
A socket for all EtherTypes is served before them, and would slow down every forwarded frame. So it listens on
lo, which carries nothing else, and each frame's mark says from which interface it has come. On the way out of
lo, the kernel puts the tags back into the frame, and finishes its offloads.

The same way leads back, for tagged frames of full size. A packet socket may exceed the MTU only by one 802.1Q
tag, whereas Linux does not count the outer tag of a frame that it has received.
"""

import re
import socket
import struct
from contextlib import suppress

from ..host_kernel import netlink_messages as netlink
from .nftables import NftCommandRunner

DEVICE = "lo"
RETURNING = 1 << 31
"""A frame with this bit in its mark leaves through the interface whose index is in the other bits."""
SWEEP_EVERY = 32
"""Since Linux 6.14, a chain outlives its interface. Deleting is slow, so it is done for many at a time."""

_TABLE = "netdev shoal_frames"
_RULES = f"""
add table {_TABLE}
add map {_TABLE} ends {{ type mark : iface_index; }}
add chain {_TABLE} back {{ type filter hook ingress device "{DEVICE}" priority -10; }}
flush chain {_TABLE} back
add rule {_TABLE} back meta mark 0 accept
add rule {_TABLE} back fwd to meta mark map @ends
add rule {_TABLE} back drop
add chain {_TABLE} divert
flush chain {_TABLE} divert
add rule {_TABLE} divert fwd to "{DEVICE}"
"""
"""All keepers in the fast path's namespace share the table. Frames without a mark feed its watchdog."""
_READ_BY_OWN_SOCKETS = tuple(f"@ll,96,16 {ether_type} accept" for ether_type in (0x0800, 0x0806, 0x86DD))
"""At this offset, nftables shows a tagged frame's tag, whereas `meta protocol` is the type behind it."""
_NETFILTER, _BEGIN, _END, _NEW_ELEMENT, _NFTABLES, _NETDEV = 12, 0x10, 0x11, 10 << 8 | 12, 10, 5
"""Of linux/netfilter/nfnetlink.h and nf_tables.h. The NFTA_* attributes follow."""
_TABLE_NAME, _SET_NAME, _ELEMENTS, _ELEMENT, _KEY, _DATA, _VALUE = 1, 2, 3, 1, 1, 2, 1


class FrameDiversion:
    """Maintains the rules in the current network namespace. Creating it raises OSError."""

    def __init__(self, packet_filter: NftCommandRunner) -> None:
        self._filter = packet_filter
        packet_filter.run_commands(_RULES)

    def add(self, name: str, index: int) -> None:
        """Divert the frames of an outer veth end. Raises OSError."""
        chain = f"{_TABLE} p{index}"  # a device that is made anew may still have it, with the same rules
        rules = *_READ_BY_OWN_SOCKETS, f"meta mark set {index} goto divert"
        self._filter.run_commands(
            f'add chain {chain} {{ type filter hook ingress device "{name}" priority 10; }}\n'
            + "".join(f"add rule {chain} {rule}\n" for rule in rules)
        )
        _add_way_back(index)
        # The node's number counts too, so that keepers which end early do not pile up their chains.
        if sum(divmod(index, 1 << 16)) % SWEEP_EVERY == 0:
            with suppress(OSError):  # another keeper has just done it
                self._remove_gone_interfaces()

    def _remove_gone_interfaces(self) -> None:
        marks = re.findall(r"(0x\w+) :", self._filter.run_commands(f"list map {_TABLE} ends"))
        present = {index for index, _ in socket.if_nameindex()}
        gone = [index for mark in marks if (index := int(mark, 16) - RETURNING) not in present]
        # Older kernels remove a chain with its interface. Adding it first makes that no error.
        commands = [
            f"add chain {_TABLE} p{index}\ndelete chain {_TABLE} p{index}\n"
            f"delete element {_TABLE} ends {{ {RETURNING | index} }}\n"
            for index in gone[: 4 * SWEEP_EVERY]  # a transaction must fit a netlink buffer
        ]
        if commands:
            self._filter.run_commands("".join(commands))


def _add_way_back(index: int) -> None:
    """Add an interface to the map `ends`. The nft command would first list all interfaces of the cluster."""
    mark, interface = struct.pack("=I", RETURNING | index), struct.pack("=I", index)
    attributes: netlink.Attributes = [
        (_TABLE_NAME, _TABLE.split()[1]),
        (_SET_NAME, "ends"),
        (_ELEMENTS, [(_ELEMENT, [(_KEY, [(_VALUE, mark)]), (_DATA, [(_VALUE, interface)])])]),
    ]
    header, batch = struct.pack("!BBH", _NETDEV, 0, 0), struct.pack("!BBH", 0, 0, _NFTABLES)
    added = netlink.message(_NEW_ELEMENT, netlink.CREATE, header, attributes)
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_NONBLOCK, _NETFILTER) as link:
        netlink.ask(link, netlink.message(_BEGIN, 0, batch) + added + netlink.message(_END, 0, batch))
