"""Gives the history of a workload to the judge, and adds what its clients and their commands have shown."""

from __future__ import annotations

import dataclasses
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence

from msgspec.structs import replace

from shoal.judge import Finding, Operation, Verdict
from shoal.judge.by_model.final_reads import repeats
from shoal.judge.by_model.table import judge
from shoal.judge.by_model.terms import Ending, Missing, Terms
from shoal.scenario.models.base import confirmed_writes
from shoal.scenario.models.table import MODELS
from shoal.scenario.results.fault_effects import counted
from shoal.scenario.results.workload_result import (
    Basis,
    OperationResult,
    WorkloadResult,
    silences,
    with_anomalies,
    with_silences,
)
from shoal.scenario.workload.recording import Recording


def judge_workload(recording: Recording) -> WorkloadResult:
    """Return the result of a workload."""
    spec, basis = recording.spec, _basis(recording)
    confirmed = len(confirmed_writes(recording.operations))
    history, terms, ending = for_judge(spec.model, recording.operations, basis)
    judged = judge(spec.model, history, terms, ending)
    findings = [
        *(_named(finding, recording.name) for finding in judged.headlines),
        *recording.recovery.findings,
    ]
    undecided = [*_reasons(recording, confirmed)]
    if ending is not None or not undecided:  # else the judge only repeats that the history is too short
        undecided += judged.verdict.undecided
    undecided += recording.recovery.undecided
    if not findings and not undecided and (doubt := recording.model.doubt(recording.operations)):
        undecided.append(doubt)
    sentence = judged.sentence
    if findings:
        sentence = sentence if judged.headlines else findings[0].sentence
    elif undecided:
        sentence = f"not decided: {undecided[0]}"
    elif recording.power_failures and not any(recording.power_failures):
        sentence += "; no unsynced data were at risk, because the power failure hit no `data` folder"
    operations = tuple(_shown(recording, judged.lost))
    outages = tuple(silences(operations, spec.every_s))
    result = WorkloadResult(
        name=recording.name,
        model=spec.model,
        sentence=with_silences(sentence, outages) if confirmed else sentence,
        verdict=Verdict(tuple(findings), tuple(f"{recording.name}: {reason}" for reason in undecided)),
        began=recording.began,
        ended=recording.ended,
        confirmed=confirmed,
        lost=None if judged.lost is None else judged.lost.number,
        doubled=judged.doubled,
        operations=operations,
        outages=outages,
        notes=(*recording.notes, *(f"{name} was down, and did no final read" for name in basis.down)),
        basis=basis,
    )
    return with_anomalies(result, judged.isolation, terms.isolation)


def for_judge(
    model: str, operations: Sequence[OperationResult], basis: Basis
) -> tuple[list[Operation], Terms, Ending | None]:
    """Return the arguments of the judge, which an exported file has, too.

    Final reads before the last round may be stale, so they count only if they take items or double values.
    """
    terms = Terms(isolation=(basis.isolation or "serializable",), may_differ=basis.may_differ)
    if basis.has_leftovers:
        return [], terms, None
    last = {(read.container, read.key): read for read in operations if read.phase == "final"}
    history = []
    for operation in operations:
        judged = operation.judged()
        is_last = operation.phase == "marker" or last.get((operation.container, operation.key)) is operation
        always_counts = operation.phase in ("first", "run") or MODELS[model].read_takes
        if always_counts or (basis.has_final_reads and (is_last or repeats(judged))):
            history.append(judged)
    if not basis.has_final_reads:
        return history, terms, None
    said = {read.container: read.said for read in last.values() if read.outcome != "ok"}
    return (
        history,
        terms,
        Ending(settle_s=basis.settle_s, down=basis.down, unsettled=basis.unsettled, said=said),
    )


def _named(finding: Finding, name: str) -> Finding:
    """Return a finding of the judge as one of a scenario."""
    if finding.kind == "replicas differ":
        return dataclasses.replace(finding, subject=name)
    return dataclasses.replace(finding, kind="traffic", subject=name, judged_as=finding.kind)


def _basis(recording: Recording) -> Basis:
    spec, ending = recording.spec, recording.ending
    return Basis(
        containers=spec.sources,
        isolation=recording.model.isolation if recording.model.judges_isolation else "",
        every_s=float(spec.every_s),
        settle_s=float(spec.settle_s),
        stopped=recording.stopped,
        has_leftovers=recording.has_leftovers,
        has_final_reads=ending is not None,
        down=ending.down if ending else (),
        unsettled=ending.unsettled if ending else "",
        may_differ=bool(spec.may_differ),
        not_recovered=tuple((one.sentence, one.at) for one in recording.recovery.findings),
    )


def _reasons(recording: Recording, confirmed: int) -> Iterator[str]:
    """Yield why a workload cannot pass, apart from what the judge says."""
    model = recording.model
    operations = [operation for operation in recording.operations if operation.phase != "marker"]
    if recording.stopped:
        yield recording.stopped
    if unreadable := [one for one in operations if one.is_unreadable]:
        operation = unreadable[0]
        hint = "make it print only the numbers, or give it a pattern in values"
        yield (
            f"the output of {counted(len(unreadable), 'command')} cannot be read, such as that of "
            f'{operation.function} in {operation.container} at {operation.began:.1f} s, "{operation.said}": '
            f"{hint if operation.function == model.read else 'give it a pattern in ok or failed'}"
        )
    if not confirmed:
        if not recording.stopped:
            yield f"no write was confirmed{_mostly(one for one in operations if one.kind == 'write')}"
        return
    for function in model.functions:
        tried = [one for one in operations if one.function == function and one.phase == "run"]
        if tried and not any(one.outcome == "ok" for one in tried):
            yield f"no {function} succeeded while the clients ran{_mostly(tried)}"
    if model.read and not recording.has_leftovers and recording.ending is None:
        yield "the run ended before the final read"


def _mostly(operations: Iterable[OperationResult]) -> str:
    """Return the end of a message: the most frequent output of these operations."""
    said = Counter(one.said for one in operations)
    if not said:
        return ": none was tried"
    text, times = said.most_common(1)[0]
    return f': {times:,} of {counted(said.total(), "command")} said "{text}"'


def _shown(recording: Recording, lost: Missing | None) -> Iterator[OperationResult]:
    gone = {(write.client, write.begin) for write in lost.writes} if lost else set()
    for one in recording.operations:
        result, values = (len(one.result), one.result) if one.has_values else (one.result, None)
        yield replace(one, result=result, values=values, is_lost=(one.client, one.began) in gone)
