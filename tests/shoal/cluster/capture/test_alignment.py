"""A trace over machines whose clocks are measured with an error."""

import itertools
import random

import pytest

from shoal.cluster.capture.alignment import on_one_clock
from shoal.cluster.capture.walk import PacketTraceStep
from shoal.node.model.capture import CapturePoint


@pytest.mark.parametrize("seed", range(10))
def test_hops_come_in_their_true_order(seed):
    rng, now, steps = random.Random(seed), 0, []
    uptimes = {node: rng.randrange(10**15) for node in "abc"}
    for ends in itertools.pairwise("abcba"):
        for node, stage in zip(ends, ("encapsulate", "receive"), strict=True):
            now += rng.randrange(10, 100_000)
            point = CapturePoint(interface="app", stage=stage)
            steps.append(PacketTraceStep(node, now + uptimes[node], point, "".join(ends).encode()))
    measured = {node: rng.randrange(10**7) - uptime for node, uptime in uptimes.items()}

    times = [step.at_ns for step in on_one_clock(steps, measured)]

    assert times == sorted(times)
    assert times[-1] - times[0] == steps[-1].at_ns - steps[0].at_ns
