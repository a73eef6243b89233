"""Names a finding of the judge that no detector explains, and takes it out of the history."""

import math
from collections.abc import Iterator
from dataclasses import replace

from shoal.judge.bugs import terms
from shoal.judge.bugs.terms import Detection, Occurrence
from shoal.judge.bugs.written_values import lists_read, with_lists_changed
from shoal.judge.by_model.final_reads import LOSSES
from shoal.judge.by_model.terms import ModelVerdict, Operations
from shoal.judge.history import Operation, Outcome
from shoal.judge.verdict import BugName, Finding

FAMILIES = {
    **dict.fromkeys(("G1b", "G1c"), "dirty-read"),
    **dict.fromkeys(("G-single", "G-nonadjacent", "lost-update", "non-repeatable-read"), "no-snapshot"),
    "G2-item": "write-skew",
}
"""The anomalies that one missing guarantee brings about. Which of them a run shows is a matter of chance."""


def name_anomalies(judged: ModelVerdict) -> Iterator[Occurrence]:
    """Yield the forbidden anomalies of transactions. Their judge finds all kinds at once."""
    forbidden = {finding.sentence for finding in judged.verdict.findings}
    if not judged.isolation:
        return
    for anomaly in judged.isolation.anomalies:
        if str(anomaly) in forbidden:
            is_stale = anomaly.name.endswith(("-realtime", "-process"))
            family = "stale" if is_stale else FAMILIES.get(anomaly.name, anomaly.name)
            families = [family, "no-snapshot"] if family == "write-skew" else [family]
            names = tuple(BugName("anomaly", family) for family in families)
            yield Occurrence(names, anomaly.operations, str(anomaly), anomaly.at)


def take_out_finding(model: str, finding: Finding, history: Operations) -> Detection:
    """Return a finding's occurrence, and the history without it. That is empty if it cannot be taken out."""
    names = [BugName(finding.kind, "other")]
    blamed = [call for call in history if is_among(call, finding.operations[-1:])][:1]
    has_followed_losses = model.endswith("register") or (
        model == "counter" and all(isinstance(call.argument or 0, int) for call in history)
    )
    if finding.kind == "replicas differ":
        (read,) = finding.operations[-1:]
        place = "empty" if not read.result else finding.symptom or finding.cause or "skipped"
        names = [BugName(finding.kind, place, finding.cause, finding.symptom)]
        history = _without_difference(finding, history)
    elif finding.kind == "two holders":
        history = _with_a_lock_for_each_client(history)
    elif not blamed or (finding.kind in LOSSES and not has_followed_losses):
        history = []  # its extent is not known, so a wipe could pass for one lost write
    elif blamed[0].function != "read":
        # The judge's kind depends on the earlier answers, so only the operation names the bug.
        refused = "refused-" if blamed[0].result is False else ""
        names = [BugName("contradiction", f"{refused}{blamed[0].function}")]
        history = [call.unanswered() if call is blamed[0] else call for call in history]
    else:
        # The detectors look at one read at a time, and miss reads that only contradict each other.
        if finding.kind in ("stale value", "contradiction", "lost write"):
            # The detector of a set has already followed each value to the end of the history.
            names = [terms.STALE] if model == "set" else [terms.STALE, terms.SOME_LOST]
        history = terms.without_answers(history, blamed)
    return [Occurrence(tuple(names), finding.operations, finding.sentence, finding.at)], history


def is_among(operation: Operation, others: Operations) -> bool:
    """Return whether an operation is one of ``others``, which a judge or a detector may have changed."""
    return any((operation.client, operation.begin) == (other.client, other.begin) for other in others)


def _without_difference(finding: Finding, history: Operations) -> Operations:
    """Give a replica the order of the other, or else leave out its last reads."""
    first, read = finding.operations[0], finding.operations[-1]

    def is_last_read(call: Operation) -> bool:
        is_read = call.function == "read" or any(lists_read(call))
        return is_read and call.client == read.client and call.phase in ("final", "marker")

    if finding.cause != "order":
        return [call for call in history if not is_last_read(call)]
    places = {value: place for place, value in enumerate(first.result)}

    def reordered(key: object, values: tuple[object, ...]) -> tuple[object, ...]:
        return tuple(sorted(values, key=lambda value: places.get(value, math.inf) if key == read.key else 0))

    return [with_lists_changed(call, reordered) if is_last_read(call) else call for call in history]


def _with_a_lock_for_each_client(history: Operations) -> Operations:
    """Allow several holders. A client must still hold what it releases, and a free lock must be granted."""
    holds: dict[tuple[object, str], list[list[float]]] = {}
    for call in sorted(history, key=lambda call: call.begin):
        periods = holds.setdefault((call.key, call.client), [])
        is_open = bool(periods) and periods[-1][1] == math.inf
        if call.outcome is Outcome.FAILED or call.result is False:
            continue
        if call.function == "acquire" and not is_open:
            periods.append([call.begin, math.inf])
        elif call.function == "release" and is_open:
            periods[-1][1] = call.end

    def is_explained_refusal(call: Operation) -> bool:
        held = (period for (key, _), periods in holds.items() if key == call.key for period in periods)
        return call.result is False and any(
            since <= call.end and call.begin <= until for since, until in held
        )

    return [
        replace(call, key=f"{call.key}/{call.client}") for call in history if not is_explained_refusal(call)
    ]
