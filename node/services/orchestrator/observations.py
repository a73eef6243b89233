"""What a manager has seen happen, and how long ago, on its own clock.

Times in the records come from many clocks. Every manager sees the same changes, so a new leader knows how
long a node has been gone, or a task has run.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Set

from ...model.member import Member, NodeRecord
from ...model.service import TaskRecord, TaskStatusRecord
from ...state.view import Change, View
from .task_facts import runs_or_has_ended

ORPHANED_AFTER_S = 24 * 3600.0
"""When a node has been gone for so long, nobody waits for its tasks any more (swarmkit: dispatcher.go)."""


class Observations:
    """Remembers when nodes went away and tasks began to run. All times are those of one monotonic clock."""

    def __init__(self) -> None:
        self._gone: dict[str, float] = {}
        """Names of nodes that belong to the swarm and are not alive."""
        self._ran: dict[str, float] = {}
        """Ids of tasks that run, or have ended."""

    def note(self, changes: Iterable[Change], now: float) -> None:
        """Take in what has just changed in the swarm's store."""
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

    def catch_up(self, view: View, now: float) -> None:
        """Take in what happened unseen, as if it happened now, and forget what is no more."""
        services = view.services
        absent = sorted(view.nodes.keys() - view.members.keys())
        ran = [task.id for task in services.tasks.values() if runs_or_has_ended(services.status(task))]
        self._gone = {name: self._gone.get(name, now) for name in absent}
        self._ran = {task: self._ran.get(task, now) for task in ran}

    def gone_for(self, after_s: float, now: float) -> Set[str]:
        """Return the names of nodes that have been gone for this time."""
        return {name for name, since in self._gone.items() if since + after_s <= now}

    def next_gone_at(self, times_s: Iterable[float], now: float) -> float:
        """Return when the next node will have been gone for one of these times; infinity if there is none."""
        timestamps = (since + after_s for after_s in times_s for since in self._gone.values())
        return min((timestamp for timestamp in timestamps if timestamp > now), default=math.inf)

    def ran_for(self, task: str, now: float) -> float | None:
        """Return how long ago a task began to run, or ended without; None if it has not."""
        since = self._ran.get(task)
        return None if since is None else now - since
