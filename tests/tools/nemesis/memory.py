"""Samples the memory of a live cluster's processes, and says whether it has stopped growing.

A killed host starts afresh, which would hide a leak. So only the processes that live through the last three
quarters of a run are judged, and the nemesis spares some hosts and one member of etcd.

The measure is anonymous memory, resident or swapped. PSS would also grow while a forked node writes to pages
that it has shared with the supervisor, and with the files that etcd maps.
"""

import asyncio
import re
import statistics
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from shoal.cluster.live import node_processes
from shoal.cluster.processes import ProcessIdentity, is_process_alive
from shoal.cluster.record import require_running_cluster

INTERVAL_S = 10.0
LASTS_S_MIN = 1200.0
"""Before that, logs and caches with a limit are still filling, and etcd has hardly compacted its history."""
NOISE_MIB, NOISE_SHARE = 0.5, 0.01
"""Growth from one quarter to the next counts if it exceeds both."""


@dataclass(slots=True)
class MemorySamples:
    """The (time, MiB) samples of each process, by its name and identity."""

    series: dict[tuple[str, object], list[tuple[float, float]]] = field(default_factory=dict)

    async def sample_until(self, cluster: str, until: float, now: Callable[[], float]) -> None:
        """Sample the processes of a cluster until this time."""
        while now() < until:
            await asyncio.sleep(min(INTERVAL_S, until / 8))
            for name, process in await asyncio.to_thread(_named_processes, cluster):
                if (mib := _anonymous_mib(process)) is not None:
                    self.series.setdefault((name, process), []).append((now(), mib))

    def quarters(self, lasts_s: float) -> dict[str, list[float]]:
        """Return the median of the last three quarters, for each process that has lived through them."""
        found, quarter_s = {}, lasts_s / 4
        for (name, _), samples in self.series.items():
            parts = [[mib for at, mib in samples if at // quarter_s == number] for number in (1, 2, 3)]
            if all(parts) and samples[0][0] <= quarter_s and samples[-1][0] >= lasts_s - quarter_s / 2:
                found[name] = [*map(statistics.median, parts)]
        return found

    def describe(self, lasts_s: float, needed: list[str]) -> tuple[list[str], bool]:
        """Return a table with a verdict below it, and whether memory still grows.

        Without the processes in ``needed``, the verdict is undecided.
        """
        quarters = self.quarters(lasts_s)
        lines = [f"{'median MiB in quarter':<24}{2:>8}{3:>8}{4:>8}"]
        lines += [f"{name:<24}" + "".join(f"{mib:8.1f}" for mib in row) for name, row in quarters.items()]
        if lasts_s < LASTS_S_MIN:
            return [*lines, f"Memory is undecided: that takes --seconds {LASTS_S_MIN:g} or more."], False
        if growing := [name for name, row in quarters.items() if _grows(*row[:2]) and _grows(*row[1:])]:
            return [*lines, f"Memory still grows in {', '.join(growing)}."], True
        if missing := [name for name in needed if name not in quarters]:
            return [*lines, f"Memory is undecided: {', '.join(missing)} did not live through the run."], False
        if late := [name for name, row in quarters.items() if _grows(*row[1:])]:
            return [*lines, f"Memory is undecided: {', '.join(late)} grew in the last quarter only."], False
        noise = f"{NOISE_MIB:g} MiB or {NOISE_SHARE:.0%}"
        return [*lines, f"Memory has stopped growing: no process gained more than {noise} at the end."], False


def _grows(before: float, after: float) -> bool:
    return after - before > max(NOISE_MIB, NOISE_SHARE * before)


def _named_processes(name: str) -> list[tuple[str, ProcessIdentity]]:
    cluster = require_running_cluster(name)
    named = [
        ("supervisor", cluster.supervisor),
        ("fast path", cluster.fast_path_process),
        ("broker", cluster.broker_process),
        *((f"etcd {number}", process) for number, process in enumerate(cluster.etcd, 1)),
    ]
    for node in cluster.nodes:
        named.append((node.config.name, node.process))
        oldest = min(node_processes._keeper_processes(node), key=lambda one: one.started, default=None)
        named.append((f"keeper of {node.config.name}", oldest))
    return [(name, process) for name, process in named if is_process_alive(process)]


def _anonymous_mib(process: ProcessIdentity) -> float | None:
    with suppress(OSError):  # it has just been killed
        status = Path(f"/proc/{process.pid}/status").read_text()
        if sizes := re.findall(r"(?m)^(?:RssAnon|VmSwap):\s+(\d+)", status):
            return sum(map(int, sizes)) / 1024
    return None
