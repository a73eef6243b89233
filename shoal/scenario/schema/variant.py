"""Defines Variant: a scenario whose timeline was changed after loading, by `chaos` or by a fork."""

from __future__ import annotations

from msgspec.structs import asdict, replace

from shoal.scenario.schema.model import AnyStep, Scenario
from shoal.scenario.schema.step import FaultStep


class Variant(Scenario, frozen=True, kw_only=True):
    """A scenario with drawn faults, or a fork. These fields are not written to files."""

    drawn: tuple[AnyStep, ...] | None = None
    """The steps that `chaos` has added; None if the file has no `chaos`."""
    is_fork: bool = False
    cut_short: tuple[str, ...] = ()
    """The ids of the faults that a fork heals early."""

    @classmethod
    def of(cls, scenario: Scenario) -> Variant:
        """Return the same scenario as a Variant."""
        return cls(**asdict(scenario))

    def is_cut_short(self, step: AnyStep) -> bool:
        """Return whether a fork heals this fault early."""
        return isinstance(step, FaultStep) and step.id in self.cut_short


def drawn_steps(scenario: Scenario) -> set[int]:
    """Return the positions of the steps that `chaos` has added to the timeline."""
    drawn = set(scenario.drawn or ()) if isinstance(scenario, Variant) else set()
    kinds = {type(step) for step in drawn}  # not every step has a hash
    return {
        number
        for number, step in enumerate(scenario.timeline)
        if type(step) in kinds and (replace(step, id="") if isinstance(step, FaultStep) else step) in drawn
    }
