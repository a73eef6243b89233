"""Merges the logs of a service's tasks, for `docker service logs`.

Lines are passed on as they arrive. Each task's lines stay in order, but there is no order between tasks.
"""

import asyncio
from collections.abc import AsyncGenerator, Callable, Coroutine, Iterable
from contextlib import aclosing
from typing import Any, NamedTuple

from ..errors import NodeError
from ..model.output import DockerLogsOptions, Output
from ..model.service import TaskRecord
from ..state import swarm_errors
from ..state.store_cache import StoreCache
from ..state.view import View
from ..tasks import TaskScope

LINES_WAITING_MAX = 256
"""Limit of the queue. A slow client thus applies backpressure to the nodes."""

ReadLog = Callable[[TaskRecord, DockerLogsOptions], AsyncGenerator[Output]]
"""Yields the lines of a task's log. Raises Unavailable if its node does not answer."""


Chosen = Callable[[View], Iterable[TaskRecord]]


class TaskLogLine(NamedTuple):
    """A log line, and the task that wrote it."""

    task: TaskRecord
    output: Output


class ServiceLogMerger:
    """Merges the logs of many tasks into one stream.

    ``read`` reads the log of one task. ``cache`` returns the swarm's store cache, or raises Unavailable if
    this node is not a manager.
    """

    def __init__(self, cache: Callable[[], StoreCache], read: ReadLog) -> None:
        self._cache = cache
        self._read = read

    def of_service(self, identity: str, spec: DockerLogsOptions) -> AsyncGenerator[TaskLogLine]:
        """Yield a service's log lines. With ``spec.follow``, include new tasks while the service exists.

        Raises Unavailable if this node is not a manager. If some nodes did not deliver their logs, Failed is
        raised after the last line.
        """
        reading = _MergedLogStream(self._cache(), self._read, spec)
        return reading.stream_task_lines(
            lambda view: view.services.tasks_of_service(identity).values(),
            lambda view: identity in view.services.by_id,
        )

    def of_task(self, task: TaskRecord, spec: DockerLogsOptions) -> AsyncGenerator[TaskLogLine]:
        """Yield the log lines of one task.

        Raises Unavailable if this node is not a manager, or Failed at the end if the log is incomplete.
        """
        return _MergedLogStream(self._cache(), self._read, spec).stream_task_lines(
            lambda _: (task,), lambda _: False
        )


class _MergedLogStream:
    """One client's merged log stream: a reader per task, all feeding one bounded queue."""

    def __init__(self, cache: StoreCache, read: ReadLog, spec: DockerLogsOptions) -> None:
        self._cache = cache
        self._read = read
        self._spec = spec
        self._lines: asyncio.Queue[TaskLogLine | None] = asyncio.Queue()
        self._room = asyncio.Semaphore(LINES_WAITING_MAX)
        self._scope = TaskScope(self._record_failure)
        self._begun: set[str] = set()
        self._problems: dict[str, None] = {}
        self._working = 0

    async def stream_task_lines(
        self, chosen: Chosen, may_grow: Callable[[View], bool]
    ) -> AsyncGenerator[TaskLogLine]:
        """Yield the log lines of the tasks that ``chosen`` selects from the view, as the lines arrive."""
        self._start_producer(self._start_readers(chosen, may_grow), "tasks")
        try:
            while (line := await self._lines.get()) is not None:
                self._room.release()
                yield line
        finally:
            await self._scope.close()
        if self._problems:
            raise swarm_errors.unknown_error(
                "warning: incomplete log stream. some logs could not be "
                f"retrieved for the following reasons: {', '.join(self._problems)}"
            )

    def _start_producer(self, work: Coroutine[Any, Any, None], name: str) -> None:
        """Start a background coroutine that contributes to the merged log.

        The merged log ends once all such coroutines have finished.
        """
        self._working += 1
        self._scope.start(work, name).add_done_callback(self._on_reader_done)

    def _on_reader_done(self, _: object) -> None:
        self._working -= 1
        if not self._working:
            self._lines.put_nowait(None)

    def _record_failure(self, name: str, error: BaseException) -> None:
        self._problems[str(error) if isinstance(error, NodeError) else f"{name}: {error!r}"] = None

    async def _start_readers(self, chosen: Chosen, may_grow: Callable[[View], bool]) -> None:
        """Start a log reader for each swarm task that the callback ``chosen`` returns.

        With `--follow`, keep starting readers for new tasks for as long as ``may_grow`` returns True.
        """

        def unread_tasks(view: View) -> list[TaskRecord]:
            return [task for task in chosen(view) if task.node and task.id not in self._begun]

        while True:
            for task in sorted(unread_tasks(self._cache.view), key=lambda task: task.id):
                self._begun.add(task.id)
                self._start_producer(self._read_task_log(task), task.id)
            if not self._spec.follow or not may_grow(self._cache.view):
                return
            await self._cache.wait_until(lambda view: bool(unread_tasks(view)) or not may_grow(view))

    async def _read_task_log(self, task: TaskRecord) -> None:
        async with aclosing(self._read(task, self._spec)) as log:
            async for output in log:
                await self._room.acquire()
                self._lines.put_nowait(TaskLogLine(task, output))
