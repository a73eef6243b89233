"""Rolling updates: replaces a service's outdated tasks, a few slots at a time.

With the order `stop-first`, the new task starts once the old task has stopped. With `start-first`, the old
task is shut down once the new task is running.

A slot counts towards `--update-parallelism` until its new task runs or has ended, and `--update-delay` has
passed. After the last slot, failures are monitored for a while longer. An update's progress is stored only in
the tasks and in the service's update status. Source: swarmkit, manager/orchestrator/update/updater.go.
"""

import contextlib
from collections.abc import Sequence

from msgspec.structs import replace

from ...errors import NodeError
from ...model.service import UpdateStatus
from ...model.times import format_rfc3339
from ..service_changes import roll_back_update
from .plan import RUNNING_UPDATES, ServiceTaskPlanner, Slot
from .restarts import tasks_occupying_slot
from .update_rules import RollingUpdateSettings, first_task_of_update

PAUSED = ("paused", "rollback_paused")


def advance_update(plan: ServiceTaskPlanner) -> None:
    """Advance a service's rolling update, or start one if any of its tasks are outdated."""
    _stop_replaced_tasks(plan)
    update = plan.service.update
    if update is not None and update.state in PAUSED:
        return
    dirty = _outdated_slots(plan)
    is_running = update is not None and update.state in RUNNING_UPDATES
    if not dirty and not is_running:
        return
    if update is None or (is_running and not update.slots):
        if not dirty:
            _complete_update(plan)
            return
        started = UpdateStatus(
            state="updating", started=format_rfc3339(plan.now), message="update in progress"
        )
        plan.write(service=replace(plan.service, update=replace(update or started, slots=len(dirty))))
    rules = RollingUpdateSettings.for_service(plan.service)
    if is_running and _abort_if_failed(plan, rules):
        return
    begun = plan.slots if rules.delay_s else plan.unsettled
    busy = [slot for slot in begun if _is_slot_updating(plan, slot, rules)]
    free = (rules.parallelism or len(plan.slots)) - len(busy)
    for slot in dirty[: max(free, 0)]:
        _update_slot(plan, slot, rules)
    if not dirty and not busy and is_running and _is_monitoring_over(plan, rules):
        _complete_update(plan)


def _stop_replaced_tasks(plan: ServiceTaskPlanner) -> None:
    """During a rolling update, shut down each old task whose replacement is already running."""
    for slot in list(plan.unsettled):
        if len(wanted := plan.tasks_not_marked_to_stop(slot)) > 1:
            newest = wanted[-1]
            if plan.task_status(newest).state == "running" and plan.is_up_to_date(newest):
                plan.write(*(plan.task_marked_to_stop(task) for task in wanted[:-1]))


def _outdated_slots(plan: ServiceTaskPlanner) -> Sequence[Slot]:
    """Return, in sorted order, the slots in which no task matches the service's current spec yet."""
    dirty = list(plan.outdated)
    for slot in plan.unsettled:
        tasks = tasks_occupying_slot(plan, slot)
        if tasks and not any(map(plan.is_up_to_date, tasks)):
            dirty.append(slot)
    return sorted(slot for slot in dirty if _can_update_slot(plan, slot))


def _can_update_slot(plan: ServiceTaskPlanner, slot: Slot) -> bool:
    """Return whether a rolling update can create a new task in a slot.

    The result is False only for a global service, when the slot's node does not accept new tasks.
    """
    node = plan.draft.nodes.by_id.get(str(slot))
    return not plan.is_global or (node is not None and plan.draft.nodes.accepts_new_tasks(node))


def _update_slot(plan: ServiceTaskPlanner, slot: Slot, rules: RollingUpdateSettings) -> None:
    if rules.is_start_first:
        plan.write(plan.new_task(slot))
    else:
        old = [plan.task_marked_to_stop(task) for task in plan.tasks_not_marked_to_stop(slot)]
        plan.write(*old, plan.new_task(slot, "ready"))


def _is_slot_updating(plan: ServiceTaskPlanner, slot: Slot, rules: RollingUpdateSettings) -> bool:
    """Return whether a rolling update is still busy with a slot.

    That is the case while the slot's new task is starting, and for `--update-delay` after it has started.
    """
    task = first_task_of_update(plan, slot)
    if task is None:
        return False
    ran_for_s = plan.draft.context.ran_for(task.id)
    if ran_for_s is None:
        return not plan.is_gone(task)
    return not plan.has_delay_expired(rules.delay_s - ran_for_s)


def _is_monitoring_over(plan: ServiceTaskPlanner, rules: RollingUpdateSettings) -> bool:
    """Return whether `--update-delay` and `--update-monitor` have passed for the update's newest task."""
    monitor_s = rules.monitor_s if rules.delay_s < rules.monitor_s else rules.delay_s + 1
    tasks = [task for slot in plan.slots if (task := first_task_of_update(plan, slot)) is not None]
    ran_for_s = [plan.draft.context.ran_for(task.id) for task in tasks]
    newest_s = min((seconds for seconds in ran_for_s if seconds is not None), default=float("inf"))
    return plan.has_delay_expired(rules.delay_s + monitor_s - newest_s)


# -- how an update ends ---------------------------------------------------------------------------


def _complete_update(plan: ServiceTaskPlanner) -> None:
    update = plan.service.update
    assert update is not None
    is_rollback = update.state == "rollback_started"
    done = replace(
        update,
        state="rollback_completed" if is_rollback else "completed",
        message="rollback completed" if is_rollback else "update completed",
        completed=format_rfc3339(plan.now),
    )
    plan.write(service=replace(plan.service, update=done))


def _abort_if_failed(plan: ServiceTaskPlanner, rules: RollingUpdateSettings) -> bool:
    """Pause or roll back a rolling update if too many of its tasks have failed. Return True in that case."""
    service, update = plan.service, plan.service.update
    assert update is not None
    if update.failures <= rules.failure_ratio * update.slots:
        return False
    is_rollback = update.state == "rollback_started"
    reason = f"due to failure or early termination of task {update.failed}"
    if rules.action == "rollback" and not is_rollback and service.previous is not None:
        with contextlib.suppress(NodeError):  # if the rollback fails, pause instead
            draft = plan.draft
            draft.merge_transaction(
                roll_back_update(draft.view, service, reason, format_rfc3339(plan.now), draft.context.rng)
            )
            return True
    subject = "rollback" if is_rollback and rules.action == "rollback" else "update"
    paused = replace(update, message=f"{subject} paused {reason}")
    paused = replace(paused, state="rollback_paused" if is_rollback else "paused")
    plan.write(service=replace(service, update=paused))
    return True
