"""Renders grades as HTML pages without JavaScript: one for each student, and one for the class."""

import statistics
from collections import Counter
from collections.abc import Mapping, Sequence
from urllib.parse import quote

from shoal.course.grade import HINT, Grade, LabCheckResult
from shoal.report.markup import Content, SafeHtml, document, section, tag

MISTAKES_MAX = 10
COLORS = {"passed": "good-soft", "failed": "bad-soft", "not checked": "faint"}
VERDICTS = {"passed": "all checks passed", "failed": "some checks failed", "undecided": "undecided"}
"""A bare "failed" would read as a failing grade, which only the teacher can give."""


def _render_page(title: str, *content: Content) -> str:
    return document(title, tag("main", tag("h1", title), content))


def student_page(grade: Grade) -> str:
    """Return a student's page, with the feedback for each check."""
    checks = [
        tag(
            "section",
            tag(
                "h2",
                tag(
                    "span",
                    f"{mark.shown_points} of {mark.points_max}",
                    cls="verdict",
                    style=_color_style(mark),
                ),
                " ",
                mark.name,
            ),
            tag("p", mark.why) if mark.why else None,
            tag("pre", mark.seen, style="white-space: pre-wrap") if mark.seen else None,
            tag("p", tag("em", HINT), " ", mark.hint) if mark.hint else None,
            tag("p", "Look at it: ", tag("code", "shoal ", mark.replay)) if mark.replay else None,
            tag("p", "Look at it: ", tag("code", mark.look)) if mark.look else None,
            id=f"check-{number}",
        )
        for number, mark in enumerate(grade.marks, 1)
    ]
    about = tag("p", f"{grade.student}, seed {grade.seed}: {VERDICTS[grade.verdict.word]}", cls="about")
    return _render_page(
        f"{grade.lab}: {'at least ' * grade.needs_review}{grade.points} of {grade.points_max} points",
        about,
        tag("p", tag("strong", grade.review_notice)) if grade.needs_review else None,
        _list_section("Notes", grade.notes),
        checks,
    )


def class_page(grades: Mapping[str, Grade], remarks: Sequence[str]) -> str:
    """Return the HTML page with the grades of the whole class.

    ``grades`` is keyed by the name of each student's output folder, and must not be empty.
    """
    first = next(iter(grades.values()))
    head = tag(
        "tr",
        [tag("th", name) for name in ("student", "points", "verdict", *(mark.name for mark in first.marks))],
    )
    rows = [_student_row(f"{quote(folder)}/index.html", grade) for folder, grade in grades.items()]
    return _render_page(
        first.lab,
        tag("p", summarize_class(list(grades.values())), cls="about"),
        _list_section("The commonest mistakes", commonest_mistakes(list(grades.values()))),
        _list_section("Please look at these yourself", remarks),
        tag("section", tag("table", head, rows)),
    )


def summarize_class(grades: Sequence[Grade]) -> str:
    """Summarize a class: how many have full points, the median, and how many are undecided."""
    decided = [grade.points for grade in grades if not grade.needs_review]
    whole = sum(grade.passed for grade in grades)
    text = f"{whole} of {len(grades)} submissions have all {grades[0].points_max} points."
    if decided:
        text += f" The median is {statistics.median(decided):g}."
    if undecided := len(grades) - len(decided):
        text += f" Undecided: {undecided}. These need your review, and are not in the median."
    if again := sum(grade.real_programs for grade in grades):
        text += f" Graded again with real programs: {again}."
    return text


def commonest_mistakes(grades: Sequence[Grade]) -> list[str]:
    """List a class's most common mistakes, each as a line with the number of students and the feedback.

    The wording of the feedback can differ between students, so the first affected student's text is shown.
    """
    failed = [mark for grade in grades for mark in grade.marks if mark.state == "failed"]
    messages = {(mark.name, mark.condition or mark.why): mark.why for mark in reversed(failed)}
    counts = Counter((mark.name, mark.condition or mark.why) for mark in failed)
    return [
        f'{count} of {len(grades)} in "{key[0]}": {messages[key]}'
        for key, count in counts.most_common(MISTAKES_MAX)
    ]


def _student_row(link: str, grade: Grade) -> SafeHtml:
    cells = [
        tag(
            "td",
            tag("a", mark.shown_points, href=f"{link}#check-{number}"),
            title=mark.why,
            style=_color_style(mark),
        )
        for number, mark in enumerate(grade.marks, 1)
    ]
    student = tag("td", tag("a", grade.student, href=link))
    points, verdict = str(grade.points), VERDICTS[grade.verdict.word]
    if grade.needs_review:
        points, verdict = "", "needs review"
    if grade.real_programs:
        verdict += " (real programs)"
    return tag("tr", student, tag("td", points), tag("td", verdict), cells)


def _color_style(mark: LabCheckResult) -> str:
    return f"background: var(--{COLORS[mark.state]}); color: var(--ink)"


def _list_section(title: str, items: Sequence[str]) -> SafeHtml | None:
    return section(title, tag("ul", [tag("li", item) for item in items])) if items else None
