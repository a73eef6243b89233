"""Derives a service's state from a manager's API responses: how many tasks run, where, and their errors."""

from collections.abc import Sequence
from dataclasses import dataclass

from shoal.docker.api.services import Service, Task
from shoal.docker.api.swarm import Node


@dataclass(frozen=True, slots=True)
class ServiceState:
    """A service as `docker service ls`, `ps` and `inspect` show it."""

    wanted: int
    """How many tasks should run."""
    nodes: tuple[str, ...]
    """The node of each task that runs, by name. The tasks of dead nodes do not count."""
    outdated: int
    """How many running tasks have an old spec, or are meant to stop."""
    update: str
    """The state of its last update; "" if there was none."""
    errors: tuple[str, ...]
    """The error messages of its tasks, newest first."""

    @property
    def is_converged(self) -> bool:
        """Whether the service runs exactly its desired number of tasks, and has no outdated tasks."""
        return len(self.nodes) == self.wanted and not self.outdated

    def __str__(self) -> str:
        where = f" on {', '.join(sorted(set(self.nodes)))}" if self.nodes else ""
        outdated = f", {self.outdated} of them outdated" if self.outdated else ""
        update = f"; update {self.update}" if self.update not in ("", "completed") else ""
        error = f"; {self.errors[0]}" if self.errors and not self.is_converged else ""
        return f"{len(self.nodes)} of {self.wanted} tasks run{where}{outdated}{update}{error}"


def service_state(
    service: Service, tasks: Sequence[Task], up_to_date: Sequence[Task], nodes: Sequence[Node]
) -> ServiceState:
    """Build a swarm service's state. ``up_to_date`` lists the tasks that use the service's latest spec."""
    names = {node.id: node.description.hostname for node in nodes if node.status.state != "down"}
    current = {task.id for task in up_to_date if task.desired_state == "running"}
    running = [task for task in tasks if task.status.state == "running" and task.node_id in names]
    newest = sorted(tasks, key=lambda task: task.created_at, reverse=True)
    return ServiceState(
        wanted=service.service_status.desired_tasks,
        nodes=tuple(names[task.node_id] for task in running),
        outdated=sum(task.id not in current for task in running),
        update=service.update_status.state,
        errors=tuple(task.status.error for task in newest if task.status.error),
    )
