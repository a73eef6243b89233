"""Keeps one task of a global service on each eligible node.

Source: swarmkit, manager/orchestrator/global.
"""

from .plan import ServiceTaskPlanner
from .restarts import tasks_occupying_slot


def keep_one_task_per_node(plan: ServiceTaskPlanner) -> None:
    """Create a task of a global service on each eligible node that has none.

    Also shut down the service's tasks on nodes that no longer meet its placement constraints.
    """
    nodes = plan.draft.nodes
    for node in nodes.sorted_by_name():
        if not plan.may_run_on(node):
            for task in plan.tasks_not_marked_to_stop(node.id):
                plan.write(plan.task_marked_to_stop(task))
        elif nodes.accepts_new_tasks(node) and not tasks_occupying_slot(plan, node.id):
            plan.write(plan.new_task(node.id))
