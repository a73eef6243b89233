"""Small predicates and helpers for tasks."""

from functools import lru_cache

from ...model import times
from ...model.service import RANK, TaskRecord, TaskStatus

TIMES_REMEMBERED_MAX = 16_384


@lru_cache(TIMES_REMEMBERED_MAX)
def timestamp(text: str) -> float:
    """Convert an RFC 3339 time to Unix time, in seconds."""
    return times.parse_rfc3339(text)


def has_ended(status: TaskStatus) -> bool:
    """Return whether the task is in a terminal state, that is, past "running"."""
    return RANK[status.state] > RANK["running"]


def runs_or_has_ended(status: TaskStatus) -> bool:
    """Return whether the task has reached "running" or a terminal state."""
    return RANK[status.state] >= RANK["running"]


def is_awaiting_scheduling(task: TaskRecord) -> bool:
    """Return whether the task is still waiting for the scheduler."""
    return task.assigned.state in ("new", "pending")


def mounts_named_volume(task: TaskRecord) -> bool:
    """Return whether the task mounts a volume that outlives it."""
    mounts = task.spec.container_spec.mounts if task.spec.container_spec is not None else ()
    return any(mount.get("Type") == "volume" and mount.get("Source") for mount in mounts)


def creation_time_sort_key(task: TaskRecord) -> tuple[float, int, str]:
    """Return a sort key for tasks: oldest first, then by slot."""
    return timestamp(task.created), task.slot, task.id
