"""Judges the history of a workload, and adds the problems that its clients have met."""

import dataclasses
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence

from msgspec.structs import replace

from shoal.judge import Finding, Operation, Outcome, Verdict
from shoal.judge.bugs.separation import BugSeparation
from shoal.judge.bugs.terms import INVENTED
from shoal.judge.by_model.databases import level_forbids_anomaly
from shoal.judge.by_model.final_reads import LOSSES, count_repeated_values
from shoal.judge.by_model.table import judge
from shoal.judge.by_model.terms import FinalState, JudgeOptions, MissingWrites, ModelVerdict
from shoal.judge.verdict import Harm
from shoal.runs.workload.checkups import time_of_loss
from shoal.runs.workload.recording import WorkloadRecording
from shoal.scenario.results.fault_effects import counted
from shoal.scenario.results.workload_result import (
    MissedRecovery,
    OperationResult,
    UnwrittenValue,
    WorkloadResult,
    WorkloadVerdictInputs,
    append_longest_outages,
    periods_without_success,
    with_isolation_anomalies,
)
from shoal.scenario.workload_models.base import confirmed_writes
from shoal.scenario.workload_models.table import MODELS


def judge_workload(
    recording: WorkloadRecording, *, finds_all_bugs: bool = False, recovery: Verdict | None = None
) -> WorkloadResult:
    """Judge the recorded history of a workload, and return its verdict with the figures for the report.

    With ``finds_all_bugs``, the history is judged again without each bug, as accepting a finding requires.
    ``recovery`` is the stored verdict on the key `recovery`, for a history that is judged again.
    """
    if recovery is None:
        recovery = _judge_resumption(recording)
    spec, basis = recording.spec, _collect_verdict_inputs(recording, recovery)
    confirmed = len(confirmed_writes(recording.operations))
    history, terms, ending = build_judge_inputs(spec.model, recording.operations, basis)
    judged = judge(spec.model, history, terms, ending)
    findings = [_as_scenario_finding(finding, recording.name, judged, terms) for finding in judged.headlines]
    if findings:
        separation = BugSeparation(spec.model, history, judged, terms, ending)
        findings = _with_bugs_apart(findings, separation, recording, finds_all=finds_all_bugs)
    basis = replace(basis, unwritten_values=_unreported_values(recording, history, judged))
    findings += (_as_finding(value, recording.name) for value in basis.unwritten_values)
    findings += (_with_start_of_outage(finding, recording) for finding in recovery.findings)
    undecided = list(_undecided_reasons(recording, confirmed))
    if ending is not None or not undecided:  # else the judge only repeats that the history is too short
        undecided += judged.verdict.undecided
    undecided += recovery.undecided
    too_little = [] if undecided else recording.model.insufficient_coverage_reasons(recording.operations)
    findings = [
        finding.with_doubts(*(f"{recording.name}: {why}" for why in too_little)) for finding in findings
    ]
    if not findings:
        undecided += too_little

    operations = tuple(_operations_for_report(recording, judged.lost))
    if lost := [operation for operation in operations if operation.is_lost]:  # a loss is the first headline
        findings[0] = dataclasses.replace(findings[0], harm=time_of_loss(recording, lost, findings[0].at))
    outages = tuple(periods_without_success(operations, spec.every_s))
    sentence = _summary_sentence(recording, judged, findings, undecided)
    if confirmed:
        sentence = append_longest_outages(sentence, outages)
    notes = list(recording.notes)
    if recording.unsent:
        unsent, clients = counted(len(recording.unsent), "operation"), counted(spec.client_count, "client")
        notes.append(
            f"{unsent} found none of the {clients} free within {spec.timeout_s:g} s, and stayed unsent"
        )
    notes += [f"{name} was down, and did no final read" for name in basis.down]
    result = WorkloadResult(
        name=recording.name,
        model=spec.model,
        sentence=sentence,
        verdict=Verdict(tuple(findings), tuple(f"{recording.name}: {reason}" for reason in undecided)),
        began=recording.began,
        ended=recording.ended,
        confirmed=confirmed,
        lost=None if judged.lost is None else judged.lost.number,
        doubled=judged.doubled,
        operations=operations,
        outages=outages,
        notes=tuple(notes),
        basis=basis,
        traffic=recording.traffic,
        targets=spec.targets,
        overhead_s=recording.overhead_s,
        unsent=tuple(recording.unsent),
    )
    return with_isolation_anomalies(result, judged.isolation, terms.isolation)


def _judge_resumption(recording: WorkloadRecording) -> Verdict:
    """Return the verdict on the key `recovery`. Its reasons do not yet begin with the workload's name."""
    resumption = recording.resumption
    if resumption is None or resumption.outcome == "resumed":
        return Verdict()
    if resumption.outcome == "no fault":
        return Verdict(undecided=("`recovery` was not tested, for lack of a fault",))
    since, limit_s = resumption.last_fault_ended, resumption.limit_s
    late = f"within {limit_s:g} s after the last fault, which ended at {since:.1f} s"
    if resumption.outcome == "not tried":
        return Verdict(undecided=(f"no client tried to write {late}",))
    return Verdict((Finding("recovery", f"no write succeeded {late}", since + limit_s, (), recording.name),))


def _unreported_values(
    recording: WorkloadRecording, history: Sequence[Operation], judged: ModelVerdict
) -> tuple[UnwrittenValue, ...]:
    """Return the first number and the first other value that nobody wrote, unless the judge reports them.

    A number in a confirmed read is the judge's to explain: in a counter, it can be a doubled write.
    """
    values = recording.unwritten_values
    if values and any(finding.kind not in LOSSES for finding in judged.headlines):
        confirmed = {(call.client, call.begin) for call in history if call.outcome is Outcome.OK}
        reported = {(value.key, value.shown) for value in values if (value.client, value.began) in confirmed}
        values = [value for value in values if (value.key, value.shown) not in reported]
    first: dict[bool, UnwrittenValue] = {}
    for value in values:
        first.setdefault(value.is_number, value)
    return tuple(first.values())


def _as_finding(value: UnwrittenValue, name: str) -> Finding:
    """Return the finding about a value that nobody wrote. A number is named as the judge would name it."""
    finding, names = value.to_finding(), (INVENTED,) if value.is_number else ()
    return dataclasses.replace(finding, kind="traffic", subject=name, judged_as=finding.kind, names=names)


def _with_bugs_apart(
    findings: list[Finding], separation: BugSeparation, recording: WorkloadRecording, *, finds_all: bool
) -> list[Finding]:
    """Return the findings with their names and doubts, followed by the bugs that they hide."""
    findings, hidden = separation.name(findings, finds_all=finds_all)
    writes = {(write.client, write.began): write for write in confirmed_writes(recording.operations)}
    for finding in hidden:
        lost = [writes.get((operation.client, operation.begin)) for operation in finding.operations]
        is_loss = finding.judged_as == "lost write" and all(lost)
        harm = time_of_loss(recording, [*filter(None, lost)], finding.at) if is_loss else None
        findings.append(dataclasses.replace(finding, kind="traffic", subject=recording.name, harm=harm))
    doubts = tuple(f"{recording.name}: {reason}" for reason in separation.doubts)
    return [finding.with_doubts(*doubts) for finding in findings]


def _summary_sentence(
    recording: WorkloadRecording, judged: ModelVerdict, findings: Sequence[Finding], undecided: Sequence[str]
) -> str:
    """Return a workload's verdict in one sentence. A consistency violation is named before other problems."""
    if judged.headlines:
        return judged.sentence
    if findings:
        return findings[0].sentence
    if undecided:
        return f"not decided: {undecided[0]}"
    return judged.sentence


def build_judge_inputs(
    model: str, operations: Sequence[OperationResult], basis: WorkloadVerdictInputs
) -> tuple[list[Operation], JudgeOptions, FinalState | None]:
    """Return the judge's inputs for a workload: the history, the options, and the system's final state.

    Final reads are repeated until replicas catch up, so only their last round is included. Earlier rounds are
    kept only where they dequeued items or showed duplicates.
    """
    terms = JudgeOptions(isolation=(basis.isolation or "serializable",), may_differ=basis.may_differ)
    if basis.has_leftovers:
        return [], terms, None
    last = {(read.route, read.key): read for read in operations if read.phase == "final"}
    history = []
    for operation in operations:
        judged = operation.to_judge_operation()
        is_last = operation.phase == "marker" or last.get((operation.route, operation.key)) is operation
        always_counts = operation.phase in ("first", "run") or MODELS[model].read_takes
        if always_counts or (basis.has_final_reads and (is_last or count_repeated_values(judged))):
            history.append(judged)
    if not basis.has_final_reads:
        return history, terms, None
    said = {read.route: read.said for read in last.values() if read.outcome != "ok"}
    return (
        history,
        terms,
        FinalState(
            settle_s=basis.settle_s,
            down=basis.down,
            unsettled=basis.unsettled,
            said=said,
            is_intact=basis.is_intact,
        ),
    )


def _as_scenario_finding(finding: Finding, name: str, judged: ModelVerdict, terms: JudgeOptions) -> Finding:
    """Convert a finding of the judge into a scenario's finding about the workload ``name``."""
    if finding.kind == "replicas differ":
        return dataclasses.replace(finding, subject=name)
    # A broad id stands for all wrong answers, so it depends on all their kinds.
    kinds = {str(other.kind) for other in judged.verdict.findings} - {
        other.kind for other in judged.headlines
    }
    if finding.kind == "anomaly" and judged.isolation:
        shown = {anomaly.name for anomaly in judged.isolation.shown(*terms.isolation)}
        kinds = {name for name in shown if level_forbids_anomaly(terms.isolation[0], name)}
    cause = " ".join(sorted(kinds))
    return dataclasses.replace(finding, kind="traffic", subject=name, judged_as=finding.kind, cause=cause)


def _with_start_of_outage(finding: Finding, recording: WorkloadRecording) -> Finding:
    """Add the time of harm to the finding that writes have not resumed: it begins with the last success."""
    writes = [call for call in recording.operations if call.kind == "write" and call.ended <= finding.at]
    since = max((write.began for write in writes if write.outcome == "ok"), default=None)
    if since is None:
        return finding
    failed_at = min((write.ended for write in writes if write.began > since), default=finding.at)
    return dataclasses.replace(finding, harm=Harm(since, finding.at, seen_at=failed_at, is_lasting=True))


def _collect_verdict_inputs(recording: WorkloadRecording, recovery: Verdict) -> WorkloadVerdictInputs:
    spec, ending = recording.spec, recording.ending
    return WorkloadVerdictInputs(
        containers=spec.source_containers,
        isolation=recording.model.isolation if recording.model.judges_isolation else "",
        every_s=float(spec.every_s),
        settle_s=float(spec.settle_s),
        stopped=recording.stopped,
        has_leftovers=recording.cannot_be_judged,
        has_final_reads=ending is not None,
        down=ending.down if ending else (),
        unsettled=ending.unsettled if ending else "",
        is_intact=bool(ending and ending.is_intact),
        may_differ=bool(spec.may_differ),
        not_recovered=tuple(MissedRecovery(finding.sentence, finding.at) for finding in recovery.findings),
    )


def _undecided_reasons(recording: WorkloadRecording, confirmed: int) -> Iterator[str]:
    """Yield the reasons why a workload is undecided whatever its history shows, such as unreadable output."""
    model = recording.model
    operations = [operation for operation in recording.operations if operation.phase != "marker"]
    if recording.stopped:
        yield recording.stopped
    unreadable = [operation for operation in operations if operation.is_unreadable]
    if unreadable and not recording.unwritten_values:  # for a ready client, that is a finding
        operation = unreadable[0]
        hint = "make it print only the numbers, or give it a pattern in values"
        yield (
            f"the output of {counted(len(unreadable), 'command')} cannot be read, such as that of "
            f'{operation.function} in {operation.container} at {operation.began:.1f} s, "{operation.said}": '
            f"{hint if operation.function == model.read else 'give it a pattern in ok or failed'}"
        )
    if not confirmed:
        if not recording.stopped:
            writes = [call for call in operations if call.kind == "write"]
            yield f"no write was confirmed{_describe_commonest_output(writes)}"
        return
    for function in model.functions:
        tried = [call for call in operations if call.function == function and call.phase == "run"]
        if tried and not any(call.outcome == "ok" for call in tried):
            yield f"no {function} succeeded while the clients ran{_describe_commonest_output(tried)}"
    if model.read and not recording.cannot_be_judged and recording.ending is None:
        yield "the run ended before the final read"


def _describe_commonest_output(operations: Iterable[OperationResult]) -> str:
    """Return a suffix for an error message that quotes the most frequent output of these operations."""
    said = Counter(operation.said for operation in operations)
    if not said:
        return ": none was tried"
    text, times = said.most_common(1)[0]
    return f': {times:,} of {counted(said.total(), "command")} said "{text}"'


def _operations_for_report(
    recording: WorkloadRecording, lost: MissingWrites | None
) -> Iterator[OperationResult]:
    gone = {(write.client, write.begin) for write in lost.writes} if lost else set()
    for operation in recording.operations:
        result, values = (
            (len(operation.result), operation.result) if operation.has_values else (operation.result, None)
        )
        yield replace(
            operation, result=result, values=values, is_lost=(operation.client, operation.began) in gone
        )
