"""VLAN tags (IEEE 802.1Q-2018 section 9.6): four bytes between a frame's addresses and its type.

     0             12        14            16        18
    +-------------+---------+-------------+---------+----------
    | addresses   | 0x8100  | PCP DEI VID | type    | payload ...
    +-------------+---------+-------------+---------+----------

PCP (3 bits) is a priority, DEI (1 bit) says what may be dropped first, VID (12 bits) is the VLAN. A tag
with VID 0 carries a priority only: the frame belongs to no VLAN. VID 4095 is reserved.

Tags can be stacked. A provider's outer tag (802.1ad) has the type 0x88a8, and the same layout.
"""

from .ethernet import HEADER_BYTES
from .malformed import MalformedPacket

TAG_BYTES = 4
TYPE = b"\x81\x00"
"""The EtherType of a tagged frame, in wire format."""
PROVIDER_TYPE = b"\x88\xa8"
TYPES = (TYPE, PROVIDER_TYPE)
NUMBER_MIN, NUMBER_MAX = 1, 4094
_ADDRESSES_BYTES = 12


def tag(number: int) -> bytes:
    """Return the four-byte tag for a VLAN ID, with priority 0. Raises ValueError."""
    if not NUMBER_MIN <= number <= NUMBER_MAX:
        raise ValueError(f"VLAN {number} is not between {NUMBER_MIN} and {NUMBER_MAX}")
    return TYPE + number.to_bytes(2, "big")


def insert(frame: bytes, vlan_tag: bytes) -> bytes:
    """Return the frame with the tag inserted after its addresses."""
    return frame[:_ADDRESSES_BYTES] + vlan_tag + frame[_ADDRESSES_BYTES:]


def count_tag_bytes(frame: bytes, ethernet_at: int = 0) -> int:
    """Return the total length of a frame's tags. Its Ethernet header begins at ``ethernet_at``."""
    begin = end = ethernet_at + _ADDRESSES_BYTES
    while frame[end : end + 2] in TYPES and end + TAG_BYTES + 2 <= len(frame):
        end += TAG_BYTES
    return end - begin


def split(frame: bytes) -> tuple[bytes, bytes]:
    """Return all tags of a frame, and the frame without them. ``insert`` puts the two together again."""
    if frame[12:14] not in TYPES:
        return b"", frame
    end = _ADDRESSES_BYTES + count_tag_bytes(frame)
    return frame[_ADDRESSES_BYTES:end], frame[:_ADDRESSES_BYTES] + frame[end:]


def numbers_of(tags: bytes) -> list[int]:
    """Return the VLAN IDs of stacked tags, outermost first."""
    return [int.from_bytes(tags[at + 2 : at + 4], "big") & 0x0FFF for at in range(0, len(tags), TAG_BYTES)]


def without_tags(frame: bytes) -> bytes:
    """Return a frame as the interface of its innermost VLAN would get it."""
    return split(frame)[1] if frame[12:14] in TYPES else frame


def remove(frame: bytes) -> tuple[int, bytes]:
    """Strip a frame's VLAN tag, and return (VLAN ID, untagged frame). Raises MalformedPacket.

    The ID 0 means that the frame belongs to no VLAN.
    """
    if len(frame) < HEADER_BYTES + TAG_BYTES:
        raise MalformedPacket(f"a tagged frame of {len(frame)} bytes is too short for its tag")
    number = int.from_bytes(frame[14:16], "big") & 0x0FFF
    return number, frame[:_ADDRESSES_BYTES] + frame[16:]
