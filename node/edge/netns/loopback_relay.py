"""Carries the frames of a container's diverted loopback (node/keeper/loopback.py)."""

import asyncio
import contextlib
import socket
from collections.abc import Callable, Sequence

from ...chaos.calls.outside import LoopbackPort
from ...model.address import format_ip
from ...wire import ethernet, ip, tcp
from ...wire.checksum import checksum

MTU = 65_536
"""That of Linux's loopback interface."""
FRAMES_PER_TURN = 64
"""After so many, the event loop gets its turn, so that a busy container cannot hold up its node."""
_TCP_CHECKSUM_AT = 16


class LoopbackRelay:
    """Passes each frame to ``on_frame``, which sends it on with the ``deliver`` of the given port."""

    def __init__(
        self, name: str, sockets: Sequence[socket.socket], on_frame: Callable[[LoopbackPort, bytes], None]
    ) -> None:
        self._tap, *senders = self._sockets = sockets
        self._senders = dict(zip((ethernet.IPV4, ethernet.IPV6), senders, strict=False))
        self._port, self._on_frame = LoopbackPort(f"{name}/lo", bytes(6), self._deliver, MTU), on_frame
        self._loop = asyncio.get_running_loop()
        self._loop.add_reader(self._tap, self._read_frames)

    def _read_frames(self) -> None:
        for _ in range(FRAMES_PER_TURN):
            try:
                frame = self._tap.recv(ethernet.HEADER_BYTES + MTU + 40)  # 40: an IPv6 header
            except OSError:  # no frame waits, or a program has taken the interface down
                return
            self._on_frame(self._port, _with_tcp_checksum(frame))

    def _deliver(self, frame: bytes, _now: float) -> None:
        if (head := ip.peek_ip_header_in_frame(frame)) is not None:
            with contextlib.suppress(OSError):  # TCP sends it again, unless the container has ended
                target = format_ip(head.destination), 0
                self._senders[frame[12:14]].sendto(frame[ethernet.HEADER_BYTES :], target)

    def close(self) -> None:
        """Pass on the last frames, and close the sockets, which keep the namespace alive."""
        self._read_frames()
        self._loop.remove_reader(self._tap)
        for opened in self._sockets:
            opened.close()


def _with_tcp_checksum(frame: bytes) -> bytes:
    """Fill in the checksum, which the kernel never calculates for its loopback."""
    if (head := ip.peek_ip_header_in_frame(frame)) is None:
        return frame
    start = ethernet.HEADER_BYTES + head.payload_at
    before, after = frame[start : start + _TCP_CHECKSUM_AT], frame[start + _TCP_CHECKSUM_AT + 2 :]
    total = checksum(tcp.pseudo_header(head.source, head.destination, len(frame) - start) + before + after)
    return frame[:start] + before + total.to_bytes(2, "big") + after
