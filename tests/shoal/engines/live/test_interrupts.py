"""An impatient user's Ctrl-C does not keep a live run from cleaning up."""

import asyncio
import signal

import pytest

from shoal.engines.live import interrupts
from shoal.engines.live.interrupts import await_uninterrupted, run_until_interrupt


@pytest.fixture(autouse=True)
def as_in_a_terminal():
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    yield
    signal.signal(signal.SIGINT, before)


async def interrupted_twice(done):
    async def clean_up():
        await asyncio.sleep(0)
        done.append("cleanup")

    signal.raise_signal(signal.SIGINT)
    try:
        await asyncio.Event().wait()
    finally:
        signal.raise_signal(signal.SIGINT)
        await await_uninterrupted(clean_up())


def test_a_second_ctrl_c_just_before_the_cleanup_does_not_skip_it():
    done = []
    with pytest.raises(KeyboardInterrupt):
        run_until_interrupt(interrupted_twice(done))
    assert done == ["cleanup"]
    assert signal.getsignal(signal.SIGINT) is signal.default_int_handler


def test_a_much_later_ctrl_c_ends_a_run_that_does_not_react(monkeypatch):
    monkeypatch.setattr(interrupts, "INSIST_S", -1.0)
    done = []
    with pytest.raises(KeyboardInterrupt):
        run_until_interrupt(interrupted_twice(done))
    assert done == []
