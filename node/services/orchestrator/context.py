"""Holds what a decision knows besides the records."""

from __future__ import annotations

import random
from collections.abc import Callable, Set
from dataclasses import dataclass, field


def _never(_task: str) -> float | None:
    return None


@dataclass(frozen=True, slots=True)
class DecisionContext:
    """When a decision is made, and what the leader has seen until then (observations.py)."""

    now: float
    """Seconds since 1970."""
    rng: random.Random
    """For the ids of new tasks."""
    down: Set[str] = field(default_factory=frozenset)
    """Names of the nodes that count as down."""
    given_up: Set[str] = field(default_factory=frozenset)
    """Names of those that have been down for so long that their tasks count as lost."""
    ran_for: Callable[[str], float | None] = _never
    """How many seconds ago a task, given by its id, began to run or ended without; None if it did not."""
