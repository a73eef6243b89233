"""Lists all invariants."""

from __future__ import annotations

from collections.abc import Iterable

from shoal.scenario.invariants.balancing import Balanced
from shoal.scenario.invariants.invariant import Invariant
from shoal.scenario.invariants.isolation import Apart
from shoal.scenario.invariants.leaks import Leaks
from shoal.scenario.invariants.linearizability import Linear
from shoal.scenario.invariants.names import Names
from shoal.scenario.invariants.partitions import Cuts, Frames
from shoal.scenario.invariants.secrets import Secrets
from shoal.scenario.invariants.services import Led, Replicas
from shoal.scenario.invariants.tables import Tables
from shoal.scenario.invariants.uniqueness import GivenOnce
from shoal.scenario.invariants.views import Held, Members, Views

KINDS: tuple[type[Invariant], ...] = (
    GivenOnce,
    Linear,
    Held,
    Members,
    Views,
    Tables,
    Names,
    Balanced,
    Replicas,
    Led,
    Secrets,
    Apart,
    Cuts,
    Frames,
    Leaks,
)
"""In the order in which they run and are listed."""


def create_invariants(names: Iterable[str] = ()) -> tuple[Invariant, ...]:
    """Create the invariants with these names; without names, all. Raises KeyError for an unknown name."""
    known = {kind.name: kind for kind in KINDS}
    wanted = tuple(names) or tuple(known)
    return tuple(known[name]() for name in wanted)
