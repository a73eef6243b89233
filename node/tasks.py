"""Groups the background tasks of one owner, and ends them in order: the newest first.

asyncio.TaskGroup keeps its tasks in a set, and cancels them in the order of addresses. That differs from
run to run, and a simulated world must replay exactly.

A bare task can lose its exception: asyncio reports it only when the task is collected, and never if somebody
has called ``cancel`` on it. Tasks that start here report it when they end.
"""

from __future__ import annotations

import asyncio
import re
import traceback
from collections.abc import Awaitable, Callable, Coroutine, Mapping
from functools import partial
from typing import Any, TypeVar

from .interfaces import Clock

AGAIN_S = 5.0
"""Until something that a bug has ended begins anew."""
ADDRESSES = re.compile(r" at 0x[0-9a-f]+")
"""Of objects, in asyncio's messages. They differ from run to run."""

Result = TypeVar("Result")
Errors = tuple[type[BaseException], ...]


def report_bug(name: str, error: BaseException) -> None:
    """Give an unexpected exception to the loop's handler, which logs the event node.bug in both worlds."""
    asyncio.get_running_loop().call_exception_handler({"message": name, "exception": error})


def bug_fields(context: Mapping[str, Any]) -> dict[str, object]:
    """Return the fields of the event node.bug for what an exception handler of asyncio gets."""
    error = context.get("exception")
    return {
        "task": ADDRESSES.sub("", context["message"]),
        "error": "" if error is None else repr(error),
        "where": "" if error is None else "".join(traceback.format_exception(error)[-3:]),
    }


def start_task(work: Coroutine[Any, Any, Result], name: str, *, raises: Errors = ()) -> asyncio.Task[Result]:
    """Start one task that the caller awaits or cancels. See TaskScope.start."""
    return TaskScope(report_bug).start(work, name, raises=raises)


class TaskScope:
    """Runs the background tasks of one owner. A failure is reported once, and the other tasks continue."""

    def __init__(self, failed: Callable[[str, BaseException], None]) -> None:
        """``failed(name, error)`` is called for every task that ends with an exception."""
        self._failed = failed
        self._tasks: dict[asyncio.Task[Any], None] = {}
        self._closed = False

    @property
    def names(self) -> tuple[str, ...]:
        """The names of the running tasks, the oldest first."""
        return tuple(task.get_name() for task in self._tasks)

    @property
    def count(self) -> int:
        """How many tasks run."""
        return len(self._tasks)

    @property
    def is_closed(self) -> bool:
        """Whether it starts no more tasks."""
        return self._closed

    def start(
        self, work: Coroutine[Any, Any, Result], name: str, *, raises: Errors = ()
    ) -> asyncio.Task[Result]:
        """Run a coroutine as a task, until it ends or the scope closes.

        Exceptions in ``raises`` are no failures: they are for whoever awaits the task.
        A task of a scope that is closing cannot start others any more: it ends at once.
        """
        if self._closed:
            work.close()
            assert asyncio.current_task() in self._tasks, f"{name} started in a scope that has ended"
            raise asyncio.CancelledError
        task = asyncio.get_running_loop().create_task(work, name=name)
        self._tasks[task] = None
        task.add_done_callback(partial(self._ended, raises))
        return task

    def keep_running(self, run: Callable[[], Awaitable[None]], name: str, clock: Clock) -> None:
        """Run something on which others rely. If a bug ends it, this is reported, and it begins anew."""

        async def again() -> None:
            while True:
                try:
                    return await run()
                except Exception as error:  # noqa: BLE001 - whatever it is
                    self.report(name, error)
                    await clock.sleep(AGAIN_S)

        self.start(again(), name)

    def report(self, name: str, error: BaseException) -> None:
        """Report a failure that happened outside the scope's tasks."""
        self._failed(name, error)

    def _ended(self, raises: Errors, task: asyncio.Task[Any]) -> None:
        self._tasks.pop(task, None)
        if not task.cancelled() and (error := task.exception()) is not None and not isinstance(error, raises):
            self._failed(task.get_name(), error)

    def cancel(self) -> None:
        """Cancel the running tasks, without waiting for them."""
        for task in list(self._tasks):
            task.cancel()

    async def close(self) -> None:
        """Cancel the running tasks, the newest first, and wait for each."""
        self._closed = True
        for task in reversed(list(self._tasks)):
            task.cancel()
            try:
                await asyncio.wait([task])
            finally:
                self._tasks.pop(task, None)
