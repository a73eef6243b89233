"""Judges a history that another tool has recorded, with the models of workloads."""

from __future__ import annotations

import random
from collections.abc import Sequence
from pathlib import Path

from shoal.judge import Operation, Outcome, Verdict, judge_isolation, judge_lists
from shoal.judge.history import answered
from shoal.judge.jepsen import TRANSACTION, BadHistory, encodable, parse
from shoal.scenario.models.base import Judged
from shoal.scenario.models.history_files import read_text
from shoal.scenario.models.lists import of_isolation
from shoal.scenario.models.table import MODELS
from shoal.scenario.results.fault_effects import counted
from shoal.scenario.results.workload_result import AnomalyResult, WorkloadResult

WRITES = {"list-append": "append", "rw-register": "w"}
"""The models of transactions, each with the name of its write."""
SPECIAL = {"cas-register": {"cas": "pair"}, "counter": {"add": "number"}, "total-queue": {"drain": "list"}}
"""The functions whose values have a form of their own."""
ALIASES = {"mutex": "lock"}
WHOLE = ("log", "total-queue")
"""The models that need final reads to find a lost value."""
NAMES = (*dict.fromkeys((*MODELS, *WRITES, *ALIASES)),)


def judged_file(file: Path, name: str, isolation: str) -> WorkloadResult:
    """Judge a file in Jepsen's JSON form. Raises BadHistory and OSError."""
    if isolation and name not in WRITES:
        raise BadHistory(f"a {name} has no transactions: leave out --isolation")
    text, level = read_text(file), isolation or "serializable"
    if name in WRITES:
        history = parse(text, str(file), {TRANSACTION: WRITES[name]})
        found = judge_isolation(history, has_lists=name == "list-append")
        judged = of_isolation(found, level, len(answered(history, TRANSACTION)))
        if judged.verdict and (reason := _doubt(history)):
            judged = Judged(Verdict(undecided=(reason,)), "", found)
    else:
        model = MODELS[ALIASES.get(name, name)](random.Random(0))
        shapes = {one: "list" if shape == "values" else "any" for one, shape in model.functions.items()}
        history = parse(text, str(file), shapes | SPECIAL.get(name, {}))
        if name in WHOLE and any(one.key != "" for one in history):
            raise BadHistory(f"{file} has several keys, and a {name} has none: write a file for each key")
        try:
            judged = model.judge(history)
        except (TypeError, ValueError) as error:
            raise BadHistory(f"the values in {file} do not fit a {name}: {error}") from None
        if judged.verdict and name in WHOLE and (unseen := _never_read(history)):
            reason = f"no read has {counted(unseen, 'confirmed value')}: they are late, or lost"
            judged = Judged(Verdict(undecided=(reason,)))
    verdict, done = judged.verdict, sum(one.outcome is Outcome.OK for one in history)
    sentence = (
        f"all {counted(done, 'confirmed operation')} are right for a {name}" if verdict else str(verdict)
    )
    return WorkloadResult(
        name=encodable(file.name),
        model=name,
        sentence=judged.sentence or sentence.partition("\n")[0],
        verdict=verdict,
        began=min((one.begin for one in history), default=0.0),
        ended=max((one.begin for one in history), default=0.0),
        confirmed=done,
        lost=None,
        anomalies=tuple(AnomalyResult.of(one, level) for one in judged.isolation.anomalies)
        if judged.isolation
        else (),
        allows=judged.isolation.strongest if judged.isolation else (),
    )


def _never_read(history: Sequence[Operation]) -> int:
    """Count the confirmed values that no read has returned. They are late, or lost."""
    done = [one for one in history if one.outcome is Outcome.OK]
    seen = {
        value for one in done for value in (one.result if isinstance(one.result, tuple) else (one.result,))
    }
    return len({one.argument for one in done if one.argument is not None} - seen)


def _doubt(history: Sequence[Operation]) -> str:
    """Return why transactions without an anomaly are no pass, or ""."""
    functions = {step[0] for one in answered(history, TRANSACTION) for step in one.argument}
    if len(functions) < 2:
        return "the committed transactions have no reads, or no writes, so there is nothing to judge"
    lost = (
        [one for one in judge_lists(history).findings if one.kind == "lost append"]
        if "append" in functions
        else []
    )
    return f"{counted(len(lost), 'append')} may be lost: {lost[0].sentence}" if lost else ""
