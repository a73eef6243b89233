"""Counts what the tasks of a node take of it."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from ...model.facts import CPUS, MEMORY_BYTES
from ...model.member import NodeRecord
from ...model.service import TaskRecord, TaskStatus
from ...model.service_spec import Reservations
from ...model.times import NANOSECONDS
from .task_facts import has_ended, timestamp

FAILURES_REMEMBERED_S = 300.0
NOTHING = Reservations()

HostPort = tuple[str, int]
"""Protocol and number."""


class NodeLoad:
    """A node with its tasks."""

    def __init__(self, node: NodeRecord) -> None:
        self.node = node
        self.tasks = 0
        self.of_service: Counter[str] = Counter()
        self.of_spec: Counter[tuple[str, int]] = Counter()
        """The same, by service and number of its spec."""
        self.failures: Counter[tuple[str, int]] = Counter()
        """Recent ones, by service and number of its spec."""
        self.free_cpus = CPUS * NANOSECONDS
        """Billionths of a processor that no task has reserved."""
        self.free_bytes = MEMORY_BYTES
        self.ports: set[HostPort] = set()

    def add(self, task: TaskRecord, status: TaskStatus, now: float) -> None:
        """Count a task. What it has reserved is free again when it has stopped, not when it is to stop."""
        if has_ended(status):
            is_failure = status.state in ("failed", "rejected")
            if is_failure and now - timestamp(status.since) < FAILURES_REMEMBERED_S:
                self.failures[task.service, task.specs] += 1
            return
        if task.is_wanted:
            self.tasks += 1
            self.of_service[task.service] += 1
            self.of_spec[task.service, task.specs] += 1
        reserved = reservations(task)
        self.free_cpus -= reserved.nano_cpus
        self.free_bytes -= reserved.memory_bytes
        self.ports.update(host_ports(task))


def reservations(task: TaskRecord) -> Reservations:
    """Return what a task reserves."""
    resources = task.spec.resources
    return (resources.reservations if resources is not None else None) or NOTHING


def host_ports(task: TaskRecord) -> Iterator[HostPort]:
    """Return the ports that a task needs on its own host."""
    for port in task.endpoint.ports if task.endpoint is not None else ():
        if port.publish_mode == "host" and port.published_port:
            yield port.protocol, port.published_port
