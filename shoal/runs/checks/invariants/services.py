"""Checks that only the leading manager changes tasks, and that services have the right number of tasks."""

from collections import Counter
from collections.abc import Iterable, Mapping

from shoal.judge.verdict import Finding
from shoal.kvstore.store import Put
from shoal.node.model.service import RANK
from shoal.node.state import keys
from shoal.runs.checks.invariants.invariant import SETTLE_S, Invariant, ProblemKey
from shoal.testbed.exchanges import StoreTransactionRecord
from shoal.testbed.snapshot import SwarmSnapshot, TaskSnapshot


class NoStaleLeaderWritesInvariant(Invariant):
    """Finds task writes by a stale leader, such as a manager that was frozen. The store must reject them."""

    name = "led"
    description = "Only the manager that leads changes the tasks of services."

    def __init__(self) -> None:
        super().__init__()
        self._elected: dict[str, StoreTransactionRecord] = {}
        """The last election of each manager, including those with an unknown outcome."""
        self._leader: StoreTransactionRecord | None = None
        """The last election that certainly succeeded."""

    def check_store_operation(self, operation: StoreTransactionRecord) -> Iterable[Finding]:
        if operation.succeeded is False:
            return
        written = [change.key for change in operation.transaction.operations if isinstance(change, Put)]
        if keys.LEADER in written:
            self._elected[operation.client] = operation
            if operation.succeeded:
                self._leader = operation
        leader, changes_tasks = self._leader, any(key.startswith(keys.TASKS) for key in written)
        if leader is None or not operation.succeeded or not changes_tasks:
            return
        own = self._elected.get(operation.client)
        if leader.end < operation.start and (own is None or own.end < leader.start):
            yield self.make_finding(
                operation.end,
                f"{operation.client} has changed tasks, but {leader.client} leads since {leader.end:.3f} s",
            )


class ReplicaCountInvariant(Invariant):
    """Checks that each swarm service has its desired number of tasks whenever no fault is active.

    The number includes pending tasks, which have not been assigned to a node yet.
    """

    name = "replicas"
    description = (
        f"Within {SETTLE_S:g} s after a change, a service has as many tasks as it wants, one in each slot, "
        "and only on hosts that may run them."
    )

    def find_violations(self, snapshot: SwarmSnapshot) -> Iterable[Finding]:
        self.within_s = snapshot.lease_s + SETTLE_S
        is_calm = not snapshot.faults and not snapshot.frozen
        is_calm = is_calm and all(node.connected for node in snapshot.nodes.values())
        can_decide = is_calm and any(name in snapshot.nodes for name in snapshot.managers)
        return self.violations_past_grace_period(
            snapshot.at, _replica_problems(snapshot) if can_decide else {}
        )


def _replica_problems(snapshot: SwarmSnapshot) -> Mapping[ProblemKey, str]:
    problems = {} if snapshot.leader else {ProblemKey("no leader"): "no manager leads"}
    living: dict[str, list[TaskSnapshot]] = {}
    for task in snapshot.tasks:
        if RANK[task.desired] <= RANK["complete"] and RANK[task.state] <= RANK["running"]:
            living.setdefault(task.service, []).append(task)
            if not task.permitted:
                problems[ProblemKey("node", f"{task.service} {task.slot}")] = (
                    f"a task of {task.service_name}.{task.slot} is on {task.node or 'a removed host'}, "
                    "which may not run it"
                )
    for service in snapshot.services:
        tasks = living.get(service.id, [])
        slots = {task.slot for task in tasks}
        if service.replicas is not None and len(slots) != service.replicas:
            problems[ProblemKey("replicas", f"{service.id} {len(slots)}")] = (
                f"{service.name} has tasks in {len(slots)} slots, and wants {service.replicas}"
            )
        running = Counter(task.slot for task in tasks if task.state == "running")
        for slot, count in running.items():
            if count > 1:
                problems[ProblemKey("twice", f"{service.id} {slot}")] = (
                    f"{count} tasks run in slot {slot} of {service.name}"
                )
    return problems
