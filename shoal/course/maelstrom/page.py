"""Builds the HTML report of a Maelstrom run, with a sequence diagram and a playback of its messages."""

import dataclasses
from collections.abc import Sequence

import msgspec

from shoal.course.maelstrom.diagram import RunSequenceDiagram
from shoal.course.maelstrom.result import FaultEvent, Result, report_lines
from shoal.judge.verdict import Verdict
from shoal.node.model.overview import HostOverview, Overview
from shoal.node.swarm.address_book import LAN
from shoal.scenario.results import result as scenario_result
from shoal.web import document
from shoal.web.journal import PACKETS_MAX, ClusterEventJournal
from shoal.web.recorder import NodeStateRecorder


def maelstrom_report_html(
    result: Result, diagram: RunSequenceDiagram, again: str, notes: Sequence[str] = ()
) -> str:
    """Return the HTML report of a Maelstrom run.

    ``again`` is the command that repeats the run. ``notes`` are shown below the sequence diagram.
    """
    events = diagram.event_rows(PACKETS_MAX)
    recorder = NodeStateRecorder(journal := ClusterEventJournal())
    recorder.advance_time(0.0)
    for name in diagram.column_names([row for row, _ in events]):
        recorder.record_polled_state(name, Overview(host=HostOverview()), ())
    for row, change in events:
        journal.advance_time(row.at)
        if change is not None:
            _record_fault(recorder, change)
            continue
        lost = "" if row.arrived else "not_arrived"
        ends = {"network": LAN, "source": row.source, "target": row.target, "lost": lost}
        text = f"{row.source} → {row.target}: {row.text}"
        journal.record_event("packet", {**ends, "text": text, "outer": (), "inner": [text], "walk": ()})
        if lost:
            journal.record_event("drops", {"node": row.target, "network": LAN, "reason": lost, "count": 1})
    findings = tuple(
        dataclasses.replace(finding, at=finding.at or journal.now, operations=())
        for finding in result.mistakes
    )
    journal.advance_time(max([journal.now, *(finding.at for finding in findings)]))
    verdict = Verdict(findings, result.undecided)
    shown = scenario_result.Result(title=result.title, world="simulated", seed=result.seed, verdict=verdict)
    run = {
        "again": again,
        "summary": [*report_lines(result, again)],
        "result": shown.as_json(),
        "messages": (),
        "forks": (),
        "diagram": {
            "sentence": _headline(result),
            "lanes": diagram.column_names(diagram.lines),
            "lines": msgspec.to_builtins(diagram.lines),
            "count": diagram.count,
            "notes": [*notes, *diagram.notes],
        },
    }
    return document.page_html(
        document.encode_initial_state(
            {"title": result.title, "origin": 0.0, "is_lab": True, "run": run}, journal
        )
    )


def _headline(result: Result) -> str:
    if (finding := result.earliest_finding) is not None:
        return f"{finding.kind}: {finding.sentence}"
    return f"Not decided: {result.undecided[0]}" if result.undecided else "The judge finds no wrong answer."


def _record_fault(recorder: NodeStateRecorder, change: FaultEvent) -> None:
    journal, healthy = recorder.journal, Overview(host=HostOverview())
    journal.record_event("event", change.text)
    match change.kind:
        case "crash":
            recorder.record_unresponsive_node(change.node, "dead")
        case "pause":
            recorder.record_unresponsive_node(change.node, "frozen")
        case "start" | "resume":
            recorder.record_polled_state(change.node, healthy, ())
        case "heal":
            journal.record_state("change", "network", None)
            for node, host in journal.latest_values_by_key("host").items():
                if host["state"] == "frozen":
                    recorder.record_polled_state(node, healthy, ())
        case "network":
            journal.record_state("change", "network", f"The last change of the network: {change.text}.")
