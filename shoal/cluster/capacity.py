"""Refuses hosts for which this machine lacks memory, or which would exceed a limit of its kernel.

The figures are for a host with a small container. What the user's programs need is not known beforehand.
"""

from collections.abc import Iterator
from typing import NamedTuple

from shoal.cluster.errors import ClusterError
from shoal.node.keeper.clocks import kernel_supports_clock_faults as is_guest_kernel
from shoal.system.machine import limits, room
from shoal.system.machine.limits import Headroom

MIB = 1 << 20


class Need(NamedTuple):
    """How much of something a cluster needs for its shared processes, and for each host."""

    shared: int
    per_host: int
    what: str
    unit: str = ""
    unit_size: int = 1

    def format(self, amount: int) -> str:
        """Return an amount with its unit."""
        return f"{max(0, amount) // self.unit_size:,}{self.unit}"


MEMORY = Need(150 * MIB, 24 * MIB, "of memory", " MiB", MIB)
THREADS = Need(30, 13, "processes and threads")
OPEN_FILES = Need(100, 3, "open files in one process")
NAMESPACES = {"mnt": Need(1, 2, "mount namespaces"), "net": Need(1, 2, "network namespaces")}


def check_machine_has_room(hosts: int, *, running: int = 0, least: int = 1) -> None:
    """Raise ClusterError if a cluster cannot have so many hosts, of which some may be ``running`` already.

    The advice names a smaller number of hosts only if that is at least ``least``.
    """
    if is_guest_kernel():
        return  # the engine has chosen its size
    shortages = []
    for need, counted, headroom in _headrooms(hosts, running):
        shared = 0 if counted else need.shared
        if (needed := shared + (hosts - counted) * need.per_host) > headroom.free:
            fitting = counted + (headroom.free - shared) // need.per_host
            shortages.append((fitting, need, needed, counted, headroom))
    if not shortages:
        return
    shortages.sort(key=lambda shortage: shortage[0])
    lines = [
        f"this machine has no room for {hosts} {'host' if hosts == 1 else 'hosts'}. Nothing was started."
    ]
    for _, need, needed, counted, headroom in shortages:
        subject = "The new hosts need" if counted else "The cluster needs"
        lines.append(
            f"  {subject} about {need.format(needed)} {need.what}, "
            f"but {headroom.limit} leaves {need.format(headroom.free)}: {headroom.remedy}."
        )
    if (fitting := shortages[0][0]) >= max(least, running + 1):
        lines.append(f"  Or use at most {fitting} {'host' if fitting == 1 else 'hosts'}.")
    raise ClusterError("\n".join(lines))


def _headrooms(hosts: int, running: int) -> Iterator[tuple[Need, int, Headroom]]:
    """Yield each need, the number of hosts whose use the headroom has taken off already, and the headroom."""
    free, limit = room.memory_headroom()
    if limit:
        yield MEMORY, running, Headroom(free, limit, "raise that limit")
    else:
        yield MEMORY, running, Headroom(free, "the machine", "end other programs")
    for threads in limits.thread_headrooms(THREADS.shared + hosts * THREADS.per_host):
        yield THREADS, running, threads
    yield OPEN_FILES, 0, limits.open_file_headroom()
    for kind, need in NAMESPACES.items():
        if namespaces := limits.namespace_headroom(kind, need.shared + hosts * need.per_host):
            yield need, 0, namespaces
