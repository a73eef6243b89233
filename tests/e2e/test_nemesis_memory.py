"""The nemesis tells a leak from memory that has reached its limit, and from a restart that hides one."""

import random

import pytest

from tests.tools.nemesis.memory import MemorySamples

HOUR_S = 3600


@pytest.mark.parametrize(
    ("mib_at", "restarts_after_s", "verdict"),
    [
        (lambda at: 70 + min(at, 1200) / 100, HOUR_S, "has stopped growing"),
        (lambda at: 70 + at % 300 / 30, HOUR_S, "has stopped growing"),
        (lambda at: 70 + at / 600, HOUR_S, "still grows in node-1"),
        (lambda at: 70 + at % 600 / 60, 600, "is undecided: node-1 did not live"),
        (lambda at: 70 + 5 * (at > 2700), HOUR_S, "is undecided: node-1 grew in the last"),
    ],
    ids=["limit", "sawtooth", "leak", "restarts", "late step"],
)
def test_the_verdict_on_memory(mib_at, restarts_after_s, verdict):
    samples, rng = MemorySamples(), random.Random(1)
    for at in range(0, HOUR_S, 10):
        series = samples.series.setdefault(("node-1", at // restarts_after_s), [])
        series.append((at, mib_at(at) + rng.random()))
    lines, grows = samples.describe(HOUR_S, ["node-1"])
    assert verdict in lines[-1]
    assert grows == ("still grows" in verdict)
