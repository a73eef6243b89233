"""Finds the PIDs that the user's own commands, such as `ps` and `kill`, know a container's processes by.

The keeper has a PID namespace of its own, so its numbers name other processes on the machine.
"""

import contextlib
import os
from collections.abc import Sequence
from itertools import batched
from pathlib import Path

from shoal.system.linux.root_advice import IN_IMAGE

from ...keeper.messages import FILES_MAX
from ...keeper.requests import ProgramRequestHandlers
from ...model.container import IMPOSSIBLE_PIDS
from ..keeper_client.connection import ANSWER_S, KeeperClient


def take_machine_pid(keeper_pid: int, pidfd: int | None) -> int:
    """Return the machine's PID of a pidfd's process, or else an impossible one. Close the pidfd."""
    pid = 0
    if pidfd is not None:
        with contextlib.suppress(OSError, IndexError):
            pid = int(Path(f"/proc/self/fdinfo/{pidfd}").read_text().partition("Pid:")[2].split()[0])
        os.close(pidfd)
    # A node that is itself in a container cannot see the numbers of the user's machine.
    return pid if pid > 0 and not os.environ.get(IN_IMAGE) else IMPOSSIBLE_PIDS + keeper_pid


async def find_machine_pids(keeper: KeeperClient, pids: Sequence[int]) -> dict[int, int]:
    """Map PIDs of the keeper's namespace to those of the machine. Raises KeeperError."""
    found = {pid: take_machine_pid(pid, None) for pid in pids}
    for some in batched(pids, FILES_MAX, strict=False):
        living, pidfds = await keeper.call_with_descriptors(
            ProgramRequestHandlers.open_pidfds, (), ANSWER_S, list(some)
        )
        found |= {pid: take_machine_pid(pid, pidfd) for pid, pidfd in zip(living, pidfds, strict=False)}
    return found
