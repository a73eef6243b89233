"""Replaces tasks that have ended, and those whose node is down, drained or removed.

One transaction tells the old task to shut down, and creates a new task with the desired state "ready". The
new task is scheduled and prepared at once, but starts only when the restart delay has passed and the old task
has stopped.

Source: swarmkit, manager/orchestrator/restart/restart.go, and constraintenforcer.
"""

from msgspec.structs import replace

from ...model.service import TaskRecord, TaskState, TaskStatus
from ...model.service_spec import TaskRestartPolicy
from ...model.times import NANOSECONDS, NEVER, format_rfc3339
from ..constraints import meets_constraints
from .plan import ServiceTaskPlanner, Slot
from .task_facts import has_ended, timestamp
from .update_rules import count_update_failure

DELAY_S = 5.0
"""Default restart delay."""
TIMEOUT_S = 60.0
"""A replacement starts after this time, even if the old task has not stopped."""
REJECTED = "task rejected by constraint enforcer"
NOT_MET = "assigned node no longer meets constraints"


def replace_ended_tasks(plan: ServiceTaskPlanner) -> None:
    """Replace tasks that have ended or cannot stay on their node, if the restart policy allows it."""
    nodes = plan.draft.nodes
    for slot in list(plan.unsettled):
        for task in list(plan.slots[slot]):
            status = plan.task_status(task)
            if task.node and nodes.are_tasks_orphaned(task.node) and not has_ended(status):
                orphaned = replace(task, assigned=_status_with_state(plan, status, "orphaned"))
                if task.is_wanted:
                    _replace_task(plan, slot, orphaned)
                else:
                    plan.write(orphaned)
            elif not task.is_wanted or (plan.is_job and status.state == "complete"):
                continue
            elif has_ended(status):
                # If it failed during preparation, let its own restart delay pass first.
                if task.desired != "ready" or plan.has_delay_expired(timestamp(task.run_after) - plan.now):
                    _replace_task(plan, slot, task)
            elif task.node and not nodes.can_keep_tasks(task.node):
                _replace_task(plan, slot, task)
            elif not _node_meets_constraints(plan, task):
                rejected = replace(
                    _status_with_state(plan, status, "rejected"), message=REJECTED, error=NOT_MET
                )
                _replace_task(plan, slot, replace(task, assigned=rejected))


def _status_with_state(plan: ServiceTaskPlanner, status: TaskStatus, state: TaskState) -> TaskStatus:
    return replace(status, state=state, since=format_rfc3339(plan.now))


def _node_meets_constraints(plan: ServiceTaskPlanner, task: TaskRecord) -> bool:
    """Return whether placement constraints allow a task to stay on its node.

    The node must meet either the constraints that the task was created with, or the service's current
    constraints. If it fails only the current constraints, the rolling update will move the task.
    """
    placement, node = task.spec.placement, plan.draft.nodes.by_id.get(task.node)
    if placement is None or node is None or node.availability != "active":
        return True
    return plan.may_run_on(node) or meets_constraints(node, placement.constraints)


def _replace_task(plan: ServiceTaskPlanner, slot: Slot, task: TaskRecord) -> None:
    """Shut a task down, and create a replacement if its slot needs one and the restart policy allows it."""
    service, old = count_update_failure(plan, slot, task), plan.task_marked_to_stop(task)
    if not may_restart(plan, slot, task) or not _slot_needs_replacement(plan, slot, task):
        plan.write(old, service=service)
        return
    node = plan.draft.nodes.by_id.get(task.node)
    is_drained = node is not None and node.availability == "drain"
    delay_s = 0.0 if is_drained else _restart_delay_s(task)
    run_after = format_rfc3339(plan.now + delay_s) if delay_s else NEVER
    plan.write(old, plan.new_task(slot, "ready", run_after), service=service)


def _slot_needs_replacement(plan: ServiceTaskPlanner, slot: Slot, task: TaskRecord) -> bool:
    """Return whether a slot needs a new task to replace ``task``.

    It does not if it already has another up-to-date task, or if the service is global and the slot's node
    cannot take a new task.
    """
    if any(
        other.id != task.id and plan.is_up_to_date(other) for other in plan.tasks_not_marked_to_stop(slot)
    ):
        return False
    if not plan.is_global:
        return True
    node = plan.draft.nodes.by_id.get(task.node)
    return node is not None and plan.draft.nodes.accepts_new_tasks(node) and plan.may_run_on(node)


def tasks_occupying_slot(plan: ServiceTaskPlanner, slot: Slot) -> list[TaskRecord]:
    """Return the tasks that occupy a service's slot. An empty result means that the slot is free.

    A task occupies its slot until it is told to stop. After that, the slot's newest task still occupies it if
    the restart policy forbids a replacement, except during a rollback, which must refill every slot.
    """
    if wanted := plan.tasks_not_marked_to_stop(slot):
        return wanted
    tasks, update = plan.slots.get(slot), plan.service.update
    if not tasks or tasks[-1].desired == "remove" or (update and update.state == "rollback_started"):
        return []
    return [] if may_restart(plan, slot, tasks[-1]) else [tasks[-1]]


def may_restart(plan: ServiceTaskPlanner, slot: Slot, task: TaskRecord) -> bool:
    """Return whether the restart policy allows ``task`` to be replaced by a new task."""
    policy = task.spec.restart_policy or TaskRestartPolicy()
    condition, status = policy.condition or "any", plan.task_status(task)
    if condition == "none" or (status.state == "complete" and (condition == "on-failure" or plan.is_job)):
        return False
    if not policy.max_attempts:
        return True
    ended = timestamp(status.since) + status.clock_lag_s
    since = ended - policy.window / NANOSECONDS if policy.window else 0.0
    alike = [other for other in plan.slots[slot] if other.specs == task.specs]
    restarts = [other for other in alike[1:] if timestamp(other.created) >= since]
    return len(restarts) < policy.max_attempts


def _restart_delay_s(task: TaskRecord) -> float:
    policy = task.spec.restart_policy
    return DELAY_S if policy is None or policy.delay is None else policy.delay / NANOSECONDS


def start_prepared_tasks(plan: ServiceTaskPlanner) -> None:
    """Start the replacement tasks that are waiting in the state "ready".

    Each starts only when its restart delay has passed and the task that it replaces has stopped.
    """
    for slot in list(plan.unsettled):
        for task in list(plan.slots[slot]):
            if task.desired == "ready" and _may_start_replacement(plan, slot, task):
                plan.write(replace(task, desired=plan.desired_state_for_active_task))


def _may_start_replacement(plan: ServiceTaskPlanner, slot: Slot, task: TaskRecord) -> bool:
    if not plan.has_delay_expired(timestamp(task.run_after) - plan.now):
        return False
    older = plan.slots[slot][: plan.slots[slot].index(task)]
    stopping = (other for other in older if not other.is_wanted)
    return all(map(plan.is_gone, stopping)) or plan.has_delay_expired(
        timestamp(task.created) + TIMEOUT_S - plan.now
    )
