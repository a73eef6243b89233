"""The services of a simulated cluster read virtual time, but sleep on the real event loop."""

import asyncio
from contextlib import closing

from shoal.engines.simulator.loop import VirtualClock, VirtualTimeLoop
from tests.support.waiting import TIMEOUT_S


async def test_a_sleep_outside_the_world_ends_and_leaves_its_time_alone() -> None:
    with closing(VirtualTimeLoop()) as world:
        clock = VirtualClock(world)
        before = clock.now()
        await asyncio.wait_for(clock.sleep(0.001), TIMEOUT_S)
        assert clock.now() == before
