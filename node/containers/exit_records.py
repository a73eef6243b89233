"""Writes to the node's own store how programs ended, again and again until the store accepts it.

A program that has ended has ended, even if the disk is full: clients that wait for it are told at once. Until
the store accepts the change, the container's record says that it still runs, and a container that is to be
removed after its end is still listed.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable

import msgspec

from ..errors import NotFound, Unavailable
from ..interfaces import Clock
from ..model.container import ContainerRecord, Ended
from ..tasks import TaskScope
from .container_records import ContainerRecords
from .instances import ContainerInstance

RETRY_S = 1.0

Remove = Callable[[ContainerRecord, ContainerInstance], Awaitable[None]]


class ExitRecords:
    """Writes the state of ended containers; the caller holds the container's lock.

    ``remove`` removes a container that does not run.
    """

    def __init__(self, records: ContainerRecords, remove: Remove, clock: Clock, tasks: TaskScope) -> None:
        self._records = records
        self._remove = remove
        self._clock = clock
        self._tasks = tasks
        self._unwritten: dict[str, dict[str, object]] = {}
        """State that the store has not accepted yet, by container."""

    async def write(
        self, container: ContainerRecord, instance: ContainerInstance, **state: object
    ) -> ContainerRecord:
        """Write fields of the state of a container that has ended, now or later; returns the new record."""
        state = {"pid": 0, "ports": (), **state}
        try:
            return await self._records.change_state(container.id, **state)
        except Unavailable:
            self._write_later(container, instance, state)
            return msgspec.structs.replace(container, state=msgspec.structs.replace(container.state, **state))

    async def remove(self, container: ContainerRecord, instance: ContainerInstance) -> None:
        """Remove a container after its end (`docker run --rm`), now or later."""
        if container.id not in self._unwritten:
            try:
                return await self._remove(container, instance)
            except Unavailable:
                self._write_later(container, instance, {})
        return instance.notify(Ended(container.state.exit_code), "removed")

    def _write_later(
        self, container: ContainerRecord, instance: ContainerInstance, state: dict[str, object]
    ) -> None:
        if container.id in self._unwritten:
            self._unwritten[container.id].update(state)
        else:
            self._unwritten[container.id] = state
            self._tasks.start(self._retry(container, instance), f"ending of {container.name}")

    async def _retry(self, container: ContainerRecord, instance: ContainerInstance) -> None:
        """Try until the state is written, or the container runs again: then its start has written it."""
        while container.id in self._unwritten:
            await self._clock.sleep(RETRY_S)
            async with instance.lock:
                try:
                    if not instance.running:
                        state = self._unwritten[container.id]
                        current = await self._records.change_state(container.id, **state)
                        if current.spec.auto_remove and current.state.status == "exited":
                            await self._remove(current, instance)
                except Unavailable:
                    continue
                except NotFound:
                    pass  # a user has removed it meanwhile
                del self._unwritten[container.id]
