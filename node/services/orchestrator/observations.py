"""Records when a manager saw nodes go down and tasks start, on its own clock.

Timestamps in the records come from many clocks, so they cannot give durations. Every manager sees the same
changes, so a new leader also knows how long a node has been down or a task has run.
"""

import math
from collections.abc import Iterable, Set

from ...model.member import Member, NodeRecord
from ...model.service import TaskRecord, TaskStatusRecord
from ...state.view import Change, View
from .task_facts import runs_or_has_ended

ORPHANED_AFTER_S = 24 * 3600.0
"""After a node has been down for this long, its tasks are orphaned (swarmkit: dispatcher.go)."""


class NodeDownAndTaskStartTimes:
    """Remembers when nodes went down and tasks started running, all on one monotonic clock."""

    def __init__(self) -> None:
        self._gone: dict[str, float] = {}
        """When each dead node of the swarm was first seen down, by name."""
        self._ran: dict[str, float] = {}
        """When each task was first seen running or ended, by id."""
        self.counts_from = -math.inf
        """A node's downtime before this time does not count."""

    def record_changes(self, changes: Iterable[Change], now: float) -> None:
        """Record ``now`` as the time of any node failures and task starts among these store changes."""
        for change in changes:
            match change.before, change.after:
                case (_, Member(name=name)) | (NodeRecord(name=name), None):
                    self._gone.pop(name, None)
                case Member(name=name), None:
                    self._gone.setdefault(name, now)
                case _, TaskStatusRecord(task=task, status=status) if runs_or_has_ended(status):
                    self._ran.setdefault(task, now)
                case TaskRecord(id=task), None:
                    self._ran.pop(task, None)

    def resync_with_view(self, view: View, now: float) -> None:
        """Rebuild the times of node failures and task starts from the view, and drop obsolete entries.

        A failure or start that was not seen before is dated ``now``.
        """
        services = view.services
        absent = sorted(view.nodes.keys() - view.members.keys())
        ran = [task.id for task in services.tasks.values() if runs_or_has_ended(services.task_status(task))]
        self._gone = {name: self._gone.get(name, now) for name in absent}
        self._ran = {task: self._ran.get(task, now) for task in ran}

    def nodes_down_for_at_least(self, after_s: float, now: float) -> Set[str]:
        """Return the names of the nodes that have been down for at least ``after_s``."""
        return {name for name, since in self._gone.items() if max(since, self.counts_from) + after_s <= now}

    def next_downtime_deadline(self, times_s: Iterable[float], now: float) -> float:
        """Return the next time at which any node's downtime will reach one of the thresholds ``times_s``.

        Return infinity if no node is down, or if all thresholds have been passed.
        """
        starts = [max(since, self.counts_from) for since in self._gone.values()]
        timestamps = (since + after_s for after_s in times_s for since in starts)
        return min((timestamp for timestamp in timestamps if timestamp > now), default=math.inf)

    def ran_for(self, task: str, now: float) -> float | None:
        """Return how many seconds ago this manager saw a task start running, or None if it has not.

        If the task was never seen running but has ended, count from when its end was seen.
        """
        since = self._ran.get(task)
        return None if since is None else now - since
