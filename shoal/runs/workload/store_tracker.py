"""Follows the stores of a run's ready clients, and describes them for the result."""

import asyncio
import math
from collections.abc import Collection, Sequence

from shoal.databases.catalog import HTTP, SYSTEMS
from shoal.docker.deployment.stores import WorkloadStore
from shoal.docker.deployment.tracker import DockerClient
from shoal.node.tasks import TaskScope
from shoal.runs.faults.record import FaultHistory
from shoal.runs.ready_clients.primaries import PrimaryRecord, PrimaryTracker
from shoal.scenario.results.stores import StoreResult
from shoal.testbed.interface import Testbed

SAME_AIM_S = 1.0
"""How long an answer holds, so that steps which belong together hit the same member."""


class StoreObserver:
    """Has a PrimaryTracker for each cluster. The workloads of one cluster share it."""

    def __init__(
        self, testbed: Testbed, docker: DockerClient, faults: FaultHistory, tasks: TaskScope
    ) -> None:
        self._testbed, self._docker, self._faults, self._tasks = testbed, docker, faults, tasks
        self._trackers: list[PrimaryTracker] = []
        self._candidates: Sequence[str] = ()
        self._aim, self._aim_holds_until = "", -math.inf

    def follow(self, store: WorkloadStore) -> None:
        """Begin to follow a store's primaries, if it has several members that tell their roles."""
        if store.spec.system != HTTP and len(store.members) > 1 and self._tracker_of(store) is None:
            self._trackers.append(tracker := PrimaryTracker(store, self._testbed, self._docker, self._faults))
            self._tasks.start(tracker.follow(), f"primaries of {store.name}")

    def on_confirmed_write(self) -> None:
        """Let the trackers look, if a fault has ended since the last write."""
        for tracker in self._trackers:
            tracker.on_confirmed_write()

    async def look(self) -> None:
        """Ask the members of all stores for their roles."""
        for tracker in self._trackers:
            await tracker.look()

    async def find_primary(self, candidates: Sequence[str]) -> str:
        """Return the first of some containers or nodes that has a primary; "" if none is known to."""
        if candidates != self._candidates or self._testbed.now() > self._aim_holds_until:
            await self.look()
            primaries = {name for tracker in self._trackers for name in tracker.record.primaries.values()}
            nodes = {placed.node for name, placed in self._docker.containers.items() if name in primaries}
            self._aim = next((name for name in candidates if name in primaries | nodes), "")
            self._candidates, self._aim_holds_until = candidates, self._testbed.now() + SAME_AIM_S
        return self._aim

    def has_primary_among(self, containers: Collection[str]) -> bool:
        """Return whether one of these containers was a primary at the last look."""
        return any(tracker.has_primary_among(containers) for tracker in self._trackers)

    def members_with_changed_role(self) -> set[str]:
        """Return the members that have lost or gained the role of primary."""
        failovers = (failover for tracker in self._trackers for failover in tracker.record.failovers)
        return {name for failover in failovers for name in (failover.old, failover.new)}

    async def wait_for_successors(self, away: Collection[str]) -> bool:
        """Wait until no primary is among the containers ``away``. Return whether that took time."""
        return any(await asyncio.gather(*(tracker.wait_for_successors(away) for tracker in self._trackers)))

    def describe(self, store: WorkloadStore) -> StoreResult:
        """Return what is known about a store's members."""
        tracker = self._tracker_of(store)
        record = tracker.record if tracker else PrimaryRecord()
        shards = max(1, len(store.shards), len(record.primaries))
        is_replicated = tracker is not None and len(store.members) > shards
        return StoreResult(
            system=store.spec.system,
            consistency=store.spec.consistency or SYSTEMS[store.spec.system].consistencies[0],
            members=tuple(store.members),
            holders=tuple(name for name in store.members if name in record.holders),
            shards=shards,
            has_primary=is_replicated and not record.has_several_writers,
            failovers=tuple(record.failovers),
            places=tuple(place for member in store.members.values() for place in member.places),
            settings={name: dict(member.settings) for name, member in store.members.items()},
        )

    def _tracker_of(self, store: WorkloadStore) -> PrimaryTracker | None:
        for tracker in self._trackers:
            if (
                tracker.store.spec.system == store.spec.system
                and store.members.keys() <= tracker.store.members.keys()
            ):
                return tracker if store.members else None
        return None
