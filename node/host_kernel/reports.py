"""Tells the user about changes to a host's network that have no effect."""

from collections.abc import Iterable
from weakref import WeakKeyDictionary

from ..interfaces import Telemetry
from ..runtime.console import Console
from .audit import IneffectiveChange, Occasion

REPORTS_MAX = 32
"""More would not change the verdict of a run."""


class IneffectiveChangeLog:
    """Names each ineffective change once in ``reported``, and in the logs of those who may have made it."""

    def __init__(self, reported: list[str], telemetry: Telemetry) -> None:
        self._reported, self._telemetry = reported, telemetry
        self._waiting: dict[Occasion, list[IneffectiveChange]] = {}
        self._running: WeakKeyDictionary[Console, bool] = WeakKeyDictionary()
        """The consoles of the containers that may change the network, and whether each is a terminal."""
        self._told: WeakKeyDictionary[Console, set[str]] = WeakKeyDictionary()
        self._last: dict[Console, bool] = {}

    def add_container(self, console: Console, *, is_terminal: bool) -> None:
        """Write later reports to a container's log."""
        self._running[console] = is_terminal

    def remove_container(self, console: Console) -> None:
        """Note that a container has ended. The last one still gets reports, because its changes stay."""
        if console in self._running:
            self._last = {console: self._running.pop(console)}

    def set_current(self, changes: Iterable[IneffectiveChange]) -> None:
        """Take the changes that are in force. Each is reported on its occasion."""
        self._waiting = {}
        for change in changes:
            self._waiting.setdefault(change.occasion, []).append(change)
        self.on_occasion(Occasion.AT_ONCE)

    def on_occasion(self, occasion: Occasion) -> None:
        """Report the changes that have just failed to have their effect."""
        for change in self._waiting.pop(occasion, ()):
            self.report(change)

    def tell(self, notice: str) -> None:
        """Write a notice once to each container that may change the network. No verdict depends on it."""
        for console, is_terminal in self._running.items():
            if notice not in (told := self._told.setdefault(console, set())):
                told.add(notice)
                console.write_notice(notice, is_terminal=is_terminal)

    def report(self, change: IneffectiveChange) -> None:
        """Report a change, unless that was done before."""
        text = "".join(character for character in str(change) if character.isprintable())
        if text in self._reported or len(self._reported) >= REPORTS_MAX:
            return
        self._reported.append(text)
        self._telemetry.emit("host.change_ineffective", change=text)  # the node's log survives a kill
        for console, is_terminal in (self._running or self._last).items():
            console.write_notice(text, is_terminal=is_terminal)
