"""Jitter keeps the mean of a delay, and the order within each connection."""

import random
import statistics

import pytest

from shoal.node.chaos.faults import Direction, FaultInjectionRequest, Scope, TrafficAttributes
from shoal.node.chaos.impairments.link import Delay
from shoal.node.chaos.kinds import Plane
from shoal.node.chaos.table import FaultTable

TRAFFIC = TrafficAttributes(Plane.DATA, Direction.OUTGOING, "node-2", 100)
PACES = {
    "bulk": lambda rng, now, due: now + 0.0001,
    "stream": lambda rng, now, due: now + 0.01,
    "as fast as the delay": lambda rng, now, due: now + 0.2,
    "random": lambda rng, now, due: now + rng.expovariate(10),
    "request and reply": lambda rng, now, due: due + 0.001,
    "bursts": lambda rng, now, due: now if rng.random() < 0.7 else due + 0.001,
}
"""When a connection sends its next packet, given when it sent the last, and when that arrives."""


@pytest.mark.parametrize("pace", PACES)
def test_the_mean_holds_at_any_pace_and_no_packet_overtakes_its_connection(pace) -> None:
    table, rng = FaultTable(random.Random(1)), random.Random(2)
    table.inject_fault(FaultInjectionRequest(Delay(0.2, 0.15), Scope(), 3600), 0.0)
    delays = []
    # Where both kinds of draw take turns, a connection needs some time to give back its excess.
    packets = 1000 if pace in ("as fast as the delay", "random") else 10
    for flow in range(30_000 // packets):
        now = last_due = 0.0
        for _ in range(packets):
            [(_, effect)] = table.apply_to_frame(b"frame", TRAFFIC, now, flow)
            assert effect.due >= last_due
            delays.append(effect.due - now)
            now, last_due = PACES[pace](rng, now, effect.due), effect.due
    assert statistics.mean(delays) == pytest.approx(0.2, rel=0.03)
    assert 0.05 - 1e-9 <= min(delays) < 0.055
    assert 0.345 < max(delays) <= 0.35 + 1e-9
