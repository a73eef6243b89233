"""A lane of the delay line treats frames as the switchboard does, and accounts for each."""

import math
import random

import pytest

from shoal.node.chaos.applier import FaultApplier
from shoal.node.chaos.faults import Direction, Fault, Scope, TrafficAttributes
from shoal.node.chaos.impairments.link import Bandwidth, Delay
from shoal.node.chaos.kinds import Plane
from shoal.node.chaos.runs import apply_faults_to_packet
from shoal.node.edge.fast_path.delays import lane as lanes
from shoal.node.edge.fast_path.delays.cells import Field
from shoal.node.edge.fast_path.delays.lane import Lane, Stage
from shoal.node.edge.fast_path.delays.marks import LOST
from shoal.node.edge.fast_path.pairs import Effect

HEADER_BYTES, MTU, UNIX_S = 50, 1450, 1_800_000_000


def stage_of(kind):
    cell = memoryview(bytearray(8 * len(Field))).cast("d")
    return Stage(Effect(1, *kind.kernel_effect, HEADER_BYTES), cell, cell, memoryview(bytearray(8)).cast("d"))


class Kernel:
    """Keeps frames until a verdict releases them, as netfilter's queue does."""

    def __init__(self, *kinds):
        self.stages = [stage_of(kind) for kind in kinds]
        self.lane, self.waiting = Lane(self.stages, MTU), []
        self.arrived, self.lost = {}, []
        self.sent = 0

    def send(self, at_us, length, receiver=1, read_after_s=0.0):
        self.sent += 1
        self.waiting.append(self.sent)
        seconds, microseconds = divmod(at_us, 1_000_000)
        now = at_us / 1e6 + read_after_s
        arrival = self.sent, receiver, UNIX_S + seconds, microseconds, length
        self.obey(self.lane.admit([arrival], UNIX_S + now, now), now)

    def release_until(self, end_s, late_s=0.0, gone=()):
        while (due := self.lane.next_due) < end_s:
            self.obey(self.lane.release(due + late_s, gone), due + late_s)
            self.lane.record_release(due + late_s)

    def obey(self, verdicts, now):
        for number, mark in verdicts:
            if mark:
                assert mark & LOST
                self.waiting.remove(number)
                self.lost.append(number)
            while not mark and self.waiting and self.waiting[0] <= number:
                self.arrived[self.waiting.pop(0)] = now


@pytest.mark.parametrize("seed", range(20))
def test_frames_arrive_and_get_lost_as_in_the_switchboard(seed, monkeypatch):
    rng = random.Random(seed)
    monkeypatch.setattr(lanes, "LOST_HELD_MAX", rng.choice([0, 3, 4096]))
    bandwidths = [Bandwidth(rng.uniform(1e6, 1e7), rng.randrange(3000, 30_000)) for _ in range(seed % 3)]
    kinds = [*bandwidths, Delay(rng.uniform(0.001, 0.1))]
    kernel, at_us, expected = Kernel(*kinds), 0, {}
    appliers = [FaultApplier(Fault("f", kind, Scope(), 0, math.inf), 1) for kind in kinds]
    for number in range(1, 501):
        at_us, length = at_us + rng.choice([1, 200, 2000]), rng.randrange(28, MTU + 1)
        kernel.release_until(at_us / 1e6)
        kernel.send(at_us, length, read_after_s=rng.uniform(0, 0.0005))
        traffic = TrafficAttributes(Plane.DATA, Direction.OUTGOING, bytes=length + HEADER_BYTES)
        effect = apply_faults_to_packet([(applier, traffic) for applier in appliers], at_us / 1e6, rng)
        if effect.mode is None:
            expected[number] = effect.due
    kernel.release_until(math.inf)

    assert kernel.arrived == pytest.approx(expected, abs=1e-5)
    assert list(kernel.arrived) == sorted(expected)
    assert bool(kernel.lost) == bool(bandwidths)
    assert (
        sum(stage.cell[Field.DROPPED] for stage in kernel.stages) == len(kernel.lost) == 500 - len(expected)
    )
    assert kernel.stages[0].cell[Field.MATCHED] == 500
    assert {stage.cell[Field.ARRIVED] for stage in kernel.stages} == {len(expected)}


@pytest.mark.parametrize("first", [Delay(0.2), Bandwidth(4e4)], ids=repr)
def test_a_frame_that_waits_for_its_own_fault_leaves_a_shared_link_to_others(first):
    link = Bandwidth(2e7, 125_000)
    faulted, bystander = Kernel(first, link), Kernel(link)
    bystander.lane = Lane([faulted.stages[1]], MTU)
    faulted.send(0, 950)
    bystander.send(1000, 950)
    for kernel in (bystander, faulted):
        kernel.release_until(1)
    assert bystander.arrived == pytest.approx({1: 0.0014}, abs=1e-5)
    assert faulted.arrived == pytest.approx({1: 0.2004}, abs=1e-5)


def test_a_late_release_is_measured_and_a_late_reading_adds_nothing():
    kernel = Kernel(Delay(0.01))
    kernel.send(0, 100, read_after_s=0.004)
    kernel.release_until(1, late_s=0.002)
    cell = kernel.stages[0].cell
    assert kernel.arrived == pytest.approx({1: 0.012}, abs=1e-6)
    assert (cell[Field.DELIVERED], cell[Field.DELAY_S], cell[Field.LATE_S]) == pytest.approx((1, 0.01, 0.002))


@pytest.mark.parametrize(("payload", "segments"), [(1398, 1), (1399, 2), (4096, 3), (46 * 1398, 46)])
def test_a_super_frame_counts_as_the_segments_on_a_wire(payload, segments):
    kernel = Kernel(Delay(0.01))
    kernel.send(0, 52 + payload)
    kernel.release_until(1)
    cell = kernel.stages[0].cell
    assert (cell[Field.ARRIVED], cell[Field.ARRIVED_BYTES]) == (segments, payload + segments * 102)


def test_frames_beyond_the_limit_or_without_a_receiver_are_counted(monkeypatch):
    monkeypatch.setattr(lanes, "HELD_MAX", 4)
    kernel = Kernel(Delay(0.01))
    for at_us in range(6):
        kernel.send(at_us, 100, receiver=1 + at_us % 2)
    kernel.release_until(1, gone={2})
    cell = kernel.stages[0].cell
    assert (list(kernel.arrived), sorted(kernel.lost)) == ([1, 3], [2, 4, 5, 6])
    assert (cell[Field.OVERFLOWED], cell[Field.ORPHANED], cell[Field.ARRIVED]) == (2, 2, 2)
