"""Scales a replicated service to its desired number of slots.

Source: swarmkit, manager/orchestrator/replicated (services.go, slot.go).
"""

import math
from collections import Counter
from collections.abc import Iterable
from itertools import count

from .plan import ServiceTaskPlanner, Slot
from .restarts import tasks_occupying_slot


def wanted_replicas(plan: ServiceTaskPlanner) -> int:
    """Return the service's desired number of replicas; 1 if unset."""
    replicated = plan.service.spec.mode.replicated
    return 1 if replicated is None or replicated.replicas is None else replicated.replicas


def scale(plan: ServiceTaskPlanner) -> None:
    """Scale a service to its desired replica count: fill the lowest free slots, or remove extra slots."""
    wanted = wanted_replicas(plan)
    used = {slot for slot in plan.slots if slot not in plan.unsettled or tasks_occupying_slot(plan, slot)}
    free = (number for number in count(1) if number not in used)
    missing: list[Slot] = [next(free) for _ in range(wanted - len(used))]
    surplus = _slots_in_removal_order(plan, used)[: len(used) - wanted] if len(used) > wanted else []
    unused = [slot for slot in plan.slots if slot not in used and slot not in missing]
    for number, slot in enumerate(missing):
        if number >= plan.draft.starts_left:  # a task that waits would be sent to every node twice
            plan.draft.is_holding_back = True
            break
        plan.write(plan.new_task(slot))
    for slot in (*surplus, *unused):
        _remove_slot(plan, slot)


def _remove_slot(plan: ServiceTaskPlanner, slot: Slot) -> None:
    """Mark all tasks of a slot, including its history, for removal."""
    if wanted := plan.tasks_not_marked_to_stop(slot):
        plan.write(*(plan.task_marked_to_stop(task, "remove") for task in wanted))
    for task in list(plan.slots[slot]):
        if task.desired != "remove":
            plan.write(plan.task_marked_to_stop(task, "remove"))


def _slots_in_removal_order(plan: ServiceTaskPlanner, used: Iterable[Slot]) -> list[Slot]:
    """Sort a service's slots in the order in which scaling down removes them.

    Slots that have several tasks, or no node yet, are removed first. Next come slots on the nodes with the
    most tasks of this service, which keeps the remaining tasks evenly spread. In a tie, a slot without a
    running task is removed first, and then the slot with the highest number.
    """
    current_tasks = {slot: tasks_occupying_slot(plan, slot) for slot in used}
    runs = {
        slot: any(plan.task_status(task).state == "running" for task in tasks)
        for slot, tasks in current_tasks.items()
    }
    on_node: Counter[str] = Counter()
    rank: dict[Slot, float] = {}
    for slot in sorted(used, key=lambda slot: (not runs[slot], slot)):
        tasks = current_tasks[slot]
        if len(tasks) > 1 or not tasks[0].node:
            rank[slot] = math.inf
        else:
            on_node[tasks[0].node] += 1
            rank[slot] = on_node[tasks[0].node]
    return sorted(used, key=lambda slot: (rank[slot], not runs[slot], slot), reverse=True)
