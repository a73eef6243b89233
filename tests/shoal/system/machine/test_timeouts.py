"""Timeouts count only the time in which Shoal could work."""

import asyncio
import gc
import sys
import weakref

import pytest

from shoal.engines.simulator import loop
from shoal.system.machine import timeouts
from shoal.system.machine.timeouts import (
    GAP_S,
    HANG_S,
    NOTICE_S,
    STEP_S,
    VARIABLE,
    Deadline,
    LoadAdjustedClock,
)


@pytest.mark.parametrize(
    ("load", "factor", "step_s", "counted_s"),
    [
        (1, "", STEP_S, 10),
        (4, "", STEP_S, 10),
        (24, "", STEP_S, 10 / 6),  # 48 busy loops on two cores
        (1, "5", STEP_S, 2),
        (1, "", 10, GAP_S),  # the process did not run
        (1, "nan", STEP_S, 10),
        (1, "0", STEP_S, 10),
    ],
)
def test_what_ten_real_seconds_count(load, factor, step_s, counted_s, monkeypatch):
    monkeypatch.setenv(VARIABLE, factor)
    steps = round(10 / step_s)
    clock = LoadAdjustedClock((number * step_s for number in range(steps + 1)).__next__, lambda: load)
    assert [clock.now() for _ in range(steps)][-1] == pytest.approx(counted_s)


def test_a_deadline_waits_for_progress_shows_it_and_tells_its_end(monkeypatch, capsys):
    at, told, working = [0.0], [], [True]
    monkeypatch.setattr(timeouts, "now", lambda: at[0])
    monkeypatch.setattr(timeouts, "listeners", [told.append])
    monkeypatch.setattr(timeouts, "NOTICE_S", 0)
    deadline = Deadline(3, "the keeper", lambda: working[0])
    at[0] = NOTICE_S
    assert not deadline.is_over()
    assert "Still waiting for the keeper" in capsys.readouterr().err
    deadline.restart()
    at[0] = HANG_S
    assert not deadline.is_over()
    at[0] += NOTICE_S
    assert deadline.is_over()
    deadline.restart()
    at[0], working[0] = at[0] + 3, False
    assert deadline.is_over()
    assert told == ["the keeper"] * 2


def test_a_simulation_knows_no_factor(monkeypatch):
    async def waited_s():
        begun = timeouts.now()
        with pytest.raises(TimeoutError):
            async with timeouts.timeout(4):
                await asyncio.Event().wait()
        return timeouts.now() - begun

    monkeypatch.setenv(VARIABLE, "5")
    assert loop.run(waited_s()) == pytest.approx(4)


def test_a_command_that_hangs_is_ended():
    with pytest.raises(TimeoutError):
        timeouts.run([sys.executable, "-c", "import signal; signal.pause()"], Deadline(0.01))


async def test_a_cancelled_wait_frees_what_it_held_without_the_garbage_collector() -> None:
    """A gRPC call keeps its connection open until it is freed, and an idle process collects nothing."""
    held = weakref.WeakSet()

    async def wait() -> None:
        held.add(call := asyncio.Event())
        async with timeouts.timeout():
            await call.wait()

    gc.disable()
    try:
        task = asyncio.create_task(wait())
        await asyncio.sleep(0)
        task.cancel()
        await asyncio.wait([task])
        del task
        await asyncio.sleep(0)
        assert not held
    finally:
        gc.enable()
