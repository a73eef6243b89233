"""Lists all invariants."""

from collections.abc import Iterable

from shoal.scenario.invariants.balancing import BalancerBackendsInvariant
from shoal.scenario.invariants.invariant import Invariant
from shoal.scenario.invariants.isolation import NetworkIsolationInvariant
from shoal.scenario.invariants.leaks import NoResourceLeakInvariant
from shoal.scenario.invariants.linearizability import LinearizabilityInvariant
from shoal.scenario.invariants.names import DnsInvariant
from shoal.scenario.invariants.partitions import NoSilentFrameLossInvariant, PartitionBlocksFramesInvariant
from shoal.scenario.invariants.secrets import SecretAccessInvariant
from shoal.scenario.invariants.services import NoStaleLeaderWritesInvariant, ReplicaCountInvariant
from shoal.scenario.invariants.tables import ForwardingTableInvariant
from shoal.scenario.invariants.uniqueness import UniqueAllocationInvariant
from shoal.scenario.invariants.views import (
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
