"""Writes grades as web pages: one for each student, and one for the class. They have no scripts."""

from __future__ import annotations

import statistics
from collections import Counter
from collections.abc import Mapping, Sequence
from importlib.resources import files
from urllib.parse import quote

from shoal.course.grade import Grade, Mark
from shoal.report.markup import Content, Markup, tag

MISTAKES_MAX = 10
COLORS = {"passed": "good-soft", "failed": "bad-soft", "not checked": "faint"}


def page(title: str, *content: Content) -> str:
    """Return a whole page."""
    head = (
        tag("meta", charset="utf-8"),
        tag("meta", name="viewport", content="width=device-width, initial-scale=1"),
        tag(
            "meta",
            http_equiv="Content-Security-Policy",
            content="default-src 'none'; style-src 'unsafe-inline'",
        ),
        tag("title", title),
        tag("style", Markup(files("shoal.report").joinpath("style.css").read_text())),
    )
    body = tag("body", tag("main", tag("h1", title), content))
    return f"<!doctype html>\n{tag('html', tag('head', head), body, lang='en')}\n"


def student_page(grade: Grade) -> str:
    """Return the page with the reason for each lost point."""
    checks = [
        tag(
            "section",
            tag(
                "h2",
                tag("span", f"{mark.points} of {mark.points_max}", cls="verdict", style=_color(mark)),
                " ",
                mark.name,
            ),
            tag("p", mark.why) if mark.why else None,
            tag("pre", mark.seen, style="white-space: pre-wrap") if mark.seen else None,
            tag("p", "Look at it: ", tag("code", "shoal ", mark.replay)) if mark.replay else None,
            id=f"check-{number}",
        )
        for number, mark in enumerate(grade.marks, 1)
    ]
    about = tag("p", f"{grade.student}, seed {grade.seed}: {grade.verdict.word}", cls="about")
    return page(
        f"{grade.lab}: {grade.points} of {grade.points_max} points",
        about,
        _list("Notes", grade.notes),
        checks,
    )


def class_page(grades: Mapping[str, Grade], remarks: Sequence[str]) -> str:
    """Return the page of a class. ``grades`` has at least one, by the name of its folder."""
    first = next(iter(grades.values()))
    head = tag(
        "tr",
        [tag("th", name) for name in ("student", "points", "verdict", *(mark.name for mark in first.marks))],
    )
    rows = [_row(f"{quote(folder)}/index.html", grade) for folder, grade in grades.items()]
    return page(
        first.lab,
        tag("p", summary(list(grades.values())), cls="about"),
        _list("The commonest mistakes", commonest_mistakes(list(grades.values()))),
        _list("Please look at these yourself", remarks),
        tag("section", tag("table", head, rows)),
    )


def summary(grades: Sequence[Grade]) -> str:
    """Describe a class in a sentence."""
    median, whole = statistics.median(grade.points for grade in grades), sum(grade.passed for grade in grades)
    most = grades[0].points_max
    undecided = sum(grade.verdict.word == "undecided" for grade in grades)
    rest = f" Undecided: {undecided}." if undecided else ""
    return f"{whole} of {len(grades)} submissions have all {most} points. The median is {median:g}.{rest}"


def commonest_mistakes(grades: Sequence[Grade]) -> list[str]:
    """Return a sentence for each of the most frequent mistakes.

    Each student reads other names in it, so the first student's sentence stands for all.
    """
    failed = [mark for grade in grades for mark in grade.marks if mark.state == "failed"]
    sentences = {(mark.name, mark.condition or mark.why): mark.why for mark in reversed(failed)}
    counts = Counter((mark.name, mark.condition or mark.why) for mark in failed)
    return [
        f'{count} of {len(grades)} in "{key[0]}": {sentences[key]}'
        for key, count in counts.most_common(MISTAKES_MAX)
    ]


def _row(link: str, grade: Grade) -> Markup:
    cells = [
        tag("td", tag("a", mark.points, href=f"{link}#check-{number}"), title=mark.why, style=_color(mark))
        for number, mark in enumerate(grade.marks, 1)
    ]
    student = tag("td", tag("a", grade.student, href=link))
    return tag("tr", student, tag("td", grade.points), tag("td", grade.verdict.word), cells)


def _color(mark: Mark) -> str:
    return f"background: var(--{COLORS[mark.state]}); color: var(--ink)"


def _list(title: str, items: Sequence[str]) -> Markup | None:
    return tag("section", tag("h2", title), tag("ul", [tag("li", item) for item in items])) if items else None
