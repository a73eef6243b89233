"""Limits how many tasks start at the same time, where many hosts share one machine.

Hundreds of hosts that start containers together leave etcd too little of the processor, and calls to it time
out. The machine is no faster for it. So the leader assigns further tasks as earlier ones begin to run.
"""

import math

from ...model.service import RANK
from ...state.view import View
from .task_facts import timestamp

HOSTS_MIN = 51
"""Smaller clusters have no limit."""
STARTS_MAX, GROUP_MIN = 48, 12
"""The most tasks that start at a time, and the fewest that are added to them."""
START_S = 10.0
"""After this time, a task no longer counts as starting. It may wait for an image, or for its health check."""
RECHECK_S = 0.5


def count_allowed_starts(view: View, hosts_on_machine: int, now: float) -> float:
    """Return how many tasks may be assigned now; infinity if there is no limit. ``now`` is Unix time."""
    if hosts_on_machine < HOSTS_MIN:
        return math.inf
    services = view.services
    starting = sum(
        RANK["assigned"] <= RANK[services.task_status(task).state] < RANK["running"]
        and task.desired in ("running", "complete")
        and abs(now - timestamp(task.assigned.since)) < START_S
        for task in services.tasks.values()
    )
    return free if (free := STARTS_MAX - starting) >= GROUP_MIN else 0
