"""Hosts whose clocks differ and drift: a line's true time always lies in the span that the judge is given."""

import random
from types import SimpleNamespace

import msgspec
import pytest

from shoal.cluster.hosts.clock import DRIFT_MAX, READINGS_MAX, ClockReading, HostClock
from shoal.engines.live.output_follower import _ContainerOutputJournal
from shoal.node.model.output_events import Named, Wrote
from shoal.testbed.transcript import ContainerOutputCollector
from tests.support.choice import one_in


@pytest.mark.parametrize("seed", one_in(4, range(20)))
def test_lines_keep_their_order_and_their_true_time(seed):
    rng, clock = random.Random(seed), HostClock()
    offset, rate = rng.uniform(0, 1e6), 1 + rng.uniform(-DRIFT_MAX, DRIFT_MAX) * 0.99
    for _ in range(rng.choice([2, 100, READINGS_MAX + 10])):
        now = rng.uniform(0, 100)
        reading = ClockReading(offset + now * rate, now - rng.expovariate(50), now + rng.expovariate(500))
        clock.add_reading(reading, 0.0)
    times = sorted(rng.uniform(1, 100) for _ in range(500))
    records = [Wrote("id", offset + at * rate, 1, b"%r\n" % at) for at in times]
    journal = b"".join(msgspec.json.encode(record) + b"\n" for record in (Named("id", "web"), *records))
    output = SimpleNamespace(open_journal=id, read_journal=lambda: journal, is_journal_deleted=bool)
    host = SimpleNamespace(config=SimpleNamespace(name="node-1"), output=output, clock=clock)
    transcript = ContainerOutputCollector(1.0)

    _ContainerOutputJournal(host, transcript, is_timed=True).read()

    printed = transcript.read(0.0, 200.0, lambda _: True)
    assert [float(line.what) for line in printed.lines] == times
    for line, late_s in zip(printed.lines, printed.late_s, strict=True):
        assert line.at - late_s - 1e-6 <= float(line.what) <= line.at + 1e-6
        assert late_s < 0.5
