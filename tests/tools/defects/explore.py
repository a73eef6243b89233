"""Plays seeds of a scenario with a defect planted until something is found.

Each defect has a dense scenario, in which much happens at once, so that hardly a seed misses it; and an
ordinary one, as users write them, in which some defects show only where times fall badly.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cache
from pathlib import Path

import msgspec

from shoal.engines.simulator.play import play
from shoal.node.errors import NodeError
from shoal.scenario.files.load import load
from shoal.scenario.schema.model import Scenario
from tests.tools.defects.defects import Defect

SCENARIOS = Path(__file__).parent / "scenarios"
NAMES = tuple(sorted(path.stem for path in SCENARIOS.glob("*.yaml")))
ORDINARY = {"churn": "rollout", "outages": "bad-night", "services": "bad-night"}
"""The ordinary scenario beside each dense one."""

TELLING = ("invariant", "crash", "recovery", "step")
"""Kinds of failures, the one that says most first."""


@dataclass(frozen=True, slots=True)
class Find:
    """What a seed showed, and how many were played for it; ``by`` is empty if none showed anything."""

    defect: str
    scenario: str
    seeds: int
    by: str = ""
    """The invariant that did not hold; step, recovery or crash if it was something else."""
    at: float = 0.0
    what: str = ""


@cache
def scenario(name: str) -> Scenario:
    """One of the scenarios here."""
    return load(SCENARIOS / f"{name}.yaml")


def explore(defect: Defect, seeds: Sequence[int]) -> Find:
    """Play the seeds until one shows the defect."""
    for seed in seeds:
        found = once(defect, seed)
        if found.by:
            return found
    return Find(defect.name, defect.scenario, seeds[-1])


def ordinary(defect: Defect) -> Defect:
    """The same defect, to be found in ordinary use."""
    return replace(defect, scenario=ORDINARY[defect.scenario])


def showing(defect: Defect, seeds: Sequence[int]) -> list[int]:
    """Which of these seeds show the defect."""
    return [seed for seed in seeds if once(defect, seed).by]


def alone(defect: Defect, seed: int, invariant: str) -> bool:
    """Whether one invariant finds it in this seed without the help of the others."""
    return once(defect, seed, (invariant,)).by == invariant


def once(defect: Defect, seed: int, invariants: tuple[str, ...] = ()) -> Find:
    """Play one seed, with all invariants or some."""
    played = msgspec.structs.replace(scenario(defect.scenario), invariants=invariants)
    with defect.plant():  # outside the `try`: a defect that cannot be planted has not been found
        try:
            result = play(played, seed).result
        except (AssertionError, LookupError, NodeError) as error:  # a node's crash ends the simulation
            return Find(defect.name, defect.scenario, seed, "crash", 0.0, f"{type(error).__name__}: {error}")
    if not result.verdict.findings:
        return Find(defect.name, defect.scenario, seed)
    first = min(result.failures, key=lambda failure: TELLING.index(failure.kind))
    by = first.name if first.kind == "invariant" else first.kind
    what = first.text.removeprefix(f"{first.name} is broken: ")
    return Find(defect.name, defect.scenario, seed, by, first.at, what)
