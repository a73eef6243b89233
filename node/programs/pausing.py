"""Implements `docker pause` for stub programs, by suspending their coroutines at an await.

The awaited operation may still complete, but the coroutine resumes only when the container is unpaused. The
container's IP stack keeps running, so it still answers pings.
"""

import asyncio
from collections.abc import Coroutine, Generator
from typing import Any


class _YieldToEventLoop:
    def __await__(self) -> Generator[None]:
        yield


async def yield_to_event_loop() -> None:
    """Yield to the event loop once, so that other tasks run; no time passes."""
    await _YieldToEventLoop()


class PauseSwitch:
    """A flag that pauses and resumes a group of coroutines, such as all stub programs of a container."""

    def __init__(self) -> None:
        self.thawed: asyncio.Future[None] | None = None

    def pause_coroutines(self) -> None:
        """Pause all coroutines that this switch controls, each at its current or next await."""
        if self.thawed is None:
            self.thawed = asyncio.get_running_loop().create_future()

    def resume_coroutines(self) -> None:
        """Resume all coroutines that this switch has paused."""
        if self.thawed is not None:
            thawed, self.thawed = self.thawed, None
            thawed.set_result(None)


class PausableCoroutine[Result]:
    """Wraps a coroutine so that it does not resume from an await while its container is paused."""

    def __init__(self, pause_switch: PauseSwitch, work: Coroutine[Any, Any, Result]) -> None:
        self._switch = pause_switch
        self._work = work

    def __await__(self) -> Generator[Any, Any, Result]:
        error: BaseException | None = None
        while True:
            try:
                waiting = self._work.send(None) if error is None else self._work.throw(error)
            except StopIteration as stop:
                return stop.value  # type: ignore[no-any-return]
            error = None
            try:
                yield waiting
                while self._switch.thawed is not None:
                    # Shielded: a coroutine that is cancelled while frozen must not thaw the others.
                    yield from asyncio.shield(self._switch.thawed)
            except BaseException as caught:  # noqa: BLE001 - it is the coroutine's to handle
                error = caught
