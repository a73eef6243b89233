"""Runs invariants on everything that happens on a testbed, and reports what they find."""

import asyncio
import math
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import islice

from shoal.judge.verdict import Finding
from shoal.node.datapath.hop import ObservedFrameHop
from shoal.runs.checks.invariants.invariant import Invariant
from shoal.scenario.results.outcomes import INVARIANT_HOLDS, CheckOutcome, Claim
from shoal.testbed.exchanges import NodeRequestLog, NodeRequestRecord, store_operation_of
from shoal.testbed.interface import Testbed
from shoal.testbed.packets import PacketLog
from shoal.testbed.snapshot import SwarmSnapshot

INTERVAL_S = 0.5
"""The interval between periodic snapshots."""
SPARSE_INTERVAL_S = 3.0
"""The snapshot interval in worlds where snapshots take CPU time from the user's programs."""
NODES_PER_INTERVAL = 10
"""With more nodes, the interval is longer, because a snapshot takes more work."""
UNSEEN_S = 2.0
"""A snapshot that is this late restarts the grace periods: a problem may have ended in between."""
BROKEN_MAX = 20
REASONS_MAX = 3
"""How many reasons one invariant may give for being undecided."""


class InvariantRunner:
    """Checks the invariants against a run's swarm snapshots, forwarded frames and store transactions.

    ``report`` is called for every violation, and each callback in ``readers`` for every snapshot. The latest
    packets and requests of the nodes are kept for failure reports.
    """

    def __init__(
        self,
        invariants: Sequence[Invariant],
        report: Callable[[Finding], None],
        now: Callable[[], float],
        is_troubled: Callable[[float], bool] = lambda _since: False,
        each_change: Callable[[], bool] = lambda: True,
    ) -> None:
        self.set_invariants(invariants)
        self.packets = PacketLog(now)
        self.exchanges = NodeRequestLog(now)
        self.broken: list[Finding] = []
        self.snapshots = 0
        """How many snapshots were checked."""
        self.has_events = True
        """Whether it gets hops and operations, and not only snapshots."""
        self._is_troubled = is_troubled
        """Whether the machine has kept the nodes from working. That starts the grace periods again."""
        self.each_change = each_change
        self._seen_at, self._interval_s = 0.0, math.inf
        self._report = report
        self.readers: list[Callable[[SwarmSnapshot], None]] = []
        self._now = now

    def set_invariants(self, invariants: Sequence[Invariant]) -> None:
        """Check these invariants from now on."""
        self.invariants = tuple(invariants)
        self._checked: SwarmSnapshot | None = None
        """The last snapshot, without its time."""
        self._satisfied: set[Invariant] = set()
        self._of_hops = tuple(
            invariant
            for invariant in invariants
            if type(invariant).check_frame_hop is not Invariant.check_frame_hop
        )

    async def check_snapshots_periodically(
        self, testbed: Testbed, is_sparse: Callable[[], bool] = lambda: False, every_s: float = INTERVAL_S
    ) -> None:
        """Take and check a snapshot at every interval, until cancelled. ``every_s`` is for a small swarm."""
        while True:
            # Rare snapshots could take several short problems for one that outlasts its grace period.
            if has_problems := any(invariant.has_problems for invariant in self.invariants):
                base_s = min(every_s, SPARSE_INTERVAL_S)
            else:
                base_s = SPARSE_INTERVAL_S if is_sparse() else every_s
            self._interval_s = base_s * max(1, len(testbed.node_names()) // NODES_PER_INTERVAL)
            await testbed.sleep_until(testbed.now() + self._interval_s)
            if is_sparse() and not has_problems:
                await _wait_for_any_change(testbed, self._interval_s)
            self.on_snapshot(await testbed.take_swarm_snapshot())

    def on_snapshot(self, snapshot: SwarmSnapshot) -> None:
        """Check a snapshot of the swarm against all invariants.

        The check is skipped if a live cluster changed while the snapshot was being taken.
        """
        for read in self.readers:
            read(snapshot)
        before, self._seen_at = self._seen_at, snapshot.at
        if snapshot.at - before > self._interval_s + UNSEEN_S or self._is_troubled(before):
            for invariant in self.invariants:
                invariant.reset_grace_periods()
        if not snapshot.is_consistent:
            return
        self.snapshots += 1
        timeless = replace(snapshot, at=0.0)
        is_same, self._checked = timeless == self._checked, timeless
        for invariant in self.invariants:
            # One that reads only snapshots and found nothing in this state would find nothing again.
            if not (is_same and invariant in self._satisfied):
                self._report_violations(invariant.find_violations(snapshot))
                self._update_satisfied_invariants(invariant)

    def _update_satisfied_invariants(self, invariant: Invariant) -> None:
        if invariant.has_problems or needs_frames_or_transactions(invariant):
            self._satisfied.discard(invariant)
        else:
            self._satisfied.add(invariant)

    def on_frame_hop(self, node: str, hop: ObservedFrameHop) -> None:
        self.packets.record_hop(node, hop)
        for invariant in self._of_hops:
            self._report_violations(invariant.check_frame_hop(node, hop))

    def on_frame_hop_reported_late(self, node: str, hop: ObservedFrameHop, at: float) -> None:
        self.packets.record_hop(node, hop, at)

    def on_frame_hop_reports_lost(self) -> None:
        self.packets.mark_incomplete()

    def on_node_request_finished(self, exchange: NodeRequestRecord) -> None:
        self.exchanges.record_request(exchange)
        if (done := store_operation_of(exchange, self._now())) is not None:
            for invariant in self.invariants:
                self._report_violations(invariant.check_store_operation(done))

    def on_node_request_before_scenario(self, exchange: NodeRequestRecord, at: float) -> None:
        self.exchanges.record_request(exchange, at)

    def outcomes(self, required: Collection[str] = ()) -> Iterator[CheckOutcome]:
        """Yield whether each invariant was fully checked. Violations were reported when they happened.

        Some invariants need to see every frame or store transaction, which not every run provides. Such an
        invariant is then no subject, unless it is named in ``required``.
        """
        for invariant in self.invariants:
            name = invariant.name
            reasons = [
                f'the invariant "{name}" gave up: {reason}'
                for reason in islice(invariant.undecided_reasons(), REASONS_MAX)
            ]
            if not self.snapshots:
                reasons.append("no invariant was checked: the store never gave a consistent snapshot")
            lacks_events = not self.has_events and needs_frames_or_transactions(invariant)
            if lacks_events and name in required:
                reasons.append(
                    f'the invariant "{name}" needs frames or transactions: it can be checked only in a '
                    "simulation, and not in a lab"
                )
            if reasons:
                yield Claim(INVARIANT_HOLDS, name).unchecked(*reasons)
            elif not lacks_events:
                yield Claim(INVARIANT_HOLDS, name).held()

    def _report_violations(self, violations: Iterable[Finding]) -> None:
        for violation in violations:
            if len(self.broken) < BROKEN_MAX:
                self.broken.append(violation)
                self._report(violation)


def needs_frames_or_transactions(invariant: Invariant) -> bool:
    """Return whether an invariant inspects single frames or store transactions, and not only snapshots."""
    return (
        type(invariant).check_frame_hop is not Invariant.check_frame_hop
        or type(invariant).check_store_operation is not Invariant.check_store_operation
    )


async def _wait_for_any_change(testbed: Testbed, polled_ago_s: float) -> None:
    waits = [
        asyncio.create_task(testbed.wait_for_change(node, polled_ago_s)) for node in testbed.node_names()
    ]
    try:
        await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
    finally:
        for wait in waits:
            wait.cancel()
