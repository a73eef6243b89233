"""Reads a node's metrics, and emits an event when packets are dropped again after a quiet period."""

from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from ..datapath.counters import Counters
from ..interfaces import Clock, Telemetry
from ..model.delays import DelayTotals, LinkTraffic
from ..model.metrics import Frames, NodeMetrics
from ..model.times import sortable_timestamp
from ..state.service_index import ServiceIndex
from ..state.store_cache import StoreCache
from ..swarm.membership import Membership
from ..tasks import RoundsOnDemand
from .latency import LatencyRecorder

LOOK_S = 1.0
QUIET_LOOKS = 10
"""A drop counter that was flat for this many readings is reported when it grows again."""


@dataclass(frozen=True, slots=True)
class MetricsReader:
    """Reads the metrics from the parts of a running node."""

    node: str
    own: StoreCache
    swarm: StoreCache
    membership: Membership
    counters: Counters
    faults: Callable[[], int]
    store: LatencyRecorder
    calls: LatencyRecorder
    clock: Clock
    delays: Callable[[], DelayTotals] = DelayTotals
    link_traffic: Callable[[], tuple[LinkTraffic, ...]] = tuple

    def read(self) -> NodeMetrics:
        """Return the metrics as they are now."""
        swarm, membership = self.swarm, self.membership
        revision = swarm.view.revision
        return NodeMetrics(
            node=self.node,
            at=sortable_timestamp(self.clock.wall()),
            role=membership.record.role if swarm.is_present else "alone",
            frames=_frame_counts(self.counters),
            drops=self.counters.list_drop_counts(),
            containers=dict(
                Counter(container.state.status for container in self.own.view.containers.values())
            ),
            tasks=_task_counts(swarm.view.services, membership.me.id),
            revision=revision,
            revisions_behind=max(0, membership.probes.newest_announced - revision),
            store_connected=swarm.connected,
            members=tuple(sorted(swarm.view.members)),
            faults=self.faults(),
            store=self.store.read(),
            calls=self.calls.read(),
            links=self.link_traffic(),
            delays=self.delays(),
        )


def _task_counts(services: ServiceIndex, node: str) -> dict[str, dict[str, int]]:
    counted: dict[str, Counter[str]] = {}
    for task in services.tasks_on_node(node).values():
        counted.setdefault(task.service_name, Counter())[services.task_status(task).state] += 1
    return {service: dict(states) for service, states in counted.items()}


def _frame_counts(counters: Counters) -> Frames:
    return Frames(
        transmitted=counters.transmitted,
        transmitted_bytes=counters.transmitted_bytes,
        received=counters.received,
        received_bytes=counters.received_bytes,
        copies=counters.copies,
        delivered=counters.delivered,
        encapsulated=counters.encapsulated,
        answered=counters.answered,
        direct=counters.passed_out,
    )


class DropCountIncreaseDetector:
    """Detects packet drop counters that increase after a quiet period, by comparing successive metrics."""

    def __init__(self, first: NodeMetrics) -> None:
        self._last = first
        self._looks = 0
        self._grown: dict[tuple[str, str], int] = {}
        """The number of the reading at which each (segment, drop name) last grew."""

    def detect_increases(
        self, metrics: NodeMetrics, looks: int = 1
    ) -> Iterator[tuple[str, dict[str, object]]]:
        """Compare new metrics with the previous metrics, and yield (event name, fields) pairs.

        There is a "drop.grows" event for each drop counter that has increased after a quiet period. ``looks``
        is the number of intervals since the previous metrics.
        """
        before, self._last = self._last, metrics
        self._looks += looks
        counted = {(drop.segment, drop.name): drop.count for drop in before.drops}
        for drop in metrics.drops:
            key = drop.segment, drop.name
            if drop.count == counted.get(key, 0):
                continue
            last = self._grown.get(key, -QUIET_LOOKS)
            self._grown[key] = self._looks
            if key in counted and self._looks - last > QUIET_LOOKS:  # first drops are reported elsewhere
                yield "drop.grows", {"drop": drop.name, "network": drop.segment, "count": drop.count}


async def report_growing_drop_counters(metrics: MetricsReader, telemetry: Telemetry) -> None:
    """Emit an event when a drop counter increases after a quiet period, until cancelled."""
    comparison, rounds = DropCountIncreaseDetector(metrics.read()), RoundsOnDemand()
    while True:
        metrics.counters.on_drop = rounds.request
        looks = await rounds.wait(metrics.clock, LOOK_S)
        for event, fields in comparison.detect_increases(metrics.read(), looks):
            telemetry.emit(event, **fields)
