"""Turns SIGTERM and SIGINT into the stop of a node, and decides how long its containers get to exit."""

import asyncio
import signal

from ..containers.node_restart import STOP_TIMEOUT_S

SIGNALS = (signal.SIGTERM, signal.SIGINT)


class StopSignalHandler:
    """Makes the first SIGTERM or SIGINT cancel the current asyncio task. Later signals are ignored."""

    def __init__(self, sigterm_grace_s: float) -> None:
        """Install the handler. After SIGTERM, containers get up to ``sigterm_grace_s`` seconds to exit."""
        self._sigterm_grace_s = sigterm_grace_s
        self._task = asyncio.current_task()
        self.grace_s_max = STOP_TIMEOUT_S
        """The limit of the containers' grace periods."""
        for number in SIGNALS:
            asyncio.get_running_loop().add_signal_handler(number, self._on_signal, number)

    def _on_signal(self, number: int) -> None:
        if self._task is not None:
            if number == signal.SIGTERM:
                self.grace_s_max = self._sigterm_grace_s
            self._task.cancel()
            self._task = None
