"""The files in a node's directory through which other processes follow its containers' output and calls."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import msgspec

from ...model.contact_events import ContactEvent
from ...model.output_events import Named, OutputEvent

FOLLOWERS = "call-followers"
"""The folder of the sockets to which call_reports.py sends."""
WITH_MACHINE = ".machine.sock"
"""The suffix of a follower that also wants the calls of the real machine's clients, timed at their end."""
JOURNALS = "output-journals"
"""The folder of the files to which output_journal.py appends."""
FILE_BYTES_MAX = 1 << 30
UNTIMED = ".untimed.jsonl"
"""The suffix of a journal whose follower does not need to know exactly how late each line was read."""


class Opened(msgspec.Struct, frozen=True, tag=True, array_like=True):
    """The first record that a node writes after opening a file in which it logs its containers' output.

    The record lists the containers that exist at that moment.
    """

    containers: tuple[Named, ...]
    """All of the node's containers at this moment."""
    running: tuple[str, ...]
    """The ids of the running containers, whose earlier output is missing."""


class Closed(msgspec.Struct, frozen=True, tag=True, array_like=True):
    """The record that a node appends to its log of container output at shutdown, to mark it as complete."""

    at: float


class Resumed(msgspec.Struct, frozen=True, tag=True, array_like=True):
    """A marker in a journal of container output, showing that a frozen node resumed at the time ``at``.

    All output printed before that time has been written to the journal.
    """

    at: float


Record = OutputEvent | ContactEvent | Opened | Closed | Resumed


def append(descriptor: int, record: Record) -> int:
    """Append a record to an output journal file as JSON; return the bytes written. Raises OSError."""
    # The first newline ends a record that a killed node has left unfinished.
    line = b"\n%b\n" % msgspec.json.encode(record)
    if os.write(descriptor, line) < len(line):
        raise OSError("the disk is full")
    return len(line)


@contextmanager
def short_socket_path(path: Path) -> Iterator[str]:
    """Yield a name for ``path`` that fits the 108 bytes of a socket's address. Raises OSError."""
    folder = os.open(path.parent, os.O_PATH)
    try:
        yield f"/proc/self/fd/{folder}/{path.name}"
    finally:
        os.close(folder)
