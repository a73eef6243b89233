"""Fragments IP packets and reassembles them (RFC 791 section 3.2, RFC 815, RFC 8200 section 4.5).

Reassembly has limits on time and memory. A packet is complete when its last fragment has arrived and no byte
is missing. If fragments overlap, the whole packet is discarded, because overlaps are used for attacks (RFC
5722; Linux does so for IPv4 as well).
"""

from dataclasses import dataclass, field

from msgspec.structs import replace

from ..wire import ip, ipv4, ipv6
from ..wire.ipv4 import Packet

REASSEMBLY_S = 30.0
"""Linux's ipfrag_time. RFC 1122 section 3.3.2 asks for 60 to 120 s, but systems use less."""
HELD_MAX_BYTES = 4_194_304
"""Linux's ipfrag_high_thresh."""
FRAGMENT_COST_BYTES = 256
"""Overhead charged per fragment, so that tiny fragments also count towards the memory limit."""
PACKETS_MAX = 256
FRAGMENTS_PER_PACKET_MAX = 256
"""Enough for the largest packet over links of 296 bytes, the smallest MTU in RFC 1191."""

_COPIED_OPTION = 0x80

Key = tuple[bytes, bytes, int, int]


@dataclass(frozen=True, slots=True)
class DiscardedFragments:
    """Reports how many IP fragments reassembly has dropped.

    If the cause is a timeout and the packet's first fragment had arrived, ``first`` is that fragment.
    """

    fragments: int
    first: Packet | None = None


@dataclass(slots=True)
class _FragmentQueue:
    deadline: float
    fragments: dict[int, Packet] = field(default_factory=dict)
    """By the offset of their first byte."""
    payload_bytes: int = 0
    length: int | None = None
    """The total payload length; known once the last fragment has arrived."""


class FragmentReassembler:
    """Reassembles fragmented IP packets for one network stack."""

    def __init__(self) -> None:
        self._queues: dict[Key, _FragmentQueue] = {}
        self._held_bytes = 0

    @property
    def wake_at(self) -> float | None:
        """The time in seconds at which the oldest incomplete packet times out; None if there is none."""
        if not self._queues:
            return None
        return next(iter(self._queues.values())).deadline

    def add_fragment(self, fragment: Packet, now: float) -> Packet | DiscardedFragments | None:
        """Add an IP fragment, and return the reassembled packet if it is now complete.

        Return None while fragments are still missing, or DiscardedFragments if any had to be dropped.
        """
        key = (fragment.source, fragment.destination, fragment.protocol, fragment.identification)
        queue = self._queues.get(key)
        if queue is None:
            if len(self._queues) >= PACKETS_MAX:
                return DiscardedFragments(1)
            queue = self._queues[key] = _FragmentQueue(now + REASSEMBLY_S)
        if queue.fragments.get(fragment.fragment_offset) == fragment:
            return DiscardedFragments(1)  # a duplicate: the first one is kept
        if not _fits_queued_fragments(queue, fragment):
            return DiscardedFragments(1 + len(self._remove_queue(key).fragments))
        if self._held_bytes + _fragment_memory_bytes(fragment) > HELD_MAX_BYTES:
            if not queue.fragments:
                self._remove_queue(key)
            return DiscardedFragments(1)
        queue.fragments[fragment.fragment_offset] = fragment
        queue.payload_bytes += len(fragment.payload)
        self._held_bytes += _fragment_memory_bytes(fragment)
        if not fragment.more_fragments:
            queue.length = fragment.fragment_offset + len(fragment.payload)
        return _join_fragments(self._remove_queue(key)) if queue.payload_bytes == queue.length else None

    def discard_timed_out(self, now: float) -> list[DiscardedFragments]:
        """Remove and return the incomplete packets whose reassembly has timed out."""
        expired = []
        for key, queue in list(self._queues.items()):
            if queue.deadline > now:
                break
            self._remove_queue(key)
            expired.append(DiscardedFragments(len(queue.fragments), queue.fragments.get(0)))
        return expired

    def _remove_queue(self, key: Key) -> _FragmentQueue:
        queue = self._queues.pop(key)
        self._held_bytes -= sum(_fragment_memory_bytes(fragment) for fragment in queue.fragments.values())
        return queue


def _fragment_memory_bytes(fragment: Packet) -> int:
    return FRAGMENT_COST_BYTES + len(fragment.payload)


def _fits_queued_fragments(queue: _FragmentQueue, fragment: Packet) -> bool:
    """Whether an IP fragment is valid, and consistent with the fragments received so far for its packet."""
    begin, end = fragment.fragment_offset, fragment.fragment_offset + len(fragment.payload)
    options = queue.fragments.get(0, fragment).options  # the whole packet gets those of the first fragment
    if begin == end or len(options) + max(end, queue.length or 0) > ip.max_payload_length(fragment.source):
        return False
    if fragment.more_fragments:
        if len(fragment.payload) % 8 or (queue.length is not None and end >= queue.length):
            return False
    elif queue.length is not None:
        return False
    if len(queue.fragments) >= FRAGMENTS_PER_PACKET_MAX:
        return False
    for other_begin, other in queue.fragments.items():
        other_end = other_begin + len(other.payload)
        if begin < other_end and other_begin < end:
            return False
        if not fragment.more_fragments and other_end > begin:
            return False
    return True


def _join_fragments(queue: _FragmentQueue) -> Packet:
    payload = b"".join(queue.fragments[offset].payload for offset in sorted(queue.fragments))
    first = queue.fragments[0]
    # The sender has fragmented it, so a router that reassembles IPv6 for NAT must do so again.
    dont_fragment = first.dont_fragment and len(first.source) == 4
    return replace(first, payload=payload, more_fragments=False, dont_fragment=dont_fragment)


def split(packet: Packet, mtu: int) -> list[Packet]:
    """Split a packet into fragments of at most ``mtu`` bytes. The packet may itself be a fragment.

    ``mtu`` must leave room for the header and eight bytes, which every link does (RFC 791: 68 bytes).
    """
    if packet.longest_segment_length <= mtu:
        return [packet]
    if packet.segment_bytes:
        return [piece for segment in packet.split_into_segments() for piece in split(segment, mtu)]
    pieces = []
    options, begin, is_ipv6 = packet.options, 0, len(packet.source) != 4
    header_bytes = ipv6.HEADER_BYTES + ipv6.FRAGMENT_HEADER_BYTES if is_ipv6 else ipv4.HEADER_BYTES
    while begin < len(packet.payload):
        room = (mtu - header_bytes - len(options)) // 8 * 8
        assert room > 0, f"an MTU of {mtu} leaves no room for a fragment"
        end = min(begin + room, len(packet.payload))
        pieces.append(
            replace(
                packet,
                payload=packet.payload[begin:end],
                more_fragments=packet.more_fragments or end < len(packet.payload),
                fragment_offset=packet.fragment_offset + begin,
                options=options,
            )
        )
        options, begin = options if is_ipv6 else _options_for_later_fragments(packet.options), end
    return pieces


def _options_for_later_fragments(options: bytes) -> bytes:
    """Return the IP options that must be copied into every fragment of a packet (RFC 791 section 3.1)."""
    copied, position = b"", 0
    while position < len(options) and options[position] != 0:
        length = 1
        if options[position] != 1:  # only "no operation" and "end of list" have no length
            length = options[position + 1] if position + 1 < len(options) else 0
            if length < 2 or position + length > len(options):
                break
        if options[position] & _COPIED_OPTION:
            copied += options[position : position + length]
        position += length
    return copied + bytes(-len(copied) % 4)
