"""Decides what is to change in the swarm's tasks now, and when to look again."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping, Set
from dataclasses import dataclass, field

from shoal.kvstore.store import Compare, Transaction

from ...state import keys
from ...state.view import View
from . import history, jobs, per_node, replicated, restarts, updates
from .context import DecisionContext
from .draft import Draft, TransactionFull
from .plan import ServicePlan
from .scheduler import place_tasks

STEPS = {
    "replicated": (
        restarts.replace_ended,
        replicated.scale,
        updates.advance,
        restarts.release_prepared,
    ),
    "global": (
        restarts.replace_ended,
        per_node.cover_nodes,
        updates.advance,
        restarts.release_prepared,
    ),
    "replicated-job": (
        jobs.end_former_iterations,
        restarts.replace_ended,
        jobs.fill_slots,
        restarts.release_prepared,
    ),
    "global-job": (
        jobs.end_former_iterations,
        restarts.replace_ended,
        jobs.cover_nodes,
        restarts.release_prepared,
    ),
}
"""What is decided for a service of each mode, in this order."""


@dataclass(frozen=True, slots=True)
class Decision:
    """What to change, and in how many seconds each service needs another look if nothing happens."""

    transaction: Transaction = field(default_factory=Transaction)
    recheck_s: Mapping[str, float] = field(default_factory=dict)
    bugs: Mapping[str, Exception] = field(default_factory=dict)
    """By service: why nothing more could be decided for it."""


def decide(view: View, services: Iterable[str], context: DecisionContext) -> Decision:
    """Look at some services, given by their ids, and at all tasks that wait for a node.

    Nothing is remembered. If the transaction is full, the rest is decided after it.
    """
    draft = Draft(view, context)
    recheck = dict.fromkeys(sorted(services), 0.0)
    bugs: dict[str, Exception] = {}
    try:
        unreadable = _with_unreadable_records(view)
        readable = [service for service in recheck if service not in unreadable]
        plans = [plan for service in readable if (plan := _decide_service(draft, service, bugs)) is not None]
        place_tasks(draft)
        for plan in plans:
            history.trim(plan)
        recheck |= dict.fromkeys(recheck, math.inf) | {p.service.id: p.recheck_s for p in plans}
    except TransactionFull:
        pass
    leader = Compare(keys.LEADER, view.modified(keys.LEADER))
    return Decision(draft.transaction(leader), recheck, bugs)


def _decide_service(draft: Draft, identity: str, bugs: dict[str, Exception]) -> ServicePlan | None:
    service = draft.view.services.by_id.get(identity)
    if service is None:
        history.remove_all(draft, identity)
        return None
    try:
        plan = ServicePlan(draft, service)
        for step in STEPS[service.mode]:
            step(plan)
    except TransactionFull:
        raise
    except Exception as error:  # noqa: BLE001 - a bug in one service must not stop all others
        bugs[identity] = error
        return None
    return plan


def _with_unreadable_records(view: View) -> Set[str]:
    """Return the services that must wait until all their records can be read here."""
    services = {key.removeprefix(keys.SERVICES) for key in view.undecodable}
    tasks = (view.services.tasks.get(key.rpartition("/")[2]) for key in view.undecodable)
    return services | {task.service for task in tasks if task is not None}
