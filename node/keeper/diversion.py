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

_NAME = "shoal_frames"
_TABLE = f"netdev {_NAME}"
_RULES = f"""
add table {_TABLE}
add map {_TABLE} ends {{ type mark : iface_index; }}
add chain {_TABLE} back {{ type filter hook ingress device "{DEVICE}" priority -10; }}
flush chain {_TABLE} back
add rule {_TABLE} back meta mark 0 accept
add rule {_TABLE} back fwd to meta mark map @ends
add rule {_TABLE} back drop
add chain {_TABLE} spare
flush chain {_TABLE} spare
add rule {_TABLE} spare @ll,96,16 0x0800 accept
add rule {_TABLE} spare @ll,96,16 0x0806 accept
add rule {_TABLE} spare @ll,96,16 0x86dd accept
add chain {_TABLE} divert
flush chain {_TABLE} divert
add rule {_TABLE} divert fwd to "{DEVICE}"
"""
"""All keepers in the fast path's namespace share the table. Frames without a mark feed its watchdog.

`spare` accepts the frames that have their own sockets. At that offset, nftables shows a tagged frame's tag,
whereas `meta protocol` is the type behind it.
"""

# From linux/netfilter/nf_tables.h. Each message and each expression numbers its attributes from 1.
_NETFILTER, _HEADER = 12, struct.pack("!BBH", 5, 0, 0)
_NEW_CHAIN, _DELETE_CHAIN, _NEW_RULE = (10 << 8 | kind for kind in (3, 5, 6))
_NEW_ELEMENTS, _GET_ELEMENTS, _DELETE_ELEMENTS = (10 << 8 | kind for kind in (12, 13, 14))
_IN_TABLE, _CHAIN_NAME, _CHAIN_HOOK, _CHAIN_TYPE = 1, 3, 4, 7
_HOOK_NUMBER, _HOOK_PRIORITY, _HOOK_DEVICE, _INGRESS = 1, 2, 3, 0
_RULE_CHAIN, _RULE_EXPRESSIONS, _SET_NAME, _SET_ELEMENTS = 2, 4, 2, 3
_ITEM, _KIND, _KEY, _DATA, _VALUE, _VERDICT = 1, 1, 1, 2, 1, 2
_TO_REGISTER, _META_KEY, _FROM_REGISTER, _MARK = 1, 2, 3, 3
_VERDICT_CODE, _VERDICT_CHAIN, _JUMP, _GOTO = 1, 2, -3, -4
_VERDICT_REGISTER, _REGISTER = 0, 1


class FrameDiversion:
    """Maintains the rules in the current network namespace. Creating it raises OSError.

    The rules of an interface go to the kernel directly. For each of them, libnftables would first read the
    chains and interfaces of the whole cluster, and keep megabytes.
    """

    def __init__(self, packet_filter: NftCommandRunner) -> None:
        packet_filter.run_commands(_RULES)

    def add(self, name: str, index: int) -> None:
        """Divert the frames of an outer veth end. Raises OSError."""
        hook: netlink.Attributes = [(_HOOK_NUMBER, _INGRESS), (_HOOK_PRIORITY, 10), (_HOOK_DEVICE, name)]
        set_mark: tuple[_Expression, ...] = (
            _load(_REGISTER, [(_VALUE, _number(index))]),
            ("meta", [(_META_KEY, _MARK), (_FROM_REGISTER, _REGISTER)]),
        )
        changes = (  # a device that is made anew may still have its chain, with the same rules
            _chain(_NEW_CHAIN, index, [(_CHAIN_HOOK, hook), (_CHAIN_TYPE, "filter")]),
            _rule(index, _verdict(_JUMP, "spare")),
            _rule(index, *set_mark, _verdict(_GOTO, "divert")),
            _way_back(_NEW_ELEMENTS, index, [(_DATA, [(_VALUE, _number(index))])]),
        )
        with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_NONBLOCK, _NETFILTER) as link:
            netlink.ask(link, netlink.transaction(b"".join(changes)))
            # The node's number counts too, so that keepers which end early do not pile up their chains.
            if sum(divmod(index, 1 << 16)) % SWEEP_EVERY == 0:
                with suppress(OSError):  # another keeper has just done it
                    _remove_gone_interfaces(link)


def _remove_gone_interfaces(link: socket.socket) -> None:
    listing = netlink.message(_GET_ELEMENTS, netlink.DUMP, _HEADER, [(_IN_TABLE, _NAME), (_SET_NAME, "ends")])
    gone = set()
    for answer in netlink.ask(link, listing):
        elements = netlink.parse_attributes(answer[len(_HEADER) :])[_SET_ELEMENTS]
        for _, element in netlink.list_attributes(elements):
            value = netlink.parse_attributes(netlink.parse_attributes(element)[_DATA])[_VALUE]
            (index,) = struct.unpack("=I", value)
            try:
                socket.if_indextoname(index)
            except OSError:
                gone.add(index)
    # Older kernels remove a chain with its interface. Adding it first makes that no error.
    changes = b"".join(
        _chain(_NEW_CHAIN, index) + _chain(_DELETE_CHAIN, index) + _way_back(_DELETE_ELEMENTS, index)
        for index in sorted(gone)[: 4 * SWEEP_EVERY]  # a transaction must fit a netlink buffer
    )
    if changes:
        netlink.ask(link, netlink.transaction(changes))


type _Expression = tuple[str, netlink.Attributes]


def _number(value: int) -> bytes:
    return struct.pack("=I", value)


def _load(register: int, data: netlink.Attributes) -> _Expression:
    return "immediate", [(_TO_REGISTER, register), (_DATA, data)]


def _verdict(code: int, chain: str) -> _Expression:
    return _load(_VERDICT_REGISTER, [(_VERDICT, [(_VERDICT_CODE, code), (_VERDICT_CHAIN, chain)])])


def _change(kind: int, attributes: netlink.Attributes) -> bytes:
    is_new = kind in (_NEW_CHAIN, _NEW_RULE, _NEW_ELEMENTS)
    flags = netlink.CREATE | netlink.APPEND if is_new else 0
    return netlink.message(kind, flags, _HEADER, [(_IN_TABLE, _NAME), *attributes])


def _chain(kind: int, index: int, attributes: netlink.Attributes = ()) -> bytes:
    return _change(kind, [(_CHAIN_NAME, f"p{index}"), *attributes])


def _rule(index: int, *expressions: _Expression) -> bytes:
    items: netlink.Attributes = [(_ITEM, [(_KIND, kind), (_DATA, data)]) for kind, data in expressions]
    return _change(_NEW_RULE, [(_RULE_CHAIN, f"p{index}"), (_RULE_EXPRESSIONS, items)])


def _way_back(kind: int, index: int, attributes: netlink.Attributes = ()) -> bytes:
    element: netlink.Attributes = [(_KEY, [(_VALUE, _number(RETURNING | index))]), *attributes]
    return _change(kind, [(_SET_NAME, "ends"), (_SET_ELEMENTS, [(_ITEM, element)])])
