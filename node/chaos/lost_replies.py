"""Implements the fault that delivers a request, but loses its reply.

The fault acts at the client's switchboard port, through which both request and reply pass. The server
processes the request, but its reply is dropped, and client and server each get a TCP reset. The next matching
request is answered normally, because it may be the client's retry.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass, field
from weakref import WeakKeyDictionary

from ..wire import ipv4, tcp
from ..wire.tcp_head import End, TcpHeaderFields, peek_tcp_header
from .impairments import FaultApplier
from .kinds import LostReply

SEARCHED_BYTES = 256
"""How many bytes at the start of a segment are searched for the word that identifies a request."""
CONNECTIONS_MAX = 4096
"""The most connections that one fault follows; the oldest is evicted."""


def compile_whole_word_pattern(*words: str) -> re.Pattern[bytes]:
    """Compile a case-insensitive regex that finds any of ``words`` as a whole word in a TCP payload.

    A word also matches right after a binary length field, as in PostgreSQL's protocol, even if the field's
    last byte happens to be a letter.
    """
    alternatives = b"|".join(re.escape(word.encode()) for word in words)
    return re.compile(rb"(?:(?<![\w/-])|(?<=[\x00-\x08].))(%b)(?![\w-])" % alternatives, re.IGNORECASE)


@dataclass(slots=True)
class _LostReplyState:
    """The state of a LostReply fault: which requests it matches, and which replies it will drop."""

    pattern: re.Pattern[bytes]
    spares_next: bool = False
    unanswered: dict[tuple[End, End], None] = field(default_factory=dict)
    """The caller and callee of each connection that loses its next reply."""


class ReplyDropper:
    """Decides which replies LostReply faults drop. The state of a fault is discarded when the fault ends."""

    def __init__(self) -> None:
        self._requests: WeakKeyDictionary[FaultApplier, _LostReplyState] = WeakKeyDictionary()

    def tcp_resets_if_reply_dropped(
        self, faults: Sequence[FaultApplier], frame: bytes, *, is_outgoing: bool
    ) -> tuple[bytes, bytes] | None:
        """Decide whether a frame is a reply that a LostReply fault must drop.

        If so, return the TCP resets to send to the client and the server instead; otherwise return None. Pass
        in the client's outgoing frames too, so that matching requests can be noted.
        """
        head = peek_tcp_header(frame)
        if head is None or not head.data:
            return None
        for active in faults:
            if not isinstance(kind := active.fault.kind, LostReply):
                continue
            if active not in self._requests:
                self._requests[active] = _LostReplyState(compile_whole_word_pattern(kind.request))
            requests = self._requests[active]
            if is_outgoing:
                _mark_request_for_reply_loss(requests, head)
            elif (head.destination, head.source) in requests.unanswered:
                del requests.unanswered[head.destination, head.source]
                active.count_fault_hit(is_own=False)
                to_caller = frame[:14] + _build_reset_packet(head.source, head.destination, head.sequence)
                back = frame[6:12] + frame[:6] + frame[12:14]
                return to_caller, back + _build_reset_packet(
                    head.destination, head.source, head.acknowledgment
                )
        return None


def _mark_request_for_reply_loss(requests: _LostReplyState, head: TcpHeaderFields) -> None:
    connection = head.source, head.destination
    if connection in requests.unanswered or not requests.pattern.search(head.data, 0, SEARCHED_BYTES):
        return
    if not requests.spares_next:
        if len(requests.unanswered) >= CONNECTIONS_MAX:
            del requests.unanswered[next(iter(requests.unanswered))]
        requests.unanswered[connection] = None
    requests.spares_next = not requests.spares_next


def _build_reset_packet(source: End, destination: End, sequence: int) -> bytes:
    """Build an IP packet with a TCP reset.

    ``sequence`` must be exactly the sequence number that the receiver expects next (RFC 5961 section 3.2).
    """
    segment = tcp.Segment(source[1], destination[1], sequence, 0, tcp.RST, 0)
    payload = segment.emit(source[0], destination[0])
    return ipv4.Packet(source[0], destination[0], ipv4.PROTOCOL_TCP, payload).emit()
