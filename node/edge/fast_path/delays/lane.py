"""Decides when each frame of a lane is due, and counts what happens to it. Times are monotonic seconds."""

import math
from collections import deque
from collections.abc import Collection, Sequence
from itertools import pairwise
from typing import NamedTuple

from ....chaos.impairments.link import leaving_time
from ..pairs import Effect
from .cells import CHANGES, Field
from .marks import LOST, RECEIVER_MASK

HELD_MAX = 1 << 17
HELD_BYTES_MAX = 1 << 28
"""The frames and the bytes that wait in one lane. More are lost."""
LOST_HELD_MAX = 4096
"""Lost frames keep their places up to this number, because the kernel finds the first of a queue fastest."""
TCP_HEADERS_BYTES = 52
"""Those of IPv4, and of TCP with timestamps. The queue does not tell how a super-frame would be cut."""

type Arrival = tuple[int, int, int, int, int]
"""A frame's number, its mark, the seconds and microseconds of its Unix time, and its IP packet's length."""
type Verdict = tuple[int, int]
"""A frame's number with 0, for all frames up to it; or with the mark that this frame alone gets."""
type _Held = tuple[float, int, int, int, int, float]
"""A frame's due time, number, mark, packets, their bytes, and its time of arrival."""


class Stage(NamedTuple):
    """An effect on the way of a lane's frames."""

    effect: Effect
    cell: memoryview[float]
    empty_at: memoryview[float]
    """One number: when the queue of its bandwidth is empty."""
    node: memoryview[float]
    """All cells of its node."""


class _Leg(NamedTuple):
    """Stages that a frame passes without meeting other traffic, and the frames that are in them."""

    stages: list[Stage]
    frames: deque[_Held]


class Lane:
    """Holds the numbers of the frames that wait in one queue of the kernel. ``mtu`` is that of their way."""

    def __init__(self, stages: Sequence[Stage], mtu: int) -> None:
        self._stages, self._mtu = stages, mtu
        self._is_timed = any(stage.effect.bits_per_s or stage.effect.delay_s for stage in stages)
        self._legs = [_Leg([], deque())]
        for stage in stages:
            # Other traffic shares a bandwidth, so a frame must not take its place there ahead of time.
            last = self._legs[-1].stages
            if stage.effect.bits_per_s and any(one.effect.bits_per_s or one.effect.delay_s for one in last):
                self._legs.append(_Leg([], deque()))
            self._legs[-1].stages.append(stage)
        self._held = self._held_bytes = self._lost_held = 0
        self._released = 0, 0.0
        """The number of frames in the last verdicts, and the sum of their due times."""

    @property
    def next_due(self) -> float:
        """When release() next has something to do; inf if no frame waits."""
        due = math.inf
        for _, frames in self._legs:
            if frames and frames[0][0] < due:
                due = frames[0][0]
        return due

    def admit(self, arrivals: Sequence[Arrival], unix_now: float, now: float) -> list[Verdict]:
        """Take new frames. Return the verdicts of those that must leave at once, as lost."""
        mtu, refused, admitted, matched = self._mtu, [], [], 0
        for number, mark, seconds, microseconds, length in arrivals:
            packets, size = 1, length
            if length > mtu:
                packets = -((TCP_HEADERS_BYTES - length) // (mtu - TCP_HEADERS_BYTES))
                size += (packets - 1) * TCP_HEADERS_BYTES
            if self._held >= HELD_MAX or self._held_bytes >= HELD_BYTES_MAX:
                self.count_overflow(packets)
                refused.append((number, mark | LOST))
                continue
            self._held += 1
            self._held_bytes += size
            matched += packets
            age_s = unix_now - seconds - microseconds * 1e-6
            arrived = now - age_s if age_s > 0 else now  # the machine's clock can be set back
            admitted.append((arrived, number, mark, packets, size, arrived))
        return refused + self._enter(self._legs[0], admitted, matched)

    def _enter(self, leg: _Leg, frames: Sequence[_Held], matched: int) -> list[Verdict]:
        """Put frames with ``matched`` packets into a leg. Return the verdicts of those that must leave."""
        stages, held = leg
        refused, dropped = [], 0
        delay_s = sum(stage.effect.delay_s for stage in stages)
        has_bandwidth = any(stage.effect.bits_per_s for stage in stages)
        for at, number, mark, packets, size, arrived in frames:
            if mark & LOST:
                due: float | None = 0.0
            else:
                due = _pass_stages(stages, at, packets, size) if has_bandwidth else at + delay_s
            if due is not None:
                held.append((due, number, mark, packets, size, arrived))
                continue
            dropped += packets
            self._held -= 1
            self._held_bytes -= size
            if self._lost_held < LOST_HELD_MAX:
                self._lost_held += 1
                held.append((0.0, number, mark | LOST, 0, 0, 0.0))
            else:
                refused.append((number, mark | LOST))
        for stage in stages:
            stage.cell[Field.MATCHED] += matched
            stage.cell[Field.PASSED] += matched - dropped
        self._announce()
        return refused

    def _move_on(self, now: float) -> list[Verdict]:
        """Let the frames that have passed a leg enter the next."""
        refused = []
        for (_, held), later in pairwise(self._legs):
            frames = []
            while held and held[0][0] <= now:
                frames.append(held.popleft())
            refused += self._enter(later, frames, sum(frame[3] for frame in frames))
        return refused

    def release(self, now: float, gone: Collection[int] = ()) -> list[Verdict]:
        """Return the verdicts of the frames that are due. Call record_release() when they are sent.

        The frames for the receivers in ``gone`` are counted and lost.
        """
        held, last = self._legs[-1].frames, None
        verdicts = self._move_on(now) if len(self._legs) > 1 else []
        frames = all_packets = all_bytes = 0
        all_due = all_delay_s = 0.0
        while held and held[0][0] <= now:
            due, number, mark, packets, size, arrived = held.popleft()
            if mark & LOST or mark & RECEIVER_MASK in gone:
                if mark & LOST:
                    self._lost_held -= 1
                else:
                    self._held -= 1
                self._held_bytes -= size
                self._stages[0].cell[Field.ORPHANED] += packets
                if last is not None:
                    verdicts.append((last, 0))
                verdicts.append((number, mark | LOST))
                last = None
                continue
            last = number
            frames += 1
            all_packets += packets
            all_bytes += size
            all_due += due
            all_delay_s += due - arrived
        if last is not None:
            verdicts.append((last, 0))
        self._held -= frames
        self._held_bytes -= all_bytes
        for effect, cell, _, _ in self._stages:
            cell[Field.ARRIVED] += all_packets
            cell[Field.ARRIVED_BYTES] += all_bytes + all_packets * effect.header_bytes
        if self._is_timed:
            self._released = frames, all_due
            self._stages[0].cell[Field.DELAY_S] += all_delay_s
        return verdicts

    def record_release(self, at: float) -> None:
        """Measure the lateness of the last release, whose frames have arrived at this time on average."""
        (frames, all_due), cell = self._released, self._stages[0].cell
        cell[Field.DELIVERED] += frames
        cell[Field.LATE_S] += max(0.0, frames * at - all_due)
        self._announce()

    def count_overflow(self, packets: int) -> None:
        """Count packets for which the delay line had no room."""
        self._stages[0].cell[Field.OVERFLOWED] += packets
        self._announce()

    def _announce(self) -> None:
        for stage in self._stages:
            stage.node[CHANGES] += 1


def _pass_stages(stages: Sequence[Stage], at: float, packets: int, size: int) -> float | None:
    """Return when a frame has passed the stages; None if one of them has no room for it."""
    for effect, cell, empty_at, _ in stages:
        if effect.bits_per_s:
            wire_bytes = size + packets * effect.header_bytes
            leaves = leaving_time(at, empty_at[0], wire_bytes, effect.bits_per_s, effect.queue_bytes)
            if leaves is None:
                cell[Field.DROPPED] += packets
                return None
            at = empty_at[0] = leaves
        at += effect.delay_s
    return at
