"""Header prediction changes no segment: transfers are the same with and without it."""

import random

import pytest

from shoal.node.stack.tcp import arrival
from shoal.node.stack.tcp.connection import Connection
from shoal.node.stack.tcp.controlblock import FourTuple

ONE, OTHER = (b"\n\0\0\1", 1), (b"\n\0\0\2", 2)


def transfer(seed):
    """Send data over a link that loses, repeats and reorders, to a slow reader. Return all that happened."""
    rng, now, seen = random.Random(seed), 0.0, []
    client = Connection(FourTuple(ONE, OTHER), 2**32 - 50_000, 1000, lambda: seen.append("client"))
    server = Connection(FourTuple(OTHER, ONE), 7, 1000, lambda: seen.append("server"))
    client.send_initial_syn(now)
    server.answer_syn(client.block.outbox.popleft(), now)
    for step in range(150):
        now += 0.05
        for sender, receiver in ((server, client), (client, server)):
            segments = list(sender.block.outbox)
            sender.block.outbox.clear()
            if step > 2 and segments and rng.random() < 0.3:
                segments[rng.randrange(len(segments))] = rng.choice(segments)
            for segment in segments:
                seen.append(segment)
                arrival.receive(receiver, segment, now)
            receiver.run_due_timers(now)
            if receiver.send_buffer_space and rng.random() < (0.8 if receiver is client else seed % 3 * 0.03):
                receiver.write(rng.randbytes(rng.randrange(1, 20_000)), now)
            if not receiver.error and not 40 < step < 90 and (receiver is server or step % 20 == 0):
                seen.append(receiver.read(rng.randrange(1, 30_000)))
        if step == 130:
            server.read(1 << 20)
            (client.finish if seed % 2 else server.close)(now)
        seen.append((server.state, server.block.sending.window, server.block.window_sequence))
    return seen


@pytest.mark.parametrize("seed", range(6))
def test_a_transfer_is_the_same_without_prediction(seed, monkeypatch):
    real, hits = arrival._try_header_prediction, []

    def counted(*arguments):
        hits.append(real(*arguments))
        return hits[-1]

    monkeypatch.setattr(arrival, "_try_header_prediction", counted)
    predicted = transfer(seed)
    assert 10 < sum(hits) < len(hits)
    monkeypatch.setattr(arrival, "_try_header_prediction", lambda *_: False)
    assert transfer(seed) == predicted
