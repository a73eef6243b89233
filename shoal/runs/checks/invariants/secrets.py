"""Checks that only the nodes that need a secret can read it."""

from collections.abc import Iterable

from shoal.judge.verdict import Finding
from shoal.node.model.service import RANK
from shoal.runs.checks.invariants.invariant import SETTLE_S, Invariant, ProblemKey, connected_fault_free_nodes
from shoal.testbed.snapshot import SwarmSnapshot, TaskSnapshot


class SecretAccessInvariant(Invariant):
    """Checks that only managers, and nodes whose tasks use a secret, can read that secret.

    It inspects the decryption keys in the store and, in a simulation, the memory of the nodes.
    """

    name = "secrets"
    description = (
        f"Only managers and hosts with a task that has a secret can read it, {SETTLE_S:g} s after a change."
    )

    def find_violations(self, snapshot: SwarmSnapshot) -> Iterable[Finding]:
        self.within_s = snapshot.lease_s + SETTLE_S
        problems = {}
        needed = {
            (secret, task.node) for task in snapshot.tasks if is_task_active(task) for secret in task.secrets
        }
        can_change = any(node.name in snapshot.managers for node in connected_fault_free_nodes(snapshot))
        if can_change:
            for secret, readers in snapshot.secret_readers.items():
                for node in {*readers} - {*snapshot.managers}:
                    if (secret, node) not in needed:
                        problems[ProblemKey("reader", f"{secret} {node}")] = (
                            f"{node} can read secret {secret}, and has no task that needs it"
                        )
        tasks = {task.id: task for task in snapshot.tasks}
        for holder in connected_fault_free_nodes(snapshot):
            for identity in holder.has_secrets_of:
                task = tasks.get(identity)
                if task is None or RANK[task.state] > RANK["running"]:
                    problems[ProblemKey("memory", identity)] = (
                        f"{holder.name} still has secrets of task {identity}"
                    )
        return self.violations_past_grace_period(snapshot.at, problems)


def is_task_active(task: TaskSnapshot) -> bool:
    """Return whether a task is meant to run, and has not reached a terminal state."""
    return RANK[task.desired] <= RANK["complete"] and RANK[task.state] <= RANK["running"]
