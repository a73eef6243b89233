"""Reads the workload histories that `--keep` has saved, to judge them again or export them for Jepsen."""

import io
import random
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import msgspec
from msgspec.structs import replace

from shoal.judge.by_model.terms import FinalState, JudgeOptions, ModelVerdict
from shoal.judge.jepsen import BadHistory, freeze_json
from shoal.judge.verdict import Finding, Verdict
from shoal.runs.checks.workload_history import build_judge_inputs, judge_workload
from shoal.runs.workload.recording import WorkloadRecording
from shoal.scenario.results.workload_result import OperationResult, WorkloadResult, WorkloadVerdictInputs
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.scenario.schema.values import Seconds
from shoal.scenario.workload_models.base import TRANSACTION
from shoal.scenario.workload_models.foreign import (
    NAMES,
    ExportedRunMetadata,
    apply_run_metadata,
    export_history,
    judge_history_file,
)
from shoal.scenario.workload_models.history_files import read_text
from shoal.scenario.workload_models.table import MODELS
from shoal.system.decoding import prepared

HISTORY, VERDICT = "history.jsonl", "verdict.json"
NOT_WHOLE = "the folder lacks its whole history, which clients printed or an older Shoal kept: play it again"


class _HistoryLine(OperationResult, frozen=True, kw_only=True):
    workload: str


class _StoredWorkload(msgspec.Struct, frozen=True, kw_only=True):
    name: str
    model: str
    began: float
    ended: float
    undecided: tuple[str, ...] = ()
    basis: WorkloadVerdictInputs | None = None
    history: str | None = None
    """The name of a Maelstrom run's history file in Jepsen's format; "" if its workload has no model."""
    isolation: str = ""


class _StoredRun(msgspec.Struct, frozen=True):
    workloads: tuple[_StoredWorkload, ...]


def judge_saved_run(folder: Path, isolation: str = "") -> list[WorkloadResult]:
    """Judge again each workload of a run that `--keep` has saved in ``folder``.

    ``isolation``, if given, overrides the transaction isolation level. Raises BadHistory and OSError.
    """
    try:
        workloads = msgspec.json.decode(read_text(folder / VERDICT), type=prepared(_StoredRun)).workloads
    except msgspec.DecodeError as error:
        raise BadHistory(f"{folder / VERDICT} is not what --keep writes: {error}") from None
    if not workloads:
        raise BadHistory(f"the run in {folder} had no workload, so it has no history")
    if workloads[0].history is not None:
        return [_judge_maelstrom_run(folder, workloads[0], isolation)]
    if isolation and not any(workload.basis and workload.basis.isolation for workload in workloads):
        raise BadHistory(f"the run in {folder} had no transactions: leave out --isolation")
    operations: dict[str, list[OperationResult]] = {workload.name: [] for workload in workloads}
    for line in _read_history_lines(folder / HISTORY, {workload.name: workload for workload in workloads}):
        operations[line.workload].append(line)
    try:
        return [
            _judge_stored_workload(workload, operations[workload.name], isolation) for workload in workloads
        ]
    except (ValueError, TypeError, LookupError) as error:
        raise BadHistory(f"{folder / HISTORY} does not fit its workloads: {error}") from None


def _judge_maelstrom_run(folder: Path, kept: _StoredWorkload, isolation: str) -> WorkloadResult:
    if not kept.history or kept.model not in NAMES:
        raise BadHistory(f"there is no model for the workload {kept.name}: its verdict is in verdict.txt")
    # The file of an older Shoal has no note of its own.
    note = ExportedRunMetadata(
        terms=JudgeOptions(isolation=(kept.isolation or "serializable",)), undecided=kept.undecided
    )
    return judge_history_file(folder / Path(kept.history).name, kept.model, isolation, default=note)


def _read_history_lines(file: Path, workloads: dict[str, _StoredWorkload]) -> Iterator[_HistoryLine]:
    decoder = msgspec.json.Decoder(prepared(_HistoryLine))
    with io.BytesIO(read_text(file).encode()) as opened:
        for number, text in enumerate(opened, 1):
            try:
                line = decoder.decode(text)
            except (msgspec.DecodeError, UnicodeError) as error:
                raise BadHistory(f"{file}:{number}: {error}") from None
            if (workload := workloads.get(line.workload)) is None:
                raise BadHistory(f'{file}:{number}: the run had no workload "{line.workload}"')
            if workload.basis and line.function not in (*MODELS[workload.model].functions, TRANSACTION):
                raise BadHistory(f'{file}:{number}: a {workload.model} has no "{line.function}"')
            result: Any = line.result if line.values is None else line.values
            yield replace(line, argument=freeze_json(line.argument), result=freeze_json(result), values=None)


def _judge_stored_workload(
    kept: _StoredWorkload, operations: list[OperationResult], isolation: str
) -> WorkloadResult:
    if (basis := kept.basis) is None:
        return WorkloadResult(
            name=kept.name,
            model=kept.model,
            sentence=f"not decided: {NOT_WHOLE}",
            verdict=Verdict(undecided=(f"{kept.name}: {NOT_WHOLE}",)),
            began=kept.began,
            ended=kept.ended,
            confirmed=0,
            lost=None,
        )
    spec = ScenarioTraffic(
        source=basis.containers,
        model=kept.model,
        every=Seconds(basis.every_s),
        settle=Seconds(basis.settle_s),
        may_differ=basis.may_differ,
        isolation=isolation or basis.isolation or None,
    )
    recording = WorkloadRecording(
        spec, spec.create_workload_model(random.Random(0)), kept.name, kept.began, kept.ended, operations
    )
    recording.stopped, recording.cannot_be_judged = basis.stopped, basis.has_leftovers
    recording.unwritten_values = list(basis.unwritten_values)
    recovery = Verdict(
        tuple(
            Finding("recovery", missed.sentence, missed.at, (), kept.name) for missed in basis.not_recovered
        )
    )
    if basis.has_final_reads:
        recording.ending = FinalState(
            settle_s=basis.settle_s, down=basis.down, unsettled=basis.unsettled, is_intact=basis.is_intact
        )
    result = judge_workload(recording, recovery=recovery)
    # The run knew more than its history: a fault that came too early, or a host that stalled.
    note = ExportedRunMetadata(undecided=kept.undecided, is_excused=basis.is_excused)
    judged = apply_run_metadata(ModelVerdict(result.verdict, result.sentence), note)
    return replace(result, verdict=judged.verdict, sentence=judged.sentence)


def export_for_jepsen(workload: WorkloadResult, basis: WorkloadVerdictInputs) -> Iterator[str]:
    """Yield the lines of a workload's history in Jepsen's format.

    The judge's options and the system's final state are included as metadata, so that `shoal judge` reaches
    the same verdict from the exported file.
    """
    history, terms, ending = build_judge_inputs(workload.model, workload.operations, basis)
    note = ExportedRunMetadata(
        terms=terms,
        ending=ending,
        undecided=workload.verdict.undecided,
        not_recovered=basis.not_recovered,
        unwritten_values=basis.unwritten_values,
        is_excused=basis.is_excused,
    )
    return export_history(history, workload.model, note)
