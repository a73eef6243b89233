"""Describes what the deployment has prepared for the ready clients of a workload."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field

from shoal.scenario.schema.background import ScenarioTraffic


@dataclass(frozen=True, slots=True)
class Login:
    """The credentials of a ready client. An empty field is not sent."""

    user: str = ""
    password: str = field(default="", repr=False)
    database: str = ""


@dataclass(frozen=True, slots=True)
class WorkloadStore:
    """The table, collection, stream or prefix of keys that belongs to one workload."""

    spec: ScenarioTraffic
    """The workload, reduced to the keys that the deployment reads."""
    name: str
    logins: Mapping[str, Login]
    """By the container of the clients."""
    sent: Counter[tuple[int, int]] = field(default_factory=Counter, compare=False, repr=False)
    """How often the clients have tried to write each key and value. The store is new, so it has no others."""
