"""No name costs a student a point, and no copy of another's folder earns one."""

import pytest

from shoal.course.teacher.student_names import is_form_of
from tests.shoal.course.handing_in import hand_in
from tests.shoal.course.small_lab import grade_class, rows_of, work_of, write_lab


@pytest.mark.parametrize(
    ("name", "other", "is_form"),
    [
        ("Ada Lovelace", "Lovelace, Ada King", True),
        ("Ada K. Lovelace", "Ada King-Lovelace", True),
        ("Ada Lovelace", "lovelaceadaking", True),
        ("Ada King Lovelace", "lovelaceada", True),
        ("Jürgen Müller", "Juergen Mueller", True),
        ("Søren Łukasz O'Neil", "Soren Lukasz ONeil", True),
        ("Ada", "Ada Lovelace", False),
        ("Ada Byron", "Ada Lovelace", False),
        ("student 1", "student 12", False),
    ],
)
def test_forms_of_a_name(name, other, is_form):
    assert (is_form_of(name, other), is_form_of(other, name)) == (is_form, is_form)


def points(lab, *options):
    grade_class(lab, *options)
    return {name: (row["Ping"], row["Subnet"]) for name, row in rows_of(lab).items()}


def without_name(files):
    return {name: content for name, content in files.items() if name != "student.yaml"}


@pytest.mark.long
@pytest.mark.slow
def test_a_class_with_all_kinds_of_names(tmp_path, jails):
    lab = write_lab(tmp_path)
    hand_in(
        tmp_path,
        {
            "Ada King Lovelace": work_of(lab, "Ada Lovelace"),
            "Eve": work_of(lab, "Ada Lovelace"),
            "Eve Two": work_of(lab, "Ada Lovelace") | {"student.yaml": b"student: Eve Two"},
            "Margaret Hamilton": work_of(lab, "peggy"),
            "Wrong Anyway": work_of(lab, "root") | {"answers.yaml": b"subnet: 1"},
            "Alan Mathison Turing": without_name(work_of(lab, "Alan Turing")),
            "Participant_7_assignsubmission_file": without_name(work_of(lab, "Grace Hopper")),
            "Bob": work_of(lab, "Bob", course="last year"),
        },
    )
    assert points(lab) == {
        "Ada King Lovelace": ("1", "2"),
        "Eve": ("1", "0"),
        "Eve Two": ("1", "0"),
        "Margaret Hamilton": ("1", ""),
        "Wrong Anyway": ("1", "0"),
        "Alan Mathison Turing": ("1", "2"),
        "Participant": ("1", ""),
        "Bob": ("1", ""),
    }


@pytest.mark.long
@pytest.mark.slow
def test_the_teacher_can_confirm_a_name(tmp_path, jails):
    lab = write_lab(tmp_path)
    hand_in(tmp_path, {"Margaret Hamilton": work_of(lab, "peggy")})
    assert "the teacher can add --any-name" in "".join(grade_class(lab))
    assert points(lab, "--any-name") == {"Margaret Hamilton": ("1", "2")}
