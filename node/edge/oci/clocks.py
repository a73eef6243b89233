"""Applies clock faults to the kernel's clock of a real container."""

import asyncio
import contextlib
import time

from ...chaos.clock import FaultyClock
from ...chaos.table import ClockRateAndOffset
from ...keeper.requests import ProgramRequestHandlers
from ..keeper_client.connection import KeeperClient, KeeperError
from .task import RealContainerProcess

COUNT_S = 0.05
"""While a fault lasts, the kernel's count of readings is fetched this often."""


async def apply_clock_faults(clock: FaultyClock, task: RealContainerProcess, keeper: KeeperClient) -> None:
    """Apply clock faults to a real container for as long as it runs.

    Whenever a fault changes the speed or offset of ``clock``, the container's kernel clock is set to match.
    """
    changed, known = asyncio.Event(), ClockRateAndOffset(1.0, 0.0, 0.0)
    is_right = not clock.seconds_ahead()
    clock.listeners.append(changed.set)
    task.ended.add_done_callback(lambda _: changed.set())
    try:
        while not task.ended.done():
            changed.clear()
            pace = clock.rate_and_offset()
            is_right &= (pace.rate, pace.offset_s) == (known.rate, known.offset_s)
            if known.causes or not is_right:
                rate, ahead_s = 0 if is_right else pace.rate, clock.seconds_ahead() + pace.offset_s
                readings = await keeper.run_request(ProgramRequestHandlers.set_clock, task.pid, rate, ahead_s)
                for fault in known.causes:
                    fault.count_fault_hit(is_own=False, times=readings)
            known, is_right = pace, True
            wait_s = min(COUNT_S, pace.until - time.monotonic()) if pace.causes else None
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(changed.wait(), wait_s)
    except KeeperError:
        if not keeper.is_closed:
            raise
    finally:
        clock.listeners.remove(changed.set)
