"""Writes the folder of `--keep` for a Maelstrom run, with the files of a scenario's (report/folder.py)."""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from shoal.judge import jepsen
from shoal.judge.history import Operation, answered
from shoal.maelstrom.settings import Settings
from shoal.maelstrom.transcript import Played
from shoal.maelstrom.workloads.transactions import BETWEEN
from shoal.report.folder import write_history, write_lines, write_logs, write_verdict
from shoal.report.summary import moment
from shoal.scenario.results.workload_result import OperationResult

MODELS = {
    "lin-kv": "cas-register",
    "txn-list-append": "list-append",
    "txn-rw-register": "rw-register",
    "broadcast": "set",
    "g-set": "set",
    "g-counter": "counter",
    "pn-counter": "counter",
}
"""The workloads that have a model in `shoal judge`."""
LAST_READ = "last read"
READS = ("read", LAST_READ, "poll", "assign", "echo")


def keep(folder: Path, settings: Settings, played: Played, text: Iterable[str], again: str) -> None:
    """Write all files but the page into an empty folder. ``text`` is the summary. Raises OSError."""
    result, model = played.result, MODELS.get(settings.workload, "")
    level = next(iter(settings.options.consistency_models), "") if settings.workload.startswith("txn") else ""
    workload: dict[str, Any] = {
        "name": settings.workload,
        "model": model,
        "began": 0.0,
        "ended": settings.time_limit_s,
        "history": model and f"jepsen-1-{model}.json",
        "isolation": BETWEEN[level][0] if level in BETWEEN else level,
        "undecided": [
            *(
                f"the run has failed for more than this history shows: {one.sentence}"
                for one in result.mistakes
            ),
            *result.undecided,
        ],
    }
    write_verdict(folder, text, {**result.as_json(), "again": again, "workloads": [workload]})
    write_lines(folder / "events.log", (moment(one.at_s, one.text) for one in result.faults))
    write_history(folder, ((settings.workload, _kept(one)) for one in result.operations))
    if model:
        wrong = [operation for one in result.mistakes for operation in one.operations]
        write_lines(folder / workload["history"], jepsen.lines(_for_jepsen(result.operations, model, wrong)))
    logs: dict[str, list[str]] = {name: [] for name in settings.options.nodes}
    for line in played.transcript.lines():
        logs[line.source].append(moment(line.at, line.text))
    if dropped := played.transcript.logs.dropped:
        for lines in logs.values():
            lines.append(f"shoal: the oldest {dropped:,} lines of all nodes were not kept")
    write_logs(folder, logs)


def _kept(one: Operation) -> OperationResult:
    is_read = one.function in READS or (
        one.function == "txn" and all(step[0] == "r" for step in one.argument)
    )
    values = tuple(one.result) if one.argument is None and isinstance(one.result, list) else None
    return OperationResult(
        client=one.client,
        function="read" if one.function == LAST_READ else one.function,
        kind="read" if is_read else "write",
        argument=one.argument,
        result=one.result if values is None else len(values),
        began=one.begin,
        ended=one.end if math.isfinite(one.end) else one.begin,
        outcome=one.outcome.value,
        phase="final" if one.function == LAST_READ else "run",
        container=one.server,
        key=None if one.key == "" else one.key,
        values=values,
    )


def _for_jepsen(operations: Sequence[Operation], model: str, wrong: Sequence[Operation]) -> list[Operation]:
    """Return what the model can judge. Sets and counters may be stale before the final reads."""
    if model not in ("set", "counter"):
        return list(operations)
    last = answered(operations, LAST_READ)
    if model == "counter":  # nodes need not agree on the additions that got no answer
        last = ([one for one in last if one in wrong] or last)[:1]
    adds = [one for one in operations if one.function == "add"]
    return [*adds, *(replace(one, function="read") for one in last)]
