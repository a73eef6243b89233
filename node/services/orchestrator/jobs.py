"""Runs the tasks of jobs until enough of them have completed.

Every update begins a new iteration, in which all tasks run again.
Source: swarmkit, manager/orchestrator/jobs.
"""

from ...model.service import TaskRecord
from .plan import ServiceTaskPlanner, Slot
from .restarts import may_restart
from .task_facts import has_ended


def remove_tasks_of_earlier_job_runs(plan: ServiceTaskPlanner) -> None:
    """Remove the unfinished tasks left over from a job's earlier runs. Finished tasks are kept as history."""
    for tasks in list(plan.slots.values()):
        for task in list(tasks):
            is_former = task.iteration != plan.service.iteration
            if is_former and task.desired != "remove" and not has_ended(plan.task_status(task)):
                plan.write(plan.task_marked_to_stop(task, "remove"))


def create_replicated_job_tasks(plan: ServiceTaskPlanner) -> None:
    """Create tasks of a replicated job, up to MaxConcurrent at a time, until enough have completed."""
    job = plan.service.spec.mode.replicated_job
    assert job is not None
    total = 1 if job.total_completions is None else job.total_completions
    at_once = total if job.max_concurrent is None else job.max_concurrent
    tasks = {slot: _task_occupying_slot(plan, slot) for slot in plan.slots}
    used = {slot for slot, task in tasks.items() if task is not None}
    running = sum(
        task is not None and task.is_wanted and plan.task_status(task).state != "complete"
        for task in tasks.values()
    )
    free = [slot for slot in range(total) if slot not in used]
    for slot in free[: max(at_once - running, 0)]:
        plan.write(plan.new_task(slot))


def create_task_per_node(plan: ServiceTaskPlanner) -> None:
    """Create a global job's task on each eligible node that has no task for the job's current run."""
    nodes = plan.draft.nodes
    for node in nodes.sorted_by_name():
        if (
            nodes.accepts_new_tasks(node)
            and plan.may_run_on(node)
            and _task_occupying_slot(plan, node.id) is None
        ):
            plan.write(plan.new_task(node.id))


def _task_occupying_slot(plan: ServiceTaskPlanner, slot: Slot) -> TaskRecord | None:
    """Return the task that occupies a slot in the job's current iteration; None if the slot is free.

    A live or completed task occupies its slot. So does the slot's last task if the restart policy forbids
    replacing it.
    """
    tasks = [task for task in plan.slots.get(slot, ()) if task.iteration == plan.service.iteration]
    if not tasks:
        return None
    last = tasks[-1]
    return next((task for task in tasks if task.is_wanted), None if may_restart(plan, slot, last) else last)
