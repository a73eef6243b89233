"""The orchestrator's inputs besides the store's records, such as the time and which nodes are down."""

import random
from collections.abc import Callable, Set
from dataclasses import dataclass, field

from ..task_addresses import FreeIpAddressBudget


@dataclass(frozen=True, slots=True)
class OrchestratorPassInputs:
    """The inputs of one orchestrator pass that do not come from the store.

    They include the current time, a random generator, which nodes are down, and how long tasks have run.
    """

    now: float
    """Unix time, in seconds."""
    rng: random.Random
    """The random number generator for the ids of new tasks."""
    down: Set[str] = field(default_factory=frozenset)
    """Names of the nodes that count as down."""
    given_up: Set[str] = field(default_factory=frozenset)
    """Names of the nodes that have been down for so long that their tasks count as orphaned."""
    ran_for: Callable[[str], float | None] = lambda task: None
    """Maps a task id to the seconds since it started running, or ended without running; else None."""
    budget: type[FreeIpAddressBudget] = FreeIpAddressBudget
    """Decides whether the networks of a task have addresses for it."""
    hosts_on_machine: int = 1
    """The number of hosts that share the leader's machine (pacing.py)."""
