"""Defines the base class of invariants: rules that must always hold in the swarm.

An invariant can inspect snapshots of the whole swarm, each forwarding step (hop) of a frame, and each store
transaction. It returns a finding for each violation, and never changes the swarm. It may keep state, such as
the frames that it has seen, so every run creates its own instances.
"""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import ClassVar, NamedTuple

from shoal.judge.verdict import Finding
from shoal.node.datapath.hop import ObservedFrameHop
from shoal.testbed.exchanges import StoreTransactionRecord
from shoal.testbed.snapshot import NodeSnapshot, SwarmSnapshot

SETTLE_S = 5.0
"""How long a node without faults may lag behind the store. It reconnects a broken watch after at most 1 s,
and waits at most 4 s for the response to a transaction."""


class ProblemKey(NamedTuple):
    """Identifies one inconsistency from snapshot to snapshot."""

    cause: str
    """Its kind, without names or values. This becomes the cause of its finding."""
    place: str = ""
    """What tells it from others of its kind, such as a node and an address."""


class Invariant:
    """The base class of invariants. Subclasses check swarm snapshots, frames or store transactions."""

    name: ClassVar[str]
    """The name in scenario files: a few words with hyphens."""
    description: ClassVar[str]
    """The rule in one or two sentences, for `shoal scenario list-invariants` and the docs."""
    within_s: float = 0.0
    """The grace period: how long a problem may last before it is a violation."""

    def __init__(self) -> None:
        self._since: dict[ProblemKey, float] = {}
        self._reported: dict[ProblemKey, None] = {}

    def find_violations(self, snapshot: SwarmSnapshot) -> Iterable[Finding]:
        """Return the violations in a snapshot of the swarm. Snapshots arrive in chronological order."""
        return ()

    def check_frame_hop(self, node: str, hop: ObservedFrameHop) -> Iterable[Finding]:
        """Return the violations in one forwarding step of a frame on a node, such as its delivery."""
        return ()

    def check_store_operation(self, operation: StoreTransactionRecord) -> Iterable[Finding]:
        """Return the violations that a finished store transaction reveals."""
        return ()

    def undecided_reasons(self) -> Iterable[str]:
        """Return a message for each thing that could not be checked. Called at the end of a run."""
        return ()

    def make_finding(self, at: float, message: str, cause: str = "") -> Finding:
        """Return a finding that says this invariant was violated ``at`` seconds into the run."""
        return Finding("invariant", message, at, subject=self.name, cause=cause)

    @property
    def has_problems(self) -> bool:
        """Whether the last snapshot broke this rule, even if too briefly to be reported yet."""
        return bool(self._since)

    def reset_grace_periods(self) -> None:
        """Restart the timers that measure how long each inconsistency has lasted.

        This is called after a gap between snapshots, in which an inconsistency may have come and gone.
        """
        self._since.clear()

    def violations_past_grace_period(
        self, at: float, problems: Mapping[ProblemKey, str], slow: Mapping[ProblemKey, float] | None = None
    ) -> list[Finding]:
        """Return a finding for each inconsistency that has outlasted the invariant's grace period.

        ``problems`` maps a stable key to a description for each inconsistency at time ``at``. A key is
        reported only once, and its timer restarts if a call lacks it. ``slow`` gives some keys a grace period
        of their own, in seconds.
        """
        self._since = {subject: self._since.get(subject, at) for subject in problems}
        self._reported = {subject: None for subject in self._reported if subject in problems}
        new = [
            subject
            for subject, since in self._since.items()
            if subject not in self._reported and at - since >= (slow or {}).get(subject, self.within_s)
        ]
        self._reported.update(dict.fromkeys(new))
        return [self.make_finding(at, problems[subject], subject.cause) for subject in new]


class ConvergenceInvariant(Invariant):
    """Checks that nodes agree with the store.

    A scenario uses the same rules to see when a swarm has converged.
    """

    def find_mismatches(
        self, snapshot: SwarmSnapshot, nodes: Iterable[NodeSnapshot]
    ) -> dict[ProblemKey, str]:
        """Return the current mismatches between these nodes and the store, as descriptions by stable key."""
        raise NotImplementedError

    def find_violations(self, snapshot: SwarmSnapshot) -> Iterable[Finding]:
        """Return a finding for each mismatch between a node and the store that has lasted too long.

        Nodes that have an active fault, or are disconnected from the store, are not checked.
        """
        return self.violations_past_grace_period(
            snapshot.at, self.find_mismatches(snapshot, connected_fault_free_nodes(snapshot))
        )


class PeerEntriesInvariant(ConvergenceInvariant):
    """Checks the entries that nodes keep for each other's endpoints.

    A node must treat a member that it cannot reach like a dead one. That excuses missing entries only while
    one of the two has a fault, or the member does not run.
    """

    def compare_entries(
        self, snapshot: SwarmSnapshot, nodes: Iterable[NodeSnapshot]
    ) -> dict[ProblemKey, str]:
        """Return the mismatches of nodes that must have the entries of exactly ``snapshot.members``."""
        raise NotImplementedError

    def find_mismatches(
        self, snapshot: SwarmSnapshot, nodes: Iterable[NodeSnapshot]
    ) -> dict[ProblemKey, str]:
        healthy = {node.name for node in nodes_without_faults(snapshot)}
        by_excused: dict[frozenset[str], list[NodeSnapshot]] = {}
        for node in nodes:
            excused = frozenset(name for name in node.unreachable if not {name, node.name} <= healthy)
            by_excused.setdefault(excused, []).append(node)
        mismatches: dict[ProblemKey, str] = {}
        for excused, group in by_excused.items():
            seen = snapshot
            if excused:
                seen = replace(
                    snapshot, members=tuple(name for name in snapshot.members if name not in excused)
                )
            mismatches |= self.compare_entries(seen, group)
        return mismatches


def connected_fault_free_nodes(snapshot: SwarmSnapshot) -> list[NodeSnapshot]:
    """Return the nodes that are connected to the store and have no faults."""
    return [node for node in nodes_without_faults(snapshot) if node.connected]


def nodes_without_faults(snapshot: SwarmSnapshot) -> list[NodeSnapshot]:
    """Return the nodes that have no faults."""
    faulty = {fault.node for fault in snapshot.faults}
    return [node for node in snapshot.nodes.values() if node.name not in faulty]
