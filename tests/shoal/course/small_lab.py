"""A lab that is graded in a moment: a program answers a ping, and the student writes down her subnet."""

import csv
from pathlib import Path

from shoal.course.loading.load import load
from shoal.course.students import derive_student_seed
from tests.shoal.course.handing_in import grade

LAB = """
title: TITLE
vary:
  second, third: 20-98
facts: {subnet: "Which subnet is yours?"}
runs:
  ping: {nodes: 1, script: [{do: ask, body: {type: ping}, answer: {sum: 5}}]}
checks:
  - {name: Ping, points: 1, conditions: [{why: A node must answer., run: ping}]}
  - name: Subnet
    points: 2
    conditions: [{why: It is not yours., fact: subnet, is: 10.<<second>>.<<third>>.0/24}]
"""
PROGRAM = b"""from node import Node
node = Node()
node.on("ping")(lambda message: node.reply(message, sum=5))
node.run()
"""
WRONG_PROGRAM = PROGRAM.replace(b"sum=5", b"sum=6")


def write_lab(folder: Path, name: str = "lab", title: str = "Pings", text: str = LAB) -> Path:
    """Write the lab into ``folder``/``name``, and return that path."""
    (lab := folder / name).mkdir(exist_ok=True)
    (lab / "lab.yaml").write_text(text.replace("TITLE", title))
    (lab / "text.md").write_text("Your subnet is 10.<<second>>.<<third>>.0/24.\n")
    return lab


def work_of(lab: Path, student: str, course: str = "") -> dict[str, bytes]:
    """Return the right work of a student who has started the lab with this name."""
    right = load(lab).parse_with_seed(derive_student_seed(student, lab.name, course)).correct_answers
    return {
        "main.py": PROGRAM,
        "answers.yaml": f"subnet: {right['subnet']}\n".encode(),
        "student.yaml": f"student: {student}\ncourse: {course}\n".encode(),
    }


def grade_class(lab: Path, *options: str) -> list[str]:
    """Grade the folder "class" beside a lab into "grades". Return the remarks for the teacher."""
    return grade(lab.parent, str(lab), *options)["remarks"]


def rows_of(lab: Path, encoding: str = "utf-8-sig", delimiter: str = ",") -> dict[str, dict[str, str]]:
    """Return the rows of grades.csv by student."""
    with (lab.parent / "grades/grades.csv").open(encoding=encoding, newline="") as file:
        return {row["student"]: row for row in csv.DictReader(file, delimiter=delimiter)}
