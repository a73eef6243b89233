"""Answers small questions about tasks."""

from __future__ import annotations

from functools import lru_cache

from ...model import times
from ...model.service import RANK, TaskRecord, TaskStatus

TIMES_REMEMBERED_MAX = 16_384


@lru_cache(TIMES_REMEMBERED_MAX)
def timestamp(text: str) -> float:
    """Return an RFC 3339 time as seconds since 1970."""
    return times.seconds(text)


def has_ended(status: TaskStatus) -> bool:
    """Return whether the task has run, or never will."""
    return RANK[status.state] > RANK["running"]


def runs_or_has_ended(status: TaskStatus) -> bool:
    """Return whether the task has come so far that others may wait for it."""
    return RANK[status.state] >= RANK["running"]


def is_waiting(task: TaskRecord) -> bool:
    """Return whether the scheduler has not decided yet about the task."""
    return task.assigned.state in ("new", "pending")


def age(task: TaskRecord) -> tuple[float, int, str]:
    """Sort the older task first, and tasks of the same age by slot."""
    return timestamp(task.created), task.slot, task.id
