"""Makes the submissions of a class, and grades them with the real command."""

import json
import subprocess
from pathlib import Path
from typing import Any

from shoal.course.loading.load import find
from shoal.course.students import derive_student_seed
from shoal.course.submissions import write_files
from shoal.course.teacher.verify import solution_files, wrong_answers
from tests.support.warm_command import warm_shoal

GRADE = (warm_shoal(), "grade")


def answer(lab: str, student: str, mistake: str = "") -> dict[str, bytes]:
    """Return the files of a student who has done all right, or all but this."""
    folder = find(lab)
    wrong = wrong_answers(folder)[mistake] if mistake else None
    return {
        **solution_files(folder, derive_student_seed(student, folder.name), wrong),
        "student.yaml": f"student: {student}".encode(),
    }


def hand_in(folder: Path, submissions: dict[str, dict[str, bytes]]) -> None:
    """Write a folder for each submission into ``folder``/class."""
    (folder / "class").mkdir(exist_ok=True)
    for name, files in submissions.items():
        write_files(files, folder / "class" / name)


def grade(folder: Path, lab: str, *options: str) -> dict[str, Any]:
    """Grade ``folder``/class. Return the JSON, and under "told" the other output."""
    done = subprocess.run(
        [*GRADE, lab, "class", "--json", *options], cwd=folder, capture_output=True, text=True
    )
    assert done.returncode == 0, done.stderr
    return {**json.loads(done.stdout), "told": done.stderr}


def contents(folder: Path) -> dict[Path, bytes]:
    """Return all files below a folder."""
    return {path.relative_to(folder): path.read_bytes() for path in folder.rglob("*") if path.is_file()}
