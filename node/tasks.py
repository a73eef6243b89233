"""Groups the background tasks of one owner, and cancels them in a fixed order: newest first.

asyncio.TaskGroup keeps its tasks in a set, and cancels them in the order of their memory addresses. That
differs from run to run, and a simulated world must replay exactly.

A bare task can lose its exception: asyncio reports it only when the task is garbage-collected, and never if
``cancel`` was called on it. Tasks started here report it as soon as they finish.
"""

import asyncio
import math
import re
import traceback
from collections.abc import Awaitable, Callable, Coroutine, Mapping
from functools import partial
from typing import Any

from .interfaces import Clock

AGAIN_S = 5.0
"""The delay before start_with_restarts() restarts a coroutine that crashed."""
ADDRESSES = re.compile(r" at 0x[0-9a-f]+")
"""Matches object addresses in asyncio's messages, which differ from run to run."""

Errors = tuple[type[BaseException], ...]


def report_unexpected_exception(name: str, error: BaseException) -> None:
    """Pass an unexpected exception to the loop's exception handler, which logs the event node.bug."""
    asyncio.get_running_loop().call_exception_handler({"message": name, "exception": error})


def exception_event_fields(context: Mapping[str, Any]) -> dict[str, object]:
    """Describe an unhandled exception for the "node.bug" telemetry event: task, error and traceback.

    ``context`` is the dict that asyncio passes to its exception handler.
    """
    error = context.get("exception")
    return {
        "task": ADDRESSES.sub("", context["message"]),
        "error": "" if error is None else repr(error),
        "where": "" if error is None else "".join(traceback.format_exception(error)[-3:]),
    }


def start_task[Result](
    work: Coroutine[Any, Any, Result], name: str, *, raises: Errors = ()
) -> asyncio.Task[Result]:
    """Start an asyncio task, which the caller must await or cancel.

    If the task fails with an exception whose type is not in ``raises``, that is reported as a bug.
    """
    return TaskScope(report_unexpected_exception).start(work, name, raises=raises)


class RoundsOnDemand:
    """Paces a periodic chore, and leaves out the rounds before which nobody has called ``request``."""

    def __init__(self) -> None:
        self._requested = asyncio.Event()

    def request(self, *_: object) -> None:
        """Ask for the next round. The arguments are ignored, so this can be any kind of listener."""
        self._requested.set()

    async def wait(self, clock: Clock, interval_s: float) -> int:
        """Sleep for a whole number of intervals, until a round has been requested. Return that number."""
        began = clock.now()
        await self._requested.wait()
        idle_s = clock.now() - began
        rounds = math.floor(idle_s / interval_s) + 1
        await clock.sleep(rounds * interval_s - idle_s)
        self._requested.clear()
        return rounds


class TaskScope:
    """A group of background asyncio tasks that are cancelled together when the group is closed.

    If a task fails, its exception is reported once, and the other tasks continue.
    """

    def __init__(self, failed: Callable[[str, BaseException], None]) -> None:
        """Create an empty task group. ``failed(name, error)`` is called for each task that raises."""
        self._failed = failed
        self._tasks: dict[asyncio.Task[Any], None] = {}
        self.is_closed = False
        """Whether close() was called, so that no more tasks can start."""

    @property
    def running_task_names(self) -> tuple[str, ...]:
        """The names of the running tasks, the oldest first."""
        return tuple(task.get_name() for task in self._tasks)

    @property
    def running_task_count(self) -> int:
        """The number of running tasks."""
        return len(self._tasks)

    def start[Result](
        self, work: Coroutine[Any, Any, Result], name: str, *, raises: Errors = (), is_eager: bool = False
    ) -> asyncio.Task[Result]:
        """Start a coroutine as a background task, which is cancelled when this task group is closed.

        Exception types in ``raises`` are not reported as failures; whoever awaits the task must handle them.
        If the group is already closing, no task is started, and CancelledError is raised.
        With ``is_eager``, the coroutine runs at once, up to its first wait.
        """
        if self.is_closed:
            work.close()
            assert asyncio.current_task() in self._tasks, f"{name} started in a scope that has ended"
            raise asyncio.CancelledError
        task = asyncio.get_running_loop().create_task(work, name=name, eager_start=is_eager)
        self._tasks[task] = None
        task.add_done_callback(partial(self._on_task_done, raises))
        return task

    def start_with_restarts(self, run: Callable[[], Awaitable[None]], name: str, clock: Clock) -> None:
        """Run ``run()`` as a background task. If it raises, report that, and restart it after a delay."""

        async def again() -> None:
            while True:
                try:
                    return await run()
                except Exception as error:  # noqa: BLE001 - whatever it is
                    self.report_failure(name, error)
                    await clock.sleep(AGAIN_S)

        self.start(again(), name)

    def report_failure(self, name: str, error: BaseException) -> None:
        """Pass an exception to this task group's failure callback, as if one of its tasks had raised it."""
        self._failed(name, error)

    def _on_task_done(self, raises: Errors, task: asyncio.Task[Any]) -> None:
        self._tasks.pop(task, None)
        if not task.cancelled() and (error := task.exception()) is not None and not isinstance(error, raises):
            self._failed(task.get_name(), error)

    def cancel(self) -> None:
        """Cancel the running tasks, without waiting for them."""
        for task in list(self._tasks):
            task.cancel()

    async def close(self) -> None:
        """Cancel the running tasks, the newest first, and wait for each."""
        self.is_closed = True
        for task in reversed(list(self._tasks)):
            task.cancel()
            try:
                await asyncio.wait([task])
            finally:
                self._tasks.pop(task, None)
