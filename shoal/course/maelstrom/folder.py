"""Writes the `--keep` folder of a Maelstrom run, in the same layout as for a scenario (report/folder.py)."""

import math
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from shoal.course.maelstrom.result import Result
from shoal.course.maelstrom.settings import Settings
from shoal.course.maelstrom.transcript import RecordedRun
from shoal.course.maelstrom.workloads.catalogue import WORKLOADS
from shoal.course.maelstrom.workloads.workload import LAST_READ, Workload, mark_final_reads
from shoal.judge.by_model.databases import implied_isolation_level
from shoal.judge.by_model.terms import JudgeOptions
from shoal.judge.history import Operation
from shoal.report.folder import write_history, write_lines, write_logs, write_verdict
from shoal.report.summary import format_timed_event
from shoal.scenario.results.workload_result import OperationResult
from shoal.scenario.workload_models.foreign import NAMES, ExportedRunMetadata, export_history

READS = ("read", LAST_READ, "poll", "assign", "echo")


def write_run_folder(
    folder: Path, settings: Settings, played: RecordedRun, text: Iterable[str], again: str
) -> None:
    """Write a run's verdict, history and logs into an empty folder. Raises OSError.

    ``text`` is the run's summary, and ``again`` the command that replays it. The HTML report is written
    elsewhere.
    """
    result, kind = played.result, WORKLOADS.get(settings.workload, Workload)
    model, terms = kind.model if kind.model in NAMES else "", kind.make_judge_options(settings.options)
    workload: dict[str, Any] = {
        "name": settings.workload,
        "model": model,
        "began": 0.0,
        "ended": settings.time_limit_s,
        "history": model and f"jepsen-1-{model}.json",
        "isolation": implied_isolation_level(terms.isolation[0])
        if settings.workload.startswith("txn")
        else "",
        "undecided": [
            *(
                f"the run has failed for more than this history shows: {finding.sentence}"
                for finding in result.mistakes
            ),
            *result.undecided,
        ],
    }
    write_verdict(folder, text, {**result.as_json(), "again": again, "workloads": [workload]})
    write_lines(
        folder / "events.log", (format_timed_event(change.at_s, change.text) for change in result.faults)
    )
    write_history(
        folder, ((settings.workload, _as_operation_result(operation)) for operation in result.operations)
    )
    if model:
        note = ExportedRunMetadata(terms=terms, undecided=tuple(workload["undecided"]))
        write_lines(
            folder / workload["history"], export_history(_history_for_jepsen(result, terms), model, note)
        )
    logs: dict[str, list[str]] = {name: [] for name in settings.options.nodes}
    for line in played.transcript.log_lines():
        logs[line.source].append(format_timed_event(line.at, line.text))
    if dropped := played.transcript.logs.dropped:
        for lines in logs.values():
            lines.append(f"shoal: the oldest {dropped:,} lines of all nodes were not kept")
    write_logs(folder, logs)


def _as_operation_result(operation: Operation) -> OperationResult:
    is_read = operation.function in READS or (
        operation.function == "txn" and all(step[0] == "r" for step in operation.argument)
    )
    values = (
        tuple(operation.result) if operation.argument is None and isinstance(operation.result, list) else None
    )
    return OperationResult(
        client=operation.client,
        function="read" if operation.function == LAST_READ else operation.function,
        kind="read" if is_read else "write",
        argument=operation.argument,
        result=operation.result if values is None else len(values),
        began=operation.begin,
        ended=operation.end if math.isfinite(operation.end) else operation.begin,
        outcome=operation.outcome.value,
        phase="final" if operation.function == LAST_READ else "run",
        container=operation.server,
        key=None if operation.key == "" else operation.key,
        values=values,
    )


def _history_for_jepsen(result: Result, terms: JudgeOptions) -> list[Operation]:
    """Return the operations to export in Jepsen's format.

    For an eventually consistent workload, reads are left out unless they are final or part of a finding. They
    are large, and other checkers would reject them as stale.
    """
    wrong = [operation for mistake in result.mistakes for operation in mistake.operations]
    return [
        operation
        for operation in mark_final_reads(result.operations)
        if not terms.is_eventual
        or (operation.function, operation.phase) != ("read", "run")
        or operation in wrong
    ]
