"""Groups the background tasks of one owner, and ends them in order: the newest first.

asyncio.TaskGroup keeps its tasks in a set, and cancels them in the order of addresses. That differs from
run to run, and a simulated world must replay exactly.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any

from shoal.node.seams import Clock

AGAIN_S = 5.0
"""Until something that a bug has ended begins anew."""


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
    def is_closed(self) -> bool:
        """Whether it starts no more tasks."""
        return self._closed

    def start(self, work: Coroutine[Any, Any, Any], name: str) -> asyncio.Task[Any]:
        """Run a coroutine as a task, until it ends or the scope closes.

        A task of a scope that is closing cannot start others any more: it ends at once.
        """
        if self._closed:
            work.close()
            assert asyncio.current_task() in self._tasks, f"{name} started in a scope that has ended"
            raise asyncio.CancelledError
        task = asyncio.get_running_loop().create_task(work, name=name)
        self._tasks[task] = None
        task.add_done_callback(self._ended)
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

    def _ended(self, task: asyncio.Task[Any]) -> None:
        self._tasks.pop(task, None)
        if not task.cancelled() and (error := task.exception()) is not None:
            self._failed(task.get_name(), error)

    async def close(self) -> None:
        """Cancel the running tasks, the newest first, and wait for each."""
        self._closed = True
        for task in reversed(list(self._tasks)):
            task.cancel()
            try:
                await asyncio.wait([task])
            finally:
                self._tasks.pop(task, None)
