"""The carrier beside a program brings messages of any length to other containers."""

import queue

from shoal.course.maelstrom.containers.carrier import DATAGRAM_BYTES_MAX, SidecarTransport
from tests.support.waiting import TIMEOUT_S


def test_long_messages_arrive_like_short_ones_and_those_for_nobody_are_lost() -> None:
    came: queue.Queue[tuple[str, bytes]] = queue.Queue()
    sender = SidecarTransport("n1", lambda name, line: None, "127.70.0.1")
    receiver = SidecarTransport("n2", lambda name, line: came.put((name, line)), "127.70.0.2")
    sender.start_receiver_threads()
    receiver.start_receiver_threads()
    sender.send("nobody.invalid", b"hello\n")
    for line in (b"short\n", b"x" * DATAGRAM_BYTES_MAX + b"\n"):
        sender.send("127.70.0.2", line)
        assert came.get(timeout=TIMEOUT_S) == ("n1", line)
