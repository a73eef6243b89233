"""Builds the HTML report's data about the system under test: its headline, faults and latency plots.

web/page/system.js renders the data. Times are in seconds since the start of the scenario's timeline. The
plots include every operation of a workload. Of very many requests, a dot stands for several.
"""

from collections import Counter
from collections.abc import Iterator
from typing import Any, Literal

import msgspec

from shoal.judge import Finding, Operation
from shoal.judge.by_model.final_reads import count_repeated_values
from shoal.judge.isolation.anomalies import describe_client_and_time, describe_transaction_steps
from shoal.judge.isolation.plain_names import readable_anomaly_name
from shoal.runs.observers.leaders import LEADERS
from shoal.runs.observers.senders import describe_busiest
from shoal.scenario.results.result import Result
from shoal.scenario.results.traffic_figures import format_latency, format_percentage
from shoal.scenario.results.workload_result import KINDS, OperationResult, WorkloadResult
from shoal.scenario.schema import model
from shoal.scenario.schema.roles import PRIMARY, listed_candidates
from shoal.scenario.workload_models.base import TRANSACTION
lazy from shoal.report.request_series import dots_of

type Mark = Literal["ok", "failed", "unknown", "lost", "wrong", "doubled"]
type Point = tuple[float, float | None, Mark, str, str, str]
PHASES = {
    "first": " (the first read)",
    "run": "",
    "final": " (a final read)",
    "marker": " (to compare replicas)",
}
VALUE_LENGTH_MAX = 100


def system_report_data(scenario: model.Scenario, result: Result) -> dict[str, Any] | None:
    """Return the HTML report's data about the system under test: its headline, faults and latency plots.

    Return None if the scenario tests only Shoal's emulated swarm, and none of the user's programs.
    """
    has_fetch = any(traffic.kind == "fetch" for traffic in scenario.traffic)
    if not (has_fetch or result.workloads or scenario.compose or scenario.watch or scenario.judge):
        return None
    aimed = {role.partition("=")[2] for step in result.steps for role in step.aimed}
    plots = [plot for workload in result.workloads for plot in _workload_plots(workload, result)]
    has_unjudged_errors = result.passed and _has_errors_but_no_error_budget(scenario, result)
    advice = (
        ["Requests may fail during a fault, unless `may_lose` limits them."] if has_unjudged_errors else []
    )
    return {
        "sentence": _report_headline(scenario, result),
        "has_unjudged_errors": has_unjudged_errors,
        "faults": [*_fault_time_spans(result)],
        "plots": [*plots, *traffic_plots(scenario, result)],
        "notes": [
            *advice,
            *(note for workload in result.workloads for note in _workload_notes(workload, result)),
        ],
        "run_notes": result.notes,
        "anomalies": [
            {**msgspec.to_builtins(anomaly), "words": readable_anomaly_name(anomaly.name)}
            for workload in result.workloads
            for anomaly in workload.anomalies
        ],
        "leaders": sorted({*LEADERS, *(value.lower() for value in aimed)}),
    }


def _report_headline(scenario: model.Scenario, result: Result) -> str:
    """Return the sentence at the top of a run's HTML report.

    For a failed run, it describes the failure. For other runs with `traffic` entries, it starts with the
    error count and latency of the entry that had the highest error rate.
    """
    if result.failures:
        return result.headline or result.failures[0].sentence.partition("\n")[0]
    sentence = result.headline or "no check has failed"
    requested = [traffic for traffic in result.traffic if not scenario.traffic[traffic.traffic].model]
    if not requested:
        return sentence
    worst = max(requested, key=lambda traffic: traffic.total.error_rate)
    total, which = worst.total, f" of {worst.name}" if result.traffic[1:] else ""
    errors = f"{total.failed:,} of {total.requests:,} requests{which} failed"
    error_rate = format_percentage(total.failed, total.requests)
    return f"{errors} ({error_rate}), p95 {format_latency(total.p95_s)}; {sentence}"


def _has_errors_but_no_error_budget(scenario: model.Scenario, result: Result) -> bool:
    return any(
        traffic.total.failed and scenario.traffic[traffic.traffic].may_lose is None
        for traffic in result.traffic
        if not scenario.traffic[traffic.traffic].model
    )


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


def _workload_notes(workload: WorkloadResult, result: Result) -> Iterator[str]:
    if len(result.workloads) > 1:
        yield f"{workload.name}: {workload.sentence}"
    yield from (f"{workload.name}: {note}" for note in workload.notes)
    if workload.lost and not any(operation.is_lost for operation in workload.operations):
        yield f"{workload.name}: it is not known which writes were lost, so none is marked"


def _describe_role(role: str) -> str:
    candidates = listed_candidates(role, watches=())
    if role.startswith(f"{PRIMARY}=") and len(candidates) > 1:
        return "the primary, or else the busiest member,"
    return describe_busiest(candidates) if len(candidates) > 1 else role


def _fault_time_spans(result: Result) -> Iterator[dict[str, Any]]:
    """Yield the start, end and description of each injected fault, to mark its time span in the plots."""
    aimed = {step.number: step.aimed for step in result.steps}
    for effect in result.faults:
        if effect.ended_by == "refusal":
            continue
        notes = [f"{_describe_role(role)} was {name}" for role, name in aimed.get(effect.step, {}).items()]
        notes += result.risks(effect.step)
        if not effect.matched:
            notes.append(
                "it touched nothing that was counted" if effect.is_lower_bound else "it touched nothing"
            )
        notes += filter(None, (effect.unreached,))
        until = result.lasted_s if effect.ended is None else effect.ended
        yield {
            "from": effect.at,
            "until": until,
            "text": effect.what,
            "notes": notes,
            "details": effect.notes,
        }


def _workload_plots(workload: WorkloadResult, result: Result) -> Iterator[dict[str, Any]]:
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

    def plot_points_for_operation(operation: OperationResult) -> Iterator[Point]:
        key = operation.client, round(operation.began, 6)
        is_example = bool(examples) and describe_client_and_time(operation.to_judge_operation()) in examples
        point = _operation_as_plot_point(operation, is_example or (key in wrong and key not in doubled))
        yield point
        if key in doubled:  # a ring around the mark of its outcome
            yield (*point[:2], "doubled", *point[3:])

    for kind in KINDS:
        operations = [operation for operation in workload.operations if operation.kind == kind]
        if not operations:
            continue
        name = f" of {workload.name}" if len(result.workloads) > 1 else ""
        yield {
            "title": f"{kind.capitalize()}s{name}",
            "noun": kind,
            "is_minor": all(operation.phase != "run" for operation in operations),
            "points": [point for operation in operations for point in plot_points_for_operation(operation)],
            "silences": [
                (outage.began, outage.ended, outage.is_slow)
                for outage in workload.outages
                if outage.kind == kind
            ],
        }


def _operation_as_plot_point(operation: OperationResult, is_wrong: bool) -> Point:
    """Convert a client operation to a point in the latency plot.

    The point is (start time, latency, outcome, client, description, output). The latency is in seconds, or
    None if the operation never ended. ``is_wrong`` marks an operation that is involved in a finding.
    """
    mark: Mark = operation.outcome
    if operation.is_lost:
        mark = "lost"
    elif is_wrong and operation.outcome == "ok":
        mark = "wrong"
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
    took_s = round(operation.ended - operation.began, 6) if has_end else None
    return round(operation.began, 4), took_s, mark, operation.client, what, operation.said


def _format_value(before: str, value: object) -> str:
    text = "" if value is None else f"{before}{value}"
    return text if len(text) <= VALUE_LENGTH_MAX else f"{text[:VALUE_LENGTH_MAX]}..."


def traffic_plots(scenario: model.Scenario, result: Result) -> Iterator[dict[str, Any]]:
    """Yield the data of a latency plot for each `traffic` entry."""
    for source in result.sources():
        spec = scenario.traffic[source.position]
        if spec.model:
            continue
        dots, count = dots_of(source), len(source.requests.at)
        is_thinned = len(dots) < count
        points = [
            (at, took_s, "ok" if ok else "failed", spec.source, spec.kind, said, *[weight] * is_thinned)
            for at, took_s, ok, said, weight in dots
        ]
        title = f"{spec.name} ({len(dots):,} dots stand for {count:,} requests)" if is_thinned else spec.name
        yield {"title": title, "noun": "request", "points": points, "silences": None}
