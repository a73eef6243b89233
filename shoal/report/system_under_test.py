"""Builds the HTML report's data about the system under test: its headline, faults and notes.

web/page/system.js renders the data. Times are in seconds since the start of the scenario's timeline.
"""

from collections.abc import Iterator
from typing import Any

import msgspec

from shoal.judge.isolation.plain_names import readable_anomaly_name
from shoal.report.run_plots import traffic_plots, workload_plots
from shoal.runs.observers.leaders import LEADERS
from shoal.runs.observers.senders import describe_busiest
from shoal.scenario.results.result import Result
from shoal.scenario.results.traffic_figures import format_latency, format_percentage
from shoal.scenario.results.workload_result import WorkloadResult
from shoal.scenario.schema import model
from shoal.scenario.schema.roles import PRIMARY, listed_candidates


def system_report_data(scenario: model.Scenario, result: Result) -> dict[str, Any] | None:
    """Return the HTML report's data about the system under test: its headline, notes and latency plots.

    Return None if the scenario tests only Shoal's emulated swarm, and none of the user's programs.
    """
    has_fetch = any(traffic.kind == "fetch" for traffic in scenario.traffic)
    if not (has_fetch or result.workloads or scenario.compose or scenario.watch or scenario.judge):
        return None
    aimed = {role.partition("=")[2] for step in result.steps for role in step.aimed}
    plots = [plot for workload in result.workloads for plot in workload_plots(workload, result)]
    has_unjudged_errors = result.passed and _has_errors_but_no_error_budget(scenario, result)
    advice = (
        ["Requests may fail during a fault, unless `may_lose` limits them."] if has_unjudged_errors else []
    )
    return {
        "sentence": _report_headline(scenario, result),
        "has_unjudged_errors": has_unjudged_errors,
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


def fault_time_spans(result: Result) -> Iterator[dict[str, Any]]:
    """Yield the start, end and description of each injected fault, to mark its time span in the plots."""
    aimed = {step.number: step.aimed for step in result.steps}
    injected = [effect for effect in result.faults if effect.ended_by != "refusal"]
    for number, effect in enumerate(injected, 1):
        notes = [f"{_describe_role(role)} was {name}" for role, name in aimed.get(effect.step, {}).items()]
        notes += result.risks(effect.step)
        if not effect.matched:
            notes.append(
                "it touched nothing that was counted" if effect.is_lower_bound else "it touched nothing"
            )
        notes += filter(None, (effect.unreached,))
        until = result.lasted_s if effect.ended is None else effect.ended
        yield {
            "number": number,
            "from": effect.at,
            "until": until,
            "id": effect.id,
            "text": effect.what,
            "notes": notes,
            "details": effect.notes,
        }
