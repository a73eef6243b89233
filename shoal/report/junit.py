"""Writes results as JUnit XML, which Jenkins, GitLab and other test dashboards read."""

import re
import xml.etree.ElementTree as ElementTree
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Literal

from shoal.report.summary import engine_choice_lines
from shoal.scenario.results.outcomes import COMES_BACK, SWARM_RECOVERS
from shoal.scenario.results.result import Result
from shoal.system.masking.known import known_secrets

Outcome = Literal["", "failure", "error", "skipped"]
_UNPRINTABLE = re.compile(r"[^\t\n\r -\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]")
"""Characters that XML 1.0 does not allow, even escaped."""
UNDECIDED = "the evidence is complete"
"""The name of the test case that carries the error of an undecided run."""
PARTS = {
    "invariant": "invariants",
    "recovery": "recovery",
    "crash": "nothing crashes",
    "exit": "nothing crashes",
}
"""Kind of finding -> name of its test case. Every run has these cases."""


@dataclass(slots=True)
class JUnitCase:
    """A JUnit test case. ``element`` is "failure", "error" or "skipped", or "" if the case has passed."""

    name: str
    took_s: float | None = 0.0
    element: Outcome = ""
    lines: list[str] = field(default_factory=list)
    message: str | None = None
    """The message attribute; by default the first line of ``lines``."""
    output: str = ""
    """The text of the system-out element, which is written only if the case has passed."""


def junit(results: Sequence[Result]) -> str:
    """Return a JUnit XML document with one test suite for each scenario run.

    Each finding is reported as a JUnit failure, and an undecided verdict as a JUnit error.
    """
    root = ElementTree.Element("testsuites")
    for result in results:
        name = f"{result.title} ({result.world}, seed {result.seed})"
        notes = "\n".join([*result.notes, *engine_choice_lines("", result.stubs)])
        root.append(build_test_suite(name, result.title, _test_cases(result), result.lasted_s, notes))
    return as_xml(root)


def _test_cases(result: Result) -> list[JUnitCase]:
    """Convert the result of a scenario run to JUnit test cases.

    There is one case for each timeline step, and one each for invariants, recovery and crashes. Findings that
    belong to none of these get additional cases.
    """
    steps = [
        (step, JUnitCase(f"{step.number + 1}. {step.what}", step.ended - step.began)) for step in result.steps
    ]
    parts = {name: JUnitCase(name) for name in PARTS.values()}
    failing = [(step.what, case) for step, case in steps if step.problem]
    for finding in result.verdict.findings:
        own = (case for what, case in failing if what == finding.subject and not case.element)
        name = PARTS.get(finding.kind, f"{finding.kind}: {finding.subject}")
        case = next(own, None) or parts.setdefault(name, JUnitCase(name))
        case.element = "failure"
        case.lines.append(finding.sentence)
    if result.undecided:
        parts[UNDECIDED] = JUnitCase(UNDECIDED, 0.0, "error", [*result.undecided])
    has_checked_recovery = any(
        outcome.check in (COMES_BACK, SWARM_RECOVERS.check) for outcome in result.checks
    )
    unchecked = [
        *((case, step.problem) for step, case in steps if step.problem),
        *([(parts["invariants"], "no invariant was checked")] if not result.moments else []),
        *([(parts["recovery"], "the run ended before it")] if not has_checked_recovery else []),
    ]
    for case, reason in unchecked:
        if not case.element:
            case.element, case.lines = "skipped", [reason]
    for step, case in steps:
        if step.problem and step.said.strip() not in step.problem:
            case.lines.append(step.said)
    return [*(case for _, case in steps), *parts.values()]


def build_test_suite(
    name: str, classname: str, cases: Sequence[JUnitCase], took_s: float | None, output: str = ""
) -> ElementTree.Element:
    """Build a JUnit <testsuite> element from test cases, with the counts of failures, errors and skips."""
    counts = Counter(case.element for case in cases)
    totals = {"failures": counts["failure"], "errors": counts["error"], "skipped": counts["skipped"]}
    root = _build_element("testsuite", took_s, name=name, tests=len(cases), **totals)
    for case in cases:
        root.append(written := _build_element("testcase", case.took_s, classname=classname, name=case.name))
        if case.element:
            text = _publishable_text("\n".join(case.lines))
            message = text.partition("\n")[0] if case.message is None else _publishable_text(case.message)
            ElementTree.SubElement(written, case.element, message=message).text = text
        elif case.output:
            ElementTree.SubElement(written, "system-out").text = _publishable_text(case.output)
    if output:
        ElementTree.SubElement(root, "system-out").text = _publishable_text(output)
    return root


def as_xml(root: ElementTree.Element) -> str:
    """Serialize an element as an indented XML document."""
    ElementTree.indent(root)
    return ElementTree.tostring(root, encoding="unicode", xml_declaration=True) + "\n"


def _build_element(tag: str, took_s: float | None, **attributes: str | int) -> ElementTree.Element:
    time = {} if took_s is None else {"time": f"{took_s:.3f}"}
    return ElementTree.Element(
        tag, {key: _publishable_text(str(value)) for key, value in attributes.items()} | time
    )


def _publishable_text(text: str) -> str:
    """Mask the secrets in a text, and replace the characters that XML does not allow."""
    return _UNPRINTABLE.sub("?", known_secrets.mask_text(text))
