"""Tells whether a task still is what its service wants."""

from __future__ import annotations

from msgspec.structs import replace

from ...model.member import NodeRecord
from ...model.service import ServiceRecord, TaskRecord
from ..constraints import meets


def is_up_to_date(service: ServiceRecord, task: TaskRecord, node: NodeRecord | None) -> bool:
    """Return whether a task may stay as it is. ``node`` is the task's node, if that exists.

    Only what tasks are made from counts, and it counts by value. If only the placement is another one, a task
    stays where the service's constraints allow it. Source: swarmkit, manager/orchestrator/task.go.
    """
    if task.specs == service.specs:
        return True
    wanted, actual = service.spec.task_template, task.spec
    if task.endpoint != service.spec.endpoint_spec:
        return False
    if wanted == actual:
        return True
    if wanted.placement == actual.placement or replace(wanted, placement=actual.placement) != actual:
        return False
    constraints = wanted.placement.constraints if wanted.placement is not None else ()
    return node is not None and meets(node, constraints)
