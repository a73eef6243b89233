"""Makes one node of this machine record the output of its containers, and follow their calls.

Both last across the node's restarts, because the node finds the requests as files in its directory
(node/edge/telemetry/output_journal.py and call_reports.py).
"""

import fcntl
import os
import secrets
import socket
import time
from contextlib import ExitStack, suppress
from pathlib import Path

from shoal.node.edge.telemetry.follower_files import (
    FOLLOWERS,
    JOURNALS,
    UNTIMED,
    WITH_MACHINE,
    Closed,
    Resumed,
    append,
    short_socket_path,
)

READ_BYTES_MAX = 1 << 20


def _new_follower_path(folder: Path) -> Path:
    """Return a path that the node ignores. It would delete a file that nobody holds yet."""
    folder.mkdir(mode=0o700, exist_ok=True)
    return folder / f"{os.getpid()}-{secrets.token_hex(4)}.new"


def listen_for_call_reports(
    directory: Path, opened: ExitStack, *, with_machine: bool = False
) -> socket.socket:
    """Open a socket to which a node reports calls, until ``opened`` closes. Raises OSError.

    With ``with_machine``, it also gets the calls of this machine's clients, as they see them.
    """
    path = _new_follower_path(directory / FOLLOWERS)
    # An asyncio server looks its address up again when it closes.
    address = opened.enter_context(short_socket_path(path))
    listening = opened.enter_context(
        socket.create_server(address, family=socket.AF_UNIX, backlog=socket.SOMAXCONN)
    )
    suffix = WITH_MACHINE if with_machine else ".sock"
    opened.callback(path.rename(path.with_suffix(suffix)).unlink, missing_ok=True)
    return listening


class HostOutput:
    """The journal of what a host's containers print. It can be read while the node is dead or frozen."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._opened = ExitStack()
        self._journal = -1
        self._position = 0

    def open_journal(self, is_timed: bool) -> None:
        """Create the journal. With ``is_timed``, the node measures how late it reads. Raises OSError."""
        path = _new_follower_path(self._directory / JOURNALS)
        self._journal = os.open(path, os.O_RDWR | os.O_APPEND | os.O_CREAT | os.O_EXCL, 0o600)
        self._opened.callback(os.close, self._journal)
        fcntl.flock(self._journal, fcntl.LOCK_SH)
        path = path.rename(path.with_suffix(".jsonl" if is_timed else UNTIMED))
        self._opened.callback(path.unlink, missing_ok=True)

    def read_journal(self) -> bytes:
        """Return the next bytes of the journal. Fewer than READ_BYTES_MAX mean that there are no more."""
        data = os.pread(self._journal, READ_BYTES_MAX, self._position)
        self._position += len(data)
        return data

    def is_journal_deleted(self) -> bool:
        """Return whether the node has deleted the journal, which it does when writing fails."""
        return os.fstat(self._journal).st_nlink == 0

    def record_kill(self) -> None:
        """Mark the journal of a killed node as complete."""
        with suppress(OSError):  # without the mark, the output counts as incomplete
            append(self._journal, Closed(time.monotonic()))

    def record_resumption(self) -> None:
        """Mark the moment before which the frozen containers cannot have printed their next lines."""
        with suppress(OSError):  # without the mark, those lines count as late
            append(self._journal, Resumed(time.monotonic()))

    def follow_calls(self) -> None:
        """Make the node read connections from their start, as faults of calls need. Raises OSError.

        Nobody takes its reports, so the node drops them.
        """
        listen_for_call_reports(self._directory, self._opened)

    def close(self) -> None:
        """Tell the node to stop recording and following."""
        self._opened.close()
