"""Follows one TCP connection: it reads the calls, and carries out the faults that have chosen some."""

import math
from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial

from ...calls.events import CallEvent, ReplyBegan, ReplyEnded, RequestBegan
from ...calls.opaque import PAUSE_S
from ...calls.reader import ConnectionReader
from ...wire import ipv4, tcp
from ...wire.tcp_head import TcpHeaderFields
from ..impairments.calls import CallAction
from .choice import CallChooser
from .link import Link
from .marks import CallMarks
from .relay import RelayEnd
from .reports import Closed, Unread, Withheld
from .stream import Stream

LINGER_S = 2.0
"""For how long the relay still answers the segments of a connection that has ended."""
REST_OF_REPLY_S = 0.25
"""For how long a reply that is to be lost can still end, so that the log learns what the callee has done."""
_MTU_MAX, _HEADER_BYTES = 1280, 60
"""The relay's packets fit any path that can carry IPv6."""

SendFrame = Callable[[Link, bytes, bool, bool], None]
"""Takes the link, a frame, whether it goes to the caller, and whether it is a reset."""


@dataclass(slots=True)
class _Piece:
    """The part of a stream up to the position ``end``, which waits for the faults before it and on it."""

    end: int
    at: float
    faults: Sequence[CallChooser] = ()
    events: Sequence[CallEvent] = ()
    has_data: bool = False
    closing: int = 0
    """The flag FIN or RST, if the stream ends here."""


class FollowedConnection:
    """Follows one TCP connection. ``ethernet`` is the Ethernet header of the caller's frames."""

    def __init__(self, link: Link, ethernet: bytes, starts: tuple[int, int | None], send: SendFrame) -> None:
        """``starts`` are the next sequence numbers of caller and callee. At a SYN, the second is None."""
        self.link, self._ethernet, self._send = link, ethernet, send
        self.start = starts[0]
        self._requests, self._replies = Stream(starts[0]), Stream(starts[1] or 0)
        self._reader = ConnectionReader(is_from_start=starts[1] is None)
        self._marks = CallMarks(link, is_from_start=starts[1] is None)
        self._waiting_requests: deque[_Piece] = deque()
        self._waiting_replies: deque[_Piece] = deque()
        self.relay: tuple[RelayEnd, RelayEnd] | None = None
        """The ends that talk to the caller and to the callee, while frames do not pass."""
        self._heard_at = self._caller_data_at = link.opened
        self._unacknowledged_since: float | None = None
        """When the caller got the first of the callee's segments that it has not acknowledged yet."""
        self.wakes_at = math.inf
        """When advance() must be called next."""
        self.is_over = self.has_lost_track = False

    def observe(
        self, head: TcpHeaderFields, faults: Sequence[CallChooser], now: float, *, is_from_caller: bool
    ) -> bool:
        """Read a segment, and return whether it must be dropped, because the relay takes care of it."""
        own, other = (self._requests, self._replies) if is_from_caller else (self._replies, self._requests)
        if head.flags & tcp.SYN or not (self.link.is_accepted or head.flags & tcp.RST):
            self._observe_handshake(head, now, is_from_caller=is_from_caller)
            return False
        self._heard_at = now
        if self.relay is not None:
            self.relay[not is_from_caller].hear(head, now)
        if own.is_sender_gone:
            return True
        if head.flags & tcp.RST:
            own.is_sender_gone, data, closing = True, b"", tcp.RST
            if is_from_caller:
                self._report_if_unread(head)
        else:
            own.window, acknowledged = head.window, other.position_of(head.acknowledgment)
            if self.relay is None and (acknowledged > other.received or own.is_full):
                self.is_over = self.has_lost_track = True
                return False
            other.acknowledge(acknowledged)
            if is_from_caller and acknowledged >= other.sent:
                self._unacknowledged_since = None
            data, is_last = own.receive(head)
            closing = tcp.FIN if is_last else 0
        if data or closing:
            piece = _Piece(own.received, now, has_data=bool(data), closing=closing)
            if is_from_caller:
                self._read_request(piece, data, faults)
            else:
                self._read_reply(piece, data)
            self._pass_or_queue(piece, own)
        else:
            self.link.report_packet(now, has_data=False)
        if self.relay is None:
            is_done = own.is_finished and other.is_finished and self._unacknowledged_since is None
            self.is_over = own.is_sender_gone or is_done
            return False
        self.advance(now)
        return True

    def _report_if_unread(self, reset: TcpHeaderFields) -> None:
        """A stack resets what comes for a closed socket, without acknowledging it (RFC 9293, 3.6.1)."""
        acknowledged = self._replies.position_of(reset.acknowledgment)
        has_taken_all = reset.flags & tcp.ACK and acknowledged >= self._replies.sent
        if self._unacknowledged_since is not None and not has_taken_all:
            self.link.report(Unread(self.link.number, self._unacknowledged_since))

    def _observe_handshake(self, head: TcpHeaderFields, now: float, *, is_from_caller: bool) -> None:
        if self.link.is_accepted or not head.flags & tcp.SYN:
            if is_from_caller and head.data and not head.flags & tcp.SYN:  # the SYN-ACK took the fast path
                self.is_over = self.has_lost_track = True
            return
        if is_from_caller:
            self._requests.window_scale = head.window_scale
            self.link.report_packet(now, has_data=False)
            return
        self._replies = Stream(head.sequence + 1)
        self._replies.window_scale = head.window_scale or 0
        self._replies.window = head.window >> self._replies.window_scale
        if head.window_scale is None:
            self._requests.window_scale = 0
        self._unacknowledged_since = now
        self.link.identify(self._reader.protocol, now)

    def _read_request(self, piece: _Piece, data: bytes, faults: Sequence[CallChooser]) -> None:
        link, now = self.link, piece.at
        if data:
            events = self._reader.feed_from_caller(data, is_after_pause=now >= self._caller_data_at + PAUSE_S)
            self._caller_data_at = now
            link.identify(self._reader.protocol, now)
            link.report_events(events, now)
            link.report_packet(now, has_data=True)
            if self._marks.lagging is not None and any(isinstance(event, RequestBegan) for event in events):
                for held in self._waiting_replies:
                    held.faults = [fault for fault in held.faults if fault is not self._marks.lagging]
            if faults and not (self._replies.is_sender_gone or self._replies.is_finished):
                piece.faults = self._marks.choose(faults, events, data, now)
                self._marks.forget_cancelled(events)
        if piece.closing:
            link.report(Closed(link.number, now, is_by_caller=True))

    def _read_reply(self, piece: _Piece, data: bytes) -> None:
        if data:
            piece.events = self._reader.feed_from_callee(data)
            piece.faults = self._marks.faults_of_replies(piece.events)
            self.link.identify(self._reader.protocol, piece.at)
        if piece.closing == tcp.FIN:
            piece.events = [*piece.events, *self._reader.end_of_callee()]

    def _pass_or_queue(self, piece: _Piece, stream: Stream) -> None:
        for fault in piece.faults:
            fault.active.count_fault_hit(is_own=False)
        if piece.faults and self.relay is None:
            size = min(self.link.port.mtu, _MTU_MAX) - _HEADER_BYTES
            self.relay = (
                RelayEnd(self._requests, self._replies, partial(self._send_segment, True), size, piece.at),
                RelayEnd(self._replies, self._requests, partial(self._send_segment, False), size, piece.at),
            )
        if self.relay is not None:
            (self._waiting_requests if stream is self._requests else self._waiting_replies).append(piece)
            for event in piece.events:
                if isinstance(event, ReplyEnded):
                    self.link.report(Withheld(self.link.number, piece.at, event))
            return
        stream.sent = stream.released = piece.end
        if stream is self._replies:
            self._report_delivery(piece, piece.at)

    def _report_delivery(self, piece: _Piece, now: float) -> None:
        self.link.report_events(piece.events, now)
        self.link.report_packet(now, has_data=piece.has_data, is_reply=True)
        if piece.has_data and self._unacknowledged_since is None:
            self._unacknowledged_since = now
        if piece.closing:
            self.link.report(Closed(self.link.number, now, is_by_caller=False))

    def advance(self, now: float) -> None:
        """Relay all that no fault withholds any more, and let frames pass again once all is delivered."""
        if self.relay is None:
            return
        (caller, callee), streams = self.relay, (self._requests, self._replies)
        if caller.is_stuck(now) or callee.is_stuck(now):
            self.abort(now)
        due = self._release_requests(callee, now)
        rest_due = self._end_of_wait_for_rest()
        if now < rest_due:
            due = min(due, rest_due)
        else:
            self._release_replies(now)
        caller.flush(now)
        callee.flush(now)
        self.wakes_at = min(due, caller.resend_at, callee.resend_at)
        if self._waiting_requests or self._waiting_replies or self.wakes_at < math.inf:
            return
        if any(stream.is_sender_gone for stream in streams) or all(stream.is_finished for stream in streams):
            self.wakes_at = self._heard_at + LINGER_S
            self.is_over = self.wakes_at <= now
        else:
            self.relay = None

    def _release_requests(self, callee: RelayEnd, now: float) -> float:
        """Release or destroy the caller's pieces, and return when a delayed one is due."""
        waiting, stream = self._waiting_requests, self._requests
        while waiting and not self._replies.is_sender_gone:
            piece = waiting[0]
            for fault in piece.faults:
                if fault.kind.action is CallAction.LOSE_REQUEST:
                    callee.reset()
                    self._reply_in_place_of_callee(fault, now)
                    break
                assert fault.kind.action is CallAction.DELAY_REQUEST, "no other action holds a request"
                if not fault.is_over and now < piece.at + fault.kind.request_delay_s:
                    return piece.at + fault.kind.request_delay_s
            if piece.closing == tcp.RST:
                if stream.acknowledged < stream.released:
                    break
                callee.reset()
            stream.released = waiting.popleft().end
        if self._replies.is_sender_gone:
            waiting.clear()
            stream.released = stream.received
            stream.acknowledge(stream.received)
        return math.inf

    def _reply_in_place_of_callee(self, fault: CallChooser, now: float) -> None:
        kind, stream = fault.kind, self._replies
        if (answer := kind.forged_reply) and not stream.is_finished:
            stream.append(answer, is_last=True)
            piece = _Piece(stream.received, now, (), self._reader.feed_from_callee(answer), True, tcp.FIN)
        else:
            piece = _Piece(
                stream.received, now, [fault] if kind.keeps_caller_waiting else [], closing=tcp.RST
            )
        self._waiting_replies.append(piece)

    def _end_of_wait_for_rest(self) -> float:
        """Return until when the next reply is left waiting, if it is to be lost and has not ended yet."""
        waiting = self._waiting_replies
        if not waiting or not any(isinstance(event, ReplyBegan) for event in waiting[0].events):
            return -math.inf
        kinds = [fault.kind for fault in waiting[0].faults]
        is_lost = any(kind.action is CallAction.LOSE_REPLY and not kind.cuts_reply for kind in kinds)
        has_ended = any(
            piece.closing or any(isinstance(event, ReplyEnded) for event in piece.events) for piece in waiting
        )
        return waiting[0].at + REST_OF_REPLY_S if is_lost and not has_ended else -math.inf

    def _release_replies(self, now: float) -> None:
        waiting, stream = self._waiting_replies, self._replies
        while waiting and not self._requests.is_sender_gone:
            piece = waiting[0]
            kinds = [fault.kind for fault in piece.faults if not fault.is_over]
            if any(kind.keeps_caller_waiting for kind in kinds):
                return
            if any(kind.cuts_reply for kind in kinds):
                self._cut_reply(piece, now)
                break
            if any(kind.action is CallAction.LOSE_REPLY for kind in kinds) or piece.closing == tcp.RST:
                if stream.sent < stream.released:
                    return  # the acknowledgment of these bytes brings us back here
                self.abort(now)
                break
            stream.released = waiting.popleft().end
            self._report_delivery(piece, now)
        waiting.clear()

    def _cut_reply(self, piece: _Piece, now: float) -> None:
        """Close the connection in place of the second half of a reply's content, or of its last piece."""
        assert self.relay is not None
        stream, end = self._replies, piece.end - (piece.closing == tcp.FIN)
        size = sum(event.size for event in piece.events if isinstance(event, ReplyEnded))
        self.relay[1].reset()
        stream.finish_at(max(stream.released, end - max(1, size // 2)))
        stream.released = stream.received
        self.link.report(Closed(self.link.number, now, is_by_caller=False))

    def abort(self, now: float) -> None:
        """Reset both ends, if the relay stands between them."""
        if self.relay is not None:
            for end in self.relay:
                end.reset()
            self._heard_at = now
            self._waiting_requests.clear()
            self.link.report(Closed(self.link.number, now, is_by_caller=False))

    def _send_segment(
        self, is_to_caller: bool, sequence: int, acknowledgment: int, flags: int, window: int, data: bytes
    ) -> None:
        source, target, header = self.link.caller, self.link.callee, self._ethernet
        if is_to_caller:
            source, target, header = target, source, header[6:12] + header[:6] + header[12:]
        numbers = sequence & 0xFFFFFFFF, acknowledgment & 0xFFFFFFFF
        segment = tcp.Segment(source[1], target[1], *numbers, flags, window, data).emit(source[0], target[0])
        packet = ipv4.Packet(source[0], target[0], ipv4.PROTOCOL_TCP, segment)
        self._send(self.link, header + packet.emit(), is_to_caller, flags == tcp.RST)
