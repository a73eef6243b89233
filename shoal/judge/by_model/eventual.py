"""Judges eventually consistent sets and counters: reads may be stale, except each node's final read."""

from collections.abc import Iterator, Sequence
from typing import Any

from shoal.judge.by_model.terms import ModelVerdict, Operations
from shoal.judge.history import Operation, Outcome, answered, undecided_reasons_if_none_succeeded
from shoal.judge.subset_sums import SubsetSums
from shoal.judge.values import canonical_json, format_time, short_repr
from shoal.judge.verdict import Finding, Verdict

SHOWN_MAX = 5
"""The most values that a finding lists."""
Key = int | str
"""An integer, or the canonical JSON of any other element: in Python, 1 equals 1.0 and True."""
Adds = dict[Key, Operation]
"""The add operation of each element."""
Seen = dict[int, list[Key]]
"""The elements that each read returned, keyed by the id() of the operation."""


def judge_eventual_set(history: Operations) -> ModelVerdict:
    """Judge an eventually consistent set.

    It fails if an element is lost, is read twice in one response, or is read although its add was rejected or
    never requested.
    """
    adds = {
        _element_key(operation.argument): operation for operation in history if operation.function == "add"
    }
    reads = answered(history, "read")
    seen = {id(read): element_keys(read.result) for read in reads}
    findings = (
        *_find_wrong_element(adds, reads, seen),
        *_find_lost_elements(adds, _final_reads(history), seen),
    )
    return ModelVerdict(Verdict(findings, _undecided_reasons(history)))


def judge_eventual_counter(history: Operations) -> ModelVerdict:
    """Judge an eventually consistent counter.

    Each final read must equal the sum of all acknowledged adds, plus any subset of the adds with an unknown
    outcome.
    """
    adds = [operation for operation in history if operation.function == "add"]
    sure = sum(add.argument for add in adds if add.outcome is Outcome.OK)
    unsure = [add.argument for add in adds if add.outcome is Outcome.UNKNOWN]
    sums = SubsetSums(unsure)
    least, most = sure + sums.least, sure + sums.most
    reads = _final_reads(history)
    wrong = [read for read in reads if not sums.has_subset_with_sum(read.result - sure)]
    expected = f"{sure}" if least == most else f"{least} to {most}"
    figures = {"right sum": expected}
    if not wrong:
        return ModelVerdict(
            Verdict(undecided=_undecided_reasons(history)),
            "all final reads have a right sum",
            figures=figures,
        )
    first = wrong[0]
    because = f", as {len(unsure)} additions were not answered" if unsure else ""
    difference = first.result - (most if first.result > most else least)
    kind = f"{difference} too many" if difference > 0 else f"{-difference} too few"
    shown = ", ".join(f"{read.server} {read.result}" for read in reads)
    text = (
        f"{first.server} shows {first.result} at {format_time(first.end)}, but the sum of all additions is "
        f"{expected}{because}: that is {kind} (last reads: {shown})"
    )
    return ModelVerdict(Verdict((Finding("wrong sum", text, first.end, (first,)),)), figures=figures)


def _final_reads(history: Operations) -> list[Operation]:
    return [read for read in answered(history, "read") if read.phase == "final"]


def _undecided_reasons(history: Operations) -> tuple[str, ...]:
    if answered(history, "add") and not _final_reads(history):
        return ('no "last read" has succeeded, so there is nothing to judge',)
    return undecided_reasons_if_none_succeeded(history, "add")


def _element_key(element: object) -> Key:
    return element if type(element) is int else canonical_json(element)


def element_keys(elements: list[Any]) -> list[Key]:
    """Convert the elements returned by a set read into hashable keys.

    A list that contains only integers is returned as is.
    """
    return elements if set(map(type, elements)) <= {int} else list(map(_element_key, elements))


def _find_wrong_element(adds: Adds, reads: list[Operation], seen: Seen) -> Iterator[Finding]:
    """Find the first element that was never added, whose add was refused, or that a read returns twice."""
    allowed = {key for key, add in adds.items() if add.outcome is not Outcome.FAILED}
    for read in reads:
        if len(allowed.intersection(seen[id(read)])) == len(read.result):
            continue
        once: set[Key] = set()
        for element, key in zip(read.result, seen[id(read)], strict=True):
            shows = f"{read.server} shows {short_repr(element)} at {format_time(read.end)}"
            if key not in adds:
                yield Finding("invented value", f"{shows}, but no client has ever sent it", read.end, (read,))
                return
            if adds[key].outcome is Outcome.FAILED:
                reason = f"{shows}, but {adds[key].server} had refused it"
                yield Finding("refused value", reason, read.end, (adds[key], read))
                return
            if key in once:
                yield Finding("doubled value", f"{shows} twice in one answer", read.end, (read,))
                return
            once.add(key)


def _find_lost_elements(adds: Adds, last_reads: list[Operation], seen: Seen) -> Iterator[Finding]:
    """Find elements that were acknowledged or appear in some final read, but are missing on a node."""
    expected = {key: add for key, add in adds.items() if add.outcome is Outcome.OK}
    for read in last_reads:
        expected |= {key: adds[key] for key in seen[id(read)] if key in adds}
    missing = {read.server: expected.keys() - set(seen[id(read)]) for read in last_reads}
    if not any(missing.values()):
        return
    end = last_reads[0].end
    if everywhere := set.intersection(*missing.values()):
        gone = sorted((expected[key] for key in everywhere), key=lambda add: add.end)
        reason = (
            f"{len(gone):,} accepted values are on no node any more: "
            f"{_format_values([add.argument for add in gone])}; {gone[0].server} had accepted "
            f"{short_repr(gone[0].argument)} at {format_time(gone[0].end)}"
        )
        yield Finding("lost value", reason, end, tuple(gone[:1]))
        return
    node, lost = max(missing.items(), key=lambda item: len(item[1]))
    gone = sorted((expected[key] for key in lost), key=lambda add: add.begin)
    others = sum(bool(keys) for keys in missing.values()) - 1
    reason = (
        f"{node} has never got {len(gone):,} of {len(expected):,} values: "
        f"{_format_values([add.argument for add in gone])}; "
        f"{gone[0].server} got {short_repr(gone[0].argument)} "
        f"from a client at {format_time(gone[0].begin)}"
        + (f"; {others} more nodes lack values" if others else "")
    )
    yield Finding("missing value", reason, end, tuple(gone[:1]))


def _format_values(values: Sequence[object]) -> str:
    """Format the first SHOWN_MAX values, followed by "and N more" if there are others."""
    rest = len(values) - SHOWN_MAX
    text = ", ".join(short_repr(value) for value in values[:SHOWN_MAX])
    return f"{text} and {rest} more" if rest > 0 else text
