"""Replaces selectors.DefaultSelector, which asyncio and others use."""

from __future__ import annotations

import selectors
from typing import Any

from ..link.simulation import ENDED, READABLE, WRITABLE
from .descriptors import FileDescription, fd_table
from .polling import wait_for_nonempty_result


class Selector(selectors._BaseSelectorImpl):
    """A selector for the descriptors that the shim emulates, which does not round timeouts to milliseconds.

    Event masks are not translated: the shim's readiness bits have the values of EVENT_READ and EVENT_WRITE.
    """

    def __init__(self) -> None:
        super().__init__()
        self._watched: dict[int, tuple[selectors.SelectorKey, FileDescription | None]] = {}

    def register(self, fileobj: Any, events: int, data: Any = None) -> selectors.SelectorKey:
        key = super().register(fileobj, events, data)
        self._watched[key.fd] = key, fd_table.get(key.fd)
        return key

    def unregister(self, fileobj: Any) -> selectors.SelectorKey:
        key = super().unregister(fileobj)
        del self._watched[key.fd]
        return key

    def modify(self, fileobj: Any, events: int, data: Any = None) -> selectors.SelectorKey:
        key = super().modify(fileobj, events, data)
        self._watched[key.fd] = key, fd_table.get(key.fd)
        return key

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        return wait_for_nonempty_result(self._ready_keys, timeout)

    def _ready_keys(self) -> list[tuple[selectors.SelectorKey, int]]:
        found = []
        for key, file in self._watched.values():
            ready = READABLE | WRITABLE if file is None else file.ready  # a real file is always ready
            if ready & ENDED:
                ready |= WRITABLE
            if ready & key.events:
                found.append((key, ready & key.events))
        return found


def install() -> None:
    """Replace selectors.DefaultSelector with the shim's selector, which waits on virtual time."""
    selectors.DefaultSelector = Selector  # type: ignore[misc,assignment]
