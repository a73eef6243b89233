"""Processes an arriving TCP segment (RFC 9293 section 3.10.7).

The steps are: check the sequence number; handle RST, SYN, ACK, payload and FIN; then send any pending data.
"""

import errno

from ...wire.tcp import ACK, FIN, PSH, RST, SYN, Segment
from .connection import ORPHAN_S, TIME_WAIT_S, Connection
from .controlblock import unwrap_sequence, wrap_sequence
from .receiving import LARGE_BUFFER_BYTES
from .state import State


def receive(connection: Connection, segment: Segment, now: float) -> None:
    """Process a segment for this connection."""
    state = connection.state
    if state is State.ESTABLISHED:
        if not _try_header_prediction(connection, segment, now):
            _receive_in_synchronized_state(connection, segment, now)
    elif state is State.SYN_SENT:
        _receive_in_syn_sent_state(connection, segment, now)
    elif state is not State.CLOSED:
        _receive_in_synchronized_state(connection, segment, now)


def receive_super_frame(connection: Connection, segment: Segment, now: float) -> bool:
    """Try to process a super-frame as one large TCP segment; return whether that was possible.

    This works only for in-order data. On False, the caller must split the super-frame, because each
    out-of-order segment must trigger its own duplicate ACK.
    """
    block = connection.block
    is_data = segment.flags & ~(PSH | FIN) == ACK and segment.sequence == wrap_sequence(block.receiving.next)
    if not is_data or connection.state not in (State.ESTABLISHED, State.FIN_WAIT_1, State.FIN_WAIT_2):
        return False
    block.receiving.buffer_bytes = LARGE_BUFFER_BYTES
    block.acks_on_read = True
    receive(connection, segment, now)
    return True


def _try_header_prediction(connection: Connection, segment: Segment, now: float) -> bool:
    """Handle the common case quickly: an in-order data segment while this end has nothing to send.

    Return False, with no effect, for any other segment. This is Van Jacobson's header prediction; the result
    is the same as with full processing.
    """
    block = connection.block
    sending, sequence = block.sending, block.receiving.next
    if (
        segment.flags & ~PSH != ACK
        or not segment.payload
        or not sending.is_idle
        or segment.sequence != wrap_sequence(sequence)
        or segment.acknowledgment != wrap_sequence(sending.unacknowledged)
        or segment.window << block.send_scale != sending.window
        or sequence < block.window_sequence
        or connection.is_closed_by_program
        or not block.receiving.try_append_in_order(segment.payload)
    ):
        return False
    block.window_sequence = sequence
    block.delay_ack(now)
    connection.notify()
    return True


def _receive_in_syn_sent_state(connection: Connection, segment: Segment, now: float) -> None:
    """Process a TCP segment in the state SYN_SENT (RFC 9293 section 3.10.7.3)."""
    block, flags = connection.block, segment.flags
    acknowledged = unwrap_sequence(segment.acknowledgment, block.first)
    if flags & ACK and acknowledged != block.first + 1:
        if not flags & RST:
            block.outbox.append(build_reset_reply(segment))
        return
    if flags & RST:
        if flags & ACK:
            connection.enter_closed_state(errno.ECONNREFUSED)
        return
    if not flags & SYN:
        return
    block.receive_syn(segment)
    if flags & ACK:
        _enter_established_state(connection)
        block.send_ack()
    else:
        connection.state = State.SYN_RECEIVED  # simultaneous open
        connection.send_syn(now)


def _receive_in_synchronized_state(connection: Connection, segment: Segment, now: float) -> None:
    """Process a TCP segment in SYN_RECEIVED, ESTABLISHED or a closing state (RFC 9293 section 3.10.7.4)."""
    block, flags, payload = connection.block, segment.flags, segment.payload
    sequence = unwrap_sequence(segment.sequence, block.receiving.next)
    is_last = bool(flags & FIN)
    if not block.receiving.is_segment_in_window(sequence, _sequence_length(segment)):
        if flags & RST:
            return
        if connection.state is State.SYN_RECEIVED and flags & (SYN | ACK) == SYN:
            block.send_syn(is_answer=True)  # our SYN was lost
            return
        block.send_ack()
        if connection.state is State.TIME_WAIT and is_last:
            connection.state_deadline = now + TIME_WAIT_S
        return
    if flags & RST:
        _receive_reset(connection, sequence)
    elif flags & SYN:
        block.send_ack()  # challenge ACK: a restarted peer answers with an RST (RFC 5961 section 4)
    elif flags & ACK and _receive_ack(connection, segment, sequence, now):
        if (payload or is_last) and not block.receiving.finished:
            _receive_payload(connection, sequence, payload, is_last, now)
        if connection.state not in (State.CLOSED, State.TIME_WAIT):
            block.send_pending_data(now)


def _receive_reset(connection: Connection, sequence: int) -> None:
    """Handle a TCP reset: close the connection if the sequence number is exactly the next one expected.

    Any other reset may be forged, and is answered with a challenge ACK (RFC 5961 section 3).
    """
    if sequence != connection.block.receiving.next:
        connection.block.send_ack()
    elif connection.state in (State.CLOSING, State.LAST_ACK, State.TIME_WAIT):
        connection.enter_closed_state(0)
    else:
        connection.enter_closed_state(errno.ECONNRESET)


def _receive_ack(connection: Connection, segment: Segment, sequence: int, now: float) -> bool:
    """Process the acknowledgment; return False if the rest of the segment must be ignored."""
    block = connection.block
    sending = block.sending
    number = unwrap_sequence(segment.acknowledgment, sending.unacknowledged)
    if connection.state is State.SYN_RECEIVED:
        if number != block.first + 1:
            block.outbox.append(build_reset_reply(segment))
            return False
        _enter_established_state(connection)
    if number > sending.highest:
        block.send_ack()
        return False
    if number < sending.unacknowledged:
        return True
    window = segment.window << block.send_scale
    is_bare = not segment.payload and not segment.flags & FIN and window == sending.window
    had_room = sending.free_buffer_bytes > 0
    if sequence >= block.window_sequence:
        block.window_sequence = sequence
        sending.update_window(window)
    sending.process_ack(number, now, may_be_duplicate=is_bare)
    if sending.free_buffer_bytes and not had_room:
        connection.notify()
    if sending.is_finished:
        _on_fin_acknowledged(connection, now)
    return connection.state is not State.CLOSED


def _on_fin_acknowledged(connection: Connection, now: float) -> None:
    """Change the state after our FIN was acknowledged."""
    if connection.state is State.FIN_WAIT_1:
        connection.state = State.FIN_WAIT_2
        if connection.is_closed_by_program:
            connection.state_deadline = now + ORPHAN_S
    elif connection.state is State.CLOSING:
        connection.enter_time_wait(now)
    elif connection.state is State.LAST_ACK:
        connection.enter_closed_state(0)


def _receive_payload(
    connection: Connection, sequence: int, payload: bytes, is_last: bool, now: float
) -> None:
    block = connection.block
    if connection.is_closed_by_program and payload:
        connection.abort()  # the program has closed the socket (RFC 9293 section 3.6.1)
        return
    in_order = block.receiving.buffer_segment(sequence, payload, is_last=is_last)
    if block.receiving.finished:
        block.send_ack()
        _receive_fin(connection, now)
    elif in_order:
        block.delay_ack(now)
    else:
        block.send_ack()  # duplicate acknowledgments report the gap (RFC 5681 section 4.2)
    connection.notify()


def _receive_fin(connection: Connection, now: float) -> None:
    """Change the state after the other end's FIN."""
    if connection.state is State.ESTABLISHED:
        connection.state = State.CLOSE_WAIT
    elif connection.state is State.FIN_WAIT_1:
        connection.state = State.CLOSING
    elif connection.state is State.FIN_WAIT_2:
        connection.enter_time_wait(now)


def _enter_established_state(connection: Connection) -> None:
    connection.state = State.ESTABLISHED
    connection.state_deadline = None
    connection.block.sending.retries = 0
    connection.notify()


def build_reset_reply(segment: Segment) -> Segment:
    """Build the TCP reset in reply to a segment that matches no connection (RFC 9293 section 3.10.7.1)."""
    if segment.flags & ACK:
        sequence, acknowledgment, flags = segment.acknowledgment, 0, RST
    else:
        sequence, acknowledgment = 0, wrap_sequence(segment.sequence + _sequence_length(segment))
        flags = RST | ACK
    return Segment(segment.destination_port, segment.source_port, sequence, acknowledgment, flags, 0)


def _sequence_length(segment: Segment) -> int:
    """How many sequence numbers a segment uses: SYN and FIN count as one each."""
    return len(segment.payload) + bool(segment.flags & SYN) + bool(segment.flags & FIN)
