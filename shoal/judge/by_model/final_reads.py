"""Judges a history together with its final reads, and counts the lost and the duplicated writes.

A write counts as lost only if every running container answered a final read, and none of these reads has the
write. Any other missing write may be replication lag, and makes the verdict undecided, unless replicas.py
shows that the replicas have diverged, or stay apart.
"""

import itertools
from collections import Counter
from collections.abc import Iterator
from dataclasses import replace

from shoal.judge.by_model.missing import confirmed_writes, written_key_value_pairs
from shoal.judge.by_model.replicas import (
    ReplicaReadComparison,
    describe_missing_writes,
    find_order_conflicts,
    find_skipped_writes,
    find_stalled_replicas,
    find_unconverged_replicas,
    unwrap_single_read_transaction,
)
from shoal.judge.by_model.terms import (
    FinalState,
    JudgeOptions,
    MissingWrites,
    ModelVerdict,
    Operations,
    WorkloadModelJudge,
)
from shoal.judge.history import Operation, Outcome
from shoal.judge.linearizability import with_hashable_values
from shoal.judge.values import counted
from shoal.judge.verdict import Finding, Verdict

LOSSES = ("lost write", "lost item")
INVENTIONS = frozenset(
    {
        "value from nowhere",
        "invented value",
        "failed write that happened",
        "doubled write",
        "garbage-read",
        "G1a",
    }
)
"""The kinds of finding and anomaly in which a read returns a value too many, which lag cannot explain."""
MOVING_CLIENT = "client "
"""How the name of a client begins that goes from replica to replica. No container has such a name."""
BEST_FIRST = ("passed", "undecided", "failed")


def judge_with_final_reads(
    model: WorkloadModelJudge, whole: Operations, terms: JudgeOptions, ending: FinalState
) -> ModelVerdict:
    """Judge a workload's history with its final reads, for lost writes and for replicas that differ.

    Marker writes are extra writes after the final reads, which test whether a replica has caught up. They,
    and the reads after them, are used only to compare replicas.
    """
    history = [operation for operation in whole if operation.phase != "marker"]
    final, confirmed = ReplicaReadComparison(model, history, "final"), confirmed_writes(history)
    judged, names = _judge_with_each_replica(model, history, terms, final)
    reasons = [*_why_final_reads_are_incomplete(final, ending)]
    lost = None if reasons else final.writes_missing_from_all_replicas()
    has_whole_replica = any(not missing.number for missing in final.missing.values())
    if not (terms.may_differ and has_whole_replica):
        reasons += _describe_lagging_replicas(final, ending, len(confirmed), lost)
    findings, losses = judged.verdict.findings, []
    if lost is not None and lost.number:
        findings = tuple(finding for finding in findings if finding.kind not in LOSSES)
        if reason := _describe_writes_on_down_containers(confirmed, ending, lost):
            lost, reasons = None, [reason]
        else:
            losses.append(_lost_write_finding(model, history, final, lost))
    elif lost is not None and lost.doubt:
        reasons.append(lost.doubt)
        lost = None
    differences: list[Finding] = []
    if model.has_lists and not _has_read_of_unwritten_value(judged):
        differences += itertools.islice(_find_unwritten_values_in_lagging_replicas(history, final), 1)
    if not terms.may_differ and not ending.unsettled:
        orders = find_order_conflicts(final, names) if model.has_order else ()
        differences += itertools.islice(
            itertools.chain(orders, find_skipped_writes(model, whole, final, ending.settle_s)), 1
        )
        if ending.is_intact and model.converges:
            differences += find_unconverged_replicas(final, ending.settle_s)
        elif ending.is_intact and not (differences or losses):
            differences += itertools.islice(find_stalled_replicas(model, whole, final, ending.settle_s), 1)
    if differences:
        reasons = [*_why_final_reads_are_incomplete(final, ending)]
    elif not reasons and not losses:
        reasons = [*judged.verdict.undecided]
    return judged._replace(
        verdict=Verdict((*losses, *findings, *differences), tuple(reasons)),
        headlines=(*losses, *keep_only_first_finding(findings, judged.sentence), *differences),
        lost=lost,
    )


def keep_only_first_finding(findings: tuple[Finding, ...], sentence: str) -> tuple[Finding, ...]:
    """Reduce ``findings`` to the first finding. If ``sentence`` is not empty, use it as the message."""
    return tuple(replace(finding, sentence=sentence or finding.sentence) for finding in findings[:1])


def _judge_with_each_replica(
    model: WorkloadModelJudge, history: Operations, terms: JudgeOptions, final: ReplicaReadComparison
) -> tuple[ModelVerdict, list[str]]:
    """Judge a history whose replicas may disagree, using the final reads of one replica at a time.

    Replicas that lack a confirmed write are skipped. The most favorable verdict wins, because the other
    replicas may only be lagging. The exception is a failure that lag cannot explain, such as a read of a
    value that nobody wrote.

    Return the winning verdict and a list of container names: one for each distinct final state, sorted from
    best verdict to worst.
    """
    names = [group[0] for group in final.group_replicas_by_state()]
    if "dequeue" in model.functions:  # it changes the queue, so all of them count
        return model.of_history(history, terms), names
    earlier = [operation for operation in history if operation.phase != "final"]
    results = {
        name: model.of_history([*earlier, *final.answers[name].values()], terms)
        for name in names
        if not final.missing[name].number
    }
    if not results:
        return model.of_history(earlier, terms), names
    ranked = sorted(results, key=lambda name: BEST_FIRST.index(results[name].verdict.word))
    deciding = next((name for name in ranked if _has_read_of_unwritten_value(results[name])), ranked[0])
    return results[deciding], [*ranked, *(name for name in names if name not in results)]


def _has_read_of_unwritten_value(judged: ModelVerdict) -> bool:
    kinds: set[str] = {finding.kind for finding in judged.verdict.findings}
    if kinds and judged.isolation:
        kinds.update(anomaly.name for anomaly in judged.isolation.anomalies)
    return not kinds.isdisjoint(INVENTIONS)


def _find_unwritten_values_in_lagging_replicas(
    history: Operations, final: ReplicaReadComparison
) -> Iterator[Finding]:
    """Yield a finding for each value that nobody wrote, but that a lagging replica's final read returned.

    The main check of the history skips the reads of lagging replicas, so it would miss these values.
    """
    known = {pair for operation in history for pair in written_key_value_pairs(operation)}
    for name, reads in final.answers.items():
        if not final.missing[name].number:
            continue
        for key, read in reads.items():
            for value in read.result:
                if (key, value) not in known:
                    sentence = f"the final read in {name} has {value}, which nobody wrote"
                    yield Finding("value from nowhere", sentence, read.end, (read,))


def _why_final_reads_are_incomplete(final: ReplicaReadComparison, ending: FinalState) -> Iterator[str]:
    """Yield the reason, if any, why the final reads are too incomplete to prove that a write is lost."""
    late = f"{ending.settle_s:g} s after the last fault"
    if silent := [name for name in final.unanswered if name not in ending.down]:
        said = ending.said.get(silent[0], "nothing")
        yield f'the final read does not succeed in {", ".join(silent)} {late}; {silent[0]} says "{said}"'
    elif not final.answers:
        yield f"the final read never succeeded: {', '.join(ending.down) or 'clients'} did not run any more"
    elif ending.unsettled:
        yield f"{ending.unsettled} {late}: make settle longer"


def _describe_lagging_replicas(
    final: ReplicaReadComparison, ending: FinalState, confirmed: int, lost: MissingWrites | None
) -> Iterator[str]:
    """Yield messages about replicas whose final reads lack writes or differ from those of other replicas.

    Such replicas may only be lagging, so the messages make the verdict undecided rather than failed.
    """
    groups = final.group_replicas_by_state()
    if lost is not None and len(groups) > 1 and not any(lacks.number for lacks in final.missing.values()):
        yield (
            f"the final reads in {groups[0][0]} and {groups[1][0]} still differ {ending.settle_s:g} s after "
            "the last fault: make settle longer"
        )
    for name, lacks in final.missing.items():
        if lacks.number > (lost.number if lost else 0):
            but = ", but another has some of them: make settle longer" if lost is not None else ""
            yield f"the final read in {name} lacks {lacks.number:,} of {confirmed:,} confirmed writes{but}"


def _describe_writes_on_down_containers(
    confirmed: Operations, ending: FinalState, lost: MissingWrites
) -> str:
    """Return a message saying that the ``lost`` writes may still exist on containers that are down.

    The message makes the verdict undecided. Return "" unless every lost write was confirmed by a container
    that is now down.
    """
    theirs = [write for write in confirmed if _holder_of(write, ending) in ending.down]
    if len(theirs) < lost.number or not {*lost.writes} <= {*theirs}:
        return ""
    names = sorted({_holder_of(write, ending) for write in lost.writes or theirs})
    return (
        f"{' and '.join(names)} {'are' if len(names) > 1 else 'is'} down, and may still have the "
        f"{counted(lost.number, 'confirmed write')} that the others lack: let the run start it again"
    )


def _holder_of(operation: Operation, ending: FinalState) -> str:
    """Return the server of a write if it is down, or else the container of its client: "db" for "db/2"."""
    if operation.server in ending.down or operation.client.startswith(MOVING_CLIENT):
        return operation.server
    return operation.client.partition("/")[0]


def _lost_write_finding(
    model: WorkloadModelJudge, history: Operations, final: ReplicaReadComparison, lost: MissingWrites
) -> Finding:
    least, are = "" if lost.writes else "at least ", "was" if lost.number == 1 else "were"
    confirmed = counted(len(confirmed_writes(history)), "confirmed write")
    sentence = f"{least}{lost.number:,} of {confirmed} {are} lost{describe_missing_writes(lost)}"
    first = min(lost.writes, key=lambda write: write.end, default=None)
    if first is not None and first.server and not model.has_lists:
        ((key, value),) = written_key_value_pairs(first)
        register = "the register" if key == "" else f"key {key}"
        sentence += (
            f"; at the end, {register} is as before the write of {value}: {final.describe_answers(key)}"
        )
        read = next(iter(final.answers.values()))[key]
        if model.explain_missing and (why := model.explain_missing(history, first, read)):
            sentence += f", although {why}"
    at = max(read.end for reads in final.answers.values() for read in reads.values())
    return Finding("lost write", sentence, at, lost.writes[:1])


def judge_duplicated_values(history: Operations) -> tuple[int, Verdict]:
    """Look for values that were written once, but appear several times in one read.

    Only the read with the most repeats is examined. Return the number of such values in it, and a verdict.
    """
    reads = [
        unwrap_single_read_transaction(operation)
        for operation in history
        if operation.outcome is Outcome.OK
        and (operation.phase == "final" or (operation.phase, operation.function) == ("run", "read"))
    ]
    if not (suspects := [read for read in reads if count_repeated_values(read)]):
        return 0, Verdict()
    read = with_hashable_values(max(suspects, key=count_repeated_values))
    writes = Counter(
        pair for operation in history for pair in written_key_value_pairs(with_hashable_values(operation))
    )
    times = Counter(read.result)
    doubled = [value for value, number in times.items() if number > 1 and writes[read.key, value] == 1]
    if not doubled:
        return 0, Verdict()
    sentence = (
        f"{len(doubled):,} of {counted(len(times), 'value')} came more than once in the read of "
        f"{read.client} at {read.begin:.2f} s, though each was written once"
    )
    if len({*times.values()}) == 1:
        why = "either each write is doubled, or the read prints each value twice: then correct its `values`"
        return len(doubled), Verdict(undecided=(f"{sentence}; {why}",))
    pairs = {(read.key, value) for value in doubled}
    causes = [
        write
        for write in history
        if not pairs.isdisjoint(written_key_value_pairs(with_hashable_values(write)))
    ]
    finding = Finding("doubled value", f"{sentence}: the first is {doubled[0]}", read.end, (read, *causes))
    return len(doubled), Verdict((finding,))


def count_repeated_values(read: Operation) -> int:
    """Count the duplicates in the list that a read returned. A value that appears three times counts as 2."""
    if not isinstance(read.result, tuple | list):
        return 0
    return len(read.result) - len(set(with_hashable_values(read).result))
