"""Writes the folder of `--keep`: the verdict, the history and the logs of one run."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path
from urllib.parse import quote

import msgspec

from shoal.judge import Operation, jepsen
from shoal.node.model.visible import visible
from shoal.report.summary import failure, moment, summary
from shoal.scenario.models.table import MODELS
from shoal.scenario.results.result import Result
from shoal.scenario.results.workload_result import WorkloadResult
from shoal.scenario.schema.model import Scenario
from shoal.scenario.worlds.transcript import Printed

PAGE = "report.html"


def keep(folder: Path, scenario: Scenario, result: Result, printed: Printed, again: str) -> None:
    """Write all files but the page into an empty folder. Raises OSError.

    ``again`` is the command that repeats the run.
    """
    ending = [f"Play it again: {again}"] if result.passed else failure(result, again)
    _write(folder / "verdict.txt", [*summary(scenario, result), *map(str, printed.gaps), "", *ending])
    verdict = msgspec.json.encode(result.as_json(), enc_hook=float)
    _write(folder / "verdict.json", [msgspec.json.format(verdict, indent=2).decode()])
    _write(folder / "events.log", (moment(one.at, f"{one.who}: {one.what}") for one in result.story))
    if result.workloads:
        history = (
            msgspec.json.encode({"workload": workload.name, **msgspec.structs.asdict(one)}).decode()
            for workload in result.workloads
            for one in workload.operations
        )
        _write(folder / "history.jsonl", history)
    for number, workload in enumerate(result.workloads, 1):
        if workload.basis is not None and not workload.basis.has_leftovers:
            _write(folder / f"jepsen-{number}-{workload.model}.json", jepsen.lines(_for_jepsen(workload)))
    logs: dict[str, list[str]] = {program.container: [] for program in printed.programs}
    for line in printed.lines:
        logs.setdefault(line.who, []).append(moment(line.at, line.what))
    (folder / "logs").mkdir(exist_ok=True)
    for name, lines in logs.items():
        gaps = (f"shoal: {gap}" for gap in printed.gaps_of([name]))
        _write(folder / "logs" / f"{quote(name, safe='')}.log", [*lines, *gaps])


def _for_jepsen(workload: WorkloadResult) -> list[Operation]:
    """Return the operations with whole reads. Earlier final reads may be stale, so only the last count."""
    model = MODELS[workload.model]
    last = {(one.container, one.key): one for one in workload.operations if one.phase == "final"}
    kept = (
        one if one.values is None else msgspec.structs.replace(one, result=one.values)
        for one in workload.operations
        if one.phase != "final" or model.read_takes or last[one.container, one.key] is one
    )
    return model.in_jepsens_form([one.judged() for one in kept])


def _write(file: Path, lines: Iterable[str]) -> None:
    with file.open("w", encoding="utf-8", errors="replace") as opened:
        opened.writelines(f"{visible(line)}\n" for line in lines)
