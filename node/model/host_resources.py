"""What a host offers to tasks: CPUs, memory and generic resources (swarmkit: api/genericresource).

A generic resource is written as for dockerd: "ssd=3" counts three of a kind, "gpu=UUID1" names one.
"""

from collections.abc import Iterable, Mapping
from typing import Any

import msgspec

from ..config import NodeConfig
from ..settings import parse_size_in_bytes

COUNTED, NAMED = "DiscreteResourceSpec", "NamedResourceSpec"
UNASSIGNABLE = "="
"""A kind that no host can have."""
DEFAULT_ARCHITECTURE = "x86_64"
"""The architecture of simulated hosts on every machine, so that a seed gives the same run everywhere."""


class HostResources(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The CPUs, memory and generic resources that a node offers to tasks.

    The defaults apply to stored records that lack the resources.
    """

    cpus: int = 1
    memory_bytes: int = 1024**3
    generic: tuple[str, ...] = ()
    architecture: str = DEFAULT_ARCHITECTURE
    """The architecture of the CPUs, as uname(2) names it."""

    @classmethod
    def from_config(cls, config: NodeConfig, architecture: str = DEFAULT_ARCHITECTURE) -> HostResources:
        """Read the CPUs, memory and generic resources that a node offers from its configuration."""
        memory = parse_size_in_bytes(config.memory)
        return cls(
            cpus=config.cpus, memory_bytes=memory, generic=config.generic_resources, architecture=architecture
        )


def parse_generic_resources(resources: Iterable[str]) -> list[tuple[str, int | str]]:
    """Parse generic resources such as "ssd=3" and "gpu=UUID1" into (kind, count or name) pairs."""
    pairs = (text.partition("=") for text in resources)
    return [(kind, int(value) if value.isdecimal() else value) for kind, _, value in pairs]


def generic_resources_to_json(resources: Iterable[str]) -> list[dict[str, Any]]:
    """Return generic resources as the Engine API shows them."""
    return [
        {COUNTED if isinstance(value, int) else NAMED: {"Kind": kind, "Value": value}}
        for kind, value in parse_generic_resources(resources)
    ]


def reserved_resource_counts(reservations: Iterable[Mapping[str, Any]]) -> dict[str, int]:
    """Return how many generic resources of each kind, such as "gpu", a task reserves.

    Docker Swarm accepts a reservation by name ("gpu=UUID1"), but never fulfils it. To match that, such a
    reservation is counted under a placeholder kind that no host offers.
    """
    counts: dict[str, int] = {}
    for entry in reservations:
        match entry.get(COUNTED):
            case {"Kind": str(kind), "Value": int(count)} if count > 0:
                counts[kind] = counts.get(kind, 0) + count
            case None:
                counts[UNASSIGNABLE] = 1
    return counts


def generic_resource_env_vars(resources: Iterable[str]) -> tuple[str, ...]:
    """Return the environment variables that tell a task which generic resources it was assigned.

    An example is DOCKER_RESOURCE_GPU=UUID1,UUID2.
    """
    values: dict[str, list[str]] = {}
    for kind, value in parse_generic_resources(resources):
        values.setdefault(kind.upper(), []).append(str(value))
    return tuple(f"DOCKER_RESOURCE_{kind}={','.join(assigned)}" for kind, assigned in values.items())
