"""Lists all invariants."""

from collections.abc import Iterable

from shoal.runs.checks.invariants.balancing import BalancerBackendsInvariant
from shoal.runs.checks.invariants.invariant import Invariant
from shoal.runs.checks.invariants.isolation import NetworkIsolationInvariant
from shoal.runs.checks.invariants.leaks import NoResourceLeakInvariant
from shoal.runs.checks.invariants.linearizability import LinearizabilityInvariant
from shoal.runs.checks.invariants.names import DnsInvariant
from shoal.runs.checks.invariants.partitions import NoSilentFrameLossInvariant, PartitionBlocksFramesInvariant
from shoal.runs.checks.invariants.secrets import SecretAccessInvariant
from shoal.runs.checks.invariants.services import NoStaleLeaderWritesInvariant, ReplicaCountInvariant
from shoal.runs.checks.invariants.tables import ForwardingTableInvariant
from shoal.runs.checks.invariants.uniqueness import UniqueAllocationInvariant
from shoal.runs.checks.invariants.views import (
    EndpointsMatchStoreInvariant,
    MembershipInvariant,
    ViewMatchesStoreInvariant,
)

KINDS: tuple[type[Invariant], ...] = (
    UniqueAllocationInvariant,
    LinearizabilityInvariant,
    EndpointsMatchStoreInvariant,
    MembershipInvariant,
    ViewMatchesStoreInvariant,
    ForwardingTableInvariant,
    DnsInvariant,
    BalancerBackendsInvariant,
    ReplicaCountInvariant,
    NoStaleLeaderWritesInvariant,
    SecretAccessInvariant,
    NetworkIsolationInvariant,
    PartitionBlocksFramesInvariant,
    NoSilentFrameLossInvariant,
    NoResourceLeakInvariant,
)
"""All invariant classes, in the order in which they are checked and listed."""


def create_invariants(names: Iterable[str] = ()) -> tuple[Invariant, ...]:
    """Create the invariants with these names; without names, all. Raises KeyError for an unknown name."""
    known = {kind.name: kind for kind in KINDS}
    wanted = tuple(names) or tuple(known)
    return tuple(known[name]() for name in wanted)
