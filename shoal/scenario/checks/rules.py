"""Judges what the containers of a scenario have printed, by the rules in `judge`."""

from __future__ import annotations

from collections.abc import Sequence

from shoal.judge import (
    Finding,
    History,
    HistoryFull,
    Outcome,
    Verdict,
    linearizable,
    read_history,
)
from shoal.scenario.models.table import MODELS
from shoal.scenario.results.workload_result import WorkloadResult, printed_history
from shoal.scenario.schema.rules import ScenarioRule, describe_rule, judge_counts
from shoal.scenario.worlds.transcript import Printed

SELDOM = "printed too seldom"
"""The kind of finding that is only certain at the end of a run."""
GAPS_MAX = 5
"""How many reasons an undecided rule gives."""
CLIENTS_MAX, STEPS_FOR_EACH = 8, 20
"""Limits of `_in_own_order`: the containers checked, and the search steps for each operation."""
LATE_S = 0.05
"""The minimum uncertainty of a line's timestamp on a live cluster. A busy node reports a larger one."""


def judged(
    rules: Sequence[ScenarioRule],
    printed: Printed,
    end: float,
    *,
    simulated: bool,
    histories: list[WorkloadResult] | None = None,
) -> Verdict:
    """Return the first finding of each rule, or why it is undecided. ``end`` is now.

    The history of each rule with a model is appended to ``histories``.
    """
    whole = Verdict()
    for rule in rules:
        verdict, history = _judged(rule, printed, end, 0.0 if simulated else LATE_S)
        whole += verdict
        if history and histories is not None:
            histories.append(printed_history(describe_rule(rule), rule.model, history, verdict))
    return whole


def _judged(
    rule: ScenarioRule, printed: Printed, end: float, late_s: float
) -> tuple[Verdict, History | None]:
    name, history = describe_rule(rule), None
    gaps = printed.gaps_of(rule.containers)
    verdict = Verdict(undecided=tuple(map(str, gaps[:GAPS_MAX])))
    if not rule.model:
        verdict += judge_counts(rule, _lines(rule, printed), is_complete=not gaps)
    elif not gaps:  # a missing write would make a correct read look wrong
        try:
            history = read_history(_lines(rule, printed, late_s))
            verdict = _modelled(rule, history)
            if late_s and not verdict.findings:
                verdict += _in_own_order(rule, printed, late_s)
        except ValueError as error:  # a BadLine, or a function that the model does not know
            verdict = Verdict((Finding("judge", str(error), end),))
        except HistoryFull as error:
            verdict = Verdict(undecided=(str(error),))
    if not verdict.findings:
        return Verdict(
            undecided=tuple(f"{name}: {reason}" for reason in verdict.undecided[:GAPS_MAX])
        ), history
    first = min(verdict.findings, key=lambda one: one.at)
    at = end if first.kind == SELDOM else first.at
    return Verdict((Finding("judge", first.sentence, at, first.operations, name),)), history


def _lines(rule: ScenarioRule, printed: Printed, late_s: float = 0.0) -> list[tuple[float, str, str]]:
    """Return the lines for a rule. With ``late_s``, move each "begin" line to its earliest possible time."""
    return [
        (line.at - (max(late_s, own_s) if late_s and '"begin"' in line.what else 0.0), line.who, line.what)
        for line, own_s in zip(printed.lines, printed.late_s, strict=True)
        if not rule.containers or line.who in rule.containers
    ]


def _in_own_order(rule: ScenarioRule, printed: Printed, late_s: float) -> Verdict:
    """Look for results that contradict one container's own line order, which timestamp errors cannot change.

    That container's operations keep their times, and those of the others are widened at both ends. This
    second pass has a small search budget: where it gives up, the first pass has decided to within ``late_s``.
    """
    lines = [
        (line, max(late_s, own_s))
        for line, own_s in zip(printed.lines, printed.late_s, strict=True)
        if (not rule.containers or line.who in rule.containers) and line.what.lstrip().startswith("{")
    ]
    for client in [*dict.fromkeys(line.who for line, _ in lines if '"begin"' in line.what)][:CLIENTS_MAX]:
        latest_s = max(own_s for line, own_s in lines if line.who == client)
        own = [(line.at, client, line.what) for line, _ in lines if line.who == client]
        others = [
            (line.at + (-own_s if '"begin"' in line.what else latest_s), line.who, line.what)
            for line, own_s in lines
            if line.who != client
        ]
        history = read_history([*own, *others])
        steps_max = STEPS_FOR_EACH * len(history)
        if findings := linearizable(history, MODELS[rule.model](), steps_max=steps_max).findings:
            return Verdict(findings)
    return Verdict()


def _modelled(rule: ScenarioRule, history: History) -> Verdict:
    who = ", ".join(rule.containers) or "the containers"
    if not len(history):
        return Verdict(undecided=(f"{who} printed no operation",))
    if not any(operation.outcome is Outcome.OK for operation in history):
        return Verdict(undecided=(f"none of the {len(history):,} operations of {who} succeeded",))
    return linearizable(history, MODELS[rule.model](), must_read=True)
