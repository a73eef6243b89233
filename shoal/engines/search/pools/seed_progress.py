"""Lets the threads and processes that play seeds show how far each seed has come."""

import os
import struct
from dataclasses import dataclass
from typing import NamedTuple

from shoal.judge.values import counted
from shoal.system.linux import syscalls

SLOTS = 4096
_RECORD = struct.Struct("=?QdQ")


class SeedProgress(NamedTuple):
    """How far a run has come: its virtual seconds, and the requests and operations of its traffic."""

    at: float
    operations: int

    def __str__(self) -> str:
        text = f"{self.at:.1f} s of virtual time"
        return f"{text}, after {counted(self.operations, 'operation')}" if self.operations else text


@dataclass(frozen=True, slots=True)
class SeedProgressBoard:
    """The progress of the latest seeds, in a file in memory. A worker process can get a pickled copy."""

    owner: int
    descriptor: int

    @classmethod
    def create(cls) -> SeedProgressBoard:
        """Return an empty board, which this process must close."""
        return cls(os.getpid(), syscalls.memfd_create("shoal-seeds"))

    def close(self) -> None:
        """Free the board."""
        os.close(self.descriptor)

    def record(self, seed: int, at: float, operations: int) -> None:
        """Record how far a seed has come."""
        with open(f"/proc/{self.owner}/fd/{self.descriptor}", "r+b", buffering=0) as file:
            record = _RECORD.pack(True, seed % (1 << 64), at, operations)
            os.pwrite(file.fileno(), record, seed % SLOTS * _RECORD.size)

    def progress_of(self, seed: int) -> SeedProgress | None:
        """Return how far a seed has come; None if its timeline has not begun."""
        record = os.pread(self.descriptor, _RECORD.size, seed % SLOTS * _RECORD.size)
        has_begun, recorded_seed, at, operations = _RECORD.unpack(record.ljust(_RECORD.size, b"\0"))
        return SeedProgress(at, operations) if has_begun and recorded_seed == seed % (1 << 64) else None
