"""The configuration of a rolling update or rollback, and which task failures count against it."""

from dataclasses import dataclass
from itertools import pairwise

from msgspec.structs import replace

from ...model.service import ServiceRecord, TaskRecord
from ...model.service_spec import UpdateConfig
from ...model.times import NANOSECONDS
from .plan import RUNNING_UPDATES, ServiceTaskPlanner, Slot
from .task_facts import has_ended

MONITOR_S = 5.0


@dataclass(frozen=True, slots=True)
class RollingUpdateSettings:
    """The update configuration of a service with all defaults. Times are in seconds."""

    parallelism: int
    """How many slots are updated at a time; 0 means all at once."""
    delay_s: float
    monitor_s: float
    action: str
    """On failure: "pause", "continue" or "rollback"."""
    failure_ratio: float
    is_start_first: bool

    @classmethod
    def for_service(cls, service: ServiceRecord) -> RollingUpdateSettings:
        """Return the service's rollback configuration during a rollback, else its update configuration."""
        is_rollback = service.update is not None and service.update.state.startswith("rollback")
        config = service.spec.rollback_config if is_rollback else service.spec.update_config
        config = config or UpdateConfig(parallelism=1)
        return cls(
            parallelism=config.parallelism,
            delay_s=config.delay / NANOSECONDS,
            monitor_s=config.monitor / NANOSECONDS or MONITOR_S,
            action=config.failure_action or "pause",
            failure_ratio=config.max_failure_ratio,
            is_start_first=config.order == "start-first",
        )


def first_task_of_update(plan: ServiceTaskPlanner, slot: Slot) -> TaskRecord | None:
    """Return the first task that the current rolling update created in a slot.

    Return None if the update has not reached the slot, or if the slot is being removed.
    """
    tasks, specs = plan.slots.get(slot, ()), plan.service.specs
    if len(tasks) < 2 or tasks[-1].specs != specs or tasks[-1].desired == "remove":
        return None
    if plan.is_global and slot not in plan.draft.nodes.by_id:
        return None
    return next((task for before, task in pairwise(tasks) if before.specs != specs == task.specs), None)


def count_update_failure(plan: ServiceTaskPlanner, slot: Slot, task: TaskRecord) -> ServiceRecord | None:
    """Count an ended task as a failure of its service's rolling update, and return the changed service.

    Return None if the task does not count, for example because it ran for longer than the monitor period.
    """
    update, rules = plan.service.update, RollingUpdateSettings.for_service(plan.service)
    if update is None or update.state not in RUNNING_UPDATES or rules.action == "continue":
        return None
    first = first_task_of_update(plan, slot)
    if first is None or first.id != task.id or not has_ended(plan.task_status(task)):
        return None
    ran_for_s = plan.draft.context.ran_for(task.id)
    if ran_for_s is not None and ran_for_s > rules.monitor_s:
        return None
    return replace(plan.service, update=replace(update, failures=update.failures + 1, failed=task.id))
