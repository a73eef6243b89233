"""Runs checkers on everything that happens on a testbed, and reports what they find."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from itertools import islice

from shoal.judge.verdict import Finding, Verdict
from shoal.node.datapath.hop import Hop
from shoal.scenario.exchanges import Exchange, ExchangeLog, operation
from shoal.scenario.invariants.checker import Checker
from shoal.scenario.invariants.snapshot import SwarmSnapshot
from shoal.scenario.packets import PacketLog
from shoal.scenario.testbed import Testbed

INTERVAL_S = 0.5
"""The time between two regular snapshots."""
NODES_PER_INTERVAL = 10
"""With more nodes, the interval is longer, because a snapshot takes more work."""
BROKEN_MAX = 20
REASONS_MAX = 3
"""How many reasons one checker gives for what it could not check."""


class CheckerRunner:
    """Passes snapshots, hops and operations to checkers (RunObserver in stage.py).

    ``report`` is called for every violation, and ``look`` for every snapshot. The last packets and exchanges
    are kept for the report of a failure.
    """

    def __init__(
        self,
        checkers: Sequence[Checker],
        report: Callable[[Finding], None],
        now: Callable[[], float],
        look: Callable[[SwarmSnapshot], None] = lambda _: None,
    ) -> None:
        self.checkers = tuple(checkers)
        self.packets = PacketLog(now)
        self.exchanges = ExchangeLog(now)
        self.broken: list[Finding] = []
        self.snapshots = 0
        """How many snapshots were checked."""
        self._report = report
        self._look = look
        self._now = now
        self._of_hops = tuple(one for one in checkers if type(one).hop is not Checker.hop)

    async def run_regularly(self, testbed: Testbed) -> None:
        """Check a snapshot at every interval, without end."""
        interval_s = INTERVAL_S * max(1, len(testbed.nodes()) // NODES_PER_INTERVAL)
        while True:
            await testbed.sleep_until(testbed.now() + interval_s)
            self.snapshot(await testbed.snapshot())

    def snapshot(self, snapshot: SwarmSnapshot) -> None:
        """See RunObserver. A snapshot that is not consistent is not checked."""
        self._look(snapshot)
        if not snapshot.is_consistent:
            return
        self.snapshots += 1
        for checker in self.checkers:
            self._take(checker.check(snapshot))

    def hop(self, node: str, hop: Hop) -> None:
        """See RunObserver."""
        self.packets.add(node, hop)
        for checker in self._of_hops:
            self._take(checker.hop(node, hop))

    def late_hop(self, node: str, hop: Hop, at: float) -> None:
        """See RunObserver."""
        self.packets.add(node, hop, at)

    def exchange(self, exchange: Exchange) -> None:
        """See RunObserver."""
        self.exchanges.add(exchange)
        if (done := operation(exchange, self._now())) is not None:
            for checker in self.checkers:
                self._take(checker.operation(done))

    def earlier_exchange(self, exchange: Exchange, at: float) -> None:
        """See RunObserver."""
        self.exchanges.add(exchange, at)

    def verdict(self, required: Collection[str] = (), *, is_live: bool = False) -> Verdict:
        """Return the violations, and what could not be checked.

        A live cluster shows checkers no hops and operations. That counts if their names are ``required``.
        """
        undecided = [
            f'the invariant "{checker.name}" gave up: {reason}'
            for checker in self.checkers
            for reason in islice(checker.undecided(), REASONS_MAX)
        ]
        if self.checkers and not self.snapshots:
            undecided.append("no invariant was checked: the store never gave a consistent snapshot")
        undecided += [
            f'the invariant "{checker.name}" can be checked only in a simulation'
            for checker in self.checkers
            if is_live and checker.name in required and needs_events(checker)
        ]
        return Verdict(tuple(self.broken), tuple(undecided))

    def _take(self, violations: Iterable[Finding]) -> None:
        for violation in violations:
            if len(self.broken) < BROKEN_MAX:
                self.broken.append(violation)
                self._report(violation)


def needs_events(checker: Checker) -> bool:
    """Return whether snapshots are not enough for a checker."""
    return type(checker).hop is not Checker.hop or type(checker).operation is not Checker.operation
