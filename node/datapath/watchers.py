"""Lets several watchers share ``Switchboard.watch``. Unlike observers, they keep the fast path on."""

from collections.abc import Callable
from dataclasses import dataclass

from .segment import Port
from .switchboard import Switchboard

Watcher = Callable[[Port, bytes, bool], None]
"""Takes a port, a frame that passes it, and whether the frame leaves the port's sandbox."""


@dataclass(frozen=True, slots=True)
class _Several:
    watchers: list[Watcher]

    def __call__(self, port: Port, frame: bytes, is_outgoing: bool) -> None:
        for watcher in self.watchers:
            watcher(port, frame, is_outgoing)


def add_watcher(board: Switchboard, watcher: Watcher) -> None:
    """Show a watcher each frame at a port. Adding it again changes nothing."""
    _set_watchers(board, [*_other_watchers(board, watcher), watcher])


def remove_watcher(board: Switchboard, watcher: Watcher) -> None:
    """Remove a watcher, if it is there."""
    _set_watchers(board, _other_watchers(board, watcher))


def _other_watchers(board: Switchboard, watcher: Watcher) -> list[Watcher]:
    present = board.watch.watchers if isinstance(board.watch, _Several) else [board.watch]
    return [other for other in present if other is not None and other != watcher]


def _set_watchers(board: Switchboard, watchers: list[Watcher]) -> None:
    board.watch = _Several(watchers) if len(watchers) > 1 else next(iter(watchers), None)
