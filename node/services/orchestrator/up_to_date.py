"""Decides whether a task still matches its service's spec."""

from msgspec.structs import replace

from ...model.member import NodeRecord
from ...model.service import ServiceRecord, TaskRecord
from ..constraints import meets_constraints


def is_up_to_date(service: ServiceRecord, task: TaskRecord, node: NodeRecord | None) -> bool:
    """Return whether a task needs no replacement. ``node`` is the task's node, if that exists.

    Only the task template and the endpoint spec are compared, by value. If only the placement differs, the
    task stays as long as its node meets the new constraints. Source: swarmkit, manager/orchestrator/task.go.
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
    return node is not None and meets_constraints(node, constraints)
