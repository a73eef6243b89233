"""Checks that a partition stops all frames between the nodes that it separates, and no others."""

from collections.abc import Iterable, Iterator

from shoal.judge.verdict import Finding
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.kinds import Plane
from shoal.node.chaos.refusals import is_reset_or_icmp_error
from shoal.node.datapath.hop import ObservedFrameHop
from shoal.node.swarm.address_book import LAN
from shoal.runs.checks.invariants.invariant import Invariant, ProblemKey
from shoal.testbed.snapshot import FaultSnapshot, SwarmSnapshot


class PartitionBlocksFramesInvariant(Invariant):
    """Finds frames that cross a partition which is active in the snapshots before and after the frame."""

    name = "cuts"
    description = "While a partition is active, no frame arrives from the hosts that it cuts off."

    def __init__(self) -> None:
        super().__init__()
        self._cuts: dict[str, list[FaultSnapshot]] = {}
        self._nodes: dict[str, str] = {}
        self._pending: dict[tuple[FaultSnapshot, str], None] = {}
        """One entry for each partition, network and sender."""

    def check_frame_hop(self, node: str, hop: ObservedFrameHop) -> Iterable[Finding]:
        if hop.forwarding_stage == "receive" and node in self._cuts:
            self._check_frame_against_partitions(node, hop)
        return ()

    def _check_frame_against_partitions(self, node: str, hop: ObservedFrameHop) -> None:
        sender = self._nodes.get(hop.peer_underlay_address, "")
        on_lan = hop.segment_name == LAN or hop.segment_name.startswith(LAN + ".")
        plane = Plane.CABLE if on_lan else Plane.DATA
        network = LAN if on_lan else hop.segment_name.partition("/")[0]
        for fault in self._cuts[node]:
            if plane.value not in fault.planes or (fault.rejects and is_reset_or_icmp_error(hop.frame)):
                continue
            if (not fault.peers or sender in fault.peers) and (
                not fault.networks or network in fault.networks
            ):
                what = (
                    f"a frame of {network} arrived on {node} from {sender} in spite of partition {fault.id}"
                )
                self._pending[fault, what] = None

    def find_violations(self, snapshot: SwarmSnapshot) -> Iterable[Finding]:
        problems = {
            ProblemKey("crossing frame", what): what
            for fault, what in self._pending
            if fault in snapshot.faults
        }
        self._pending = {}
        watched, self._cuts = self._cuts, {}
        for fault in _partitions_blocking_inbound(snapshot):
            # A delayed frame can have passed the filter before the partition began.
            if fault in watched.get(fault.node, ()) or not snapshot.nodes[fault.node].delayed:
                self._cuts.setdefault(fault.node, []).append(fault)
        self._nodes = {node.underlay_address: node.name for node in snapshot.nodes.values()}
        return self.violations_past_grace_period(snapshot.at, problems)


def _partitions_blocking_inbound(snapshot: SwarmSnapshot) -> Iterator[FaultSnapshot]:
    for fault in snapshot.faults:
        if fault.kind == Partition.__name__ and fault.whole and fault.incoming:
            yield fault


class NoSilentFrameLossInvariant(Invariant):
    """Checks with the frame counters that no frame disappears inside a node or between nodes.

    The counters are in node/datapath/drops.py and node/chaos/underlay.py.
    """

    name = "frames"
    description = "Every frame is delivered, still on its way, or counted as dropped with a reason."

    def find_violations(self, snapshot: SwarmSnapshot) -> Iterable[Finding]:
        problems = {
            ProblemKey(
                "node", node.name
            ): f"{node.unaccounted} frames disappeared in {node.name} without a reason"
            for node in snapshot.nodes.values()
            if node.unaccounted
        }
        if snapshot.lost_datagrams:
            problems[ProblemKey("wire")] = (
                f"{snapshot.lost_datagrams} datagrams disappeared between the hosts"
            )
        return self.violations_past_grace_period(snapshot.at, problems)
