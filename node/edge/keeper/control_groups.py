"""Gives the containers of a node control groups, if systemd has made a group for the keeper.

    shoal-keeper-N.scope     made by systemd-run with Delegate=yes (node/edge/keeper_client/start.py)
      |-- keeper             the keeper: a group with limited children has no processes of its own
      `-- CONTAINER ...      made by crun, with the container's limits

Sources: cgroups(7), https://systemd.io/CGROUP_DELEGATION/.
"""

from __future__ import annotations

import contextlib
import errno
import os
import time
from pathlib import Path

PLACE = "/sys/fs/cgroup"
UNIT = "shoal-keeper-"
STARTER_S = 1.0
"""How long the crun that has started the keeper may stay in its group: until then, nothing can be limited."""
CONTROLLERS = ("cpu", "cpuset", "io", "memory", "pids")


def own() -> str:
    """The path of the group that systemd has made for this process; "" if there is none."""
    path = _path()
    return f"{PLACE}{path}" if os.path.basename(path).startswith(UNIT) else ""


def _path() -> str:
    with open("/proc/self/cgroup") as file:
        number, _, path = file.readline().strip().split(":", 2)
    return path if number == "0" else ""  # else there are control groups of version 1


def divide(group: str) -> None:
    """Move this process into a group below its own, so that others can be made beside it."""
    os.mkdir(f"{group}/keeper")
    Path(f"{group}/keeper/cgroup.procs").write_text("0")  # this process
    deadline = time.monotonic() + STARTER_S
    while _read(f"{group}/cgroup.procs") and time.monotonic() < deadline:
        time.sleep(0.01)
    for controller in CONTROLLERS:
        with contextlib.suppress(OSError):  # the system keeps it for itself
            Path(f"{group}/cgroup.subtree_control").write_text(f"+{controller}")


def is_divided() -> bool:
    """Whether this process has called ``divide``, and sees only its own control groups."""
    return _path() == "/keeper"


def available() -> list[str]:
    """What the groups of containers can limit."""
    return _read(f"{PLACE}/cgroup.subtree_control").split()


def was_full(name: str) -> bool:
    """Whether the kernel has killed a program of this container because its memory was full."""
    counts = dict(line.split() for line in _read(f"{PLACE}/{name}/memory.events").splitlines())
    return counts.get("oom_kill", "0") != "0"


def remove(name: str) -> bool:
    """Remove the group of a container that has ended; returns whether it is gone."""
    try:
        os.rmdir(f"{PLACE}/{name}")
    except OSError as error:
        return error.errno != errno.EBUSY  # else the last processes are still ending
    return True


def _read(path: str) -> str:
    """The text of a file; "" if there is none, because the system limits nothing."""
    try:
        return Path(path).read_text()
    except FileNotFoundError:
        return ""
