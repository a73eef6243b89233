"""What simulated containers rarely send: overlapping segments, wrapping numbers, and too much data."""

import pytest

from shoal.node.chaos.calls.relay import BACKLOG_BYTES, RelayEnd
from shoal.node.chaos.calls.stream import Stream
from shoal.node.wire import tcp
from shoal.node.wire.tcp_head import TcpHeaderFields


def segment(position: int, data: bytes) -> TcpHeaderFields:
    end = bytes(4), 80
    return TcpHeaderFields(end, end, position % 2**32, 0, tcp.ACK, data, len(data), 1024, b"")


@pytest.mark.parametrize("start", [0, 2**32 - 2])
def test_each_byte_is_read_once_and_in_order(start: int) -> None:
    stream, sent = Stream(start), [(0, b"ab"), (3, b"def"), (1, b"bcd"), (4, b"ef")]
    assert b"".join(stream.receive(segment(start + offset, data))[0] for offset, data in sent) == b"abcdef"


def test_a_sender_is_stopped_until_its_backlog_is_delivered() -> None:
    own, windows = Stream(0), []
    end = RelayEnd(own, Stream(0), lambda *fields: windows.append(fields[3]), 1000, 0.0)
    own.receive(segment(0, bytes(BACKLOG_BYTES + 1)))
    end.flush(0.0)
    own.released = own.received
    own.acknowledge(own.received)
    end.flush(1.0)
    assert windows == [0, 1024]
