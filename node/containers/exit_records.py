"""Records the exits of containers in the node's local store, retrying until the write succeeds.

Waiting clients are notified of an exit at once, even if the disk is full. Until the write succeeds, the
container's record still shows it as running, and a `--rm` container is still listed.
"""

from collections.abc import Awaitable, Callable

import msgspec

from ..errors import NotFound, Unavailable
from ..interfaces import Clock
from ..model.container import ContainerExit, ContainerRecord
from ..tasks import TaskScope
from .container_records import ContainerRecordStore
from .instances import ContainerInstance

RETRY_S = 1.0

Remove = Callable[[ContainerRecord, ContainerInstance], Awaitable[None]]


class ContainerExitRecorder:
    """Saves the final state of exited containers in the node's store, and retries if the write fails.

    Callers must hold the container's lock. The ``remove`` callback deletes an exited `--rm` container.
    """

    def __init__(self, records: ContainerRecordStore, remove: Remove, clock: Clock, tasks: TaskScope) -> None:
        self._records = records
        self._remove = remove
        self._clock = clock
        self._tasks = tasks
        self._unwritten: dict[str, dict[str, object]] = {}
        """State that the store has not accepted yet, by container."""

    async def write(
        self, container: ContainerRecord, instance: ContainerInstance, **state: object
    ) -> ContainerRecord:
        """Write an exited container's state, retrying in the background on failure. Return the new record."""
        state = {"pid": 0, "ports": (), **state}
        try:
            return await self._records.change_state(container.id, **state)
        except Unavailable:
            self._queue_exit_state_write(container, instance, state)
            return msgspec.structs.replace(container, state=msgspec.structs.replace(container.state, **state))

    async def auto_remove_container(self, container: ContainerRecord, instance: ContainerInstance) -> None:
        """Remove an exited `--rm` container, retrying in the background if the store is unavailable."""
        if container.id not in self._unwritten:
            try:
                return await self._remove(container, instance)
            except Unavailable:
                self._queue_exit_state_write(container, instance, {})
        return instance.notify_exit_waiters(ContainerExit(container.state.exit_code), "removed")

    def _queue_exit_state_write(
        self, container: ContainerRecord, instance: ContainerInstance, state: dict[str, object]
    ) -> None:
        if container.id in self._unwritten:
            self._unwritten[container.id].update(state)
        else:
            self._unwritten[container.id] = state
            self._tasks.start(self._retry_write(container, instance), f"ending of {container.name}")

    async def _retry_write(self, container: ContainerRecord, instance: ContainerInstance) -> None:
        """Keep trying to write an exited container's state to the store.

        Give up if the container is running again, because the state is then out of date.
        """
        while container.id in self._unwritten:
            await self._clock.sleep(RETRY_S)
            async with instance.lock:
                try:
                    if not instance.is_running:
                        state = self._unwritten[container.id]
                        current = await self._records.change_state(container.id, **state)
                        if current.spec.auto_remove and current.state.status == "exited":
                            await self._remove(current, instance)
                except Unavailable:
                    continue
                except NotFound:
                    pass  # a user has removed it meanwhile
                del self._unwritten[container.id]
