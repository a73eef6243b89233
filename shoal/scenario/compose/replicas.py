"""Lets `web-*` name all replicas of the Compose service web. `web` alone is its first container."""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, TypeAlias, TypeVar

from msgspec import Struct
from msgspec.structs import replace

from shoal.scenario.docker.commands import PlacedContainer
from shoal.scenario.schema import model

ALL = "-*"
Replicas: TypeAlias = Mapping[str, Sequence[str]]
"""The containers that each name such as `web-*` stands for."""
Part = TypeVar("Part", bound=Struct)


def replicas_of(containers: Mapping[str, PlacedContainer]) -> Replicas:
    """Return the replicas of the services that these containers belong to."""
    replicas: dict[str, list[str]] = {}
    for name, placed in containers.items():
        if placed.service:
            replicas.setdefault(placed.service + ALL, []).append(name)
    return replicas


def spelled_out(names: Sequence[str], replicas: Replicas) -> tuple[str, ...]:
    """Return a list of names with the replicas in place of each `web-*`."""
    if replicas.keys().isdisjoint(names):
        return tuple(names)
    return tuple(dict.fromkeys(replica for name in names for replica in replicas.get(name, (name,))))


def with_lists(part: Part, replicas: Replicas) -> Part:
    """Return a part of a scenario with its lists of containers spelled out."""
    changes: dict[str, Any] = {}
    for field in ("containers", "to", "source", "addresses"):
        if isinstance(names := getattr(part, field, None), tuple):
            changes[field] = spelled_out(names, replicas)
    return replace(part, **changes)


def steps_for(step: model.AnyStep, replicas: Replicas) -> list[model.AnyStep]:
    """Return a step with names for each `web-*`. If it takes only one container, return a step for each."""
    step, name = with_lists(step, replicas), getattr(step, "container", None)
    if not isinstance(name, str) or name not in replicas:
        return [step]
    if isinstance(step, model.LifecycleStep) and not step.containers:
        return [replace(step, container="", containers=tuple(replicas[name]))]
    return [replace(step, container=replica) for replica in replicas[name]]


def with_replicas(scenario: model.Scenario, replicas: Replicas) -> model.Scenario:
    """Return the scenario with names for each `web-*`."""
    return replace(
        scenario,
        timeline=tuple(step for written in scenario.timeline for step in steps_for(written, replicas)),
        chaos=tuple(with_lists(chaos, replicas) for chaos in scenario.chaos),
        setup=tuple(with_lists(setup, replicas) for setup in scenario.setup),
        traffic=tuple(with_lists(traffic, replicas) for traffic in scenario.traffic),
        judge=tuple(with_lists(rule, replicas) for rule in scenario.judge),
        watch={name: with_lists(watch, replicas) for name, watch in scenario.watch.items()},
    )


def sparing(names: Sequence[str], replicas: Replicas) -> str:
    """Return a note if these names have some replicas of a service, but not all; else ""."""
    notes = []
    for pattern, members in replicas.items():
        others = [name for name in members if name not in names]
        is_named = len(others) < len(members) or pattern.removesuffix(ALL) in names
        if others and is_named:
            noun = "replicas" if others[1:] else "replica"
            notes.append(f"it spares the {noun} {', '.join(others)} ({pattern} names all)")
    return "; ".join(notes)


def spared(steps: Sequence[model.AnyStep], containers: Mapping[str, PlacedContainer]) -> Iterator[str]:
    """Yield that note, or "", for each step. Steps in a row of one kind and time count as one."""
    replicas = replicas_of(containers)
    for _, group in itertools.groupby(steps, lambda step: (type(step), step.at)):
        together = list(group)
        note = sparing([name for step in together for name in _targets(step)], replicas)
        for step in together:
            yield note if sparing(_targets(step), replicas) else ""


def _targets(step: model.AnyStep) -> tuple[str, ...]:
    """Return the containers that a step disturbs. A `command` only runs in its container."""
    if not model.is_disruptive(step) or isinstance(step, model.CommandStep):
        return ()
    return getattr(step, "container", ""), *getattr(step, "containers", ()), *getattr(step, "to", ())
