"""Measures the memory, disk space and cores that this machine has free, within the limits of a container."""

import os
import re
import shutil
import time
from collections.abc import Iterator
from pathlib import Path
lazy import asyncio

from shoal.system.linux.namespaces import read_proc_file

SAMPLE_S = 1.0
CGROUP = "/sys/fs/cgroup"
"""In a container, this is the container's own control group."""


def available_memory_bytes() -> int:
    """Return how much memory programs can still take without swapping."""
    return memory_headroom()[0]


def memory_headroom() -> tuple[int, str]:
    """Return the available memory in bytes, and the file of the control group's limit if that bounds it."""
    found = [(_number_after("MemAvailable:", "/proc/meminfo") << 10, "")]
    for group in control_groups("memory"):
        for file, used in (("memory.max", "anon"), ("memory.limit_in_bytes", "total_rss")):  # versions 2, 1
            if (limit := read_proc_file(f"{group}/{file}")).isdecimal():
                found.append((int(limit) - _number_after(used, f"{group}/memory.stat"), f"{group}/{file}"))
    return min(found)


def control_groups(controller: str) -> Iterator[Path]:
    """Yield the folders of this process's control groups and of their ancestors (cgroups(7))."""
    for line in read_proc_file("/proc/self/cgroup").splitlines():
        _, controllers, path = line.split(":", 2)
        if not controllers or controller in controllers.split(","):
            own = Path(path.lstrip("/"))
            yield from (Path(CGROUP, controllers, group) for group in (own, *own.parents))


def free_disk_bytes(folder: Path) -> int:
    """Return the free space on the disk of a folder, which need not exist yet."""
    return shutil.disk_usage(next(path for path in (folder, *folder.parents) if path.exists())).free


async def measure_idle_cores() -> float:
    """Return how many of the cores that this process may use are idle during the next second."""
    began, idle_s, used_s = time.monotonic(), _idle_s(), _container_cpu_s()
    await asyncio.sleep(SAMPLE_S)
    took_s = time.monotonic() - began
    idle_cores = (_idle_s() - idle_s) / took_s
    quota, _, period = read_proc_file(f"{CGROUP}/cpu.max").partition(" ")
    if quota.isdecimal():
        return min(idle_cores, int(quota) / int(period) - (_container_cpu_s() - used_s) / took_s)
    return idle_cores


def used_cpu_s() -> float:
    """Return how long the cores that this process may use have worked, since an arbitrary moment."""
    return len(os.sched_getaffinity(0)) * time.monotonic() - _idle_s()


def _idle_s() -> float:
    cores = {f"cpu{number}" for number in os.sched_getaffinity(0)}
    rows = map(str.split, Path("/proc/stat").read_text().splitlines())
    return sum(int(row[4]) for row in rows if row[0] in cores) / os.sysconf("SC_CLK_TCK")


def _container_cpu_s() -> float:
    return _number_after("usage_usec", f"{CGROUP}/cpu.stat") / 1e6


def _number_after(name: str, path: str) -> int:
    found = re.search(rf"^{name} +(\d+)", read_proc_file(path), re.MULTILINE)
    return int(found[1]) if found else 0
