"""The scheduler's checks of whether a node can run a task. Their order and messages match Docker's.

Docker's check for plugins is left out, because nodes do not report their plugins. Source: swarmkit,
manager/scheduler (filter.go, pipeline.go).
"""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence

from ...model.facts import SYSTEM
from ...model.host_resources import reserved_resource_counts
from ...model.service import TaskRecord
from ...model.service_spec import Placement, Platform
from ..constraints import meets_constraints
from .node_load import NodeLoad, host_ports, reservations
from .nodes import Nodes

REASONS: Mapping[str, str] = {
    "ready": "{} not available for new tasks",
    "resources": "insufficient resources on {}",
    "constraints": "scheduling constraints not satisfied on {}",
    "platform": "unsupported platform on {}",
    "ports": "host-mode port already in use on {}",
    "replicas": "max replicas per node limit exceed",
}
"""The message of each filter, in the order in which they are applied."""
ALSO_CALLED = {"amd64": "x86_64", "arm64": "aarch64"}


class NodeEligibilityChecker:
    """Checks which nodes can run a task. The result also holds for other tasks with the same spec.

    A paused node takes no new task, but takes a task that ``is_returning`` after the cluster has stopped.
    """

    def __init__(self, task: TaskRecord, nodes: Nodes, *, is_returning: bool = False) -> None:
        self._is_ready = nodes.is_alive if is_returning else nodes.accepts_new_tasks
        self._service = task.service
        self._reserved = reservations(task)
        self._generic = reserved_resource_counts(self._reserved.generic_resources)
        self._ports = frozenset(host_ports(task))
        self._placement = task.spec.placement or Placement()

    def first_failing_filter(self, load: NodeLoad) -> str | None:
        """Return the name of the first filter that rejects a node; None if it can run the task."""
        placement, reserved = self._placement, self._reserved
        if not self._is_ready(load.node):
            return "ready"
        if reserved.nano_cpus > load.free_cpus or reserved.memory_bytes > load.free_bytes:
            return "resources"
        if self._generic and not load.has_generic_resources(self._generic):
            return "resources"
        if not self.is_allowed_on(load):
            return "constraints"
        if placement.platforms and not any(_has_platform(load, wanted) for wanted in placement.platforms):
            return "platform"
        if self._ports & load.ports:
            return "ports"
        if placement.max_replicas and load.of_service[self._service] >= placement.max_replicas:
            return "replicas"
        return None

    def is_allowed_on(self, load: NodeLoad) -> bool:
        """Return whether a node meets the task's placement constraints."""
        constraints = self._placement.constraints
        return not constraints or meets_constraints(load.node, constraints)

    def explain_rejections(self, loads: Iterable[NodeLoad]) -> str:
        """Return a message that says why none of the given nodes can run the task.

        It lists each reason with the number of nodes to which it applies, starting with the most common.
        """
        found = Counter(filter(None, map(self.first_failing_filter, loads)))
        order: Sequence[str] = sorted(REASONS, key=lambda check: -found[check])
        return "; ".join(
            REASONS[check].format("1 node" if found[check] == 1 else f"{found[check]} nodes")
            for check in order
            if found[check]
        )


def _has_platform(load: NodeLoad, platform: Platform) -> bool:
    architecture = ALSO_CALLED.get(platform.architecture, platform.architecture)
    return architecture in ("", load.node.resources.architecture) and platform.os in ("", SYSTEM)
