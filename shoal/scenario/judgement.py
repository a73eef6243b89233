"""Judges what the containers of a scenario have printed, by the rules in `judge`."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Literal

from shoal.judge import (
    BadLine,
    CasRegister,
    Counter,
    Finding,
    HistoryFull,
    Lock,
    Model,
    Queue,
    Register,
    Set,
    Verdict,
    at_least,
    at_most,
    linearizable,
    never,
    read_history,
)
from shoal.scenario.containers import Struct
from shoal.scenario.result import Line

MODELS: dict[str, type[Model]] = {
    "register": Register,
    "cas-register": CasRegister,
    "counter": Counter,
    "set": Set,
    "queue": Queue,
    "lock": Lock,
}
SELDOM = "printed too seldom"
"""Such a finding is sure only at the end."""
LATE_S = 0.05
"""How late the time of a line can be in a live cluster."""


class ScenarioRule(Struct, frozen=True, kw_only=True):
    """What containers may print: lines with a pattern, or the operations of clients."""

    printed: str = ""
    """A regular expression. If it has a group, each text that the group matches counts for itself."""
    at_most: int | None = None
    """So many containers may print it."""
    at_least: int | None = None
    """So many containers must print it."""
    counted: Literal["containers", "lines"] = "containers"
    """With "lines", lines are counted, not containers."""
    model: Literal["", "register", "cas-register", "counter", "set", "queue", "lock"] = ""
    """The operations that clients print must fit to one object of this kind."""
    containers: tuple[str, ...] = ()
    """Only what these containers print counts; without this, all."""


def describe_rule(rule: ScenarioRule) -> str:
    """Describe a rule in a few words."""
    if rule.model:
        return f"the answers fit to one {rule.model}"
    limits = (("at most", rule.at_most), ("at least", rule.at_least))
    counts = " and ".join(f"{words} {number}" for words, number in limits if number is not None)
    return f'{counts} {rule.counted} with "{rule.printed}"'


def wrong_rule(rule: ScenarioRule) -> str:
    """Return what is wrong with a rule, or ""."""
    if bool(rule.printed) == bool(rule.model):
        return "a rule needs either printed or model"
    if rule.printed and rule.at_most is None and rule.at_least is None:
        return "say how many containers may print it: at_most or at_least"
    try:
        _verdicts(rule, [], 0.0)
    except ValueError as error:
        return str(error)
    return ""


def judged(rules: Sequence[ScenarioRule], lines: Sequence[Line], end: float, *, simulated: bool) -> Verdict:
    """Return the first finding of each rule. ``lines`` are in the order of time, and ``end`` is now."""
    return sum((_judged(rule, lines, end, 0.0 if simulated else LATE_S) for rule in rules), Verdict())


def _judged(rule: ScenarioRule, lines: Sequence[Line], end: float, late_s: float) -> Verdict:
    chosen = [
        (line.at, line.who, line.what) for line in lines if not rule.containers or line.who in rule.containers
    ]
    name = describe_rule(rule)
    try:
        verdict = sum(_verdicts(rule, chosen, late_s), Verdict())
    except BadLine as error:
        return Verdict((Finding("judge", str(error), end, subject=name),))
    except HistoryFull as error:
        return Verdict(undecided=(f"{name}: {error}",))
    if not verdict.findings:
        return Verdict(undecided=tuple(f"{name}: {reason}" for reason in verdict.undecided[:1]))
    first = min(verdict.findings, key=lambda one: one.at)
    at = end if first.kind == SELDOM else first.at
    return Verdict((Finding("judge", first.sentence, at, first.operations, name),))


def _verdicts(rule: ScenarioRule, lines: list[tuple[float, str, str]], late_s: float) -> list[Verdict]:
    if rule.model:
        return [linearizable(read_history(lines, late_s=late_s), MODELS[rule.model]())]
    verdicts = []
    if rule.at_most == 0:
        verdicts.append(never(lines, rule.printed))
    elif rule.at_most is not None:
        verdicts.append(at_most(lines, rule.printed, rule.at_most, counted=rule.counted))
    if rule.at_least is not None:
        verdicts.append(at_least(lines, rule.printed, rule.at_least, counted=rule.counted))
    return verdicts
