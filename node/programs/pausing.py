"""Runs a coroutine step by step, so that `docker pause` can freeze it between two steps.

Only programs freeze: the container's IP stack still answers pings. A frozen coroutine stays at its await.
What it awaits may complete, but it resumes only when it is thawed.
"""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine, Generator
from typing import Any, Generic, TypeVar

Result = TypeVar("Result")


class _Yield:
    def __await__(self) -> Generator[None, None, None]:
        yield


async def let_others_run() -> None:
    """Yield to the event loop once, so that other tasks run; no time passes."""
    await _Yield()


class PauseSwitch:
    """Freezes and thaws all coroutines that were started with it."""

    def __init__(self) -> None:
        self.thawed: asyncio.Future[None] | None = None

    def freeze(self) -> None:
        """Stop the coroutines before their next step."""
        if self.thawed is None:
            self.thawed = asyncio.get_running_loop().create_future()

    def thaw(self) -> None:
        """Let the coroutines continue."""
        if self.thawed is not None:
            thawed, self.thawed = self.thawed, None
            thawed.set_result(None)


class Pausable(Generic[Result]):
    """Awaits a coroutine, and waits between two steps while the pause switch is frozen."""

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
