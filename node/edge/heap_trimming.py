"""Returns the memory of a large batch of store changes to the kernel, which malloc would keep for frames."""

import asyncio

from shoal.system.linux import syscalls

from ..state.view import Changes

CHANGES_MIN = 50
DELAY_S = 2.0


class HeapTrimmer:
    """Listens to a store cache, and trims the heap a little after each large batch."""

    def __init__(self) -> None:
        self._is_due = False

    def on_changes(self, changes: Changes) -> None:
        """Plan a trim if the batch is large."""
        if len(changes) >= CHANGES_MIN and not self._is_due:
            self._is_due = True
            asyncio.get_running_loop().call_later(DELAY_S, self._trim)

    def _trim(self) -> None:
        self._is_due = False
        syscalls.return_freed_memory()
