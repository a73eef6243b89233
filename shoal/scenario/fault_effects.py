"""Says what each fault of a run has touched, and whether the run can pass with that.

A fault is idle if nothing was in its scope. Chance does not make it idle: `loss` of 1 % that met 20 packets
and dropped none has acted, and so has an `mtu` that all packets fit through.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Literal, TypeAlias

import msgspec

from shoal.judge.verdict import Verdict
from shoal.scenario.model import Scenario
from shoal.scenario.variant import Variant

LINES_MAX = 40
"""How many faults a summary lists."""
SENTENCES_MAX = 10
"""How many faults are given as reasons why a run is undecided."""

Unit: TypeAlias = Literal[
    "packet", "call", "DNS message", "clock reading", "disk call", "container", "node", "store member"
]


class FaultEffect(msgspec.Struct, frozen=True, kw_only=True):
    """What one fault has touched, on all nodes together."""

    step: int
    """Its position in the timeline, from 0."""
    what: str
    at: float
    unit: Unit
    matched: int
    """How many were in its scope."""
    hits: int
    """How many of these it lost, delayed, copied or changed."""
    swarm_hits: int = 0
    """Calls of Shoal's own nodes that it changed, if they are not part of ``hits``."""
    is_lower_bound: bool = False
    """The last counts of a node are unknown."""
    is_over: bool = True
    is_drawn: bool = False
    """It comes from `chaos`."""
    idle: str = ""
    """If it touched nothing: why, or what to do about it."""
    unreached: str = ""
    """What it was meant for, but cannot act on in this world."""
    notes: tuple[str, ...] = ()
    """Where it did less than its description says."""

    def __str__(self) -> str:
        parts = (self._touched(), self.unreached, *self.notes)
        return f"{self.what}: {'; '.join(part for part in parts if part)}"

    def _touched(self) -> str:
        least = "at least " if self.is_lower_bound else ""
        if not self.matched:
            text = "touched nothing" + (" that was counted" if self.is_lower_bound else "")
        elif self.hits == self.matched:
            text = f"touched {least}{_counted(self.hits, self.unit)}"
        else:
            text = f"touched {least}{self.hits:,} of {_counted(self.matched, self.unit)}"
        if self.swarm_hits:
            calls = _counted(self.swarm_hits, "call")
            text += f" {'and' if self.matched else 'but'} {calls} of Shoal's own nodes"
        return text if self.is_over else f"{text} so far"


def fault_lines(effects: Sequence[FaultEffect]) -> Iterator[str]:
    """Yield a line of the summary for each fault."""
    for effect in effects[:LINES_MAX]:
        yield f"fault at {effect.at:.1f} s: {effect}"
    if rest := effects[LINES_MAX:]:
        idle = sum(not effect.matched for effect in rest)
        yield f"and {_counted(len(rest), 'more fault')}, {idle} of which touched nothing: --json lists all"


def fault_verdict(scenario: Scenario, effects: Sequence[FaultEffect], *, is_whole: bool) -> Verdict:
    """Return why faults leave a run undecided. ``is_whole``: the timeline was played to its end."""
    variant = scenario if isinstance(scenario, Variant) else None
    reasons = [f'"{one.what}" cannot act here: {one.unreached}' for one in effects if one.unreached]
    reasons += [
        f'"{one.what}" at {one.at:.1f} s touched nothing: {one.idle}'
        for one in effects
        if one.idle and one.is_over and not one.is_drawn and not one.unreached
        if variant is None or not variant.is_cut_short(scenario.timeline[one.step])
    ]
    if is_whole and variant is not None and variant.drawn is not None and not variant.is_fork:
        reasons += _idle_chaos([effect for effect in effects if effect.is_drawn])
    if len(reasons) > SENTENCES_MAX:
        reasons[SENTENCES_MAX:] = [
            f"the same holds for {_counted(len(reasons) - SENTENCES_MAX, 'more fault')}"
        ]
    return Verdict(undecided=tuple(reasons))


def _idle_chaos(drawn: Sequence[FaultEffect]) -> Iterator[str]:
    if not drawn:
        yield "chaos drew no fault with this seed: make `every` shorter, or `until` later"
    elif not any(effect.matched for effect in drawn):
        yield f'no fault of chaos touched anything; the first is "{drawn[0].what}": {drawn[0].idle}'


def _counted(number: int, unit: str) -> str:
    return f"{number:,} {unit}{'' if number == 1 else 's'}"
