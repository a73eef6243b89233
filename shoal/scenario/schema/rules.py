"""Defines the rules of `judge`, which are about what containers print."""

from collections.abc import Iterator
from typing import Literal

from shoal.judge import (
    Verdict,
    at_least,
    at_most,
    never,
)
from shoal.scenario.schema.background import ModelName
from shoal.scenario.schema.values import Struct


class ScenarioRule(Struct, frozen=True, kw_only=True):
    """A rule for the output of containers, with either `printed` or `model`."""

    printed: str = ""
    """A regular expression. Each distinct match of its group, if any, is counted separately."""
    at_most: int | None = None
    """The limits for how many containers print a match."""
    at_least: int | None = None
    """The limits for how many containers print a match."""
    counted: Literal["containers", "lines"] = "containers"
    """What `at_most` and `at_least` count."""
    model: ModelName = ""
    """The data type for which your clients' printed history must be linearizable, or `causal`."""
    containers: tuple[str, ...] = ()
    """The containers to judge; by default all."""


def describe_rule(rule: ScenarioRule) -> str:
    """Describe a rule in a few words."""
    if rule.model == "causal":
        return "causal consistency"
    if rule.model:
        return f"linearizability as a {rule.model}"
    limits = (("at most", rule.at_most), ("at least", rule.at_least))
    counts = " and ".join(f"{words} {number}" for words, number in limits if number is not None)
    return f'{counts} {rule.counted} with "{rule.printed}"'


def rule_problems(rule: ScenarioRule) -> Iterator[str]:
    """Yield an error message if a rule of `judge` is invalid."""
    if bool(rule.printed) == bool(rule.model):
        yield "a rule needs either printed or model"
    elif rule.printed and rule.at_most is None and rule.at_least is None:
        yield "say how many containers may print it: at_most or at_least"
    else:
        try:
            judge_pattern_counts(rule, [], is_complete=True)
        except ValueError as error:
            yield str(error)


def judge_pattern_counts(
    rule: ScenarioRule, lines: list[tuple[float, str, str]], *, is_complete: bool
) -> Verdict:
    """Check that a rule's pattern occurs in the output lines as often as `at_least` and `at_most` allow.

    If the output is incomplete, only `at_most` is checked.
    """
    verdict = Verdict()
    if rule.at_most == 0:
        verdict += never(lines, rule.printed)
    elif rule.at_most is not None:
        verdict += at_most(lines, rule.printed, rule.at_most, counted=rule.counted)
    if rule.at_least is not None and is_complete:
        verdict += at_least(lines, rule.printed, rule.at_least, counted=rule.counted)
    return verdict
