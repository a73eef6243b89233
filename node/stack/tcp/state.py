"""The states of a TCP connection (RFC 9293 section 3.3.2)."""

from enum import StrEnum


class State(StrEnum):
    """A state of a connection, with the name that `netstat` prints."""

    CLOSED = "CLOSED"
    SYN_SENT = "SYN_SENT"
    SYN_RECEIVED = "SYN_RECV"
    ESTABLISHED = "ESTABLISHED"
    FIN_WAIT_1 = "FIN_WAIT1"
    """We have sent a FIN, which is not acknowledged."""
    FIN_WAIT_2 = "FIN_WAIT2"
    """Our FIN is acknowledged; the other end may still send."""
    CLOSE_WAIT = "CLOSE_WAIT"
    """The other end has sent a FIN; we may still send."""
    CLOSING = "CLOSING"
    """Both have sent a FIN at the same time."""
    LAST_ACK = "LAST_ACK"
    """Both have sent a FIN; ours is not acknowledged."""
    TIME_WAIT = "TIME_WAIT"
    """The connection has ended; old segments may still arrive."""


HANDSHAKING = (State.SYN_SENT, State.SYN_RECEIVED)
OPEN_TO_WRITE = (State.ESTABLISHED, State.CLOSE_WAIT)
