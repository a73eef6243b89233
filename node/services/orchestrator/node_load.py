"""Accounts for the resources that the tasks on a node use."""

from collections import Counter
from collections.abc import Iterator, Mapping

from ...model.host_resources import parse_generic_resources, reserved_resource_counts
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
    """The scheduler's tally for one node: task counts, recent failures, free resources and host ports."""

    def __init__(self, node: NodeRecord) -> None:
        self.node = node
        self.tasks = 0
        self.of_service: Counter[str] = Counter()
        self.of_spec: Counter[tuple[str, int]] = Counter()
        """Number of wanted tasks, by service id and spec version."""
        self.failures: Counter[tuple[str, int]] = Counter()
        """Number of recent failures, by service id and spec version."""
        self.free_cpus = node.resources.cpus * NANOSECONDS
        """Unreserved CPU, in nano-CPUs."""
        self.free_bytes = node.resources.memory_bytes
        self._free_generic: Counter[str] = Counter()
        """How many generic resources of each kind are unreserved."""
        self._free_names: dict[str, list[str]] = {}
        """The names of the unreserved generic resources, for each kind whose resources have names."""
        for kind, value in parse_generic_resources(node.resources.generic):
            self._free_generic[kind] += value if isinstance(value, int) else 1
            if isinstance(value, str):
                self._free_names.setdefault(kind, []).append(value)
        self.ports: set[HostPort] = set()

    def add_task(self, task: TaskRecord, status: TaskStatus, now: float) -> None:
        """Add a task to this node's task counts and resource usage.

        A task keeps its reserved resources until it has ended, even if it has been told to stop.
        """
        if has_ended(status):
            is_failure = status.state in ("failed", "rejected")
            if is_failure and now - timestamp(status.since) - status.clock_lag_s < FAILURES_REMEMBERED_S:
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
        for kind, value in parse_generic_resources(task.generic_resources):
            if isinstance(value, int):
                self._free_generic[kind] -= value
            elif value in self._free_names.get(kind, ()):  # else the node has restarted without it
                self._free_generic[kind] -= 1
                self._free_names[kind].remove(value)

    def has_generic_resources(self, counts: Mapping[str, int]) -> bool:
        """Return whether the node has enough free generic resources, such as GPUs.

        ``counts`` maps each kind of resource to the number needed.
        """
        return all(count <= self._free_generic[kind] for kind, count in counts.items())

    def choose_generic_resources(self, task: TaskRecord) -> tuple[str, ...]:
        """Choose free generic resources, such as GPUs, for a task, without reserving them yet."""
        chosen: list[str] = []
        for kind, count in reserved_resource_counts(reservations(task).generic_resources).items():
            if kind in self._free_names:
                chosen += [f"{kind}={name}" for name in self._free_names[kind][:count]]
            else:
                chosen.append(f"{kind}={count}")
        return tuple(chosen)


def reservations(task: TaskRecord) -> Reservations:
    """Return the CPU, memory and generic resources that a task reserves; all zero if it reserves nothing."""
    resources = task.spec.resources
    return (resources.reservations if resources is not None else None) or NOTHING


def host_ports(task: TaskRecord) -> Iterator[HostPort]:
    """Yield the fixed host-mode ports that a task needs on its node."""
    if task.endpoint is None:
        return
    for port in task.endpoint.ports:
        if port.publish_mode == "host" and port.published_port:
            yield port.protocol, port.published_port
