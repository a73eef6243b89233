"""Writes results as JUnit XML, which Jenkins, GitLab and other test dashboards read."""

from __future__ import annotations

import re
import xml.etree.ElementTree as ElementTree
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Literal

from shoal.scenario.result import SET_UP, Result

_UNPRINTABLE = re.compile(r"[^\t\n\r -\ud7ff\ue000-\ufffd]")
"""Characters that XML 1.0 does not allow, even escaped."""
UNDECIDED = "the evidence is complete"
"""The name of the case that has the error of an undecided run."""
PARTS = {"invariant": "invariants", "recovery": "recovery", "crash": "nothing crashes"}
"""The cases that every run has, by the kind of their findings."""


@dataclass(slots=True)
class _Case:
    name: str
    took_s: float = 0.0
    element: Literal["", "failure", "error", "skipped"] = ""
    sentences: list[str] = field(default_factory=list)


def junit(results: Sequence[Result]) -> str:
    """Return XML with a suite for each run. Each finding is a failure, and what is undecided an error."""
    root = ElementTree.Element("testsuites")
    for result in results:
        _suite(root, result)
    ElementTree.indent(root)
    return ElementTree.tostring(root, encoding="unicode", xml_declaration=True) + "\n"


def _cases(result: Result) -> list[_Case]:
    """Return a case for each step and each of PARTS, and one for each finding that belongs to neither."""
    steps = [
        (step, _Case(f"{step.number + 1}. {step.what}", step.ended - step.began)) for step in result.steps
    ]
    parts = {name: _Case(name) for name in PARTS.values()}
    failing = [(step.what, case) for step, case in steps if step.problem]
    for finding in result.verdict.findings:
        own = (case for what, case in failing if what == finding.subject and not case.element)
        name = PARTS.get(finding.kind, f"{finding.kind}: {finding.subject}")
        case = next(own, None) or parts.setdefault(name, _Case(name))
        case.element = "failure"
        case.sentences.append(finding.sentence)
    if result.undecided:
        parts[UNDECIDED] = _Case(UNDECIDED, 0.0, "error", [*result.undecided])
    ended_early = any(one.kind in ("invariant", "crash") or one.subject == SET_UP for one in result.failures)
    unchecked = [
        *((case, step.problem) for step, case in steps if step.problem),
        *([(parts["invariants"], "no invariant was checked")] if not result.moments else []),
        *([(parts["recovery"], "the run ended before it")] if ended_early else []),
    ]
    for case, reason in unchecked:
        if not case.element:
            case.element, case.sentences = "skipped", [reason]
    return [*(case for _, case in steps), *parts.values()]


def _suite(root: ElementTree.Element, result: Result) -> None:
    cases = _cases(result)
    counts = Counter(case.element for case in cases)
    suite = ElementTree.SubElement(
        root,
        "testsuite",
        name=f"{clean(result.title)} ({result.world}, seed {result.seed})",
        tests=str(len(cases)),
        failures=str(counts["failure"]),
        errors=str(counts["error"]),
        skipped=str(counts["skipped"]),
        time=f"{result.lasted_s:.3f}",
    )
    for case in cases:
        written = ElementTree.SubElement(
            suite, "testcase", classname=clean(result.title), name=clean(case.name), time=f"{case.took_s:.3f}"
        )
        if case.element:
            text = clean("\n".join(case.sentences))
            ElementTree.SubElement(written, case.element, message=text.partition("\n")[0]).text = text


def clean(text: str) -> str:
    """Replace the characters that XML does not allow."""
    return _UNPRINTABLE.sub("?", text)
