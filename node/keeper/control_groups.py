"""Gives each container a cgroup, if systemd has delegated one to the keeper.

Each row below shows a cgroup, below its parent, and its origin or purpose:

    shoal-keeper-N.scope     made by systemd with Delegate=yes (node/edge/keeper_client/scopes.py)
      |-- keeper             the keeper: a group with limited children has no processes of its own
      `-- CONTAINER ...      made by crun, with the container's limits

Sources: cgroups(7), https://systemd.io/CGROUP_DELEGATION/.
"""

import contextlib
import errno
import os
import time
from pathlib import Path

from shoal.system.machine import timeouts

PLACE = "/sys/fs/cgroup"
UNIT = "shoal-keeper-"
STARTER_S = 1.0
"""How long to wait for crun, which started the keeper, to leave the cgroup: it blocks the controllers."""
OOM_POLL_S = 0.5
"""How often the keeper looks for OOM kills in running containers."""
MEMBERSHIP = Path("/proc/self/cgroup")
CONTROLLERS = ("cpu", "cpuset", "io", "memory", "pids")


def delegated_cgroup() -> str:
    """Return the path of the cgroup that systemd has made for this process, or ""."""
    path = _own_cgroup_path()
    is_own = os.path.basename(path).startswith(UNIT) and os.path.exists(f"{PLACE}/cgroup.controllers")
    return f"{PLACE}{path}" if is_own else ""


def _own_cgroup_path() -> str:
    """Return this process's path in the cgroup v2 hierarchy, or "" if it has none. cgroup v1 is ignored."""
    lines = MEMBERSHIP.read_text().splitlines()
    return next((line.removeprefix("0::") for line in lines if line.startswith("0::")), "")


def move_to_child_cgroup(group: str) -> None:
    """Move this process from the cgroup ``group`` into a new child cgroup named "keeper".

    Then enable resource controllers for the children of ``group``, so that containers can be given limits.
    Linux allows this only once ``group`` itself has no processes.
    """
    os.mkdir(f"{group}/keeper")
    Path(f"{group}/keeper/cgroup.procs").write_text("0")  # this process
    deadline = timeouts.Deadline(STARTER_S)
    while _read_cgroup_file(f"{group}/cgroup.procs") and not deadline.is_over():
        time.sleep(0.01)
    for controller in CONTROLLERS:
        with contextlib.suppress(OSError):  # the controller is not delegated
            Path(f"{group}/cgroup.subtree_control").write_text(f"+{controller}")


def is_in_child_cgroup() -> bool:
    """Return whether this process is in the cgroup "/keeper", as seen from its own cgroup namespace."""
    return _own_cgroup_path() == "/keeper"


def available_controllers() -> list[str]:
    """Return the cgroup controllers that are enabled for containers."""
    return _read_cgroup_file(f"{PLACE}/cgroup.subtree_control").split()


def oom_kill_count(name: str) -> int:
    """Return how many processes of this container the OOM killer has killed."""
    counts = dict(line.split() for line in _read_cgroup_file(f"{PLACE}/{name}/memory.events").splitlines())
    return int(counts.get("oom_kill", 0))


def remove(name: str) -> bool:
    """Remove the cgroup of a container that has exited; return whether it is gone."""
    try:
        os.rmdir(f"{PLACE}/{name}")
    except OSError as error:
        return error.errno != errno.EBUSY  # EBUSY: the last processes are still exiting
    return True


def _read_cgroup_file(path: str) -> str:
    """Read a cgroup file; return "" if it is missing, as on a system without these controllers."""
    try:
        return Path(path).read_text()
    except FileNotFoundError:
        return ""
