"""Writes the status of this node's tasks to the swarm's store.

While the store is busy or unreachable, the latest status of each task is buffered and written later.
"""

import asyncio
from collections.abc import Iterator
from functools import partial
from itertools import islice

from shoal.kvstore.store import Compare, Delete, Put, Transaction

from ..errors import Unavailable
from ..interfaces import Clock, Telemetry
from ..model.causes import current_causes
from ..model.service import TaskStatus, TaskStatusRecord
from ..model.steps import Causes, Wait
from ..state import keys
from ..state.codec import encode
from ..state.store_cache import StoreCache
from ..state.view import View

TASKS_MAX = 40
"""Maximum number of statuses per transaction."""
BATCH_S = 0.1
"""Statuses within this window are written together, as in the engine: most steps take milliseconds."""
RETRY_S = 1.0


class TaskStatusWriter:
    """Buffers task statuses, and writes them to the swarm's store in batches."""

    def __init__(self, swarm: StoreCache, clock: Clock, telemetry: Telemetry) -> None:
        self._swarm = swarm
        self._telemetry = telemetry
        self._clock = clock
        self._unwritten: dict[str, TaskStatus] = {}
        self._wakeup = asyncio.Event()
        self._causes: dict[str, Causes] = swarm.recorder.new_table()
        """For a trace: why each unwritten status has changed."""
        swarm.recorder.wait_sources.append(self._list_waits)

    def queue_status(self, task: str, status: TaskStatus) -> None:
        """Queue a task's status to be written to the store, replacing any queued status of the same task."""
        known, before = self._swarm.view.services.tasks.get(task), self._unwritten.get(task)
        if known is not None and (before is None or before.state != status.state):
            fields = {"error": status.error} if status.error else {}
            self._telemetry.emit(
                f"task.{status.state}", service=known.service_name, task=known.name, **fields
            )
        self._unwritten[task] = status
        if self._swarm.recorder.is_on:
            self._causes[task] = current_causes()
        self._wakeup.set()

    def _causes_of_write(self, operation: Put | Delete) -> Causes:
        return self._causes.get(operation.key.removeprefix(keys.TASK_STATUS), ())

    def _list_waits(self) -> Iterator[Wait]:
        if self._swarm.connected:
            for causes in self._causes.values():
                yield Wait(f"{self._swarm.recorder.host} reports the state of a task", causes)

    async def write_queued_statuses(self) -> None:
        """Write queued statuses to the store, until cancelled."""
        while True:
            await self._wakeup.wait()
            await self._clock.sleep(BATCH_S)
            self._wakeup.clear()
            while self._unwritten:
                batch = dict(islice(self._unwritten.items(), TASKS_MAX))
                try:
                    await self._swarm.commit_change(
                        partial(_plan_status_writes, reported=batch), causes_of=self._causes_of_write
                    )
                except Unavailable:
                    await self._clock.sleep(RETRY_S)
                    continue
                for task, status in batch.items():
                    if self._unwritten[task] is status:
                        del self._unwritten[task]
                        self._causes.pop(task, None)


def _plan_status_writes(view: View, reported: dict[str, TaskStatus]) -> Transaction:
    """Build the transaction that stores task statuses, skipping deleted tasks and undecodable records."""
    readable = [
        task
        for task in reported
        if task in view.services.tasks
        and not view.undecodable.keys() & {keys.TASKS + task, _task_status_store_key(task)}
    ]
    return Transaction(
        tuple(Compare(keys.TASKS + task, view.revision_of_key(keys.TASKS + task)) for task in readable),
        tuple(
            Put(_task_status_store_key(task), encode(TaskStatusRecord(task=task, status=reported[task])))
            for task in readable
        ),
    )


def _task_status_store_key(task: str) -> str:
    return keys.TASK_STATUS + task
