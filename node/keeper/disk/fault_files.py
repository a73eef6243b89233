"""Passes the disk faults of a node to the FUSE servers of its volumes, as files in one directory.

Each file describes one fault in a line of JSON, and deleting the file heals the fault. A server appends one
byte to the file for each operation that the fault delays or refuses. Because these are files, a fault also
reaches volumes that are mounted later, and its count can still be read after the host has died.
"""

import contextlib
import json
import os
import time
from dataclasses import asdict, dataclass
from pathlib import Path

FAULTS = "disk-faults"
"""The name of the directory for fault files, inside a node's directory."""
NOTICE_S = 0.002
"""A server acts on a change of the directory after at most this time."""
FINE_TICK_S, COARSE_TICK_S = 0.1, 2.1
"""More than the step of a file system's timestamps, if they have fractions of a second, and if not."""
HITS_MAX = 10_000_000
"""How many calls a server counts for one fault."""


@dataclass(frozen=True, slots=True)
class DiskFault:
    """A slow, full or failing disk."""

    volumes: list[str]
    """The names of the affected volumes; empty for all volumes."""
    until: float
    """When the fault ends, as a value of time.time()."""
    delay_s: float
    """The extra latency of each sync."""
    error: int
    """EIO for each write and sync, ENOSPC for writes that need a new block, or 0."""


def read_active_faults(directory: Path) -> list[DiskFault]:
    """Return the disk faults that are neither healed nor over, given a node's ``directory``."""
    faults = []
    for path in sorted((directory / FAULTS).glob("*.json")):
        with contextlib.suppress(FileNotFoundError), path.open() as file:
            faults.append(DiskFault(**json.loads(file.readline())))
    return [fault for fault in faults if time.time() < fault.until]


class DiskFaultInjectionFile:
    """Injects a disk fault into a node, by writing a file below the node's ``directory``. Raises OSError."""

    def __init__(self, directory: Path, fault: DiskFault) -> None:
        self.fault = fault
        self._path = directory / FAULTS / f"{os.getpid()}-{time.time_ns()}.json"
        self._path.parent.mkdir(mode=0o700, exist_ok=True)
        hidden = self._path.with_suffix(".new")
        self._size = hidden.write_text(json.dumps(asdict(fault)) + "\n")
        hidden.rename(self._path)
        self._hits = 0

    def affected_call_count(self) -> int:
        """Return how many writes and syncs the disk fault has delayed or refused."""
        with contextlib.suppress(FileNotFoundError):
            self._hits = self._path.stat().st_size - self._size
        return self._hits

    def end_fault(self) -> None:
        """End the disk fault by deleting its file. Any fsync that the fault is delaying then completes."""
        self.affected_call_count()
        self._path.unlink(missing_ok=True)


class DiskFaultReader:
    """Reads the disk faults of one volume for its FUSE server.

    ``directory`` is a file descriptor of the node's directory that has one file for each fault.
    """

    def __init__(self, directory: int, volume: str) -> None:
        self.directory, self.volume = directory, volume
        self.known: dict[str, DiskFault] = {}
        """By the name of its file, each fault that is not healed. It may be over, or for another volume."""
        self._hits: dict[str, int] = {}
        self._listed: list[str] = []
        self._next_look = self._listed_at = self._tick_ends = 0.0
        self._stamp_ns = -1

    def file_names(self, *, is_urgent: bool = False) -> list[str]:
        """List the directory that has the node's disk fault files and crash point files.

        The listing may be up to 2 ms old (NOTICE_S). ``is_urgent`` forces a fresh listing.
        """
        if (moment := time.monotonic()) >= self._next_look or is_urgent:
            self._next_look = moment + NOTICE_S
            if is_urgent or self._may_have_changed(moment):
                self._rescan_directory()
        return self._listed

    def _may_have_changed(self, moment: float) -> bool:
        """Return whether the listing may be out of date. This takes one system call, and a listing seven.

        Two changes can get the same timestamp. So a timestamp proves nothing until the directory was listed
        a whole tick of the file system's clock after it first showed.
        """
        stamp_ns = os.fstat(self.directory).st_mtime_ns
        if stamp_ns != self._stamp_ns:
            self._stamp_ns = stamp_ns
            self._tick_ends = moment + (FINE_TICK_S if stamp_ns % 10**9 else COARSE_TICK_S)
        return self._listed_at < self._tick_ends

    def active_faults(self) -> dict[str, DiskFault]:
        """Return the disk faults that currently apply to this volume, keyed by the names of their files."""
        self.file_names()
        if not self.known:
            return self.known
        now = time.time()
        return {
            name: fault
            for name, fault in self.known.items()
            if now < fault.until and (not fault.volumes or self.volume in fault.volumes)
        }

    def count_fault_hit(self, name: str) -> None:
        """Count one delayed or refused disk operation, by appending a byte to the fault's file ``name``."""
        self._hits[name] = self._hits.get(name, 0) + 1
        if self._hits[name] <= HITS_MAX:
            with (
                contextlib.suppress(FileNotFoundError),
                open(self.open_fault_file(name, os.O_WRONLY), "ab") as file,
            ):
                file.write(b".")

    def _rescan_directory(self) -> None:
        known, began = {}, time.monotonic()
        self._listed = os.listdir(self.directory)
        for name in self._listed:
            if name in self.known:
                known[name] = self.known[name]
            elif name.endswith(".json"):
                with (
                    contextlib.suppress(FileNotFoundError),
                    open(self.open_fault_file(name, os.O_RDONLY)) as file,
                ):
                    known[name] = DiskFault(**json.loads(file.readline()))
        self.known, self._listed_at = known, began
        self._hits = {name: hits for name, hits in self._hits.items() if name in known}

    def open_fault_file(self, name: str, flags: int) -> int:
        """Open a file in the fault directory, and return its descriptor. Raises OSError."""
        return os.open(name, flags | os.O_APPEND | os.O_NOFOLLOW, dir_fd=self.directory)
