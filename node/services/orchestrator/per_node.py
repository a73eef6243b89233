"""Keeps one task of a global service on each eligible node.

Source: swarmkit, manager/orchestrator/global.
"""

from __future__ import annotations

from .plan import ServicePlan
from .restarts import current


def cover_nodes(plan: ServicePlan) -> None:
    """Create missing tasks, and shut down those on nodes that no longer meet the constraints."""
    nodes = plan.draft.nodes
    for node in nodes.in_order():
        if not plan.may_run_on(node):
            for task in plan.wanted(node.id):
                plan.write(plan.ended(task))
        elif nodes.accepts(node) and not current(plan, node.id):
            plan.write(plan.new_task(node.id))
