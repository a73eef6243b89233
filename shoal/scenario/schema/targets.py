"""Splits a step with several targets into one step per target, and tells which steps act together."""

import random
from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from shoal.scenario.schema import model
from shoal.scenario.schema.chaos_kinds import Pick


def number_of_targets_to_pick(pick: Pick, size: int) -> int:
    """Return how many of ``size`` targets "one", "minority", "majority" or "all" means; at least 1."""
    return {"one": 1, "minority": max(1, (size - 1) // 2), "majority": size // 2 + 1, "all": size}[pick]


def has_several_targets(step: model.AnyStep) -> bool:
    """Return whether a step such as `kill` names its targets with the plural key `nodes` or `containers`."""
    return isinstance(step, model.LifecycleStep) and bool(step.nodes or step.containers)


def target_problems(step: model.LifecycleStep) -> Iterator[str]:
    """Yield an error message if a step's targets are invalid.

    A step needs exactly one of the keys node, nodes, container and containers, and may name no target twice.
    """
    names = () if isinstance(step.nodes, str) else step.nodes or step.containers
    if sum(map(bool, (step.node, step.container, step.nodes, step.containers))) != 1:
        yield "this step needs either a node or a container, or for several of them nodes or containers"
    elif step.pick and not names:
        yield "pick chooses from a list: write one in nodes or containers"
    elif len(set(names)) < len(names):
        yield "name each target once"


def split_by_target(step: model.AnyStep, nodes: Sequence[str], rng: random.Random) -> list[model.AnyStep]:
    """Split a step with several target nodes or containers into one step per target, all with the same id.

    If the step asks for a subset, such as a majority, ``rng`` picks the subset.
    """
    if not (isinstance(step, model.LifecycleStep) and has_several_targets(step)):
        return [step]
    pick, names = (step.nodes, nodes) if isinstance(step.nodes, str) else (step.pick, step.nodes)
    names = names or step.containers
    picked = rng.sample(names, number_of_targets_to_pick(pick or "all", len(names)))
    template = replace(step, nodes=(), containers=(), pick=None)
    return [
        replace(template, node=name) if step.nodes else replace(template, container=name)
        for name in names
        if name in picked
    ]


def with_one_target_per_step(scenario: model.Scenario, seed: int) -> model.Scenario:
    """Return the scenario with each step that has several targets split into one step per target.

    Where a step asks for a subset of its targets, such as a majority, ``seed`` determines the subset.
    """
    if not any(map(has_several_targets, scenario.timeline)):
        return scenario
    rng, nodes = random.Random(f"{seed}/targets"), [f"node-{number + 1}" for number in range(scenario.nodes)]
    return replace(
        scenario,
        timeline=tuple(single for step in scenario.timeline for single in split_by_target(step, nodes, rng)),
    )


def are_simultaneous(step: model.AnyStep, other: model.AnyStep) -> bool:
    """Return whether two steps are both kills, pauses or replacements, with one time and kind of target."""
    return (
        isinstance(step, model.LifecycleStep)
        and isinstance(other, type(step))
        and (
            isinstance(step, model.KillStep | model.PauseStep)
            or all(map(model.is_replacement, (step, other)))
        )
        and (step.at, bool(step.node)) == (other.at, bool(other.node))
        and step.target_name != other.target_name
    )
