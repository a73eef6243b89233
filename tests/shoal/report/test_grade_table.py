"""grades.csv has the verdict, and every earlier column keeps its name and its place."""

from __future__ import annotations

import csv

from shoal.course.formats import table
from shoal.course.grade import Grade, Mark


def lines(**marks: Mark) -> list[str]:
    grades = {name: Grade(lab="lab", student=name, seed=0, marks=(mark,)) for name, mark in marks.items()}
    return table(grades).splitlines()


def test_the_verdict_is_the_last_column() -> None:
    assert lines(
        ada=Mark("Echo", 2, "passed"),
        bob=Mark("Echo", 2, "failed", "wrong"),
        cy=Mark("Echo", 2, "not checked", "the judge gave up", undecided=True),
    ) == [
        "student,folder,points,of,Echo,verdict",
        "ada,ada,2,2,2,passed",
        "bob,bob,0,2,0,failed",
        "cy,cy,0,2,0,undecided",
    ]


def test_a_check_that_is_named_verdict_keeps_its_column() -> None:
    (row,) = csv.DictReader(lines(ada=Mark("verdict", 2, "passed")))
    assert (row["verdict"], row["verdict of the grade"]) == ("2", "passed")
