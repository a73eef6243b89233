"""Indexes services, their tasks and the tasks' endpoints: by service, by node, and by task."""

from collections.abc import Iterable, Mapping

from ..model.network import EndpointRecord
from ..model.service import (
    ConfigRecord,
    LeaderRecord,
    SecretKeyRecord,
    SecretRecord,
    ServiceRecord,
    TaskRecord,
    TaskStatus,
    TaskStatusRecord,
    status_furthest_in_lifecycle,
)

ServicePart = (
    ServiceRecord
    | TaskRecord
    | TaskStatusRecord
    | LeaderRecord
    | SecretRecord
    | SecretKeyRecord
    | ConfigRecord
)


class ServiceIndex:
    """An index of a swarm's services, tasks, secrets and configs in a node's view.

    Only the view may modify the index; all other code must treat it as read-only.
    """

    def __init__(self) -> None:
        self.by_id: dict[str, ServiceRecord] = {}
        self.tasks: dict[str, TaskRecord] = {}
        """All tasks, by id."""
        self.waiting: dict[str, TaskRecord] = {}
        """The tasks that the scheduler has not assigned yet."""
        self.secrets: dict[str, SecretRecord] = {}
        self.secret_keys: dict[str, dict[str, SecretKeyRecord]] = {}
        """The sealed keys of secrets, keyed by secret id and then by node id."""
        self.configs: dict[str, ConfigRecord] = {}
        self.leader: LeaderRecord | None = None
        """The swarm's leader, or None while no manager leads."""
        self._reported: dict[str, TaskStatus] = {}
        self._of_service: dict[str, dict[str, TaskRecord]] = {}
        self._on_node: dict[str, dict[str, TaskRecord]] = {}
        self._endpoints: dict[str, dict[str, EndpointRecord]] = {}

    def independent_copy(self) -> ServiceIndex:
        """Return an independent copy."""
        fork = ServiceIndex()
        fork.by_id, fork.tasks, fork.leader = self.by_id.copy(), self.tasks.copy(), self.leader
        fork.waiting = self.waiting.copy()
        fork.secrets, fork.configs, fork._reported = (
            self.secrets.copy(),
            self.configs.copy(),
            self._reported.copy(),
        )
        fork.secret_keys = {secret: held.copy() for secret, held in self.secret_keys.items()}
        fork._of_service = {service: tasks.copy() for service, tasks in self._of_service.items()}
        fork._on_node = {node: tasks.copy() for node, tasks in self._on_node.items()}
        fork._endpoints = {task: endpoints.copy() for task, endpoints in self._endpoints.items()}
        return fork

    def tasks_of_service(self, service: str) -> Mapping[str, TaskRecord]:
        """Return the tasks of the service with this id, even if the service is gone."""
        return self._of_service.get(service, {})

    def tasks_on_node(self, node: str) -> Mapping[str, TaskRecord]:
        """Return the tasks of the node with this id."""
        return self._on_node.get(node, {})

    def services_with_tasks(self) -> Iterable[str]:
        """Return the ids of all services that have tasks, including removed services."""
        return self._of_service.keys()

    def task_endpoints(self, task: str) -> Mapping[str, EndpointRecord]:
        """Return the endpoints of the task with this id, in order of creation."""
        return self._endpoints.get(task, {})

    def tasks_with_endpoints(self, tasks: Iterable[str]) -> Iterable[str]:
        """Filter task ids down to the tasks that have an endpoint, keeping their order."""
        return filter(self._endpoints.__contains__, tasks)

    def task_status(self, task: TaskRecord) -> TaskStatus:
        """Return a task's current status.

        Both the leader and the task's node write a status. The status that is further along in the task's
        lifecycle is returned.
        """
        return status_furthest_in_lifecycle(task.assigned, self._reported.get(task.id))

    def add(self, record: ServicePart | EndpointRecord) -> None:
        """Add a store record, such as a service or task, to the index, replacing any older version.

        An endpoint's record is ignored unless the endpoint belongs to a swarm task.
        """
        match record:
            case EndpointRecord():
                if record.task:
                    self._endpoints.setdefault(record.task, {})[record.id] = record
            case ServiceRecord():
                self.by_id[record.id] = record
            case TaskRecord():
                if (before := self.tasks.get(record.id)) is not None:
                    self._remove_task(before)
                self.tasks[record.id] = record
                if record.assigned.state in ("new", "pending"):
                    self.waiting[record.id] = record
                self._of_service.setdefault(record.service, {})[record.id] = record
                self._on_node.setdefault(record.node, {})[record.id] = record
            case TaskStatusRecord():
                self._reported[record.task] = record.status
            case LeaderRecord():
                self.leader = record
            case SecretRecord():
                self.secrets[record.id] = record
            case SecretKeyRecord():
                self.secret_keys.setdefault(record.secret, {})[record.node] = record
            case ConfigRecord():
                self.configs[record.id] = record

    def remove(self, record: ServicePart | EndpointRecord) -> None:
        """Remove a record."""
        match record:
            case EndpointRecord():
                _remove_from_index(self._endpoints, record.task, record.id)
            case ServiceRecord():
                self.by_id.pop(record.id, None)
            case TaskRecord():
                self._remove_task(record)
            case TaskStatusRecord():
                self._reported.pop(record.task, None)
            case LeaderRecord():
                self.leader = None
            case SecretRecord():
                self.secrets.pop(record.id, None)
            case SecretKeyRecord():
                _remove_from_index(self.secret_keys, record.secret, record.node)
            case ConfigRecord():
                self.configs.pop(record.id, None)

    def _remove_task(self, task: TaskRecord) -> None:
        self.tasks.pop(task.id, None)
        self.waiting.pop(task.id, None)
        _remove_from_index(self._of_service, task.service, task.id)
        _remove_from_index(self._on_node, task.node, task.id)


def _remove_from_index[Item](index: dict[str, dict[str, Item]], key: str, identity: str) -> None:
    held = index.get(key, {})
    held.pop(identity, None)
    if not held:
        index.pop(key, None)
