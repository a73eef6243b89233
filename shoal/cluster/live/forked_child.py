"""Runs a forked child of the supervisor, such as the fast path's process."""

import os
import signal
from collections.abc import Callable


class ForkedChild:
    """A child that keeps nothing, and so can be killed and started again at any time."""

    def __init__(self, fork: Callable[[], int]) -> None:
        self._fork = fork
        self._is_wanted = False
        self.pid: int | None = None

    def start(self) -> None:
        """Fork the child. Raises OSError."""
        self.pid, self._is_wanted = self._fork(), True

    def has_ended(self) -> bool:
        """Return whether the child was started, and has exited since. This reaps it."""
        if self.pid is not None and os.waitpid(self.pid, os.WNOHANG)[0]:
            self.pid = None
        return self._is_wanted and self.pid is None

    def kill(self) -> None:
        """Kill the child, and reap it."""
        if self.pid is not None:
            os.kill(self.pid, signal.SIGKILL)
            os.waitpid(self.pid, 0)
        self.pid, self._is_wanted = None, False
