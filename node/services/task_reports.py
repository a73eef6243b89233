"""Writes into the swarm's store how far the tasks of this node are.

What is said while the store is busy or away is written afterwards: of each task the latest.
"""

from __future__ import annotations

import asyncio
from functools import partial
from itertools import islice

from shoal.kvstore.store import Compare, Put, Transaction

from ..errors import Unavailable
from ..interfaces import Clock, Telemetry
from ..model.service import TaskStatus, TaskStatusRecord
from ..state import keys
from ..state.codec import encode
from ..state.store_cache import StoreCache
from ..state.view import View

TASKS_MAX = 40
"""So many in one transaction."""
BATCH_S = 0.1
"""What is said within this time is written together, as in the engine: most steps take milliseconds only."""
RETRY_S = 1.0


class TaskReports:
    """Collects the statuses of tasks, and writes them."""

    def __init__(self, swarm: StoreCache, clock: Clock, telemetry: Telemetry) -> None:
        self._swarm = swarm
        self._telemetry = telemetry
        self._clock = clock
        self._unwritten: dict[str, TaskStatus] = {}
        self._wakeup = asyncio.Event()

    def report(self, task: str, status: TaskStatus) -> None:
        """Say how far a task is, given by its id."""
        known, before = self._swarm.view.services.tasks.get(task), self._unwritten.get(task)
        if known is not None and (before is None or before.state != status.state):
            fields = {"error": status.error} if status.error else {}
            self._telemetry.emit(
                f"task.{status.state}", service=known.service_name, task=known.name, **fields
            )
        self._unwritten[task] = status
        self._wakeup.set()

    async def run(self) -> None:
        """Write what is said, for ever."""
        while True:
            await self._wakeup.wait()
            await self._clock.sleep(BATCH_S)
            self._wakeup.clear()
            while self._unwritten:
                some = dict(islice(self._unwritten.items(), TASKS_MAX))
                try:
                    await self._swarm.change(partial(_written, reported=some))
                except Unavailable:
                    await self._clock.sleep(RETRY_S)
                    continue
                for task, status in some.items():
                    if self._unwritten[task] is status:
                        del self._unwritten[task]


def _written(view: View, reported: dict[str, TaskStatus]) -> Transaction:
    """Write statuses; not those of tasks that are gone, or whose keys cannot be read."""
    readable = [
        task
        for task in reported
        if task in view.services.tasks and not view.undecodable.keys() & {keys.TASKS + task, _key(task)}
    ]
    return Transaction(
        tuple(Compare(keys.TASKS + task, view.modified(keys.TASKS + task)) for task in readable),
        tuple(
            Put(_key(task), encode(TaskStatusRecord(task=task, status=reported[task]))) for task in readable
        ),
    )


def _key(task: str) -> str:
    return keys.TASK_STATUS + task
