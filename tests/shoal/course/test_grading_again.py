"""A second grading adds to the first, and keeps what the teacher has written."""

import csv
import json
import shutil
import subprocess
import zipfile

import pytest

from shoal.course.loading.load import load
from shoal.course.teacher.autograder import write_autograder
from tests.shoal.course.handing_in import GRADE, contents, hand_in
from tests.shoal.course.small_lab import LAB, WRONG_PROGRAM, grade_class, rows_of, work_of, write_lab

pytestmark = pytest.mark.slow


@pytest.fixture
def lab(tmp_path, jails):
    """A graded class, in which Zoë has lost a point, and Cy's unreadable work is undecided."""
    lab = write_lab(tmp_path)
    hand_in(tmp_path, {"Zoë": work_of(lab, "Zoë") | {"main.py": WRONG_PROGRAM}, "Cy": {"a.7z": b"7z"}})
    grade_class(lab)
    return lab


def save(lab, rows, encoding="utf-8-sig", delimiter=","):
    with (lab.parent / "grades/grades.csv").open("w", encoding=encoding, newline="") as file:
        writer = csv.DictWriter(file, list(rows[0])[::-1], delimiter=delimiter)
        writer.writeheader()
        writer.writerows(rows)


def repair(lab):
    (lab.parent / "class/Zoë/main.py").write_bytes(work_of(lab, "Zoë")["main.py"])


@pytest.mark.parametrize(
    ("saved", "is_old"),
    [
        (("utf-8-sig", ","), True),
        pytest.param(("cp1252", ";"), False, marks=pytest.mark.release),
        pytest.param(("utf-16", "\t"), False, marks=pytest.mark.long),
    ],
)
def test_her_cells_columns_and_rows_stay_and_new_grades_arrive(lab, saved, is_old):
    rows = rows_of(lab)
    zoe = rows["Zoë"] | {"bonus": "=C2+1", "points": "2,00"}
    save(lab, [zoe, rows["Cy"] | {"points": "1,5"}, {"student": "Di", "bonus": "mündlich"}], *saved)
    for hidden in list(lab.parent.glob("grades/**/.shoal-*")) if is_old else ():
        hidden.unlink()
    repair(lab)
    hand_in(lab.parent, {"Bob": work_of(lab, "Bob")})
    assert not [remark for remark in grade_class(lab) if "keeps your entry" in remark]
    assert {name: (row["points"], row["bonus"]) for name, row in rows_of(lab, *saved).items()} == {
        "Zoë": ("3", "=C2+1"),
        "Cy": ("1,5", ""),
        "Di": ("", "mündlich"),
        "Bob": ("3", ""),
    }
    assert not list(lab.parent.glob("grades/*/*.edited"))


@pytest.mark.long
def test_her_entry_wins_over_a_new_grade_and_she_is_told_until_she_settles_it(lab):
    rows = rows_of(lab)
    save(lab, [rows["Zoë"] | {"points": "2.5"}, rows["Cy"]])
    repair(lab)
    told = 'Zoë: grades.csv keeps your entry "2.5" for "points", but the new grading has "3".'
    assert [told in grade_class(lab) for _ in range(2)] == [True, True]
    assert (rows_of(lab)["Zoë"]["points"], rows_of(lab)["Zoë"]["Ping"]) == ("2.5", "1")
    save(lab, [rows_of(lab)["Zoë"] | {"points": "3"}, rows["Cy"]])
    assert not [remark for remark in grade_class(lab) if "keeps your entry" in remark]


@pytest.mark.long
def test_a_folder_of_late_work_leaves_the_others_their_grades(lab):
    shutil.rmtree(lab.parent / "class")
    hand_in(lab.parent, {"Bob": work_of(lab, "Bob")})
    grade_class(lab)
    assert {name: row["points"] for name, row in rows_of(lab).items()} == {"Bob": "3", "Cy": "", "Zoë": "2"}
    assert "Zoë" in (lab.parent / "grades/index.html").read_text()


@pytest.mark.release
def test_a_name_that_her_encoding_lacks_is_not_lost(lab):
    save(lab, [row | {"note": "schön"} for row in rows_of(lab).values()], "cp1252")
    hand_in(lab.parent, {"李伟": work_of(lab, "李伟")})
    grade_class(lab)
    assert [(row["points"], row["note"]) for row in rows_of(lab).values()][1:] == [("2", "schön"), ("3", "")]


@pytest.mark.release
def test_a_new_check_gets_a_column_in_her_table(lab):
    save(lab, [row | {"note": "seen"} for row in rows_of(lab).values()])
    write_lab(lab.parent, text=LAB + "  - {name: More, points: 4, conditions: [{why: No., run: ping}]}\n")
    repair(lab)
    grade_class(lab)
    assert [rows_of(lab)["Zoë"][column] for column in ("points", "of", "More", "note")] == [
        "7",
        "7",
        "4",
        "seen",
    ]


@pytest.mark.long
def test_her_edits_of_other_files_stay_until_there_is_news_and_are_then_set_aside(lab):
    files = [lab.parent / "grades" / name for name in ("index.html", "cy/results.json", "zoë/index.html")]
    for file in files:
        file.write_text("mine")
    grade_class(lab)
    assert [file.read_text() for file in files] == ["mine"] * 3
    repair(lab)
    assert len([remark for remark in grade_class(lab) if "may have your edits" in remark]) == 2
    assert "3 of 3 points" in files[2].read_text()
    kept = [name for name, content in contents(lab.parent / "grades").items() if content == b"mine"]
    assert sorted(map(str, kept)) == ["cy/results.json", "index.html.edited", "zoë/index.html.edited"]


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "title"), [("other", "Pings"), pytest.param("lab", "Other", marks=pytest.mark.release)]
)
def test_another_lab_is_refused_and_changes_nothing(lab, name, title):
    before = contents(lab.parent / "grades")
    with pytest.raises(AssertionError, match='has the grades of another lab, "Pings": choose another folder'):
        grade_class(write_lab(lab.parent, name, title))
    assert contents(lab.parent / "grades") == before


@pytest.mark.long
def test_a_table_that_cannot_be_merged_is_refused_and_nothing_changes(lab):
    (lab.parent / "grades/grades.csv").write_text("Name,Note\nZoë,1\n")
    before = contents(lab.parent / "grades")
    repair(lab)
    with pytest.raises(AssertionError, match='no CSV table with a column "folder"'):
        grade_class(lab)
    assert contents(lab.parent / "grades") == before


@pytest.mark.long
def test_gradescope_gets_no_total_while_a_check_is_undecided(lab):
    results = [
        json.loads((lab.parent / "grades" / name / "results.json").read_text()) for name in ("zoë", "cy")
    ]
    assert [result.get("score") for result in results] == [2, None]


@pytest.mark.long
def test_an_autograder_replaces_only_an_unedited_one(tmp_path):
    file, path = load(write_lab(tmp_path)), tmp_path / "grader.zip"
    assert [write_autograder(file, [], path) for _ in range(2)] == [None, None]
    with zipfile.ZipFile(path, "a") as archive:
        archive.writestr("mine", "")
    with zipfile.ZipFile(write_autograder(file, [], path)) as archive:
        assert "mine" in archive.namelist()


@pytest.mark.long
def test_the_first_submissions_do_not_replace_late_work(lab):
    place = lab.parent
    late = shutil.copytree(place / "class/Zoë", place / "late/Zoë")
    (late / "main.py").write_bytes(work_of(lab, "Zoë")["main.py"])
    subprocess.run([*GRADE, str(lab), "late"], cwd=place, check=True, capture_output=True)
    assert any("Zoë: the grade stays" in remark for remark in grade_class(lab))
    assert rows_of(lab)["Zoë"]["points"] == "3"
    shutil.rmtree(next((place / "grades").glob("zo*")))
    grade_class(lab)
    assert rows_of(lab)["Zoë"]["points"] == "2"
