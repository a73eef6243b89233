"""Collects the changes of one orchestrator pass into a single store transaction of limited size."""

from shoal.kvstore.store import OPERATIONS_MAX, VALUE_BYTES_MAX, Compare, Delete, Put, Transaction

from ...model.service import ServiceRecord, TaskRecord
from ...state import keys
from ...state.codec import encode
from ...state.view import View
from .context import OrchestratorPassInputs
from .nodes import Nodes
from .pacing import count_allowed_starts
from .task_facts import is_awaiting_scheduling


class TransactionFull(Exception):
    """Raised when a store transaction reaches its size limit. The next orchestrator pass does the rest."""


class PendingTaskChanges:
    """Collects the uncommitted changes of one orchestrator pass. Its queries already reflect those changes.

    Changes that are added together are committed atomically. So when the transaction reaches its size limit,
    it still leaves the swarm in a consistent state, and the next pass can do the rest.
    """

    def __init__(self, view: View, context: OrchestratorPassInputs) -> None:
        self.view = view
        self.context = context
        self.nodes = Nodes(view, context.down, context.given_up)
        self._tasks: dict[str, dict[str, TaskRecord | None]] = {}
        """By service: tasks that are new or changed; None for those that are deleted."""
        self._operations: dict[str, Put | Delete] = {}
        self._compares: dict[str, Compare] = {}
        self._bytes = 0
        self.starts_left = count_allowed_starts(view, context.hosts_on_machine, context.now)
        self.is_holding_back = False
        """Whether a task was not created or assigned because too many are starting."""

    def tasks_of_service(self, service: str) -> list[TaskRecord]:
        """Return all tasks of a service, given by its id."""
        tasks = self.view.services.tasks_of_service(service)
        if changed := self._tasks.get(service):
            return [task for task in {**tasks, **changed}.values() if task is not None]
        return list(tasks.values())

    def unassigned_tasks(self) -> list[TaskRecord]:
        """Return the tasks that the scheduler has not assigned yet."""
        changed = {key: task for tasks in self._tasks.values() for key, task in tasks.items()}
        tasks = {**self.view.services.waiting, **changed}
        return [task for task in tasks.values() if task is not None and is_awaiting_scheduling(task)]

    def write(self, *tasks: TaskRecord, service: ServiceRecord | None = None) -> None:
        """Add new or changed task records, and optionally their service, to the pending transaction.

        Raises TransactionFull if the transaction would exceed its size limit. If someone else changes
        ``service`` before the commit, the commit fails and the orchestrator runs again.
        """
        operations: list[Put | Delete] = [Put(keys.TASKS + task.id, encode(task)) for task in tasks]
        if service is not None:
            key = keys.SERVICES + service.id
            operations.append(Put(key, encode(service)))
            self._compares[key] = Compare(key, self.view.revision_of_key(key))
        self._add_operations(operations)
        for task in tasks:
            self._tasks.setdefault(task.service, {})[task.id] = task

    def merge_transaction(self, transaction: Transaction) -> None:
        """Add the conditions and operations of ``transaction`` to the orchestrator's uncommitted changes.

        The transaction must be based on the same view of the store as those changes. Raises TransactionFull
        if the combined changes would be too large for one transaction.
        """
        self._add_operations(list(transaction.operations))
        self._compares |= {compare.key: compare for compare in transaction.compares}

    def delete_task(self, task: TaskRecord) -> None:
        """Delete a task and its status record. Raises TransactionFull."""
        self._add_operations([Delete(keys.TASKS + task.id), Delete(keys.TASK_STATUS + task.id)])
        self._tasks.setdefault(task.service, {})[task.id] = None

    def _add_operations(self, operations: list[Put | Delete]) -> None:
        new = sum(operation.key not in self._operations for operation in operations)
        size = sum(len(operation.value) for operation in operations if isinstance(operation, Put))
        # One compare is for the leader's own key.
        if len(self._operations) + new >= OPERATIONS_MAX or self._bytes + size > VALUE_BYTES_MAX:
            raise TransactionFull
        for operation in operations:
            self._operations[operation.key] = operation
        self._bytes += size

    def as_transaction(self, leader: Compare) -> Transaction:
        """Return all collected changes as one store transaction.

        ``leader`` is a condition on the leader key. It makes the commit fail if this node is no longer the
        leader.
        """
        if not self._operations:
            return Transaction()
        return Transaction((leader, *self._compares.values()), tuple(self._operations.values()))
