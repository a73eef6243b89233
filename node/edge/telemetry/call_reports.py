"""Sends a node's reports about calls to the processes that want them, as one JSON list a line.

Such a follower (shoal/cluster/calls/follower.py) listens at a Unix socket in the node's folder
call-followers. The node connects to it, and not the other way round, so that a restarted node follows calls
before any container runs. A follower that wants the real machine's calls gets them over a second connection.
"""

import asyncio
import socket
from pathlib import Path

import msgspec

from ...chaos.calls.reports import Missed, Report
from ...chaos.calls.tracker import CallReaders
from .follower_files import FOLLOWERS, WITH_MACHINE, short_socket_path

BATCH_S = 0.015
UNSENT_BYTES_MAX = 16 << 20
"""A follower that is so far behind misses reports, and is told so."""


class _Follower:
    """Sends reports in batches through one socket, until either side closes it."""

    def __init__(self, connected: socket.socket, readers: CallReaders) -> None:
        self._socket, self._readers = connected, readers
        self._loop = asyncio.get_running_loop()
        self._batch: list[Report] = []
        self._unsent = bytearray()
        self._missed: Missed | None = None
        self.is_closed = False
        self._loop.add_reader(connected, self.close)  # a follower sends nothing but its end
        readers.attach(self._add)

    def _add(self, report: Report) -> None:
        if not self._batch:
            self._loop.call_later(BATCH_S, self.send)
        self._batch.append(report)

    def send(self) -> None:
        """Send as much as the socket takes, and the rest later."""
        batch, self._batch = self._batch, []
        if self.is_closed:
            return
        if len(self._unsent) > UNSENT_BYTES_MAX:
            self._missed = Missed(0, batch[-1].at) if batch else self._missed
        elif batch or self._missed:
            self._unsent += msgspec.json.encode([self._missed, *batch] if self._missed else batch) + b"\n"
            self._missed = None
        try:
            del self._unsent[: self._socket.send(self._unsent)]
        except BlockingIOError:
            pass  # the writer below tries again
        except ConnectionError:
            self.close()
            return
        if self._unsent:
            self._loop.add_writer(self._socket.fileno(), self.send)
        else:
            self._loop.remove_writer(self._socket.fileno())

    def close(self) -> None:
        """Stop reporting."""
        if not self.is_closed:
            self.is_closed = True
            self._loop.remove_reader(self._socket)
            self._loop.remove_writer(self._socket)
            self._socket.close()
            self._readers.detach(self._add)


class CallReportSender:
    """Connects a node to the followers in its directory. It does nothing while there are none."""

    def __init__(self, directory: Path, of_containers: CallReaders, of_machine: CallReaders) -> None:
        self._folder = directory / FOLLOWERS
        self._patterns = {of_containers: "*.sock", of_machine: f"*{WITH_MACHINE}"}
        self._followers: dict[tuple[Path, CallReaders], _Follower] = {}
        self.connect_to_new_followers()

    def connect_to_new_followers(self) -> None:
        """Begin to report to each new follower, and delete the sockets of dead ones. Raises OSError."""
        self._followers = {
            key: follower for key, follower in self._followers.items() if not follower.is_closed
        }
        for readers, pattern in self._patterns.items():
            for path in sorted(self._folder.glob(pattern)):
                if (path, readers) not in self._followers:
                    self._connect(path, readers)

    def _connect(self, path: Path, readers: CallReaders) -> None:
        with socket.socket(socket.AF_UNIX) as connecting, short_socket_path(path) as address:
            connecting.setblocking(False)
            try:
                connecting.connect(address)
            except ConnectionRefusedError, FileNotFoundError:
                path.unlink(missing_ok=True)
            else:
                self._followers[path, readers] = _Follower(connecting.dup(), readers)

    def close(self) -> None:
        """Send the last reports, and disconnect."""
        for follower in self._followers.values():
            follower.send()
            follower.close()
