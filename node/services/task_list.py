"""Reads tasks as `docker service ps` shows them, and counts them as `docker service ls` does."""

from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from ..model.network import EndpointRecord, NetworkRecord
from ..model.service import ServiceRecord, TaskRecord, TaskStatus
from ..state import keys
from ..state.service_index import ServiceIndex
from ..state.store_cache import StoreCache
from ..state.view import View
from .lookup import find, sorted_by_id
from .orchestrator.up_to_date import is_up_to_date


class TaskNetworkAttachment(NamedTuple):
    """A task's attachment to a network: the network, the revision of its last change, and the endpoint."""

    network: NetworkRecord
    version: int
    endpoint: EndpointRecord


@dataclass(frozen=True, slots=True)
class TaskDetails:
    """A task's record joined with its status, service and network attachments, for the API."""

    record: TaskRecord
    status: TaskStatus
    version: int
    """The revision of its last change."""
    service: ServiceRecord | None
    """None if the service is gone."""
    up_to_date: bool
    """False if the task no longer matches its service's spec."""
    attached: Sequence[TaskNetworkAttachment] = ()

    @property
    def id(self) -> str:
        """Return the task's id."""
        return self.record.id

    @property
    def name(self) -> str:
        """The task's name: "web.1.TASK", or "web.NODE.TASK" for a global service."""
        return self.record.name


class Tasks:
    """Lists and finds the tasks of all swarm services, as for `docker service ps`.

    ``cache`` is a function that returns this node's cache of the swarm's store. It works only on a manager.
    """

    def __init__(self, cache: Callable[[], StoreCache]) -> None:
        self._cache = cache

    def list(self, services: Collection[str] = ()) -> Sequence[TaskDetails]:
        """Return the tasks of the given service ids (default: all), sorted by id. Raises Unavailable."""
        view = self._cache().view
        if not services:
            return task_details(view, sorted_by_id(view.services.tasks))
        chosen = {
            key: task for service in services for key, task in view.services.tasks_of_service(service).items()
        }
        return task_details(view, sorted_by_id(chosen))

    def find(self, term: str) -> TaskDetails:
        """Find a task by id, name or id prefix. Raises NotFound, InvalidParameter, Unavailable."""
        return find("task", self.list(), term, lambda seen: seen.name)

    def service_id(self, term: str) -> str:
        """Resolve a service's name or id prefix to its id. Raises NotFound, InvalidParameter, Unavailable."""
        services = self._cache().view.services.by_id
        return find("service", sorted_by_id(services), term, lambda service: service.spec.name).id

    def node_id(self, term: str) -> str:
        """Resolve a node's name or id prefix to its id. Raises NotFound, InvalidParameter, Unavailable."""
        return find("node", self._cache().view.nodes.values(), term, lambda node: node.name).id


def task_details(view: View, chosen: Iterable[TaskRecord]) -> Sequence[TaskDetails]:
    """Join each task with its status, service and network attachments."""
    services, nodes = view.services, {node.id: node for node in view.nodes.values()}
    return [
        TaskDetails(
            record=task,
            status=services.task_status(task),
            version=view.revision_of_key(keys.TASKS + task.id),
            service=(service := services.by_id.get(task.service)),
            up_to_date=service is not None and is_up_to_date(service, task, nodes.get(task.node)),
            attached=[
                TaskNetworkAttachment(network, view.revision_of_key(keys.NETWORKS + network.id), endpoint)
                for endpoint in services.task_endpoints(task.id).values()
                if (network := view.networks.get(endpoint.network)) is not None
            ],
        )
        for task in chosen
    ]


@dataclass(frozen=True, slots=True)
class TaskCounts:
    """The numbers of running, desired and completed tasks of a service."""

    running: int
    desired: int
    completed: int = 0


def count_tasks(services: ServiceIndex, service: ServiceRecord) -> TaskCounts:
    """Count a service's tasks (swarmkit: controlapi/service.go, ListServiceStatuses).

    A task counts as running by its actual state, whatever its desired state. For a job, only the latest
    iteration counts.
    """
    is_job = service.scheduling_mode.endswith("job")
    tasks = [
        (task, services.task_status(task).state)
        for task in services.tasks_of_service(service.id).values()
        if not is_job or task.iteration == service.iteration
    ]
    mode = service.spec.mode
    if mode.replicated is not None:
        desired = mode.replicated.replicas or 0
    elif mode.replicated_job is not None:
        desired = mode.replicated_job.max_concurrent or 0
    else:
        desired = sum(
            task.desired == "running" or (task.desired == "complete" and state != "complete")
            for task, state in tasks
        )
    return TaskCounts(
        running=sum(state == "running" for _, state in tasks),
        desired=desired,
        completed=sum(state == "complete" for _, state in tasks) if is_job else 0,
    )
