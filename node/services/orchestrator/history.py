"""Deletes the records of old tasks: the oldest of each slot, and those of slots and services that are gone.

Source: swarmkit, manager/orchestrator/taskreaper.
"""

from msgspec.structs import replace

from .draft import PendingTaskChanges
from .plan import RUNNING_UPDATES, ServiceTaskPlanner, task_history_limit
from .task_facts import has_ended, is_awaiting_scheduling


def trim_task_history(plan: ServiceTaskPlanner) -> None:
    """Delete ended tasks that are marked for removal or exceed their slot's history limit."""
    update = plan.service.update
    is_updating = update is not None and update.state in RUNNING_UPDATES
    kept, by_id = task_history_limit(plan.service, plan.draft.view.swarm), plan.draft.nodes.by_id
    for slot in list(plan.unsettled):
        tasks, has_node = plan.slots[slot], not plan.is_global or slot in by_id
        surplus = len(tasks) - kept
        for task in list(tasks):
            is_removed = task.desired == "remove" or not has_node
            if (is_removed or surplus > 0) and has_ended(plan.task_status(task)):
                if is_updating and task.specs != plan.service.specs:
                    plan.recheck_s = 0.0  # the update may have waited for the slot
                plan.delete_task(slot, task)
                surplus -= 1


def remove_tasks_of_deleted_service(draft: PendingTaskChanges, service: str) -> None:
    """Stop the tasks of a service that is gone, and delete them when they have ended."""
    for task in draft.tasks_of_service(service):
        status = draft.view.services.task_status(task)
        if has_ended(status) or is_awaiting_scheduling(task) or draft.nodes.are_tasks_orphaned(task.node):
            draft.delete_task(task)
        elif task.desired != "remove":
            draft.write(replace(task, desired="remove"))
