"""Judges what a workload has recorded: counts the lost writes, and gives its history to the judge.

A write is lost only if every final read lacks it, and every running client got such a read. Whatever else
keeps the final reads from showing all writes leaves the workload undecided.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence

from msgspec.structs import replace

from shoal.judge import Finding, Operation, Verdict
from shoal.judge.isolation.anomalies import steps_of
from shoal.scenario.models.base import TRANSACTION, Missing, confirmed_writes
from shoal.scenario.results.fault_effects import counted
from shoal.scenario.results.workload_result import (
    AnomalyResult,
    Basis,
    OperationResult,
    WorkloadResult,
    silences,
    with_silences,
)
from shoal.scenario.workload.recording import FinalReads, Recording


def judge_workload(recording: Recording) -> WorkloadResult:
    """Return the result of a workload."""
    spec, model, final = recording.spec, recording.model, recording.final or FinalReads()
    confirmed = len(confirmed_writes(recording.operations))
    missing = {name: model.lacking(recording.operations, reads) for name, reads in final.answers.items()}
    lost = _in_all(list(missing.values())) if final.is_whole and confirmed else None
    lacks_writes = bool(lost and lost.number)
    if lost and lacks_writes and (keepers := _may_keep(recording, lost)):
        lacking = f"the {counted(lost.number, 'confirmed write')} that the others lack"
        lost, reasons = None, [f"{keepers} down, and may still have {lacking}: let the run start it again"]
    else:
        reasons = [*_reasons(recording, confirmed, missing, lost)]
    if lost and not lost.number and (doubt := model.doubt(recording.operations)):
        lost, reasons = None, [*reasons, doubt]
    doubled, doubles = _doubles(recording)
    reasons += (*doubles.undecided, *recording.recovery.undecided)
    judged, own_sentence, isolation = model.judge(_history(recording, missing))
    others = [
        one for one in judged.findings if not (lacks_writes and one.kind in ("lost write", "lost item"))
    ]
    findings = [
        Finding("traffic", own_sentence or one.sentence, one.at, one.operations, recording.name)
        for one in others[:1]
    ] + [*doubles.findings, *recording.recovery.findings]
    undecided = reasons if reasons or (lost and lost.number) else list(judged.undecided)
    if lost and lost.number:
        are = "was" if lost.number == 1 else "were"
        least = "at least " if not lost.writes else ""
        sentence = f"{least}{lost.number:,} of {counted(confirmed, 'confirmed write')} {are} lost"
        at = max(reads[-1].ended for reads in final.answers.values())
        first = tuple(one.judged() for one in lost.writes[:1])
        findings.insert(0, Finding("traffic", sentence + _which(lost), at, first, recording.name))
    elif findings:
        sentence = findings[0].sentence
    elif undecided:
        sentence = f"not decided: {undecided[0]}"
    else:
        sentence = own_sentence or model.passed(recording.operations)
        if recording.power_failures and not any(recording.power_failures):
            sentence += "; no unsynced data were at risk, because the power failure hit no `data` folder"
    operations = tuple(_shown(recording, lost))
    outages = tuple(silences(operations, spec.every_s))
    return WorkloadResult(
        name=recording.name,
        model=spec.model,
        sentence=with_silences(sentence, outages) if confirmed else sentence,
        verdict=Verdict(tuple(findings), tuple(f"{recording.name}: {reason}" for reason in undecided)),
        began=recording.began,
        ended=recording.ended,
        confirmed=confirmed,
        lost=None if lost is None else lost.number,
        doubled=doubled,
        operations=operations,
        outages=outages,
        notes=(*recording.notes, *(f"{name} was down, and did no final read" for name in final.down)),
        anomalies=tuple(AnomalyResult.of(one, model.isolation) for one in isolation.anomalies)
        if isolation
        else (),
        allows=isolation.strongest if isolation else (),
        basis=_basis(recording),
    )


def _basis(recording: Recording) -> Basis:
    spec, final = recording.spec, recording.final or FinalReads()
    return Basis(
        containers=spec.sources,
        isolation=recording.model.isolation if recording.model.judges_isolation else "",
        every_s=float(spec.every_s),
        settle_s=float(spec.settle_s),
        stopped=recording.stopped,
        has_leftovers=recording.has_leftovers,
        has_final_reads=recording.final is not None,
        down=final.down,
        unsettled=final.unsettled,
        not_recovered=tuple((one.sentence, one.at) for one in recording.recovery.findings),
    )


def _in_all(missing: Sequence[Missing]) -> Missing:
    """Return the writes that each of these reads lacks."""
    if not all(one.writes for one in missing):
        return Missing(min(one.number for one in missing))
    common = set(missing[0].writes).intersection(*(one.writes for one in missing[1:]))
    return Missing(len(common), tuple(one for one in missing[0].writes if one in common))


def _may_keep(recording: Recording, lost: Missing) -> str:
    """Return "db is" if containers that are down have confirmed all the missing writes; else ""."""
    assert recording.final is not None, "they are missing in the final reads"
    theirs = [one for one in confirmed_writes(recording.operations) if one.container in recording.final.down]
    if len(theirs) < lost.number or not {*lost.writes} <= {*theirs}:
        return ""
    names = sorted({one.container for one in lost.writes or theirs})
    return f"{' and '.join(names)} {'are' if names[1:] else 'is'}"


def _doubles(recording: Recording) -> tuple[int, Verdict]:
    """Count the values that one read has returned more than once, and judge the read with the most."""
    reads = [one for one in recording.operations if one.has_values and one.phase != "first"]
    read = max(reads, key=lambda one: len(one.result) - len({*one.result}), default=None)
    times = Counter(read.result if read and not recording.has_leftovers else ())
    doubled = [value for value, number in times.items() if number > 1]
    if read is None or not doubled:
        return 0, Verdict()
    sentence = (
        f"{len(doubled):,} of {counted(len(times), 'value')} came more than once in the read of "
        f"{read.client} at {read.began:.2f} s, though each was written once"
    )
    if len({*times.values()}) == 1:
        why = "either each write is doubled, or the read prints each value twice: then correct its `values`"
        return len(doubled), Verdict(undecided=(f"{sentence}; {why}",))
    finding = Finding("traffic", f"{sentence}: the first is {doubled[0]}", read.ended, (), recording.name)
    return len(doubled), Verdict((finding,))


def _which(lost: Missing) -> str:
    if not lost.writes:
        return ""
    first, last = min(lost.writes, key=lambda one: one.ended), max(one.ended for one in lost.writes)
    what = f"({'; '.join(steps_of(first.judged()))})" if first.function == TRANSACTION else first.value
    which = f"{what}, confirmed to {first.client} at {first.ended:.2f} s"
    return (
        f": the first is {which}; the last was confirmed at {last:.2f} s" if lost.number > 1 else f": {which}"
    )


def _history(recording: Recording, missing: dict[str, Missing]) -> list[Operation]:
    """Return the operations to judge. Of the final reads, that is the best of the last round.

    The others may be stale, as a system may take time to settle. A dequeue changes the queue, so all count.
    """
    if recording.has_leftovers:
        return []
    takes = recording.model.read_takes
    history = [one for one in recording.operations if takes or one.phase != "final"]
    if missing and not takes and (final := recording.final):
        best = min(missing, key=lambda name: missing[name].number)
        if not missing[best].number:  # else they are lost, or there is a reason why that is undecided
            history += final.answers[best]
    return [one.judged() for one in history]


def _reasons(
    recording: Recording, confirmed: int, missing: dict[str, Missing], lost: Missing | None
) -> Iterator[str]:
    """Yield why a workload cannot pass, apart from what the judge says."""
    spec, final = recording.spec, recording.final
    model, operations = recording.model, recording.operations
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
    if not model.read or recording.has_leftovers:
        return
    late = f"{spec.settle_s:g} s after the last fault"
    if final is None:
        yield "the run ended before the final read"
    elif final.silent:
        name, said = next(iter(final.silent.items()))
        yield f'the final read does not succeed in {", ".join(final.silent)} {late}; {name} says "{said}"'
    elif not final.answers:
        yield f"the final read never succeeded: {', '.join(final.down)} did not run any more"
    elif final.unsettled:
        yield f"{final.unsettled} {late}: make settle longer"
    elif final.differing and not any(one.number for one in missing.values()):
        yield f"the final reads in {' and '.join(final.differing)} still differ {late}: make settle longer"
    for name, lacks in missing.items():
        if lacks.number > (lost.number if lost else 0):
            but = ", but another has some of them: make settle longer" if lost is not None else ""
            yield f"the final read in {name} lacks {lacks.number:,} of {confirmed:,} confirmed writes{but}"


def _mostly(operations: Iterable[OperationResult]) -> str:
    """Return the end of a message: the most frequent output of these operations."""
    said = Counter(one.said for one in operations)
    if not said:
        return ": none was tried"
    text, times = said.most_common(1)[0]
    return f': {times:,} of {counted(said.total(), "command")} said "{text}"'


def _shown(recording: Recording, lost: Missing | None) -> Iterator[OperationResult]:
    gone = {id(one) for one in lost.writes} if lost else set()
    for one in recording.operations:
        result, values = (len(one.result), one.result) if one.has_values else (one.result, None)
        yield replace(one, result=result, values=values, is_lost=id(one) in gone)
