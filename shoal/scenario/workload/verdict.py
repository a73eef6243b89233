"""Judges what a workload has recorded: counts the lost writes, and gives its history to the judge.

A write is lost only if every final read lacks it, and every running client got such a read. Whatever else
keeps the final reads from showing all writes leaves the workload undecided.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from shoal.judge import Finding, Operation, Outcome, Verdict, linearizable
from shoal.scenario.models.table import MODELS, WORKLOAD_MODELS, Missing, never_dequeued, written_by
from shoal.scenario.results.fault_effects import counted
from shoal.scenario.results.workload_result import (
    OperationResult,
    Phase,
    WorkloadResult,
    silences,
    with_silences,
)
from shoal.scenario.schema.background import ScenarioTraffic


@dataclass(slots=True)
class Attempt:
    """What a history does not hold about an operation."""

    container: str
    phase: Phase
    ended: float | None = None
    said: str = "the run ended first"
    is_unreadable: bool = False


@dataclass(frozen=True, slots=True)
class FinalReads:
    """One round of final reads, by container."""

    answers: dict[str, Operation] = field(default_factory=dict)
    silent: dict[str, str] = field(default_factory=dict)
    """What the read said in each running container where it did not succeed."""
    down: tuple[str, ...] = ()
    unsettled: str = ""
    """Why these reads may not show what the system keeps, such as two leaders."""

    @property
    def is_whole(self) -> bool:
        """Whether they can show that a write is lost."""
        return bool(self.answers) and not self.silent and not self.unsettled

    @property
    def differing(self) -> tuple[str, ...]:
        """Two containers whose reads have different results, or none."""
        first: dict[object, str] = {}
        for name, read in self.answers.items():
            first.setdefault(frozenset(read.result) if isinstance(read.result, tuple) else read.result, name)
        return tuple(first.values())[:2] if len(first) > 1 else ()


@dataclass(slots=True)
class Recording:
    """All that a workload has seen. ``attempts`` has an entry for each of the ``operations``."""

    spec: ScenarioTraffic
    name: str
    began: float
    ended: float
    operations: Sequence[Operation] = ()
    attempts: list[Attempt] = field(default_factory=list)
    final: FinalReads | None = None
    """None if the run ended before them."""
    stopped: str = ""
    """Why the clients stopped early, or never started."""
    has_leftovers: bool = False
    """The system has, or may have, data of an earlier run, so nothing is judged."""
    power_failures: Sequence[tuple[float, bool]] = ()
    """The time of each, and whether it hit a data folder."""
    notes: dict[str, None] = field(default_factory=dict)


def missing_in(
    spec: ScenarioTraffic, operations: Sequence[Operation], final: FinalReads
) -> dict[str, Missing]:
    """Return the confirmed writes that the final read of each container lacks."""
    missing = WORKLOAD_MODELS[spec.model].missing
    return {name: missing(operations, read) for name, read in final.answers.items()} if missing else {}


def judge_workload(recording: Recording) -> WorkloadResult:
    """Return the result of a workload."""
    spec, final = recording.spec, recording.final or FinalReads()
    model = WORKLOAD_MODELS[spec.model]
    confirmed = sum(
        one.function in model.writes and one.outcome is Outcome.OK for one in recording.operations
    )
    missing = missing_in(spec, recording.operations, final)
    lost = _in_all(list(missing.values())) if final.is_whole and confirmed else None
    lacks_writes = bool(lost and lost.number)
    if lost and lacks_writes and (keepers := _may_keep(recording, lost)):
        lacking = f"the {counted(lost.number, 'confirmed write')} that the others lack"
        lost, reasons = None, [f"{keepers} down, and may still have {lacking}: let the run start it again"]
    else:
        reasons = [*_reasons(recording, confirmed, missing, lost), *_untested(recording, lost)]
    if spec.model == "queue" and lost and not lost.number and never_dequeued(recording.operations):
        lost = None
    judged = linearizable(_history(recording, missing), MODELS[spec.model](), must_read=True)
    others = [
        one for one in judged.findings if not (lacks_writes and one.kind in ("lost write", "lost item"))
    ]
    findings = [
        Finding("traffic", one.sentence, one.at, one.operations, recording.name) for one in others[:1]
    ]
    undecided = reasons if reasons or (lost and lost.number) else list(judged.undecided)
    if lost and lost.number:
        are = "was" if lost.number == 1 else "were"
        least = "at least " if not lost.writes else ""
        sentence = f"{least}{lost.number:,} of {counted(confirmed, 'confirmed write')} {are} lost"
        at = max(read.end for read in final.answers.values())
        findings.insert(0, Finding("traffic", sentence + _which(lost), at, lost.writes[:1], recording.name))
    elif findings or undecided:
        sentence = findings[0].sentence if findings else f"not decided: {undecided[0]}"
    else:
        sentence = _passed(recording, confirmed)
        if recording.power_failures and not any(has_data for _, has_data in recording.power_failures):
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
        operations=operations,
        outages=outages,
        notes=(*recording.notes, *(f"{name} was down, and did no final read" for name in final.down)),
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
    writes = WORKLOAD_MODELS[recording.spec.model].writes
    theirs = {
        one: attempt.container
        for one, attempt in zip(recording.operations, recording.attempts, strict=True)
        if attempt.container in recording.final.down and one.function in writes and one.outcome is Outcome.OK
    }
    if len(theirs) < lost.number or not all(one in theirs for one in lost.writes):
        return ""
    names = sorted({theirs[one] for one in lost.writes or theirs})
    return f"{' and '.join(names)} {'are' if names[1:] else 'is'}"


def _untested(recording: Recording, lost: Missing | None) -> Iterator[str]:
    """Yield why final reads that lack nothing prove nothing."""
    if lost is None or lost.number:
        return
    if recording.spec.model == "queue" and (items := len(never_dequeued(recording.operations))):
        yield (
            f"nobody got {counted(items, 'confirmed item')}, which unknown dequeues may have taken: "
            "give dequeue a pattern in failed, or set reads to 0"
        )
    writes = WORKLOAD_MODELS[recording.spec.model].writes
    first = min(
        one.end for one in recording.operations if one.function in writes and one.outcome is Outcome.OK
    )
    last = max((at for at, has_data in recording.power_failures if has_data), default=first)
    if last < first:
        yield f"no write was confirmed before the last power failure, at {last:.1f} s: cut the power later"


def _which(lost: Missing) -> str:
    if not lost.writes:
        return ""
    first, last = min(lost.writes, key=lambda one: one.end), max(one.end for one in lost.writes)
    which = f"{written_by(first)}, confirmed to {first.client} at {first.end:.2f} s"
    return (
        f": the first is {which}; the last was confirmed at {last:.2f} s" if lost.number > 1 else f": {which}"
    )


def _passed(recording: Recording, confirmed: int) -> str:
    spec = recording.spec
    if spec.model == "set":
        return f"none of {counted(confirmed, 'confirmed write')} was lost"
    answered = sum(one.outcome is Outcome.OK for one in recording.operations)
    return f"all {counted(answered, 'confirmed operation')} are linearizable as a {spec.model}"


def _history(recording: Recording, missing: dict[str, Missing]) -> list[Operation]:
    """Return the operations to judge. Of the final reads, that is the best of the last round.

    The others may be stale, as a system may take time to settle. A dequeue changes the queue, so all count.
    """
    if recording.has_leftovers:
        return []
    if recording.spec.model == "queue":
        return list(recording.operations)
    pairs = zip(recording.operations, recording.attempts, strict=True)
    history = [one for one, attempt in pairs if attempt.phase != "final"]
    if missing and (final := recording.final):
        best = min(missing, key=lambda name: missing[name].number)
        if not missing[best].number:  # else they are lost, or there is a reason why that is undecided
            history.append(final.answers[best])
    return history


def _reasons(
    recording: Recording, confirmed: int, missing: dict[str, Missing], lost: Missing | None
) -> Iterator[str]:
    """Yield why a workload cannot pass, apart from what the judge says."""
    spec, final = recording.spec, recording.final
    model, pairs = WORKLOAD_MODELS[spec.model], [*zip(recording.operations, recording.attempts, strict=True)]
    if recording.stopped:
        yield recording.stopped
    if unreadable := [pair for pair in pairs if pair[1].is_unreadable]:
        operation, attempt = unreadable[0]
        hint = "make it print only the numbers, or give it a pattern in values"
        yield (
            f"the output of {counted(len(unreadable), 'command')} cannot be read, such as that of "
            f'{operation.function} in {attempt.container} at {operation.begin:.1f} s, "{attempt.said}": '
            f"{hint if operation.function == model.read else 'give it a pattern in ok or failed'}"
        )
    if not confirmed:
        if not recording.stopped:
            yield f"no write was confirmed{_mostly(pairs, model.writes)}"
        return
    for function in model.functions:
        tried = [one for one, attempt in pairs if one.function == function and attempt.phase == "run"]
        if tried and not any(one.outcome is Outcome.OK for one in tried):
            yield f"no {function} succeeded while the clients ran{_mostly(pairs, (function,))}"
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


def _mostly(pairs: Sequence[tuple[Operation, Attempt]], functions: Sequence[str]) -> str:
    """Return the end of a message: the most frequent output of these functions."""
    said = Counter(attempt.said for one, attempt in pairs if one.function in functions)
    if not said:
        return ": none was tried"
    text, times = said.most_common(1)[0]
    return f': {times:,} of {counted(said.total(), "command")} said "{text}"'


def _shown(recording: Recording, lost: Missing | None) -> Iterator[OperationResult]:
    read = WORKLOAD_MODELS[recording.spec.model].read
    gone = {id(one) for one in lost.writes} if lost else set()
    for one, attempt in zip(recording.operations, recording.attempts, strict=True):
        yield OperationResult(
            client=one.client,
            function=one.function,
            kind="read" if one.function == read else "write",
            argument=one.argument,
            result=len(one.result) if isinstance(one.result, tuple) else one.result,
            began=round(one.begin, 6),
            ended=round(one.begin if attempt.ended is None else attempt.ended, 6),
            outcome=one.outcome.value,
            said=attempt.said,
            phase=attempt.phase,
            is_lost=id(one) in gone,
        )
