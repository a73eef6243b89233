"""Sends each replica back to its node when a whole cluster resumes, because its volumes and images are there.

Docker's scheduler has no such rule. It gives the tasks to the nodes that happen to start first, where they
get new, empty volumes. A task that fails while the cluster runs is still scheduled as on Docker.

The tasks are marked while no node runs. A replacement inherits the mark (plan.py), and the scheduler obeys
and removes it (scheduler.py).
"""

from collections.abc import Iterator, Set

from msgspec.structs import replace

from shoal.kvstore.store import Delete, Put, Transaction

from ...model.service import TaskRecord, TaskStatus
from ...state import keys
from ...state.codec import encode
from ...state.view import View
from .task_facts import creation_time_sort_key, has_ended


def mark_returning_tasks(view: View, resuming: Set[str]) -> Iterator[Transaction]:
    """Yield the changes that send the tasks of a stopped swarm back to their nodes.

    ``resuming`` names the nodes that will start, and are still in this swarm.
    """
    nodes = {node.id for node in view.nodes.values() if node.name in resuming}
    for tasks in _tasks_by_slot(view):
        node = _former_node(view, tasks)
        for task in tasks:
            if node in nodes and task.is_wanted and (change := _mark_task(view, task, node)):
                yield change


def _tasks_by_slot(view: View) -> list[list[TaskRecord]]:
    """Return the tasks of each slot, the newest first. Global services are left out: their tasks stay."""
    slots: dict[tuple[str, int], list[TaskRecord]] = {}
    for task in sorted(view.services.tasks.values(), key=creation_time_sort_key, reverse=True):
        service = view.services.by_id.get(task.service)
        if service is not None and not service.scheduling_mode.startswith("global"):
            slots.setdefault((task.service, task.slot), []).append(task)
    return list(slots.values())


def _former_node(view: View, tasks: list[TaskRecord]) -> str:
    """Return the id of the node on which a slot has run last; "" if it has never run.

    That need not be the node of its newest task. Nodes stop one after the other, and meanwhile the leader
    replaces the tasks of those that have stopped.
    """
    for task in tasks:
        if task.returns_to:  # the cluster has stopped again before the slot was back
            return task.returns_to
        if _has_started(view.services.task_status(task)):
            return task.node
    return ""


def _has_started(status: TaskStatus) -> bool:
    if status.state == "shutdown":  # a task that was never scheduled ends in this state, too
        return status.container != ""
    return status.state in ("starting", "running", "complete", "failed")


def _mark_task(view: View, task: TaskRecord, node: str) -> Transaction | None:
    """Return the change that makes a task or its replacement run on a node; None if it needs none."""
    status, key = view.services.task_status(task), keys.TASKS + task.id
    if task.returns_to == node or status.state == task.desired == "complete":
        return None
    marked = replace(task, returns_to=node)
    if _has_started(status) or has_ended(status):
        return Transaction((), (Put(key, encode(marked)),))
    if task.node == node:
        return None
    pending = TaskStatus(state="pending", since=task.created, message="pending task scheduling")
    unassigned = replace(marked, node="", assigned=pending, generic_resources=())
    return Transaction((), (Put(key, encode(unassigned)), Delete(keys.TASK_STATUS + task.id)))
