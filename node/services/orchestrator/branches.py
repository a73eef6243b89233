"""Spreads a service's tasks evenly over nodes, following its placement preferences (`--placement-pref`).

Tasks are divided among the values of a node label first, and then among the nodes with each value. For
example, two zones get three of six tasks each, even if one zone has more nodes.

Source: swarmkit, manager/scheduler (nodeset.go, scheduler.go).
"""

from collections.abc import Sequence
from heapq import heapify, heappop, heappush

from ...model.service import TaskRecord
from ..constraints import node_label_value
from .filters import NodeEligibilityChecker
from .node_load import NodeLoad

FAILURES_MAX = 5
"""A node with this many recent failures of a service's spec is ranked last."""

Rank = tuple[int, int, int, int, int]


class PlacementSpreadTree:
    """Picks nodes for a service's tasks so that they are spread evenly (`--placement-pref spread=LABEL`).

    Each level of the tree groups the nodes by their value for one of ``labels``.
    """

    def __init__(
        self,
        loads: Sequence[NodeLoad],
        labels: Sequence[str],
        task: TaskRecord,
        filters: NodeEligibilityChecker,
    ) -> None:
        self._task = task
        self._filters = filters
        self.tasks = sum(load.of_service[task.service] for load in loads)
        self._children: list[PlacementSpreadTree] = []
        self._best: list[tuple[Rank, NodeLoad]] = []
        """A heap, the best node first."""
        if labels:
            groups: dict[str, list[NodeLoad]] = {}
            for load in loads:
                groups.setdefault(node_label_value(load.node, labels[0]) or "", []).append(load)
            self._children = [
                PlacementSpreadTree(groups[value], labels[1:], task, filters) for value in sorted(groups)
            ]
        else:
            self._best = [(self._rank_node(load, number), load) for number, load in enumerate(loads)]
            heapify(self._best)

    def _rank_node(self, load: NodeLoad, number: int) -> Rank:
        failures = load.failures[self._task.service, self._task.specs]
        avoided = failures if failures >= FAILURES_MAX else 0
        # The engine breaks ties at random. Here tasks of the same spec do, so an update ends evenly spread.
        new = load.of_spec[self._task.service, self._task.specs]
        return avoided, load.of_service[self._task.service], load.tasks, new, number

    def pick_next_node(self) -> NodeLoad | None:
        """Return the best node for the service's next task, or None if no node can run it.

        The caller must then assign the task to that node.
        """
        for child in sorted(self._children, key=lambda child: child.tasks):
            if (load := child.pick_next_node()) is not None:
                self.tasks += 1
                return load
        while self._best:
            (*_, number), load = heappop(self._best)
            if self._filters.first_failing_filter(load) is None:
                self.tasks += 1
                failures, same, tasks, new, _ = self._rank_node(load, number)
                heappush(self._best, ((failures, same + 1, tasks + 1, new + 1, number), load))
                return load
        return None
