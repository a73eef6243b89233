"""Writes grades for other programs: JSON, Gradescope, JUnit and spreadsheets."""

import csv
import io
import json
from collections.abc import Mapping
from typing import Any

import msgspec

from shoal.course.grade import Grade, LabCheckResult
from shoal.report.junit import JUnitCase, Outcome, as_xml, build_test_suite
from shoal.system.versions.stored_formats import GRADE, MARK

OUTCOMES: dict[str, Outcome] = {"passed": "", "failed": "failure", "not checked": "skipped"}


def grade_as_dict(grade: Grade) -> dict[str, Any]:
    """Return a grade as a JSON-compatible dict, with its point totals and verdict."""
    sums = {"points": grade.points, "points_max": grade.points_max}
    sums |= {"points_undecided": grade.points_undecided, "needs_review": grade.needs_review}
    return {**sums, **grade.verdict.as_json(), **msgspec.to_builtins(grade)}


def as_json(grade: Grade) -> str:
    """Return the content of grade.json."""
    return json.dumps({MARK: GRADE.version, **grade_as_dict(grade)}, indent=2) + "\n"


def as_gradescope_json(grade: Grade) -> str:
    """Return a grade as Gradescope's results.json (gradescope/autograder_samples, docs/specs.md).

    All feedback is marked as plain text, never as HTML. An undecided check has neither a score nor a status.
    Its grade has no total either, because Gradescope would record the undecided points as lost. An autograder
    then reports an error. Only points that the submission itself has put in doubt are left out of a total,
    until the teacher awards them.
    """
    tests = [
        {
            "number": str(number),
            "name": mark.name,
            "max_score": mark.points_max,
            **_gradescope_score(mark),
            "output": mark.student_feedback(),
            "output_format": "text",
            "visibility": "visible",
        }
        for number, mark in enumerate(grade.marks, 1)
    ]
    has_total = all(mark.is_suspect for mark in grade.marks if mark.undecided)
    whole = {
        **({"score": grade.points} if has_total else {}),
        "output": _notice_and_notes(grade),
        "output_format": "text",
        "tests": tests,
    }
    extra = {
        "seed": grade.seed,
        "verdict": grade.verdict.word,
        "needs_review": grade.needs_review,
        "real_programs": grade.real_programs,
    }
    return json.dumps({**whole, "extra_data": extra}, indent=2) + "\n"


def _gradescope_score(mark: LabCheckResult) -> dict[str, object]:
    if mark.undecided:
        return {"tags": ["needs review"]}
    return {"score": mark.points, "status": "passed" if mark.state == "passed" else "failed"}


def _notice_and_notes(grade: Grade) -> str:
    return "\n".join(filter(None, (grade.review_notice, *grade.notes)))


def as_junit_xml(grade: Grade) -> str:
    """Return JUnit XML with a test case for each check."""
    cases = [
        JUnitCase(
            mark.name,
            None,
            "error" if mark.undecided else OUTCOMES[mark.state],
            [mark.student_feedback()],
            mark.why,
        )
        for mark in grade.marks
    ]
    name = f"{grade.lab}: {grade.student}"
    return as_xml(build_test_suite(name, grade.lab, cases, None, _notice_and_notes(grade)))


def as_csv(grades: Mapping[str, Grade], ids: Mapping[str, str]) -> str:
    """Return the grades as CSV, with a row for each student. Undecided points leave their cells empty.

    ``ids`` has the students' IDs on the learning platform. Both mappings are keyed by the name of the
    student's output folder, and ``grades`` must not be empty. Add new columns only at the end, because
    spreadsheets refer to columns by position.
    """
    checks = [mark.name for mark in next(iter(grades.values())).marks]
    rows = [
        ["student", "folder", "points", "of", *checks, "platform_id", "undecided", "real_programs", "remarks"]
    ]
    for folder, grade in grades.items():
        rows.append(
            [
                _escape_formula(grade.student),
                folder,
                "" if grade.needs_review else str(grade.points),
                str(grade.points_max),
                *("" if mark.undecided else str(mark.points) for mark in grade.marks),
                _escape_formula(ids.get(folder, "")),
                _escape_formula("; ".join(mark.name for mark in grade.marks if mark.undecided)),
                "yes" if grade.real_programs else "",
                _escape_formula(" ".join((grade.review_notice, *grade.remarks)).strip()),
            ]
        )
    text = io.StringIO()
    csv.writer(text).writerows(rows)
    return text.getvalue()


def _escape_formula(cell: str) -> str:
    """Keep a spreadsheet from evaluating a cell as a formula."""
    return cell if not cell or cell[0].isalnum() or cell[0] == "'" else f"'{cell}"
