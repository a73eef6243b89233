"""Handles Ctrl-C and termination signals so that they stop a live run, but never interrupt its cleanup."""

import asyncio
import math
import signal
import threading
import time
from collections.abc import Coroutine
from contextlib import suppress
from types import FrameType

from shoal.cluster.processes import ignore_interrupts

INSIST_S = 10.0
"""For this long after a Ctrl-C, further ones only repeat its cancellation, so the run reaches its cleanup.

A later Ctrl-C raises KeyboardInterrupt at once, which is the way out of a blocked event loop.
"""


def run_until_interrupt[Outcome](work: Coroutine[None, None, Outcome]) -> Outcome:
    """Run a coroutine in a new event loop; on a signal, cancel it and raise KeyboardInterrupt.

    That applies to Ctrl-C, and also to SIGTERM and SIGHUP if the process has Python handlers for them.
    """
    is_main_thread = threading.current_thread() is threading.main_thread()
    numbers = (signal.SIGTERM, signal.SIGHUP) if is_main_thread else ()
    handlers = {number: handler for number in numbers if callable(handler := signal.getsignal(number))}
    handles_ctrl_c = is_main_thread and signal.getsignal(signal.SIGINT) is signal.default_int_handler

    async def run_and_cancel_on_signal() -> Outcome:
        task = asyncio.current_task()
        assert task is not None
        for number in handlers:  # an exception from its own handler could hit another task
            asyncio.get_running_loop().add_signal_handler(number, task.cancel)
        if handles_ctrl_c:
            _cancel_on_ctrl_c(task)
        return await work

    try:
        return asyncio.run(run_and_cancel_on_signal())
    except asyncio.CancelledError:
        raise KeyboardInterrupt from None
    finally:
        for number, handler in handlers.items():  # closing the loop has reset it
            signal.signal(number, handler)
        if handles_ctrl_c:
            signal.signal(signal.SIGINT, signal.default_int_handler)


def _cancel_on_ctrl_c[Outcome](task: asyncio.Task[Outcome]) -> None:
    """Replace asyncio's handler of SIGINT, which would raise KeyboardInterrupt at the second Ctrl-C."""
    insist_at = math.inf

    def handle(number: int, frame: FrameType | None) -> None:
        nonlocal insist_at
        if task.done() or time.monotonic() > insist_at:
            raise KeyboardInterrupt
        insist_at = min(insist_at, time.monotonic() + INSIST_S)
        task.cancel()
        task.get_loop().call_soon_threadsafe(lambda: None)  # wakes the loop

    signal.signal(signal.SIGINT, handle)


async def await_uninterrupted[Outcome](cleanup: Coroutine[None, None, Outcome]) -> Outcome:
    """Await a cleanup, and discard each Ctrl-C and cancellation that comes meanwhile."""
    with ignore_interrupts():
        task = asyncio.create_task(cleanup)
        while not task.done():
            with suppress(asyncio.CancelledError):  # from a signal that was already pending
                await asyncio.shield(task)
        return task.result()
