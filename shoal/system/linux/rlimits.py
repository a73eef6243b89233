"""Limits what a program in a jail can use (setrlimit(2))."""

from __future__ import annotations

import os
import resource
from dataclasses import dataclass

ADDRESS_SPACE_BYTES = 256 << 20
"""An upper estimate of the fork server's address space, for jails without /proc."""


@dataclass(frozen=True)
class Limits:
    """The resource limits of one program."""

    memory_bytes: int = 1 << 30
    """Address space beyond what the program has at its start. Each thread takes 8 MiB of it."""
    file_bytes: int = 1 << 28
    """The maximum size of one file."""
    open_files: int = 1024
    processes: int = 256
    """Threads count too."""
    cpu_s: int = 3600
    counts_addresses: bool = True
    """True limits the address space (RLIMIT_AS), False only private writable memory (RLIMIT_DATA). Node.js,
    Go and Java reserve far more address space than they use.
    """


def _address_space_bytes() -> int:
    """Return the size of this process's address space in bytes (proc_pid_statm(5))."""
    try:
        file = os.open("/proc/self/statm", os.O_RDONLY | os.O_CLOEXEC)
    except FileNotFoundError:  # there is no /proc
        return ADDRESS_SPACE_BYTES
    try:
        return int(os.read(file, 64).split()[0]) * resource.getpagesize()
    finally:
        os.close(file)


def apply(limits: Limits, *, counts_processes: bool) -> None:
    """Apply ``limits`` as the soft and hard rlimits of this process, but never raise a hard limit.

    The number of processes is limited only if ``counts_processes`` is set.
    """
    memory = (resource.RLIMIT_DATA, limits.memory_bytes)
    if limits.counts_addresses:
        memory = (resource.RLIMIT_AS, _address_space_bytes() + limits.memory_bytes)
    rlimits = [
        memory,
        (resource.RLIMIT_FSIZE, limits.file_bytes),
        (resource.RLIMIT_NOFILE, limits.open_files),
    ]
    if counts_processes:
        rlimits.append((resource.RLIMIT_NPROC, limits.processes))
    rlimits += [(resource.RLIMIT_CPU, limits.cpu_s), (resource.RLIMIT_CORE, 0)]
    for kind, most in rlimits:
        _, before = resource.getrlimit(kind)
        lower = most if before == resource.RLIM_INFINITY else min(most, before)
        resource.setrlimit(kind, (lower, lower))
