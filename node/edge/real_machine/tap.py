"""Keeps the relay's tap (keeper/relay_tap.py) open for as long as somebody follows its clients' calls."""

import asyncio
import itertools
import socket
import time
from collections.abc import Callable

from ...chaos.calls.reports import Missed, Report
from ...chaos.calls.tracker import CallReaders
from .client_calls import ClientCallReader

READ_BYTES = 256 << 10


class RelayTap:
    """Reports the calls of the real machine's clients to ``readers``. ``host`` is the host's LAN address."""

    def __init__(self, host: bytes) -> None:
        self.readers = CallReaders(self._open_or_close, self._introductions)
        self._host, self._numbers = host, itertools.count(1)
        self._start: Callable[[socket.socket], None] | None = None
        self._open: tuple[socket.socket, ClientCallReader] | None = None

    def use_relay(self, start: Callable[[socket.socket], None] | None) -> None:
        """Take the function that gives a new relay a socket for its records; None if the relay has ended."""
        self._close()
        self._start = start
        self._open_or_close()

    def _introductions(self) -> list[Report]:
        return [] if self._open is None else self._open[1].introductions()

    def _open_or_close(self) -> None:
        if not self.readers.attached:
            self._close()
        elif self._open is None and self._start is not None:
            ours, relays = socket.socketpair()
            self._open = ours, ClientCallReader(self._host, self._numbers, self.readers.report)
            asyncio.get_running_loop().add_reader(ours, self._receive, *self._open)
            with relays:
                self._start(relays)

    def _receive(self, ours: socket.socket, reader: ClientCallReader) -> None:
        if data := ours.recv(READ_BYTES):
            reader.feed(data)
        else:  # this node was too far behind
            self.use_relay(self._start)

    def _close(self) -> None:
        if self._open is not None:
            (ours, _), self._open = self._open, None
            asyncio.get_running_loop().remove_reader(ours)
            ours.close()
            self.readers.report(Missed(0, time.monotonic()))
