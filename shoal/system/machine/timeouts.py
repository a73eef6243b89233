"""Timeouts for Shoal's own operations, which are extended automatically when the machine is overloaded.

They are measured on a load-adjusted clock. A period in which this process did not run counts as at most GAP_S
seconds. With more than LOAD_MAX runnable threads per core, the clock slows down in proportion. The
environment variable SHOAL_TIMEOUT_FACTOR multiplies all timeouts further.

On an idle machine the clock counts real seconds, so failures are detected without extra delay. A simulation
uses virtual time instead. asyncio and subprocess are imported only when needed, because `shoal up` and the
keeper start without them.
"""

import contextlib
import functools
import math
import os
import select
import sys
import time
from collections.abc import AsyncIterator, Callable, Sequence
from typing import Any
lazy import asyncio
lazy from subprocess import DEVNULL, PIPE, CompletedProcess, Popen, TimeoutExpired

VARIABLE = "SHOAL_TIMEOUT_FACTOR"
FACTOR_MIN, FACTOR_MAX = 0.001, 1000
REMEDY = f"run it with less load, or raise {VARIABLE}"
NO_ANSWER = "no answer within"
HANG_S = 60.0
"""The timeout for operations that always finish unless something hangs."""
STEP_S = 0.1
"""The interval at which waiting code must read the clock."""
GAP_S = 0.3
LOAD_MAX = 4
NOTICE_S = 15.0
"""The interval of the messages about a long wait, in real seconds."""

_CORES = os.cpu_count() or 1

listeners: list[Callable[[str], None]] = []
"""Callbacks that receive the ``what`` of a Deadline when it expires, unless ``what`` is empty."""


def timeout_scale_factor() -> float:
    """Return the value of SHOAL_TIMEOUT_FACTOR, or 1 if it is unset or invalid."""
    return _parse_factor(os.environ.get(VARIABLE) or "1")


@functools.cache
def _parse_factor(text: str) -> float:
    with contextlib.suppress(ValueError):
        if FACTOR_MIN <= float(text) <= FACTOR_MAX:
            return float(text)
    sys.stderr.write(f'{VARIABLE}="{text}" is ignored: give a number from {FACTOR_MIN} to {FACTOR_MAX}\n')
    return 1.0


def load() -> float:
    """Return the machine's current load: runnable threads per CPU core, from /proc/loadavg."""
    try:
        with open("/proc/loadavg", "rb", buffering=0) as file:
            return int(file.read(128).split()[3].partition(b"/")[0]) / _CORES
    except OSError, ValueError, IndexError:
        return 0.0


class LoadAdjustedClock:
    """A clock for timeouts that runs slower while the machine is overloaded.

    Read it about every STEP_S seconds: a long gap between readings is taken for a stall of the process, and
    is not counted in full.
    """

    def __init__(self, real: Callable[[], float] = time.monotonic, load: Callable[[], float] = load) -> None:
        self._real, self._load = real, load
        self._reading = real(), 0.0
        """The real time and this clock's time at the last reading, in one tuple because threads share them.
        """
        self.gap_s_max = GAP_S
        self._slowdown, self._sampled_at = 1.0, -math.inf

    @property
    def step_s(self) -> float:
        """The time until the next reading. It is longer under overload, to which each reading adds."""
        return min(STEP_S * max(1.0, self._slowdown), GAP_S)

    def now(self) -> float:
        """Return this clock's time in seconds, which discounts overload and pauses of the process."""
        before, counted = self._reading
        real = self._real()
        if real - self._sampled_at >= STEP_S:
            self._slowdown, self._sampled_at = (
                max(1.0, self._load() / LOAD_MAX) * timeout_scale_factor(),
                real,
            )
        counted += min(real - before, self.gap_s_max) / self._slowdown
        self._reading = real, counted
        return counted


_clock = LoadAdjustedClock()


def count_all_time() -> None:
    """Count the gaps between two readings in full. In the guest kernel, no gap is a stall of the process."""
    _clock.gap_s_max = math.inf


def _running_virtual_time_loop() -> asyncio.AbstractEventLoop | None:
    """Return the running event loop if it runs on virtual time, and otherwise None."""
    if (module := sys.modules.get("asyncio")) is not None:
        with contextlib.suppress(RuntimeError, AttributeError):  # no loop, or another thread imports it
            loop: asyncio.AbstractEventLoop = module.get_running_loop()
            return None if type(loop).time is module.BaseEventLoop.time else loop
    return None


def now() -> float:
    """Return the current time in seconds on the clock that measures timeouts.

    In a simulation, this is virtual time. Otherwise the clock slows down while the machine is overloaded.
    """
    return (loop.time if (loop := _running_virtual_time_loop()) else _clock.now)()


class Deadline:
    """A deadline that is extended automatically when the machine is overloaded.

    To report a long wait on stderr, pass a description of what is awaited as ``what``. While the callback
    ``is_working`` returns True, the deadline is postponed, up to a total wait of HANG_S seconds.
    """

    def __init__(
        self, seconds: float = HANG_S, what: str = "", is_working: Callable[[], bool] = lambda: False
    ) -> None:
        self._seconds, self._what, self._is_working = seconds, what, is_working
        self._begun = self._shown = time.monotonic()
        self._now: Callable[[], float] = now
        self._since = now()

    def restart(self) -> None:
        """Restart the timeout from now. Call this when the awaited work makes progress."""
        self._since = self._now()

    def leave_virtual_time(self) -> None:
        """Count real time from now on. A blocking wait needs this, because it stops a simulation's clock."""
        if self._now is now and _running_virtual_time_loop():
            self._now = _clock.now
            self.restart()

    def is_over(self) -> bool:
        """Return whether the deadline has expired.

        Poll this about every STEP_S seconds, because long gaps between calls are not counted in full.
        """
        waited_s = self._now() - self._since
        if waited_s >= self._seconds and (waited_s >= HANG_S or not self._is_working()):
            if self._what:
                for listener in listeners:
                    listener(self._what)
            return True
        if self._what and time.monotonic() - self._shown >= NOTICE_S:
            self._shown = time.monotonic()
            sys.stderr.write(f"Still waiting for {self._what} ({self._shown - self._begun:.0f} s)\n")
        return False

    def wait_readable(self, descriptor: int) -> None:
        """Block until a file descriptor is readable or closed. Raises TimeoutError."""
        self.leave_virtual_time()
        poll = select.poll()
        poll.register(descriptor, select.POLLIN)
        while not poll.poll(STEP_S * 1000):
            if self.is_over():
                raise TimeoutError("timed out")


def timeout(
    seconds: float = HANG_S, what: str = "", is_working: Callable[[], bool] = lambda: False
) -> contextlib.AbstractAsyncContextManager[object]:
    """Return a context manager like asyncio.timeout, whose timeout is extended on an overloaded machine.

    If ``what`` names the thing being waited for, a long wait is reported on stderr. The callback
    ``is_working`` can postpone the timeout by returning True, up to HANG_S seconds in total. On virtual time,
    this is a plain asyncio.timeout.
    """
    if _running_virtual_time_loop():
        return asyncio.timeout(seconds)
    return _enforce_deadline(Deadline(seconds, what, is_working), min(STEP_S, seconds))


def timeout_at(when: float) -> contextlib.AbstractAsyncContextManager[object]:
    """Return a context manager like asyncio.timeout_at, whose deadline is extended on an overloaded machine.

    Compute ``when`` from timeouts.now(), not from the event loop's clock.
    """
    if _running_virtual_time_loop():
        return asyncio.timeout_at(when)
    seconds = when - _clock.now()
    return _enforce_deadline(Deadline(seconds), min(STEP_S, seconds))


@contextlib.asynccontextmanager
async def _enforce_deadline(deadline: Deadline, first_s: float) -> AsyncIterator[None]:
    loop = asyncio.get_running_loop()
    timer: asyncio.TimerHandle

    # The callback gets itself as an argument. A closure would form a reference cycle, which would keep the
    # task and its connections alive.
    def check_deadline(again: Callable[..., None]) -> None:
        nonlocal timer
        if deadline.is_over():
            limit.reschedule(loop.time())
        else:
            timer = loop.call_later(_clock.step_s, again, again)

    async with asyncio.timeout(None) as limit:
        timer = loop.call_later(first_s, check_deadline, check_deadline)
        try:
            yield
        finally:
            timer.cancel()


async def wait(futures: Sequence[asyncio.Future[Any]], seconds: float) -> None:
    """Wait until all futures are done, for at most ``seconds`` (longer on an overloaded machine).

    On timeout, just return: the futures are not cancelled, and no exception is raised.
    """
    if _running_virtual_time_loop():
        await asyncio.wait(futures, timeout=seconds)
        return
    with contextlib.suppress(TimeoutError):
        async with timeout(seconds):
            await asyncio.wait(futures)


def run(command: Sequence[Any], deadline: Deadline, **options: Any) -> CompletedProcess[str]:
    """Run a command without input, and capture its output as text. Raises OSError, also TimeoutError."""
    deadline.leave_virtual_time()
    with Popen(command, stdin=DEVNULL, stdout=PIPE, stderr=PIPE, errors="replace", **options) as process:  # noqa: S603 - no shell
        try:
            while not deadline.is_over():
                with contextlib.suppress(TimeoutExpired):
                    output, errors = process.communicate(timeout=STEP_S)
                    return CompletedProcess(command, process.returncode, output, errors)
            raise TimeoutError("timed out")
        finally:
            process.kill()
