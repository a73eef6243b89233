"""Builds the data for a run's HTML report: its summary, plots and timeline. web/page/run.js renders it."""

from typing import Any

from msgspec.structs import replace

from shoal.judge.verdict import Finding, Verdict
from shoal.report import sequence_diagram
from shoal.report.run_plots import duplicated_writes, traffic_figures, traffic_plots
from shoal.report.summary import summary, undecided_reasons
from shoal.report.system_under_test import fault_time_spans, system_report_data
from shoal.runs.faults.fork import latest_fault_removal_times
from shoal.scenario.results.outcomes import describe_counts
from shoal.scenario.results.result import Result
from shoal.scenario.results.samples import Samples
from shoal.scenario.schema.descriptions import describe_step
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.variant import ScenarioWithChangedFaults
lazy from shoal.report.request_series import changes_of_outcome

STORY_MAX, FAILURES_MAX, BARS_MAX = 2_000, 10, 400


def run_page_data(scenario: Scenario, result: Result, again: str, origin: float = 0.0) -> dict[str, Any]:
    """Return the data for a run's HTML report: its summary, findings, plots and timeline.

    ``again`` is the command that repeats the run. ``origin`` is the timestamp in the cluster's recorded
    events that corresponds to second 0 of the scenario.
    """
    forks = latest_fault_removal_times(scenario) if result.world == "simulated" else {}
    verdict = Verdict(
        result.verdict.findings[:FAILURES_MAX],
        result.undecided[:FAILURES_MAX],
        discounted=result.verdict.discounted,
    )
    shorter = replace(result, story=result.story[-STORY_MAX:], verdict=verdict, workloads=())
    system = system_report_data(scenario, result)
    return {
        "title": scenario.title,
        "origin": origin,
        "timing": result.timing,
        "is_fork": isinstance(scenario, ScenarioWithChangedFaults) and scenario.is_fork,
        "run": {
            "about": scenario.about.strip(),
            "again": again,
            "summary": [*summary(scenario, result)],
            "result": replace(
                shorter, samples=Samples(), entries=(), answers=(), messages=(), printed=()
            ).as_json(),
            "check_counts": describe_counts(result.checks),
            "messages": [*sequence_diagram.diagram_lines(result)],
            "system": system,
            "plots": [] if system else [*traffic_plots(scenario, result)],
            "undecided": undecided_reasons(verdict),
            "moments": [_times_related_to_finding(finding, result) for finding in verdict.findings],
            "traffic": [*traffic_figures(scenario, result)],
            "faults": [*fault_time_spans(result)],
            "lanes": _timeline_lanes(scenario, result),
            "forks": [
                {"step": number + 1, "what": describe_step(scenario.timeline[number]), "until": until}
                for number, until in forks.items()
            ],
        },
    }


def _times_related_to_finding(finding: Finding, result: Result) -> list[tuple[float, str]]:
    """Return the points in time that help to explain a finding, as (time, label), the most useful first.

    They are the first operation involved, the fault that is the cause, and the moment of detection.
    """
    moments = []
    doubled = duplicated_writes(finding)
    if operations := doubled or finding.operations:
        first = min(operations, key=lambda operation: operation.begin)
        moments.append((first.begin, "the first doubled write" if doubled else "the first operation in it"))
    if guilty := [fault.at for fault in result.faults if finding.harm and fault.step in finding.harm.steps]:
        moments.append((min(guilty), "the fault"))
    return [*moments, (finding.at, "when it was found")]


def _timeline_lanes(scenario: Scenario, result: Result) -> dict[str, list[tuple[float, bool | None, str]]]:
    """Return the rows of the timeline chart in a run's HTML report, keyed by label.

    Each of the scenario's `traffic` entries, watch commands and Compose services gets a row, which lists its
    state changes as (time, ok, text). ``ok`` is None if a watch command was slow rather than failing.
    """
    changes: list[tuple[float, str, bool | None, str]] = [
        (answer.at, answer.subject, None if answer.is_slow else answer.ok, answer.said)
        for answer in result.answers
    ]
    for service in result.services:
        name = f"{service.name} on {service.node}"
        changes.append((0.0, name, True, "runs"))
        for outage in service.outages:
            changes += [(at, name, False, state) for at, state in ((outage.began, outage.why), *outage.later)]
            if outage.ended is not None:
                changes.append((outage.ended, name, True, "runs"))
    lanes: dict[str, list[tuple[float, bool | None, str]]] = {}
    for at, name, ok, said in sorted(changes, key=lambda change: change[0]):
        lane = lanes.setdefault(name, [])
        if not lane or lane[-1][1:] != (ok, said):
            lane.append((at, ok, said))
    counts = {name: len(lane) for name, lane in lanes.items()}
    for source in result.sources():
        spec = scenario.traffic[source.position]
        if not spec.model:
            name = f"{spec.kind} {spec.source} → {spec.http_request}"
            name += f" ({source.position + 1})" if name in lanes else ""
            shown, counts[name] = changes_of_outcome(source, BARS_MAX + 1)
            lanes[name] = [*shown]
    for name, lane in lanes.items():
        if len(lane) > BARS_MAX:
            left_out = f"{counts[name] - BARS_MAX} more changes are not shown"
            lane[BARS_MAX:] = [(lane[BARS_MAX][0], None, left_out)]
    return lanes
