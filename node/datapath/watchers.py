"""Defines the watchers of a switchboard. Unlike observers, they keep its caches and the fast path on."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from .segment import Port

Watcher = Callable[[Port, bytes, bool], None]
"""Takes a port, a frame that passes it, and whether the frame leaves the port's sandbox."""


def combine_watchers(watchers: Sequence[Watcher]) -> Watcher | None:
    """Return one function that calls all watchers; None if there are none."""
    if len(watchers) < 2:
        return watchers[0] if watchers else None

    def call_all(port: Port, frame: bytes, is_outgoing: bool) -> None:
        for watcher in watchers:
            watcher(port, frame, is_outgoing)

    return call_all
