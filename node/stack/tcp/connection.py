"""One TCP connection: the operations that a program calls, and the timers (RFC 9293 section 3.10).

The states are those of the standard TCP state machine (state.py). arrival.py processes incoming segments.
Errors are the errno values that a program sees.
"""

import errno
from collections.abc import Callable

from ...wire.tcp import ACK, RST, Segment
from ..errors import os_error
from .controlblock import MSS_MIN, FourTuple, TcpControlBlock
from .sending import RETRIES_MAX
from .state import HANDSHAKING, OPEN_TO_WRITE, State

SYN_RETRIES_MAX = 6
"""Linux's net.ipv4.tcp_syn_retries: connect() fails after about two minutes."""
TIME_WAIT_S = 60.0
"""How long a connection stays in TIME_WAIT (Linux's TCP_TIMEWAIT_LEN)."""
ORPHAN_S = 60.0
"""Linux's net.ipv4.tcp_fin_timeout: how long a closed socket waits for the FIN of the other end."""


class Connection:
    """The state machine of one TCP connection.

    ``first`` is the initial sequence number, and ``mss`` is the maximum segment size on the path to the peer.
    """

    def __init__(self, ends: FourTuple, first: int, mss: int, notify: Callable[[], None]) -> None:
        self.block = TcpControlBlock(ends, first, mss)
        self.state = State.CLOSED
        self.error = 0
        """The errno that ended the connection; 0 if it closed normally or is still open."""
        self.notify = notify
        """Called when there may be data to read, room to write, or a new state."""
        self.state_deadline: float | None = None
        """When to retransmit the SYN, or to leave TIME_WAIT or an orphaned FIN_WAIT_2."""
        self.is_closed_by_program = False
        self.scheduled: float | None = None
        """The time at which TcpLayer will next call run_due_timers(). TcpLayer maintains this field."""
        self.is_flushing = False
        """Whether TcpLayer is sending this connection's queued segments. TcpLayer maintains this field."""

    # -- user calls -------------------------------------------------------------------------------

    def send_initial_syn(self, now: float) -> None:
        """Send the first SYN."""
        self.state = State.SYN_SENT
        self.send_syn(now)

    def answer_syn(self, syn: Segment, now: float) -> None:
        """Answer the peer's SYN with a SYN-ACK, and enter the state SYN_RECEIVED."""
        self.state = State.SYN_RECEIVED
        self.block.receive_syn(syn)
        self.send_syn(now)

    def write(self, data: bytes | memoryview, now: float) -> int:
        """Queue data to send; return how many bytes fit into the send buffer.

        Raises OSError EPIPE, ENOTCONN, or the error that ended the connection.
        """
        if self.error:
            raise os_error(self.error)
        if self.state in HANDSHAKING:
            raise os_error(errno.ENOTCONN)
        if self.state not in OPEN_TO_WRITE:
            raise os_error(errno.EPIPE)
        taken = self.block.sending.write(data)
        self.block.send_pending_data(now)
        return taken

    def read(self, bytes_max: int) -> bytes | None:
        """Read up to ``bytes_max`` received bytes. Return b"" at EOF, or None if no data is ready.

        Raises OSError if the connection has failed.
        """
        receiving = self.block.receiving
        if receiving.readable_bytes:
            data = receiving.read(bytes_max)
            is_over = receiving.finished or self.state is State.CLOSED
            if not is_over:
                self.block.send_ack_after_read()
            return data
        if self.error:
            raise os_error(self.error)
        return b"" if receiving.finished or self.state is State.CLOSED else None

    @property
    def send_buffer_space(self) -> int:
        """The free space in the send buffer in bytes; 0 if the connection's state does not allow writing."""
        return self.block.sending.free_buffer_bytes if self.state in OPEN_TO_WRITE else 0

    def finish(self, now: float) -> None:
        """Half-close the connection, by sending a FIN after any queued data. Further calls do nothing."""
        if self.state is State.ESTABLISHED:
            self.state = State.FIN_WAIT_1
        elif self.state is State.CLOSE_WAIT:
            self.state = State.LAST_ACK
        else:
            return
        self.block.sending.queue_fin()
        self.block.send_pending_data(now)

    def close(self, now: float) -> None:
        """Close the connection: normally, or with RST if there is unread data."""
        self.is_closed_by_program = True
        if self.block.receiving.readable_bytes or self.state in HANDSHAKING:
            self.abort()
            return
        self.finish(now)
        if self.state is State.FIN_WAIT_2:
            self.state_deadline = now + ORPHAN_S

    def abort(self) -> None:
        """Close the connection immediately, and send a reset if the peer may still consider it open."""
        if self.state not in (State.CLOSED, State.SYN_SENT, State.TIME_WAIT):
            self.block.queue_segment(RST | ACK, self.block.sending.highest)
        self.enter_closed_state(errno.ECONNABORTED)

    # -- timers and ICMP errors -------------------------------------------------------------------

    @property
    def next_timer_deadline(self) -> float | None:
        """The time in seconds at which the connection's next timer expires; None if no timer is running."""
        first = self.state_deadline
        for time in (self.block.ack_deadline, self.block.sending.deadline):  # min() takes five times as long
            if time is not None and (first is None or time < first):
                first = time
        return first

    def run_due_timers(self, now: float) -> None:
        """Run the timers that are due. It is safe to call this early or late."""
        block = self.block
        if block.ack_deadline is not None and now >= block.ack_deadline:
            block.send_ack()
        if self.state_deadline is not None and now >= self.state_deadline:
            self.state_deadline = None
            if self.state not in HANDSHAKING:
                self.enter_closed_state(0)
            elif block.sending.retries >= SYN_RETRIES_MAX:
                self.enter_closed_state(errno.ETIMEDOUT)
            else:
                block.sending.retries += 1
                block.rto.back_off()
                self.send_syn(now)
        sending = block.sending
        if sending.deadline is not None and now >= sending.deadline:
            if sending.retries >= RETRIES_MAX:
                self.enter_closed_state(errno.ETIMEDOUT)
                return
            probe = sending.on_retransmission_timeout(now)
            if probe is not None:
                block.send_data_segment(probe)
            block.send_pending_data(now)

    def lower_path_mss(self, mss: int, now: float) -> None:
        """Lower the MSS after the path MTU has shrunk, and retransmit."""
        block = self.block
        block.path_mss = min(block.path_mss, max(mss, MSS_MIN))
        block.sending.lower_mss(block.path_mss)
        if self.state not in (*HANDSHAKING, State.CLOSED):
            block.send_pending_data(now)

    def receive_icmp_error(self, number: int) -> None:
        """Fail a pending connect with the errno ``number``, because an ICMP error has arrived.

        In every state other than SYN_SENT, the error is ignored (RFC 5927).
        """
        if self.state is State.SYN_SENT:
            self.enter_closed_state(number)

    # -- states -----------------------------------------------------------------------------------

    def send_syn(self, now: float) -> None:
        """Send or retransmit our SYN, and start its timer."""
        self.block.send_syn(is_answer=self.state is State.SYN_RECEIVED)
        self.state_deadline = now + self.block.rto.timeout_s

    def enter_time_wait(self, now: float) -> None:
        """Enter the state TIME_WAIT, and start the timer that finally closes the connection."""
        self.state = State.TIME_WAIT
        self.state_deadline = now + TIME_WAIT_S
        self.block.sending.deadline = None

    def enter_closed_state(self, error: int) -> None:
        """Enter CLOSED with an errno (0 for a normal close), and cancel all timers."""
        self.state = State.CLOSED
        self.error = error
        self.state_deadline = self.block.ack_deadline = self.block.sending.deadline = None
        self.notify()
