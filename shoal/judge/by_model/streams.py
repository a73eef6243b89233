"""Judges append-only logs and unordered queues. In both, reads may lag behind the writes."""

import itertools
import math
from collections import Counter
from collections.abc import Callable, Hashable, Iterator, Mapping
from dataclasses import replace

from shoal.judge.by_model.terms import JudgeOptions, ModelVerdict, Operations
from shoal.judge.history import Operation, Outcome, answered, undecided_reasons_if_none_succeeded
from shoal.judge.linearizability import with_hashable_values
from shoal.judge.logs import judge_logs
from shoal.judge.values import counted, short_repr
from shoal.judge.verdict import Finding, Verdict


def judge_log(history: Operations, _terms: JudgeOptions) -> ModelVerdict:
    """Judge an append-only log of distinct values, in which each read must return a prefix of the log."""
    verdict = _check_each_key(history, ("append", "read"), _check_log)
    if not answered(history, "read"):
        return ModelVerdict(Verdict(undecided=("no read has succeeded",)))
    if not verdict:
        return ModelVerdict(verdict)
    if not (appends := answered(history, "append")):
        return ModelVerdict(Verdict(undecided=("no append has succeeded",)))
    confirmed = counted(len(appends), "confirmed write")
    return ModelVerdict(verdict, f"the log has each of {confirmed} once, and in order")


def judge_unordered_queue(history: Operations, _terms: JudgeOptions) -> ModelVerdict:
    """Judge a queue that delivers each item at least once, in any order."""
    verdict = _check_each_key(history, ("enqueue", "dequeue"), _check_unordered_queue)
    dequeues = map(with_hashable_values, answered(history, "dequeue"))
    items = [(dequeue.key, dequeue.result) for dequeue in dequeues if dequeue.result is not None]
    if not items:
        return ModelVerdict(Verdict(undecided=("no dequeue has returned an item",)))
    if not verdict:
        return ModelVerdict(verdict)
    again = counted(len(items) - len(set(items)), "time")
    confirmed = counted(len(answered(history, "enqueue")), "confirmed item")
    return ModelVerdict(verdict, f"none of {confirmed} was lost; an item came again {again}")


def judge_kafka(history: Operations, _terms: JudgeOptions) -> ModelVerdict:
    """Judge the sends and polls of Kafka-style logs, in which each message has an offset."""
    verdict, count = judge_logs(history)
    if not verdict.findings:
        verdict = Verdict(
            undecided=undecided_reasons_if_none_succeeded(history, "send", "poll") or verdict.undecided
        )
    return ModelVerdict(verdict, figures={"messages in the logs": f"{count:,}"})


def _check_each_key(
    history: Operations, functions: tuple[str, str], check: Callable[[Operations], Verdict]
) -> Verdict:
    by_key: dict[Hashable, list[Operation]] = {}
    for operation in history:
        if operation.function not in functions:
            raise ValueError(
                f'this model does not know the function "{operation.function}" of {operation.client}: '
                f"it has {' and '.join(functions)}"
            )
        by_key.setdefault(operation.key, []).append(with_hashable_values(operation))
    return sum(map(check, by_key.values()), Verdict())


def _writes_by_value(history: Operations, function: str) -> dict[Hashable, Operation]:
    """Map each written value to its earliest write, preferring writes that did not definitely fail."""
    writes = [operation for operation in history if operation.function == function]
    writes.sort(key=lambda write: (write.outcome is Outcome.FAILED, write.begin), reverse=True)
    return {write.argument: write for write in writes}


def _undecided_if_writes_never_read(writes: Operations, values: Counter[Hashable]) -> Verdict:
    """Return an undecided verdict if some confirmed ``writes`` are not among the ``values`` read.

    Such a write may be only delayed. It takes a final read to prove that it is lost.
    """
    if unseen := (Counter(write.argument for write in writes) - values).total():
        return Verdict(
            undecided=(f"the reads lack {counted(unseen, 'confirmed value')}, which may be late or lost",)
        )
    return Verdict()


def _check_unordered_queue(history: Operations) -> Verdict:
    enqueues = _writes_by_value(history, "enqueue")
    dequeues = [dequeue for dequeue in answered(history, "dequeue") if dequeue.result is not None]
    for dequeue in dequeues:
        sent = enqueues.get(dequeue.result)
        got = f"{dequeue.client} dequeued {dequeue.result} at {dequeue.end:.2f} s"
        if sent is None or sent.begin > dequeue.end:
            sentence = f"{got}, but nobody had enqueued it"
            return Verdict((Finding("value from nowhere", sentence, dequeue.end, (dequeue,)),))
        if sent.outcome is Outcome.FAILED:
            sentence = f"{got}, although its enqueue had failed"
            return Verdict((Finding("failed write that happened", sentence, dequeue.end, (sent, dequeue)),))
    return _undecided_if_writes_never_read(
        answered(history, "enqueue"), Counter(dequeue.result for dequeue in dequeues)
    )


def _check_log(history: Operations) -> Verdict:
    reads = [replace(read, result=()) if read.result is None else read for read in answered(history, "read")]
    for read in reads:
        if not isinstance(read.result, tuple):
            sentence = f"{read.client} read {short_repr(read.result)} at {read.end:.2f} s, which is no list"
            return Verdict((Finding("impossible answer", sentence, read.end, (read,)),))
    appends, confirmed = _writes_by_value(history, "append"), answered(history, "append")
    for operation in history:
        may_count = operation.function == "append" and operation.outcome is not Outcome.FAILED
        if may_count and appends[operation.argument] is not operation:
            reason = (
                f"{short_repr(operation.argument)} was appended twice: give each append a value of its own"
            )
            return Verdict(undecided=(reason,))
    if not reads:
        return _undecided_if_writes_never_read(confirmed, Counter())
    longest = max(reads, key=lambda read: len(read.result))
    findings = [*_check_as_kafka_log(appends, reads, longest).findings]
    begins = (appends[value].begin if value in appends else -math.inf for value in longest.result)
    latest = [-math.inf, *itertools.accumulate(begins, max)]
    early = next((read for read in reads if latest[len(read.result)] > read.end), longest)
    findings += itertools.islice(_find_misplaced_values(appends, early), 1)
    if not findings:
        findings += itertools.islice(_find_skipped_appends(confirmed, longest, latest[-1]), 1)
    return (
        Verdict(tuple(findings))
        if findings
        else _undecided_if_writes_never_read(confirmed, Counter(longest.result))
    )


def _check_as_kafka_log(
    appends: Mapping[Hashable, Operation], reads: Operations, longest: Operation
) -> Verdict:
    """Check the reads of an append-only log by reusing the checker for Kafka-style logs.

    Appends become sends, reads become polls, and list indexes become offsets. At most two reads are checked:
    the ``longest`` read, and the first read whose result is not a prefix of the longest result.
    """
    key = "log" if longest.key == "" else str(longest.key)
    others = (read for read in reads if read.result != longest.result[: len(read.result)])
    polls = (
        replace(read, function="poll", argument={key: 0}, result={key: [*enumerate(read.result)]})
        for read in (longest, *itertools.islice(others, 1))
    )
    sends = (replace(append, function="send", key=key, result=None) for append in appends.values())
    verdict, _ = judge_logs([replace(operation, server=operation.client) for operation in (*sends, *polls)])
    return verdict


def _find_misplaced_values(appends: Mapping[Hashable, Operation], read: Operation) -> Iterator[Finding]:
    """Yield a finding for each value that a log read should not contain, or has in the wrong position.

    The read should not contain a value whose append failed, or began only after the read had ended.
    """
    latest: Operation | None = None
    for append in filter(None, map(appends.get, read.result)):
        value = append.argument
        if append.outcome is Outcome.FAILED or append.begin > read.end:
            why = (
                "its append had failed" if append.outcome is Outcome.FAILED else "it was appended only later"
            )
            sentence = f"{read.client} read {value} at {read.end:.2f} s, although {why}"
            yield Finding("failed write that happened", sentence, read.end, (append, read))
        elif latest is not None and append.end < latest.begin:
            sentence = (
                f"the log has {latest.argument} before {value}, although {value} was confirmed "
                f"at {append.end:.3f} s, and {latest.argument} sent only at {latest.begin:.3f} s"
            )
            yield Finding("wrong order", sentence, read.end, (append, latest, read))
        if latest is None or append.begin > latest.begin:
            latest = append


def _find_skipped_appends(confirmed: Operations, read: Operation, last_sent: float) -> Iterator[Finding]:
    """Yield a finding for each confirmed append that a read lacks, although it contains a later append."""
    values = set(read.result)
    for append in confirmed:
        if append.end < last_sent and append.argument not in values:
            sentence = (
                f"{read.client} read a log without {append.argument} at {read.end:.2f} s, although that was "
                f"confirmed at {append.end:.3f} s, and the log has a value sent only at {last_sent:.3f} s"
            )
            yield Finding("lost write", sentence, read.end, (append, read))
