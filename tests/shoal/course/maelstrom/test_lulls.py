"""A lull postpones the schedule by its length, and ends early if the nodes work hard."""

import asyncio
import random

import pytest

from shoal.course.maelstrom.lulls import PausableClock, random_pause_duration_s
from shoal.engines.simulator.loop import VirtualClock, run


@pytest.mark.parametrize("seed", range(20))
def test_each_call_comes_at_its_time_plus_the_lulls_before_it(seed):
    async def play():
        rng, clock = random.Random(seed), VirtualClock(asyncio.get_running_loop())
        schedule, called, lulls = PausableClock(clock), {}, []
        times = [rng.uniform(0, 10) for _ in range(30)]
        for at in times:
            schedule.call_at(at, lambda at=at: called.update({at: (clock.now(), schedule.now() >= at)}))
        schedule.call_at(9.999, called.clear).cancel()
        for _ in range(3):
            await schedule.sleep(rng.uniform(0, 3))
            lulls.append((schedule.now(), await schedule.pause_for(random_pause_duration_s(rng), bool)))
        await schedule.sleep(10)
        for at in times:
            assert called[at] == (
                pytest.approx(at + sum(lasted for began, lasted in lulls if began < at)),
                True,
            )

    run(play())


@pytest.mark.parametrize(
    ("beat_s", "is_frozen", "lasted_s"), [(1, False, 1000), (0.01, False, 30), (1, True, 40)]
)
def test_how_long_a_lull_lasts(beat_s, is_frozen, lasted_s):
    async def play():
        clock = VirtualClock(asyncio.get_running_loop())

        def beat():
            clock.call_at(clock.now() + beat_s, beat)

        beat()
        return await PausableClock(clock).pause_for(1000, lambda: is_frozen)

    assert run(play()) == pytest.approx(lasted_s, rel=0.12)
