"""Lets one copy of a project run its tests while no other copy does.

A failure is confirmed in such a turn, so that the load of the other copies' tests cannot be its cause.
"""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, nullcontext

POLL_S = 0.05


class Turns:
    """Admits the test runs of all copies. Tests that take more than ``busy_s`` hang, and cause no load."""

    def __init__(self, busy_s: float) -> None:
        self._busy_s = busy_s
        self._busy_until: dict[int, float] = {}
        self._lock = asyncio.Lock()
        self._sole_copy: int | None = None

    async def begin_run(self, copy: int) -> None:
        """Wait until a copy may run its tests. A copy that is already admitted passes at once."""
        if copy == self._sole_copy or self._busy_until.get(copy, 0.0) > _now():
            self._busy_until[copy] = _now() + self._busy_s
            return
        async with self._lock:
            self._busy_until[copy] = _now() + self._busy_s

    def end_run(self, copy: int) -> None:
        """Note that the tests of a copy have ended."""
        self._busy_until.pop(copy, None)

    @asynccontextmanager
    async def reserved(self, copy: int) -> AsyncIterator[None]:
        """Let no other copy begin a run during the `with` body."""
        await self._reserve(copy)
        try:
            yield
        finally:
            self._release(copy)

    @asynccontextmanager
    async def alone(self, copy: int) -> AsyncIterator[None]:
        """Wait for the tests of the other copies to end, and admit none during the `with` body."""
        async with nullcontext() if copy == self._sole_copy else self.reserved(copy):
            await self._wait_for_other_runs()
            yield

    @asynccontextmanager
    async def stepping_aside(self, copy: int) -> AsyncIterator[None]:
        """Give up a copy's turn while its tests are paused, and take it again afterwards."""
        was_alone = copy == self._sole_copy
        self.end_run(copy)
        self._release(copy)
        yield
        if was_alone:
            await self._reserve(copy)
            await self._wait_for_other_runs()
        await self.begin_run(copy)

    async def _reserve(self, copy: int) -> None:
        self.end_run(copy)
        await self._lock.acquire()
        self._sole_copy = copy

    def _release(self, copy: int) -> None:
        if copy == self._sole_copy:
            self._sole_copy = None
            self._lock.release()

    async def _wait_for_other_runs(self) -> None:
        while any(until > _now() for until in self._busy_until.values()):  # noqa: ASYNC110 - time ends it too
            await asyncio.sleep(POLL_S)


def _now() -> float:
    return asyncio.get_running_loop().time()
