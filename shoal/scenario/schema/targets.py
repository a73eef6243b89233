"""Turns a step with several targets into one step for each. Those of one time act at one instant."""

from __future__ import annotations

import random
from collections.abc import Sequence

from msgspec.structs import replace

from shoal.scenario.schema import model
from shoal.scenario.schema.chaos_kinds import Pick


def count_of(pick: Pick, size: int) -> int:
    """Return how many of ``size`` targets are picked. The largest minority has at least one."""
    return {"one": 1, "minority": max(1, (size - 1) // 2), "majority": size // 2 + 1, "all": size}[pick]


def has_several(step: model.AnyStep) -> bool:
    """Return whether a step has `nodes` or `containers` for its targets."""
    return isinstance(step, model.LifecycleStep) and bool(step.nodes or step.containers)


def wrong_targets(step: model.LifecycleStep) -> str:
    """Return an error message unless a step names its targets in one way; else ""."""
    if sum(map(bool, (step.node, step.container, step.nodes, step.containers))) != 1:
        return "this step needs either a node or a container, or for several of them nodes or containers"
    names = () if isinstance(step.nodes, str) else step.nodes or step.containers
    if step.pick and not names:
        return "pick chooses from a list: write one in nodes or containers"
    return "name each target once" if len({*names}) < len(names) else ""


def singles(step: model.AnyStep, nodes: Sequence[str], rng: random.Random) -> list[model.AnyStep]:
    """Return a step for each target of a step. They share its id."""
    if not (isinstance(step, model.LifecycleStep) and has_several(step)):
        return [step]
    pick, names = (step.nodes, nodes) if isinstance(step.nodes, str) else (step.pick, step.nodes)
    names = names or step.containers
    picked = rng.sample(names, count_of(pick or "all", len(names)))
    one = replace(step, nodes=(), containers=(), pick=None)
    return [
        replace(one, node=name) if step.nodes else replace(one, container=name)
        for name in names
        if name in picked
    ]


def with_single_targets(scenario: model.Scenario, seed: int) -> model.Scenario:
    """Return the scenario with one target in each step. The seed picks them."""
    if not any(map(has_several, scenario.timeline)):
        return scenario
    rng, nodes = random.Random(f"{seed}/targets"), [f"node-{number + 1}" for number in range(scenario.nodes)]
    return replace(
        scenario, timeline=tuple(one for step in scenario.timeline for one in singles(step, nodes, rng))
    )


def are_at_once(step: model.AnyStep, other: model.AnyStep) -> bool:
    """Return whether two steps are kills, or pauses, of one time, and both of nodes or both of containers."""
    return (
        isinstance(step, model.KillStep | model.PauseStep)
        and isinstance(other, type(step))
        and (step.at, bool(step.node)) == (other.at, bool(other.node))
        and step.subject != other.subject
    )
