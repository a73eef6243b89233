"""Serializes the blocks of a pcapng capture file (draft-ietf-opsawg-pcapng).

    +--------+--------+---------------------------+---------+--------+
    | type   | length | body, in words of 4 bytes | options | length |     each block
    +--------+--------+---------------------------+---------+--------+

    section header, then in any order: interfaces, packets, interface statistics

We do not use python-pcapng: it has been unmaintained since 2022, and is a hundred times slower.
"""

import struct
from collections.abc import Iterable

ETHERNET = 1
"""A link type (LINKTYPE_ETHERNET)."""
UPPER_PDU = 252
"""LINKTYPE_WIRESHARK_UPPER_PDU: the packet names the Wireshark dissector for its payload."""

_SECTION, _INTERFACE, _STATISTICS, _PACKET = 0x0A0D0D0A, 1, 5, 6
_BYTE_ORDER = 0x1A2B3C4D
_LENGTH_UNKNOWN = -1
_NANOSECONDS = b"\x09"
"""if_tsresol: times are in nanoseconds (10 to the power of -9)."""
_COMMENT = 1
_OPTION_BYTES_MAX = 65_535

Option = tuple[int, bytes]


def section_header_block(application: str, comment: str = "") -> bytes:
    """Return the Section Header Block, which starts a file."""
    body = struct.pack("<IHHq", _BYTE_ORDER, 1, 0, _LENGTH_UNKNOWN)
    return _encode_block(
        _SECTION, body, [(4, application.encode()), *_comment_options([comment] if comment else [])]
    )


def interface_block(name: str, description: str, link_type: int = ETHERNET) -> bytes:
    """Return an Interface Description Block. Interfaces are numbered from 0, in file order."""
    options = [(2, name.encode()), (3, description.encode()), (9, _NANOSECONDS)]
    return _encode_block(_INTERFACE, struct.pack("<HHI", link_type, 0, 0), options)


def packet_block(
    interface_number: int,
    at_ns: int,
    data: bytes,
    length: int,
    *,
    is_outgoing: bool | None = None,
    comments: Iterable[str] = (),
) -> bytes:
    """Return an Enhanced Packet Block; ``data`` is the captured part of a packet of ``length`` bytes.

    ``at_ns`` is Unix time. If ``is_outgoing`` is None, no direction is recorded.
    """
    head = struct.pack("<IIIII", interface_number, at_ns >> 32, at_ns & 0xFFFFFFFF, len(data), length)
    options = _comment_options(comments)
    if is_outgoing is not None:
        options.append((2, struct.pack("<I", 2 if is_outgoing else 1)))
    return _encode_block(_PACKET, head + _pad_to_32_bits(data), options)


def statistics_block(interface_number: int, at_ns: int, received: int, left_out: int) -> bytes:
    """Return an Interface Statistics Block: packets received, and how many of them the capture missed."""
    body = struct.pack("<III", interface_number, at_ns >> 32, at_ns & 0xFFFFFFFF)
    return _encode_block(
        _STATISTICS, body, [(4, struct.pack("<Q", received)), (5, struct.pack("<Q", left_out))]
    )


def _comment_options(texts: Iterable[str]) -> list[Option]:
    return [(_COMMENT, text.encode()) for text in texts]


def _encode_block(kind: int, body: bytes, options: Iterable[Option]) -> bytes:
    written = b"".join(
        struct.pack("<HH", code, len(value)) + _pad_to_32_bits(value)
        for code, value in ((code, value[:_OPTION_BYTES_MAX]) for code, value in options)
    )
    if written:
        written += bytes(4)  # opt_endofopt
    length = struct.pack("<I", 12 + len(body) + len(written))
    return b"".join((struct.pack("<I", kind), length, body, written, length))


def _pad_to_32_bits(data: bytes) -> bytes:
    return data + bytes(-len(data) % 4)
