"""The orchestrator's entry point: decides which tasks to change now, and when to decide again."""

import math
from collections.abc import Iterable, Mapping, Set
from dataclasses import dataclass, field

from shoal.kvstore.store import Compare, Transaction

from ...state import keys
from ...state.view import View
from . import history, jobs, pacing, per_node, replicated, restarts, updates
from .context import OrchestratorPassInputs
from .draft import PendingTaskChanges, TransactionFull
from .plan import ServiceTaskPlanner
from .scheduler import place_tasks

STEPS = {
    "replicated": (
        restarts.replace_ended_tasks,
        replicated.scale,
        updates.advance_update,
        restarts.start_prepared_tasks,
    ),
    "global": (
        restarts.replace_ended_tasks,
        per_node.keep_one_task_per_node,
        updates.advance_update,
        restarts.start_prepared_tasks,
    ),
    "replicated-job": (
        jobs.remove_tasks_of_earlier_job_runs,
        restarts.replace_ended_tasks,
        jobs.create_replicated_job_tasks,
        restarts.start_prepared_tasks,
    ),
    "global-job": (
        jobs.remove_tasks_of_earlier_job_runs,
        restarts.replace_ended_tasks,
        jobs.create_task_per_node,
        restarts.start_prepared_tasks,
    ),
}
"""The steps of a decision for each service mode, in order."""


@dataclass(frozen=True, slots=True)
class Decision:
    """The result of one orchestrator pass: a transaction to commit, and when to check each service again."""

    transaction: Transaction = field(default_factory=Transaction)
    recheck_s: Mapping[str, float] = field(default_factory=dict)
    bugs: Mapping[str, Exception] = field(default_factory=dict)
    """By service id: the unexpected exception that aborted its decision."""


def decide(view: View, services: Iterable[str], context: OrchestratorPassInputs) -> Decision:
    """Reconcile the services with these ids, and schedule all pending tasks.

    No state is kept between calls. If the changes do not all fit into one transaction, the result asks for an
    immediate recheck of these services.
    """
    draft = PendingTaskChanges(view, context)
    recheck = dict.fromkeys(sorted(services), 0.0)
    bugs: dict[str, Exception] = {}
    try:
        unreadable = _services_with_unreadable_records(view)
        readable = [service for service in recheck if service not in unreadable]
        plans = [
            plan for service in readable if (plan := _reconcile_service(draft, service, bugs)) is not None
        ]
        place_tasks(draft)
        for plan in plans:
            history.trim_task_history(plan)
        recheck |= dict.fromkeys(recheck, math.inf) | {p.service.id: p.recheck_s for p in plans}
        if draft.is_holding_back:
            recheck = {service: min(seconds, pacing.RECHECK_S) for service, seconds in recheck.items()}
    except TransactionFull:
        pass
    leader = Compare(keys.LEADER, view.revision_of_key(keys.LEADER))
    return Decision(draft.as_transaction(leader), recheck, bugs)


def _reconcile_service(
    draft: PendingTaskChanges, identity: str, bugs: dict[str, Exception]
) -> ServiceTaskPlanner | None:
    service = draft.view.services.by_id.get(identity)
    if service is None:
        history.remove_tasks_of_deleted_service(draft, identity)
        return None
    try:
        plan = ServiceTaskPlanner(draft, service)
        for step in STEPS[service.scheduling_mode]:
            step(plan)
    except TransactionFull:
        raise
    except Exception as error:  # noqa: BLE001 - a bug in one service must not stop all others
        bugs[identity] = error
        return None
    return plan


def _services_with_unreadable_records(view: View) -> Set[str]:
    """Return the ids of the services for which a service record or task record cannot be decoded."""
    services = {key.removeprefix(keys.SERVICES) for key in view.undecodable}
    tasks = (view.services.tasks.get(key.rpartition("/")[2]) for key in view.undecodable)
    return services | {task.service for task in tasks if task is not None}
