"""Drops or resumes a frame that a container fault has taken from the switchboard.

While such a fault is active, ``Switchboard.intercept`` sees each frame at its sending port and at its
receiving port. It may take the frame, and then calls drop_frame() or resume_forwarding_frame(), now or later
(node/chaos/container_ports.py).
"""

from msgspec.structs import replace

from ..wire.super_frame import segment_count
from .drops import DropReason
from .segment import Port
from .switchboard import Switchboard


def resume_forwarding_frame(
    board: Switchboard, port: Port, frame: bytes, now: float, *, is_outgoing: bool
) -> None:
    """Resume forwarding a frame that a container fault intercepted; drop the frame if its port is gone."""
    is_inside, board._moving = board._moving, True
    try:
        if port.segment is None:
            board._drop(DropReason.PORT_DOWN, None, port.name, frame, now)
        elif is_outgoing:
            board._forward_frame(port, frame, now, treated=True)
        else:
            board._deliver_to_port(port.segment, port, frame, now, treated=True)
    finally:
        if not is_inside:
            board._forward_queued_frames(now)


def drop_frame(board: Switchboard, port: Port, frame: bytes, now: float, *, is_outgoing: bool) -> None:
    """Drop a frame that a container fault intercepted: count it, and report it to the packet observers."""
    point, reached = (port.sends, "transmit") if is_outgoing else (port.takes, "deliver")
    board.counters.count_segment_drops(DropReason.CONTAINER_FAULT, point.segment, segment_count(frame))
    if board.counters.loss_listener is not None:
        board.counters.loss_listener.record_lost_frame(frame, segment_count(frame))
    if board.observers.emit is not None:
        dropped = replace(point, stage="drop", drop=DropReason.CONTAINER_FAULT, reached=reached)
        board.observers.report_switchboard_drop(now, dropped, frame)
