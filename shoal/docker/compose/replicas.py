"""Lets `web-*` name all replicas of the Compose service web. `web` alone is its first container."""

import itertools
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from shoal.docker.deployment.commands import TrackedContainer
from shoal.scenario.schema import model
from shoal.scenario.schema.step import FaultStep
from shoal.scenario.schema.step_keys import container_of

ALL = "-*"
type Replicas = Mapping[str, Sequence[str]]
"""The containers that each name such as `web-*` stands for."""


def replicas_of(containers: Mapping[str, TrackedContainer]) -> Replicas:
    """Group Compose containers by service: map each pattern such as `web-*` to its container names."""
    replicas: dict[str, list[str]] = {}
    for name, placed in containers.items():
        if placed.service:
            replicas.setdefault(placed.service + ALL, []).append(name)
    return replicas


def expand_replica_names(names: Sequence[str], replicas: Replicas) -> tuple[str, ...]:
    """Expand each wildcard such as `web-*` in ``names`` into the container names of that service."""
    if replicas.keys().isdisjoint(names):
        return tuple(names)
    return tuple(dict.fromkeys(replica for name in names for replica in replicas.get(name, (name,))))


def expand_container_lists[Part: Struct](part: Part, replicas: Replicas) -> Part:
    """Return a part of a scenario with each `web-*` in its container lists expanded to the replicas."""
    changes: dict[str, Any] = {}
    for field in ("containers", "to", "source", "addresses", "spared", "coordinators", "replaced"):
        if isinstance(names := getattr(part, field, None), tuple):
            changes[field] = expand_replica_names(names, replicas)
    return replace(part, **changes)


def expand_replicas_in_step(step: model.AnyStep, replicas: Replicas) -> list[model.AnyStep]:
    """Expand each `web-*` in a step. A step that takes a single container becomes one step per replica."""
    step, name = expand_container_lists(step, replicas), container_of(step)
    if name not in replicas:
        return [step]
    if isinstance(step, model.LifecycleStep) and not step.containers:
        return [replace(step, container="", containers=tuple(replicas[name]))]
    return [replace(step, container=replica) for replica in replicas[name]]


def expand_replica_patterns(scenario: model.Scenario, replicas: Replicas) -> model.Scenario:
    """Return the scenario with each pattern such as `web-*` expanded to the names of the replicas."""
    return replace(
        scenario,
        timeline=tuple(
            step for written in scenario.timeline for step in expand_replicas_in_step(written, replicas)
        ),
        chaos=tuple(expand_container_lists(chaos, replicas) for chaos in scenario.chaos),
        setup=tuple(expand_container_lists(setup, replicas) for setup in scenario.setup),
        traffic=tuple(expand_container_lists(traffic, replicas) for traffic in scenario.traffic),
        judge=tuple(expand_container_lists(rule, replicas) for rule in scenario.judge),
        watch={name: expand_container_lists(watch, replicas) for name, watch in scenario.watch.items()},
    )


def describe_unaffected_replicas(names: Sequence[str], replicas: Replicas) -> str:
    """Return a note that lists the replicas which a step misses, if it targets only part of a service.

    ``names`` are the containers that the step targets. Return "" if no service is hit only in part.
    """
    notes = []
    for pattern, members in replicas.items():
        others = [name for name in members if name not in names]
        is_named = len(others) < len(members) or pattern.removesuffix(ALL) in names
        if others and is_named:
            noun = "replicas" if others[1:] else "replica"
            notes.append(f"it spares the {noun} {', '.join(others)} ({pattern} names all)")
    return "; ".join(notes)


def unaffected_replica_notes(
    steps: Sequence[model.AnyStep], containers: Mapping[str, TrackedContainer]
) -> Iterator[str]:
    """Yield one note per step, naming the replicas of its target service that it does not affect.

    The note is "" if there are none. Consecutive steps with the same kind and time count as a single step.
    """
    replicas = replicas_of(containers)
    for _, group in itertools.groupby(steps, lambda step: (type(step), step.at)):
        together = list(group)
        note = describe_unaffected_replicas(
            [name for step in together for name in _containers_targeted_by(step)], replicas
        )
        for step in together:
            yield note if describe_unaffected_replicas(_containers_targeted_by(step), replicas) else ""


def _containers_targeted_by(step: model.AnyStep) -> tuple[str, ...]:
    """Return the names of the containers that a fault or another disruptive step targets.

    A `command` step has no known target: its container is merely where the command runs.
    """
    if not model.is_disruptive_step(step) or isinstance(step, model.CommandStep):
        return ()
    if isinstance(step, FaultStep):
        return *step.containers, *step.to
    if isinstance(step, model.LifecycleStep):
        return step.container, *step.containers
    return (container_of(step),)
