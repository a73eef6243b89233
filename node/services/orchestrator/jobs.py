"""Runs the tasks of jobs until enough of them have completed.

Every update begins a new iteration, in which all tasks run again.
Source: swarmkit, manager/orchestrator/jobs.
"""

from __future__ import annotations

from ...model.service import TaskRecord
from .plan import ServicePlan, Slot
from .restarts import may_restart
from .task_facts import has_ended


def end_former_iterations(plan: ServicePlan) -> None:
    """Remove unfinished tasks of earlier job iterations. Those that have ended stay as history."""
    for tasks in list(plan.slots.values()):
        for task in list(tasks):
            is_former = task.iteration != plan.service.iteration
            if is_former and task.desired != "remove" and not has_ended(plan.status(task)):
                plan.write(plan.ended(task, "remove"))


def fill_slots(plan: ServicePlan) -> None:
    """Create tasks of a replicated job, up to MaxConcurrent at a time, until enough have completed."""
    job = plan.service.spec.mode.replicated_job
    assert job is not None
    total = 1 if job.total_completions is None else job.total_completions
    at_once = total if job.max_concurrent is None else job.max_concurrent
    tasks = {slot: _of_this_iteration(plan, slot) for slot in plan.slots}
    used = {slot for slot, task in tasks.items() if task is not None}
    running = sum(
        task is not None and task.is_wanted and plan.status(task).state != "complete"
        for task in tasks.values()
    )
    free = [slot for slot in range(total) if slot not in used]
    for slot in free[: max(at_once - running, 0)]:
        plan.write(plan.new_task(slot))


def cover_nodes(plan: ServicePlan) -> None:
    """Create a task of a global job on each node that has none in this iteration."""
    nodes = plan.draft.nodes
    for node in nodes.in_order():
        if nodes.accepts(node) and plan.may_run_on(node) and _of_this_iteration(plan, node.id) is None:
            plan.write(plan.new_task(node.id))


def _of_this_iteration(plan: ServicePlan, slot: Slot) -> TaskRecord | None:
    """Return the slot's live or completed task in this iteration, else its last if that may not restart."""
    tasks = [task for task in plan.slots.get(slot, ()) if task.iteration == plan.service.iteration]
    if not tasks:
        return None
    last = tasks[-1]
    return next((task for task in tasks if task.is_wanted), None if may_restart(plan, slot, last) else last)
