"""Makes the kernel of `--network host` translate a packet to the address and port that the node has chosen.

In nft's syntax, the rule is `@ll,48,16 PREFIX dnat to @ll,64,32 : @nh,32,16` (node/model/host_marks.py).
The kernel accepts it, but nftables 1.1 refuses raw bytes as an address. So it is sent as netlink messages,
whose numbers are those of linux/netfilter/nf_tables.h.
"""

from __future__ import annotations

import os
import socket
import struct

from ...model.host_marks import DNAT_MAC_PREFIX, DNAT_TABLE

_CHAIN = "published"
_BATCH_BEGIN, _BATCH_END, _NFTABLES = 16, 17, 10
_NEW_TABLE, _NEW_CHAIN, _NEW_RULE = 0, 3, 6
_REQUEST, _ACKNOWLEDGE, _CREATE, _NESTED = 0x1, 0x4, 0x400, 0x8000
_OWNER, _PREROUTING, _PRIORITY = 2, 0, -99
_LINK_HEADER, _IP_HEADER, _L4PROTO, _EQUAL, _DNAT = 0, 1, 16, 0, 1
_FIRST_REGISTER, _SECOND_REGISTER = 1, 2
_HEADER = struct.Struct("=IHHII")

_Attributes = list[tuple[int, "int | str | bytes | _Attributes"]]


def install_dnat(netfilter: socket.socket) -> None:
    """Add the table, which lasts as long as the netlink socket ``netfilter``. Raises OSError."""
    hook: _Attributes = [(1, _PREROUTING), (2, _PRIORITY)]
    changes = [
        _change(_NEW_TABLE, [(1, DNAT_TABLE), (2, _OWNER)]),
        _change(_NEW_CHAIN, [(1, DNAT_TABLE), (3, _CHAIN), (4, hook), (7, "nat")]),
        _change(_NEW_RULE, [(1, DNAT_TABLE), (2, _CHAIN), (4, _rule(socket.IPPROTO_TCP))]),
        _change(_NEW_RULE, [(1, DNAT_TABLE), (2, _CHAIN), (4, _rule(socket.IPPROTO_UDP))]),
    ]
    netfilter.send(b"".join([_message(_BATCH_BEGIN, _REQUEST), *changes, _message(_BATCH_END, _REQUEST)]))
    for _ in changes:  # the kernel has answered during send()
        (error,) = struct.unpack_from("=i", netfilter.recv(1 << 16, socket.MSG_DONTWAIT), _HEADER.size)
        if error:
            raise OSError(-error, f"the table {DNAT_TABLE} is refused: {os.strerror(-error)}")


def _rule(protocol: int) -> _Attributes:
    return [
        _expression("meta", [(1, _FIRST_REGISTER), (2, _L4PROTO)]),
        _equals(bytes([protocol])),
        _load(_FIRST_REGISTER, _LINK_HEADER, offset=6, length=2),
        _equals(DNAT_MAC_PREFIX),
        _load(_FIRST_REGISTER, _LINK_HEADER, offset=8, length=4),
        _load(_SECOND_REGISTER, _IP_HEADER, offset=4, length=2),
        _expression("nat", [(1, _DNAT), (2, socket.AF_INET), (3, _FIRST_REGISTER), (5, _SECOND_REGISTER)]),
    ]


def _load(register: int, header: int, *, offset: int, length: int) -> tuple[int, _Attributes]:
    return _expression("payload", [(1, register), (2, header), (3, offset), (4, length)])


def _equals(value: bytes) -> tuple[int, _Attributes]:
    return _expression("cmp", [(1, _FIRST_REGISTER), (2, _EQUAL), (3, [(1, value)])])


def _expression(name: str, data: _Attributes) -> tuple[int, _Attributes]:
    return 1, [(1, name), (2, data)]


def _change(kind: int, attributes: _Attributes) -> bytes:
    return _message(_NFTABLES << 8 | kind, _REQUEST | _ACKNOWLEDGE | _CREATE, _encode(attributes))


def _message(kind: int, flags: int, attributes: bytes = b"") -> bytes:
    body = struct.pack("!BBH", socket.AF_INET, 0, _NFTABLES) + attributes
    return _HEADER.pack(_HEADER.size + len(body), kind, flags, 0, 0) + body


def _encode(attributes: _Attributes) -> bytes:
    encoded = b""
    for kind, value in attributes:
        match value:
            case int():
                data = struct.pack("!i", value)
            case str():
                data = value.encode() + b"\0"
            case bytes():
                data = value
            case _:
                data = _encode(value)
        flags = _NESTED if isinstance(value, list) else 0
        encoded += struct.pack("=HH", 4 + len(data), kind | flags) + data + bytes(-len(data) % 4)
    return encoded
