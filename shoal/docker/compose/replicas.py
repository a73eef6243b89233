"""Finds the replicas of Compose services, and those that a step spares. `web` alone is the first replica."""

import itertools
from collections.abc import Iterator, Mapping, Sequence

from shoal.docker.deployment.commands import TrackedContainer
from shoal.scenario.schema import model
from shoal.scenario.schema.replicas import ALL, Replicas
from shoal.scenario.schema.step import FaultStep
from shoal.scenario.schema.step_keys import container_of


def replicas_of(containers: Mapping[str, TrackedContainer]) -> Replicas:
    """Group Compose containers by service: map each pattern such as `web-*` to its container names."""
    replicas: dict[str, list[str]] = {}
    for name, placed in containers.items():
        if placed.service:
            replicas.setdefault(placed.service + ALL, []).append(name)
    return replicas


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
