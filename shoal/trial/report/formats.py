"""Formats the result of `shoal try` as JSON and as JUnit XML."""

import xml.etree.ElementTree as ElementTree
from typing import Any

import msgspec

from shoal.report.junit import UNDECIDED, JUnitCase, as_xml, build_test_suite
from shoal.trial.findings import TryFinding
from shoal.trial.report.details import (
    experiment_detail_lines,
    finding_detail_lines,
    indent_lines,
    row_of,
    unexplained_detail_lines,
)
from shoal.trial.report.groups import worst_first
from shoal.trial.report.summary import finding_headline
from shoal.trial.result import ExperimentResultRow, TryCommandResult


def as_json(result: TryCommandResult) -> dict[str, Any]:
    """Return the JSON object that `shoal try --json` prints."""
    return {**result.verdict.as_json(), **msgspec.to_builtins(result)}


def as_junit(result: TryCommandResult) -> str:
    """Return the result of `shoal try` as JUnit XML, with a test case for each fault experiment.

    Experiments that were planned but did not run are marked as skipped. A finding without an experiment
    gets a case of its own.
    """
    findings = [(found, row_of(found, result.rows)) for found in worst_first(result.findings)]
    cases = [
        _test_case(
            row.name, [found for found, own in findings if own is row or found.id in row.findings], row
        )
        for row in result.rows
    ]
    cases += [_test_case(found.id, [found], None) for found, row in findings if row is None]
    shown = {name for row in result.rows for name in row.unexplained}
    cases += [
        JUnitCase(seen.id, 0.0, "error", [seen.summary, *unexplained_detail_lines(seen, len(seen.output))])
        for seen in result.unexplained
        if not (seen.is_accepted or seen.id in shown)
    ]
    cases += [JUnitCase(name, 0.0, "skipped", [result.stopped]) for name in result.left_out]
    if result.stopped:
        cases.append(JUnitCase(UNDECIDED, 0.0, "error", [result.stopped, result.output, result.logs]))
    root = ElementTree.Element("testsuites")
    notes = "\n".join(result.notes)
    root.append(build_test_suite(f"shoal try: {result.title}", result.title, cases, result.lasted_s, notes))
    return as_xml(root)


def _test_case(name: str, findings: list[TryFinding], row: ExperimentResultRow | None) -> JUnitCase:
    case = JUnitCase(name, row.took_s if row else 0.0)
    for found in findings:
        case.lines += [
            finding_headline(found),
            *indent_lines(finding_detail_lines(found, None, len(found.log_lines))),
        ]
    if row:
        case.lines += [row.effect_text, *experiment_detail_lines(row, output_lines=len(row.output))]
    if any(found.fails_run for found in findings) or (row and row.is_bad):
        case.element = "failure"
    elif row and row.effect == "undecided":
        case.element = "error"
    else:
        case.output = "\n".join(case.lines)
    return case
