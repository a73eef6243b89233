"""Limits what a program in a jail can use (setrlimit(2))."""

from __future__ import annotations

import os
import resource
from dataclasses import dataclass

ADDRESS_SPACE_BYTES = 256 << 20
"""What a warm Python has at most, where nobody can look it up."""


@dataclass(frozen=True)
class Limits:
    """The most that the program may use."""

    memory_bytes: int = 1 << 30
    """Of addresses, beyond those that it has at its start. Each thread needs 8 MiB of them."""
    file_bytes: int = 1 << 28
    """Of one file."""
    open_files: int = 1024
    processes: int = 256
    """Together with threads."""
    cpu_s: int = 3600
    counts_addresses: bool = True
    """False: only private memory that can be written counts. Node.js, Go and Java reserve far more addresses
    than they use."""


def _address_space_bytes() -> int:
    """How many bytes of addresses this process has (proc_pid_statm(5))."""
    try:
        file = os.open("/proc/self/statm", os.O_RDONLY | os.O_CLOEXEC)
    except FileNotFoundError:  # there is no /proc
        return ADDRESS_SPACE_BYTES
    try:
        return int(os.read(file, 64).split()[0]) * resource.getpagesize()
    finally:
        os.close(file)


def apply(limits: Limits, *, counts_processes: bool) -> None:
    """Limit this process and its children, for ever. A lower limit that it has already stays."""
    memory = (resource.RLIMIT_DATA, limits.memory_bytes)
    if limits.counts_addresses:
        memory = (resource.RLIMIT_AS, _address_space_bytes() + limits.memory_bytes)
    for kind, most in (
        memory,
        (resource.RLIMIT_FSIZE, limits.file_bytes),
        (resource.RLIMIT_NOFILE, limits.open_files),
        *([(resource.RLIMIT_NPROC, limits.processes)] if counts_processes else []),
        (resource.RLIMIT_CPU, limits.cpu_s),
        (resource.RLIMIT_CORE, 0),
    ):
        _, before = resource.getrlimit(kind)
        lower = most if before == resource.RLIM_INFINITY else min(most, before)
        resource.setrlimit(kind, (lower, lower))
