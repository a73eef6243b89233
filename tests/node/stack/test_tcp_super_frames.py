"""The TCP of a live host sends and receives super-frames, also on a link that loses single segments."""

import random
from dataclasses import dataclass, field

import pytest

from shoal.node.wire import super_frame
from tests.node.stack.test_tcp import Link, talk
from tests.support.choice import one_in

DATA = random.Random(1).randbytes(1_000_000)


@dataclass
class OffloadingLink(Link):
    """Carries a super-frame whole, unless it loses or repeats packets: then it cuts."""

    sent: list[int] = field(default_factory=list)
    """The number of segments in each frame of the client."""
    answers: int = 0

    def _sender(self, side: int):
        one_by_one = super()._sender(side)

        def transmit(frame: bytes, now: float) -> None:
            self.sent += [super_frame.segment_count(frame)] if side == 0 else []
            self.answers += side
            if self.loss or self.duplicate:
                for segment in super_frame.cut(frame):
                    assert len(segment) <= 1514
                    one_by_one(segment, now)
            else:
                self._count += 1
                self._flying.append((now + self.delay_s, self._count, 1 - side, frame))
                self._flying.sort()

        return transmit


def transfer(link: OffloadingLink, *, sends_super_frames: bool = True) -> OffloadingLink:
    link.hosts[0].stack.tcp.sends_super_frames = sends_super_frames
    client, server = talk(link, DATA, b"thanks")
    while not server.has_heard_all:  # the link is idle, but the buffer holds many reads
        server.act()
        assert link.step() or server.connection.block.receiving.finished
    assert (server.heard == DATA, client.heard) == (True, b"thanks")
    assert not any(host.drops() for host in link.hosts) or link.loss or link.duplicate
    return link


def test_a_transfer_takes_a_fraction_of_the_frames_and_of_the_acknowledgments() -> None:
    whole, plain = transfer(OffloadingLink()), transfer(OffloadingLink(), sends_super_frames=False)
    assert max(plain.sent) == 1, "as in a simulation"
    assert len(whole.sent) < len(plain.sent) / 5
    assert whole.answers < plain.answers / 2


@pytest.mark.parametrize(("loss", "duplicate"), one_in(4, [(0.005, 0.0), (0.1, 0.0), (0.01, 0.1)]))
def test_every_byte_arrives_once_when_single_segments_are_lost(loss: float, duplicate: float) -> None:
    assert max(transfer(OffloadingLink(loss=loss, duplicate=duplicate)).sent) > 1


def test_a_single_super_frame_is_acknowledged_when_it_is_read_and_not_after_a_delay() -> None:
    link = OffloadingLink()
    link.hosts[0].stack.tcp.sends_super_frames = True
    client, server = link.pair()
    client.write(DATA[:2000], link.now)
    link.flush(client)
    link.run(link.now + 0.0015)
    assert (link.sent[-1], server.read(2000)) == (2, DATA[:2000])
    link.flush(server)
    link.run(link.now + 0.0015)
    assert client.block.sending.is_idle
