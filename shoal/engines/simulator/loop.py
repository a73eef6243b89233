"""Runs asyncio code on virtual time: when nothing is ready, the clock jumps to the next timer.

    ready callbacks? --yes--> run them                       (time stands still)
          | no
    a timer pending? --yes--> now = its time, run it         (no waiting)
          | no
    Deadlock: every task waits for another

The callbacks of a frozen node (task_owner.py) are held until the node is thawed.

It runs ordinary asyncio code that does no real I/O. There are two similar packages on PyPI. looptime needs 42
idle iterations for each step, and blocks in real time when nothing is left to do. async-solipsism is GPL.
"""

import asyncio
import gc
import math
import selectors
from collections import deque
from collections.abc import Callable, Coroutine, Mapping
from contextvars import Context
from heapq import heappop, heappush
from typing import Any, NamedTuple

from shoal.engines.simulator.task_owner import NodeTaskContext, node_task_context_of
from shoal.node.interfaces import Timer

EPOCH_S = 1_767_225_600.0
"""The date at virtual time 0: 2026-01-01T00:00:00Z, the same in every run."""
GARBAGE_THRESHOLDS = (100_000, 50, 100)
"""Thresholds for gc.set_threshold. Collections are rare, because worlds are large and have little garbage."""


class Deadlock(RuntimeError):
    """No callback is ready and no timer is set, so the simulation would wait for ever."""


class _NullSelector(selectors.BaseSelector):
    """A stub selector for the event loop: a simulation has no file descriptors to poll."""

    def __init__(self) -> None:
        self._registered: dict[Any, selectors.SelectorKey] = {}

    def register(self, fileobj: Any, events: int, data: Any = None) -> selectors.SelectorKey:
        key = self._registered[fileobj] = selectors.SelectorKey(fileobj, 0, events, data)
        return key

    def unregister(self, fileobj: Any) -> selectors.SelectorKey:
        return self._registered.pop(fileobj)

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        return []

    def get_map(self) -> Mapping[Any, selectors.SelectorKey]:
        return self._registered


class VirtualTimeLoop(asyncio.SelectorEventLoop):
    """An event loop on virtual time. ``time()`` starts at 0, and timers fire exactly at their deadline.

    It relies on two private names of asyncio: ``_ready``, the run queue, and ``_run_once``, one iteration.
    """

    _ready: deque[asyncio.Handle]

    def __init__(self) -> None:
        self._virtual_now = 0.0
        self._frozen: dict[NodeTaskContext, list[asyncio.Handle]] = {}
        self._timers: list[tuple[float, int, asyncio.TimerHandle]] = []
        """A heap. Timers for the same time are in the order in which they were set."""
        self.timers_set = 0
        """How many timers were set so far: a measure of work that every replay repeats."""
        super().__init__(_NullSelector())

    def time(self) -> float:
        """Return the virtual seconds since the start of the loop."""
        return self._virtual_now

    def call_at[*Arguments](
        self,
        when: float,
        callback: Callable[[*Arguments], object],
        *args: *Arguments,
        context: Context | None = None,
    ) -> asyncio.TimerHandle:
        """Schedule a callback at a virtual time."""
        timer = asyncio.TimerHandle(when, callback, args, self, context)
        self.timers_set += 1
        heappush(self._timers, (when, self.timers_set, timer))
        return timer

    def run_forever(self) -> None:
        """Run the loop until stop() is called. For speed, the garbage collector runs less often meanwhile."""
        thresholds = gc.get_threshold()
        gc.set_threshold(*GARBAGE_THRESHOLDS)
        try:
            super().run_forever()
        finally:
            gc.set_threshold(*thresholds)

    def _run_once(self) -> None:
        """Run one iteration: all ready callbacks or, if there are none, the earliest timers.

        Virtual time jumps to those timers. Callbacks that are scheduled meanwhile run in the next iteration.
        """
        ready, timers = self._ready, self._timers
        if not ready:
            while timers and timers[0][2].cancelled():
                heappop(timers)
            if not timers:
                raise Deadlock("every task waits, and no timer is set")
            when, _, timer = heappop(timers)
            if when > self._virtual_now:
                self._virtual_now = when
            if not timers or timers[0][0] > self._virtual_now:
                return timer._run()  # the usual case: one timer is due
            ready.append(timer)
        while timers and timers[0][0] <= self._virtual_now:
            ready.append(heappop(timers)[2])
        for _ in range(len(ready)):
            handle = ready.popleft()
            if not handle.cancelled():
                handle._run()
        return None

    # -- frozen nodes -----------------------------------------------------------------------------

    def call_soon[*Arguments](
        self,
        callback: Callable[[*Arguments], object],
        *args: *Arguments,
        context: Context | None = None,
    ) -> asyncio.Handle:
        """Schedule a callback. A frozen node's callback is held until the node is thawed."""
        if self._frozen and (held := self._frozen.get(node_task_context_of(context))) is not None:
            handle = asyncio.Handle(callback, args, self, context)
            held.append(handle)
            return handle
        handle = asyncio.Handle(callback, args, self, context)
        self._ready.append(handle)
        return handle

    def suspend_node_tasks(self, owner: NodeTaskContext) -> None:
        """Suspend all tasks of the simulated node ``owner``, by holding back their callbacks."""
        self._frozen.setdefault(owner, [])

    def resume_node_tasks(self, owner: NodeTaskContext) -> None:
        """Resume the tasks of the frozen node ``owner``, and schedule its held-back callbacks in order."""
        for handle in self._frozen.pop(owner, []):
            self.call_soon(_run_unless_cancelled, handle)

    def is_frozen(self, owner: NodeTaskContext) -> bool:
        """Return whether the tasks of the simulated node ``owner`` are suspended."""
        return owner in self._frozen


class _Goal(NamedTuple):
    """When a loop pauses: at a virtual time, or earlier once ``is_enough()``."""

    at: float
    is_enough: Callable[[], bool]


class PausableVirtualTimeLoop(VirtualTimeLoop):
    """An event loop on virtual time that can be run up to a given time, and continued later.

    Before it pauses, it runs all callbacks that are due at the current virtual time.
    """

    _goal: _Goal | None = None

    def run_until(self, at: float, is_enough: Callable[[], bool] = lambda: False) -> None:
        """Run the loop until the virtual time ``at``, or until ``is_enough()`` returns True.

        ``is_enough`` is checked whenever the clock is about to advance.
        """
        self._goal = _Goal(at, is_enough)
        try:
            self.run_forever()
        finally:
            self._goal = None

    def _run_once(self) -> None:
        timers = self._timers
        if self._goal is not None and not self._ready:
            while timers and timers[0][2].cancelled():
                heappop(timers)
            at, is_enough = self._goal
            following = timers[0][0] if timers else math.inf
            if following > self._virtual_now and is_enough():
                return self.stop()
            if following > max(at, self._virtual_now):
                self._virtual_now = max(at, self._virtual_now)
                return self.stop()
        return super()._run_once()


def _run_unless_cancelled(handle: asyncio.Handle) -> None:
    if not handle.cancelled():
        handle._run()


def _resolve_unless_cancelled(future: asyncio.Future[None]) -> None:
    if not future.cancelled():
        future.set_result(None)


def run[Result](main: Coroutine[Any, Any, Result]) -> Result:
    """Run a coroutine to its end in a new loop on virtual time. Raises Deadlock."""
    results: list[Result] = []

    async def await_and_store_result() -> None:
        results.append(await main)  # Runner would compute the repr of a large result twice, for SIGINT

    gc.collect(1)  # earlier worlds; during a run, collections are too rare to free them
    with asyncio.Runner(loop_factory=VirtualTimeLoop) as runner:
        runner.run(await_and_store_result())
    return results[0]


class VirtualClock:
    """A clock that reads the time of an event loop (Clock in node/interfaces.py)."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop

    def now(self) -> float:
        """Return the virtual seconds since the start of the loop."""
        return self._loop.time()

    def wall(self) -> float:
        """Return the simulated wall-clock time, as a Unix timestamp."""
        return EPOCH_S + self._loop.time()

    async def sleep(self, seconds: float) -> None:
        """Sleep for ``seconds`` on the caller's event loop.

        These are virtual seconds inside the simulation, and real seconds for a caller on an ordinary loop.
        """
        if not seconds > 0:
            return await asyncio.sleep(seconds)
        # What asyncio.sleep does, with four calls less: most of a large world's timers are set here.
        running = asyncio.get_running_loop()
        woken = running.create_future()
        timer = running.call_at(running.time() + seconds, _resolve_unless_cancelled, woken)
        try:
            await woken
        except BaseException:
            timer.cancel()
            raise

    def call_at[*Arguments](self, when: float, callback: Callable[[], None]) -> Timer:
        """Schedule ``callback`` for the virtual time ``when``, and return a timer that can be cancelled."""
        return self._loop.call_at(when, callback)


class NodeClock(VirtualClock):
    """The clock of a node. If a timer is due while the node is frozen, it fires when the node is thawed."""

    _loop: VirtualTimeLoop

    def __init__(self, loop: VirtualTimeLoop, owner: NodeTaskContext) -> None:
        super().__init__(loop)
        self._owner = owner

    def call_at[*Arguments](self, when: float, callback: Callable[[], None]) -> Timer:
        return _NodeTimer(self._loop, self._owner, when, callback)


class _NodeTimer:
    """A timer whose callback is deferred while its node is frozen."""

    __slots__ = ("_callback", "_handle", "_loop", "_owner")

    def __init__(
        self, loop: VirtualTimeLoop, owner: NodeTaskContext, when: float, callback: Callable[[], None]
    ) -> None:
        self._loop = loop
        self._owner = owner
        self._callback = callback
        self._handle: asyncio.Handle = loop.call_at(when, self._run_or_defer_callback)

    def cancel(self) -> None:
        self._handle.cancel()

    def _run_or_defer_callback(self) -> None:
        if self._loop.is_frozen(self._owner):
            self._handle = self._loop.call_soon(self._callback, context=self._owner.context)
        else:
            self._callback()
