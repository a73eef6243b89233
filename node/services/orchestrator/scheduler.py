"""Chooses a node for each task that waits for one.

Source: swarmkit, manager/scheduler/scheduler.go.
"""

from collections.abc import Mapping

from msgspec.structs import replace

from ...model.choices import record_choice
from ...model.service import TaskRecord, TaskStatus
from ...model.times import format_rfc3339
from ..task_addresses import FreeIpAddressBudget
from .branches import PlacementSpreadTree
from .draft import PendingTaskChanges
from .filters import NodeEligibilityChecker
from .node_load import NodeLoad
from .task_facts import creation_time_sort_key, is_awaiting_scheduling, mounts_named_volume

ASSIGNED = "scheduler assigned task to node"
CONFIRMED = "scheduler confirmed task can run on preassigned node"
VOLUME_IS_THERE = "waiting for {}, which has its volume ({}); drain that node to start without the volume"


def place_tasks(draft: PendingTaskChanges) -> None:
    """Assign a node to every pending task, or record why none is suitable. Raises TransactionFull."""
    pending = sorted(
        (task for task in draft.unassigned_tasks() if task.is_wanted), key=creation_time_sort_key
    )
    if not pending or not _may_start_task(draft):
        return
    loads, budget = _node_loads(draft), draft.context.budget(draft.view, draft.tasks_of_service)
    groups: dict[tuple[str, int], list[TaskRecord]] = {}
    for task in pending:
        if not (task.returns_to and _return_to_former_node(task, loads, draft, budget)):
            groups.setdefault((task.service, task.specs), []).append(task)
    for group in groups.values():
        _schedule_preassigned_tasks([task for task in group if task.node], loads, draft, budget)
        _spread_tasks([task for task in group if not task.node], loads, draft, budget)


def _may_start_task(draft: PendingTaskChanges) -> bool:
    if draft.starts_left <= 0:
        draft.is_holding_back = True
    return draft.starts_left > 0


def _node_loads(draft: PendingTaskChanges) -> Mapping[str, NodeLoad]:
    """Return the task counts and free resources of every node, keyed by node id.

    The entries are ordered by node name, with node-2 before node-10.
    """
    loads = {node.id: NodeLoad(node) for node in draft.nodes.sorted_by_name()}
    services = draft.view.services
    for service in sorted({*services.by_id, *services.services_with_tasks()}):
        for task in draft.tasks_of_service(service):
            if (load := loads.get(task.node)) is not None and not is_awaiting_scheduling(task):
                load.add_task(task, services.task_status(task), draft.context.now)
    return loads


def _return_to_former_node(
    task: TaskRecord, loads: Mapping[str, NodeLoad], draft: PendingTaskChanges, budget: FreeIpAddressBudget
) -> bool:
    """Assign a task to the node that its slot had before the cluster stopped, or let it wait for that node.

    Return False if the task is to run elsewhere. A task with a named volume does so only if the user has
    decided that: by draining or removing the node, or with a constraint.
    """
    load = loads.get(task.returns_to)
    filters = NodeEligibilityChecker(task, draft.nodes, is_returning=True)
    if load is None or load.node.availability == "drain" or not filters.is_allowed_on(load):
        return False
    if (failing := filters.first_failing_filter(load)) is None:
        _assign_task_to_node(task, ASSIGNED, load, draft, budget)
    elif mounts_named_volume(task):
        reason = filters.explain_rejections([load])
        _record_scheduling_error(task, VOLUME_IS_THERE.format(load.node.name, reason), draft)
    elif failing == "ready" and not draft.nodes.is_lost(load.node.id):
        _record_scheduling_error(task, f"waiting for {load.node.name} to start", draft)
    else:
        return False
    return True


def _spread_tasks(
    tasks: list[TaskRecord],
    loads: Mapping[str, NodeLoad],
    draft: PendingTaskChanges,
    budget: FreeIpAddressBudget,
) -> None:
    """Assign pending tasks to nodes, spreading them evenly. All the tasks must have the same spec."""
    if not tasks:
        return
    first = tasks[0]
    filters = NodeEligibilityChecker(first, draft.nodes)
    preferences = first.spec.placement.preferences if first.spec.placement is not None else ()
    labels = [
        preference.spread.spread_descriptor for preference in preferences if preference.spread is not None
    ]
    root = PlacementSpreadTree(list(loads.values()), labels, first, filters)

    def is_suitable(node: str) -> bool:
        return node in loads and filters.first_failing_filter(loads[node]) is None

    for number, task in enumerate(tasks):
        if not _may_start_task(draft):
            return
        load = root.pick_next_node()
        if load is None:
            reasons = filters.explain_rejections(loads.values())
            error = f"no suitable node ({reasons})" if reasons else "no suitable node"
            for left in tasks[number:]:
                _record_scheduling_error(left, error, draft)
            return
        node = record_choice(draft.context.rng, f"node of task {task.id}", load.node.id, is_suitable)
        _assign_task_to_node(task, ASSIGNED, loads[node], draft, budget)


def _schedule_preassigned_tasks(
    tasks: list[TaskRecord],
    loads: Mapping[str, NodeLoad],
    draft: PendingTaskChanges,
    budget: FreeIpAddressBudget,
) -> None:
    """Schedule the tasks of a global service, whose nodes are fixed in advance.

    A task is assigned if its node can run it. Otherwise the reason is recorded in the task's status.
    """
    for task in tasks:
        if (load := loads.get(task.node)) is not None:
            filters = NodeEligibilityChecker(task, draft.nodes)
            if filters.first_failing_filter(load) is None:
                _assign_task_to_node(task, CONFIRMED, load, draft, budget)
            else:
                _record_scheduling_error(task, filters.explain_rejections([load]), draft)


def _assign_task_to_node(
    task: TaskRecord, message: str, load: NodeLoad, draft: PendingTaskChanges, budget: FreeIpAddressBudget
) -> None:
    """Assign a task to a node.

    If one of the task's networks has no free IP address, the task stays unassigned, in the state "new".
    """
    if not _may_start_task(draft):
        return
    now, placed = draft.context.now, replace(task, node=load.node.id, returns_to="")
    if not budget.try_reserve_for_task(placed):
        if task.assigned.state != "new" or task.assigned.error:
            draft.write(
                replace(task, assigned=TaskStatus(state="new", since=task.created, message="created"))
            )
        return
    status = TaskStatus(state="assigned", since=format_rfc3339(now), message=message)
    assigned = replace(placed, assigned=status, generic_resources=load.choose_generic_resources(task))
    draft.write(assigned)
    draft.starts_left -= 1
    load.add_task(assigned, assigned.assigned, now)


def _record_scheduling_error(task: TaskRecord, error: str, draft: PendingTaskChanges) -> None:
    if task.assigned.error != error:
        status = replace(task.assigned, error=error, since=format_rfc3339(draft.context.now))
        draft.write(replace(task, assigned=status))
