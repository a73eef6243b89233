"""Right work is found however it is packed or saved. What stays unclear is told to the teacher."""

import csv
import io
import shutil
import tarfile

import pytest

from shoal.course.archives import UnreadableSubmission
from shoal.course.lab import LabError
from shoal.course.loading.load import LABS, find, load
from shoal.course.students import derive_student_seed, parse_key_value_lines
from shoal.course.submissions import STARTERS, read_student_work, write_files
from shoal.course.teacher.classroom import ClassGrader
from shoal.course.teacher.exports import find_submissions
from shoal.course.teacher.verify import solution_files, wrong_answers
from tests.shoal.course.handing_in import answer, grade
from tests.shoal.course.test_submissions import zipped

SCRIPT, FACTS, BEGUN = (
    "echo Größe\necho 2\n",
    b"driver: bridge\n",
    b"lab: 01-pieces\nstudent: Ada\nformat_version: 1\n",
)
RIGHT = {"answer.sh": SCRIPT.encode(), "answers.yaml": FACTS, "student.yaml": BEGUN}


def under(folder, files):
    return {f"{folder}/{name}": content for name, content in files.items()}


def tarred(files, mode="w:gz"):
    with tarfile.open(fileobj=(packed := io.BytesIO()), mode=mode) as archive:
        for name, content in files.items():
            member = tarfile.TarInfo(name)
            member.size = len(content)
            archive.addfile(member, io.BytesIO(content))
    return packed.getvalue()


def work_in(folder, files, lab="1"):
    write_files(files, folder / "ada")
    file = load(find(lab))
    return read_student_work({"": folder / "ada"}, file.name, file.parse_with_seed(0))


PACKINGS = {
    "beside a PDF": lambda: {"lab.zip": zipped(under("lab", RIGHT)), "report.pdf": b"", "desktop.ini": b""},
    "zip in a zip": lambda: {"a.ZIP": zipped({"b.tar.gz": tarred(RIGHT), "report.pdf": b""})},
    "xz": lambda: {"a.tar.xz": tarred(under(".", RIGHT), "w:xz")},
    "two archives": lambda: {"a.zip": zipped(RIGHT), "pictures.zip": zipped({"a.png": b""})},
    "its own zip inside": lambda: RIGHT | {"lab.zip": zipped(RIGHT)},
    "two copies": lambda: under("lab", RIGHT) | under("lab - Copy", RIGHT),
    ".venv": lambda: {"a.tgz": tarred({".venv/big.so": bytes(17 << 20)} | RIGHT)},
    "env": lambda: {"a.zip": zipped(RIGHT | {f"env/{name}": b"" for name in ["pyvenv.cfg", *range(1100)]})},
    "names": lambda: {"Answer.SH": SCRIPT.encode(), "answers.yml": FACTS, "Student.YAML": BEGUN},
    "suffixes": lambda: {
        "answer (1).sh.txt": SCRIPT.encode(),
        "answers.yaml.txt": FACTS,
        "student.yml": BEGUN,
    },
    "beside the starter": lambda: (
        RIGHT
        | {"answer.sh": (STARTERS / "commands/answer.sh").read_bytes(), "answer.sh.txt": SCRIPT.encode()}
    ),
    "facts apart": lambda: {
        "answers.yaml": FACTS,
        "a.zip": zipped(RIGHT | {"answers.yaml": b"driver: \n"}),
    },
    "2 labs": lambda: under("b", RIGHT) | under("a", {"answer.sh": b"x", "student.yaml": b"lab: 02-bridge"}),
    "UTF-16": lambda: RIGHT | {"answer.sh": SCRIPT.replace("\n", "\r\n").encode("utf-16")},
    "Windows-1252": lambda: RIGHT | {"answer.sh": SCRIPT.replace("\n", "\r").encode("cp1252")},
}


@pytest.mark.parametrize("packing", PACKINGS)
def test_right_work_is_found_without_a_remark(tmp_path, packing):
    work = work_in(tmp_path, PACKINGS[packing]())
    assert ({name: work.files.get(name) for name in RIGHT}, work.remarks) == (RIGHT, ())


@pytest.mark.parametrize(
    ("files", "remark"),
    [
        (lambda: RIGHT | {"film.mp4": bytes(17 << 20)}, 'graded without "film.mp4", because'),
        (lambda: RIGHT | {"old/answer.sh": b"x"}, '"answer.sh" is graded, and not "old/answer.sh"'),
        (lambda: RIGHT | {"cut.zip": b"PK\3\4"}, '"cut.zip" cannot be read'),
        (lambda: {"mine.sh": SCRIPT.encode(), "answers.yaml": FACTS}, '"mine.sh" is graded in its place'),
        (
            lambda: {"answer.sh": SCRIPT.encode(), "a.doc": b""},
            'no file answers.yaml. It has "a.doc"',
        ),
    ],
)
def test_a_doubt_is_told_and_costs_no_answer(tmp_path, files, remark):
    work = work_in(tmp_path, files())
    assert work.files["answer.sh"] == SCRIPT.encode()
    assert [remark in told for told in work.remarks] == [True]


def test_an_archive_of_another_kind_is_named(tmp_path):
    with pytest.raises(
        UnreadableSubmission, match=r'"lab\.7z" is a kind of archive that Shoal cannot unpack'
    ):
        work_in(tmp_path, {"lab.7z": b"7z\xbc\xaf\x27\x1c", "report.pdf": b""})


def test_the_written_program_counts_and_gets_its_library(tmp_path):
    files = {"main.py": (STARTERS / "python/main.py").read_bytes(), "Main.js": b"mine"}
    found = work_in(tmp_path, files, "9").files
    assert ("main.py" in found, found["main.js"]) == (False, b"mine")
    assert found["node.js"] == (STARTERS / "javascript/node.js").read_bytes()


TEAM = "submission_1:\n  :submitters:\n  - {':name': Bob, ':email': b@x}\n  - {':name': Ada, ':email': a@x}\n"


@pytest.mark.parametrize(
    ("files", "ids"),
    [
        (under("Group A_12_assignsubmission_file", RIGHT), ["12"]),
        (under("Default group_assignsubmission_file", RIGHT), [""]),
        (under("Participant_47_assignsubmission_file_", RIGHT), ["47"]),
        ({"LATE_anon_aB3xZ_901_lab.zip": zipped(RIGHT), "LATE_anon_aB3xZ_902_a.pdf": b""}, ["aB3xZ"]),
        ({"anon_12345_901_lab.zip": zipped(RIGHT)}, ["12345"]),
        ({"projectteam3_7_901_lab.zip": zipped(RIGHT)}, ["7"]),
        (under("submission_1", RIGHT) | {"submission_metadata.yml": TEAM.encode("utf-16")}, ["a@x", "b@x"]),
    ],
)
def test_groups_and_anonymous_students_get_the_seed_that_they_began_with(tmp_path, files, ids):
    write_files(files, tmp_path / "class")
    submissions, strays = find_submissions(tmp_path / "class")
    assert ([submission.platform_id for submission in submissions.values()], strays) == (ids, [])
    for submission in submissions.values():
        job, refusal = ClassGrader(load(find("1")), tmp_path)._prepare_job(submission)
        assert (job.seeds, job.notes, refusal) == ((derive_student_seed("Ada", "01-pieces"),), (), None)


@pytest.mark.parametrize(
    ("begun", "facts", "is_excused"),
    [(BEGUN, b"", False), (OLD := b"lab: 01-pieces\nstudent: Ada", b"", True), (OLD, b"annex: \n", False)],
)
def test_only_a_question_that_was_never_asked_is_excused(tmp_path, begun, facts, is_excused):
    write_files(under("Ada", RIGHT | {"student.yaml": begun, "answers.yaml": facts}), tmp_path / "class")
    file = load(find("1"))
    job, _ = ClassGrader(file, tmp_path)._prepare_job(find_submissions(tmp_path / "class")[0]["ada"])
    is_right = (
        parse_key_value_lines(job.files["answers.yaml"]).get("annex")
        == file.parse_with_seed(job.seeds[0]).correct_answers["annex"]
    )
    assert (is_right, 'did not ask for "annex"' in "".join(job.notes)) == (is_excused, is_excused)


@pytest.mark.slow
@pytest.mark.long
def test_the_teacher_hears_of_everybody_and_gets_the_ids(tmp_path):
    right = answer("9", "Ada")
    files = {
        "Ada_4711_assignsubmission_file/lab.zip": zipped(
            {"Main.py": right["main.py"].decode().encode("utf-16"), "student.yaml": right["student.yaml"]}
        ),
        "Ada_4711_assignsubmission_file/report.pdf": b"",
        "Bob_12_assignsubmission_onlinetext/onlinetext.html": b"",
        "cy_13_900_essay.docx": b"",
        "Di.rar": b"Rar!",
    }
    write_files(files, tmp_path / "class")
    remarks = "\n".join(grade(tmp_path, "9")["remarks"])
    for told in (
        "Bob_12_assignsubmission_onlinetext is skipped",
        'It has "essay.docx"',
        '"Di.rar" is a',
    ):
        assert told in remarks
    assert "Ada" not in remarks
    head, *rows = csv.reader((tmp_path / "grades/grades.csv").read_text("utf-8-sig").splitlines())
    checks = [check.name for check in load(find("9")).parse_with_seed(0).checks]
    assert head == [
        "student",
        "folder",
        "points",
        "of",
        *checks,
        "platform_id",
        "undecided",
        "real_programs",
        "remarks",
    ]
    assert [(row[2], row[-4]) for row in rows] == [("5", "4711"), ("", "13"), ("", "")]
    assert [row[-3] for row in rows] == ["", "; ".join(checks), "; ".join(checks)]


@pytest.mark.parametrize("encoding", ["utf-16", "cp1252"])
def test_a_lab_is_read_however_it_was_saved(tmp_path, encoding):
    def read(lab):
        return load(lab).text, wrong_answers(lab), solution_files(lab, 0)

    lab = shutil.copytree(LABS / "template", tmp_path / "lab")
    texts = {path: path.read_text() + "# Größe\n" for path in lab.rglob("*.*")}
    for path, text in texts.items():
        path.write_text(text, "utf-8")
    clean = read(lab)
    for path, text in texts.items():
        path.write_text(text, encoding, newline="\r\n")
    assert read(lab) == clean
    (lab / "wrong.yaml").write_text("# Привет", "cp1251")
    with pytest.raises(LabError, match=r"wrong\.yaml: it is neither UTF-8 nor Windows-1252 \(line 1\)"):
        wrong_answers(lab)
