"""Checks that the store and the living nodes agree: on who is a member, and on everything else."""

from collections.abc import Iterable, Mapping

from shoal.judge.verdict import Finding
from shoal.runs.checks.invariants.invariant import (
    SETTLE_S,
    ConvergenceInvariant,
    Invariant,
    ProblemKey,
    connected_fault_free_nodes,
    nodes_without_faults,
)
from shoal.testbed.snapshot import EndpointSnapshot, NodeSnapshot, SwarmSnapshot

START_S = 30.0
"""How long a real program may take to start or end. Its endpoints are in the store meanwhile."""


class MembershipInvariant(ConvergenceInvariant):
    """Checks that the nodes which the store lists as members are exactly the nodes that are running."""

    name = "members"
    description = (
        f"A living host becomes a member within {SETTLE_S:g} s. A dead host is no member any more "
        f"{SETTLE_S:g} s after its lease has expired. No lease outlives its host."
    )

    def find_violations(self, snapshot: SwarmSnapshot) -> Iterable[Finding]:
        self.within_s = snapshot.lease_s + SETTLE_S
        problems = self.find_mismatches(snapshot, connected_fault_free_nodes(snapshot))
        if (leases := len(snapshot.leases)) > len(snapshot.members):
            # Each restart leaves a lease that expires by itself, so only the same leases are one problem.
            problems[ProblemKey("leases", str(snapshot.leases))] = (
                f"the store has {leases} leases for {len(snapshot.members)} members"
            )
        return self.violations_past_grace_period(snapshot.at, problems)

    def find_mismatches(
        self, snapshot: SwarmSnapshot, nodes: Iterable[NodeSnapshot]
    ) -> dict[ProblemKey, str]:
        members = set(snapshot.members)
        mismatches = {
            ProblemKey("counted as dead", node.name): f"the store counts {node.name} as dead, but it is alive"
            for node in nodes
            if node.name not in members
        }
        for name in snapshot.members:
            if name not in snapshot.nodes:
                mismatches[ProblemKey("counted as alive", name)] = (
                    f"the store counts {name} as alive, but it is dead"
                )
        return mismatches


class ViewMatchesStoreInvariant(ConvergenceInvariant):
    """Checks that each node's in-memory copy of the store matches the store itself.

    In a simulation, every key is compared. On a live cluster, only the store's revision number is compared.
    """

    name = "views"
    description = f"Every host that reaches the store has the same state as the store within {SETTLE_S:g} s."
    within_s = SETTLE_S

    def find_violations(self, snapshot: SwarmSnapshot) -> Iterable[Finding]:
        """Report the nodes whose view has differed from the store for too long.

        Report nothing if no node is connected to the store, because the store itself may be down.
        """
        is_store_up = any(node.connected for node in snapshot.nodes.values())
        nodes = nodes_without_faults(snapshot) if is_store_up else ()
        return self.violations_past_grace_period(snapshot.at, self.find_mismatches(snapshot, nodes))

    def find_mismatches(
        self, snapshot: SwarmSnapshot, nodes: Iterable[NodeSnapshot]
    ) -> dict[ProblemKey, str]:
        mismatches: dict[ProblemKey, str] = {}
        view: Mapping[str, int] | None = None
        differences: list[tuple[str, str]] = []
        """Cached for ``view``, because many simulated nodes share one view."""
        for node in nodes:
            if not node.connected:
                mismatches[ProblemKey("disconnected", node.name)] = (
                    f"{node.name} is not connected to the store"
                )
                continue
            if node.revision != snapshot.revision:
                # The revision is part of the subject, so only a node that is stuck has a lasting problem.
                mismatches[ProblemKey("revision", f"{node.name} {node.revision}")] = (
                    f"{node.name} is at revision {node.revision}, and the store at {snapshot.revision}"
                )
            if node.keys is None or snapshot.keys is None:
                continue
            if node.keys is not view:
                view, differences = node.keys, _keys_differing_from_store(snapshot.keys, node.keys)
            mismatches.update(
                {
                    ProblemKey("contents", f"{node.name} {key}"): f"{node.name} has {what}"
                    for key, what in differences
                }
            )
        return mismatches


def _keys_differing_from_store(store: Mapping[str, int], view: Mapping[str, int]) -> list[tuple[str, str]]:
    """Compare a node's view with the store. Return (id, description) for each key whose revision differs."""
    if store == view:
        return []
    both = ((key, store.get(key, 0), view.get(key, 0)) for key in dict.fromkeys((*store, *view)))
    return [
        (
            f"{key} {there}",
            f"{key} {_describe_revision(here)}, and the store has it {_describe_revision(there)}",
        )
        for key, there, here in both
        if there != here
    ]


def _describe_revision(revision: int) -> str:
    return f"at revision {revision}" if revision else "not at all"


class EndpointsMatchStoreInvariant(Invariant):
    """Checks that the endpoints of running containers match the endpoints recorded in the store."""

    name = "held"
    description = (
        "Every endpoint of a running container is in the store, and every endpoint of a living host in the "
        f"store belongs to a running container or to the host itself, within {SETTLE_S:g} s. "
        f"On a live cluster, a container has {START_S:g} s to start or end."
    )
    within_s = SETTLE_S

    def find_violations(self, snapshot: SwarmSnapshot) -> Iterable[Finding]:
        slow: dict[ProblemKey, float] = {}
        recorded: dict[str, dict[str, EndpointSnapshot]] = {}
        for endpoint in snapshot.endpoints:
            recorded.setdefault(endpoint.node, {})[endpoint.id] = endpoint
        problems: dict[ProblemKey, str] = {}
        for node in connected_fault_free_nodes(snapshot):
            records = recorded.get(node.name, {})
            in_use = {endpoint.id: endpoint for endpoint in node.endpoints}
            for endpoint in in_use.values():
                record = records.get(endpoint.id)
                if record != endpoint:
                    known = _format_addresses(record) if record is not None else "no record"
                    problems[ProblemKey("in use", endpoint.id)] = (
                        f"{endpoint.name} on {node.name} uses {_format_addresses(endpoint)}, "
                        f"but the store has {known} for it"
                    )
            for endpoint in records.values():
                if endpoint.id not in in_use:
                    problems[ProblemKey("recorded", endpoint.id)] = (
                        f"the store has an endpoint of {endpoint.name} on {node.name} "
                        f"({_format_addresses(endpoint)}), but no running container uses it"
                    )
                    if node.keys is None:  # live
                        slow[ProblemKey("recorded", endpoint.id)] = START_S
        return self.violations_past_grace_period(snapshot.at, problems, slow)


def _format_addresses(endpoint: EndpointSnapshot) -> str:
    return " and ".join(endpoint.addresses) or "no address"
