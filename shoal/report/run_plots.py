"""Builds the data of the plots and tables of requests in a run's HTML report. web/page/traffic.js renders it.

Times are in seconds since the start of the timeline. Only dots are thinned: every number counts all requests.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Literal

from shoal.judge import Finding, Operation
from shoal.judge.by_model.final_reads import count_repeated_values
from shoal.judge.isolation.anomalies import describe_client_and_time, describe_transaction_steps
from shoal.report.traffic_table import describe_caveats, describe_recovery
from shoal.scenario.results.result import Result
from shoal.scenario.results.workload_result import KINDS, OperationResult, WorkloadResult
from shoal.scenario.schema.model import Scenario
from shoal.scenario.workload_models.base import TRANSACTION
lazy from shoal.report.request_series import count_failures, dots_of, over_time_data, thinned

type Mark = Literal["ok", "failed", "unknown", "lost", "wrong", "doubled"]
type Point = tuple[float, float | None, Mark, str, str, str]
"""A dot: when the request was due, its latency if it has ended, its mark, who sent what, and the answer."""
PHASES = {
    "first": " (the first read)",
    "run": "",
    "final": " (a final read)",
    "marker": " (to compare replicas)",
}
VALUE_LENGTH_MAX = 100
REASONS_MAX = 200


def traffic_figures(scenario: Scenario, result: Result) -> Iterator[dict[str, Any]]:
    """Yield the figures of each entry of `traffic`: in all, around each fault, and over time."""
    notes = [*result.distortions]
    if unlisted := sum(fault.dropped_before for fault in result.faults):
        notes.append(f"The run had too many faults to keep: {unlisted:,} have no rows.")
    for traffic, source in zip(result.traffic, result.sources(), strict=True):
        spec = scenario.traffic[traffic.traffic]
        first_fault_at = min((fault.at for fault in traffic.faults), default=None)
        yield {
            "traffic": traffic.traffic,
            "name": traffic.name,
            "pairs": [(client, server) for client in spec.source_containers for server in spec.targets],
            "notes": [*describe_caveats(traffic), *notes],
            "total": traffic.total,
            "faults": traffic.faults,
            "recoveries": [describe_recovery(fault) for fault in traffic.faults],
            "over_time": over_time_data(source.requests, first_fault_at),
        }


def traffic_plots(scenario: Scenario, result: Result) -> Iterator[dict[str, Any]]:
    """Yield the data of a latency plot for each entry of `traffic` that is no workload."""
    for source in result.sources():
        spec = scenario.traffic[source.position]
        if spec.model:
            continue
        failures = count_failures(source)
        yield {
            "title": spec.name,
            "traffic": source.position,
            "noun": "request",
            "points": [
                (at, took_s, "ok" if ok else "failed", spec.source, spec.kind, said)
                for at, took_s, ok, said in dots_of(source)
            ],
            "counts": {"ok": len(source.requests.at) - failures.total(), "failed": failures.total()},
            "reasons": _commonest({("failed", said): count for said, count in failures.items()}),
            "silences": None,
        }


def _commonest(reasons: Mapping[tuple[str, str], int]) -> list[tuple[str, str, int]]:
    """Return the marks, words and counts of failures, the commonest first. The rarest are summed up."""
    kept = Counter[tuple[str, str]]()
    for place, ((mark, said), count) in enumerate(Counter(reasons).most_common()):
        kept[mark, said if place < REASONS_MAX else "(in other words)"] += count
    return [(mark, said, count) for (mark, said), count in kept.items()]


def duplicated_writes(finding: Finding) -> tuple[Operation, ...]:
    """Return the write operations that ``finding`` shows to have been applied more than once.

    The finding's first operation must be a read whose result contains duplicates; the writes of those values
    are returned. For any other finding, the result is empty.
    """
    if (
        finding.operations
        and finding.operations[0].function == "read"
        and count_repeated_values(finding.operations[0])
    ):
        read, *others = finding.operations
        times = Counter(map(repr, read.result))
        return tuple(write for write in others if times[repr(write.argument)] > 1)
    return ()


def workload_plots(workload: WorkloadResult, result: Result) -> Iterator[dict[str, Any]]:
    """Yield the data of a workload's latency plots: one plot for its writes, and one for its reads."""
    findings = workload.verdict.findings
    wrong = {
        (operation.client, round(operation.begin, 6))
        for finding in findings
        for operation in finding.operations
    }
    doubled = {
        (write.client, round(write.begin, 6)) for finding in findings for write in duplicated_writes(finding)
    }
    examples = {
        who for anomaly in workload.anomalies if anomaly.is_forbidden for who, _ in anomaly.transactions
    }

    def marks_of(operation: OperationResult) -> Iterator[Mark]:
        key = operation.client, round(operation.began, 6)
        is_example = bool(examples) and describe_client_and_time(operation.to_judge_operation()) in examples
        if operation.is_lost:
            yield "lost"
        elif operation.outcome == "ok" and (is_example or (key in wrong and key not in doubled)):
            yield "wrong"
        else:
            yield operation.outcome
        if key in doubled:  # a ring around the mark of its outcome
            yield "doubled"

    for kind in KINDS:
        marked: dict[Mark, list[OperationResult]] = {}
        for operation in workload.operations:
            if operation.kind == kind:
                for mark in marks_of(operation):
                    marked.setdefault(mark, []).append(operation)
        if not marked:
            continue
        name = f" of {workload.name}" if len(result.workloads) > 1 else ""
        yield {
            "title": f"{kind.capitalize()}s{name}",
            "noun": kind,
            "is_minor": all(operation.phase != "run" for some in marked.values() for operation in some),
            **_dots_and_counts(marked),
            "silences": [
                (outage.began, outage.ended, outage.is_slow)
                for outage in workload.outages
                if outage.kind == kind
            ],
        }


def _dots_and_counts(marked: Mapping[Mark, Sequence[OperationResult]]) -> dict[str, Any]:
    points = [_point_of(some[place], mark) for mark, some in marked.items() for place in thinned(len(some))]
    failures: Counter[tuple[str, str]] = Counter(
        (mark, operation.said)
        for mark, some in marked.items()
        if mark in ("failed", "unknown")
        for operation in some
    )
    return {
        "points": sorted(points, key=lambda point: point[0]),
        "counts": {mark: len(some) for mark, some in marked.items()},
        "reasons": _commonest(failures),
    }


def _point_of(operation: OperationResult, mark: Mark) -> Point:
    has_end = operation.outcome != "unknown" or operation.ended > operation.began
    what = (
        operation.function
        + _format_value(" key ", operation.key)
        + _format_value(" ", operation.argument)
        + _format_value(" → ", operation.result)
    )
    what = (
        "; ".join(describe_transaction_steps(operation.to_judge_operation()))
        if operation.function == TRANSACTION
        else what
    ) + PHASES[operation.phase]
    due = operation.began if operation.due is None else operation.due
    took_s = round(operation.ended - due, 6) if has_end else None
    return round(due, 4), took_s, mark, operation.client, what, operation.said


def _format_value(before: str, value: object) -> str:
    text = "" if value is None else f"{before}{value}"
    return text if len(text) <= VALUE_LENGTH_MAX else f"{text[:VALUE_LENGTH_MAX]}..."
