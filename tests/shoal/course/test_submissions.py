"""Exports of learning platforms are understood, and no archive leads anywhere."""

import doctest
import io
import tarfile
import zipfile
from pathlib import Path

import pytest

from shoal.course import students
from shoal.course.archives import UnreadableSubmission
from shoal.course.submissions import read_student_work, write_files
from shoal.course.teacher.exports import find_submissions


def zipped(files: dict[str, bytes]) -> bytes:
    with zipfile.ZipFile(content := io.BytesIO(), "w", zipfile.ZIP_DEFLATED) as archive:
        for name, text in files.items():
            archive.writestr(name, text)
    return content.getvalue()


def with_link(kind: bytes) -> bytes:
    with tarfile.open(fileobj=(content := io.BytesIO()), mode="w:gz") as archive:
        member = tarfile.TarInfo("main.py")
        member.type, member.linkname = kind, "/etc/passwd"
        archive.addfile(member)
    return content.getvalue()


def with_endless_header() -> bytes:
    member = tarfile.TarInfo("x")
    member.type, member.size = tarfile.XHDTYPE, 1 << 70
    return member.tobuf(tarfile.GNU_FORMAT) + bytes(1024)


def handed_in(folder: Path, files: dict[str, bytes]) -> dict[str, dict[str, bytes]]:
    write_files(files, folder / "class")
    return {
        name: read_student_work(submission.paths).files
        for name, submission in find_submissions(folder / "class")[0].items()
    }


def test_moodle_keeps_students_of_one_name_apart(tmp_path: Path) -> None:
    files = {
        "Li Wei_1_assignsubmission_file_/lab.zip": zipped({"lab/main.py": b"1", "__MACOSX/lab/x": b""}),
        "Li Wei_2_assignsubmission_file_main.py": b"2",
        "Zoë_3_assignsubmission_file/main.py": b"3",
    }
    assert handed_in(tmp_path, files) == {
        "li-wei-1": {"main.py": b"1"},
        "li-wei-2": {"main.py": b"2"},
        "zoë-3": {"main.py": b"3"},
    }


def test_the_latest_of_canvas_counts(tmp_path: Path) -> None:
    files = {
        "lovelaceada_7_99_main.py": b"old",
        "lovelaceada_7_98_node.py": b"kept",
        "lovelaceada_LATE_7_100_main-1.py": b"new",
        "weili_8_5_lab-10.zip": zipped({"old.py": b""}),
        "weili_8_6_final.zip": zipped({"main.py": b"new"}),
    }
    assert handed_in(tmp_path, files) == {
        "lovelaceada-7": {"main.py": b"new", "node.py": b"kept"},
        "weili-8": {"main.py": b"new"},
    }


def test_the_latest_of_gradescope_counts(tmp_path: Path) -> None:
    entry = b"submission_%d:\n  :submitters:\n  - :name: Ada\n    :email: ada@example.org\n"
    files = {
        "submission_9/main.py": b"old",
        "submission_10/main.py": b"new",
        "submission_metadata.yml": entry % 9 + entry % 10,
    }
    assert handed_in(tmp_path, files) == {"ada-ada-example-org": {"main.py": b"new"}}


def test_honest_work_is_found_among_other_things(tmp_path: Path) -> None:
    files = {
        "lab_4_2026_ada/report.pdf": b"",
        "lab_4_2026_ada/lab/student.yaml": b"1",
        "lab_4_2026_bob/all.zip": zipped({f".venv/{number}": b"" for number in range(2000)} | {"main": b"2"}),
        "Cy_1_assignsubmission_onlinetext/text.html": b"",
    }
    assert handed_in(tmp_path, files) == {
        "lab_4_2026_ada": {"student.yaml": b"1"},
        "lab_4_2026_bob": {"main": b"2"},
    }


ARCHIVES = {
    "up.zip": (lambda: zipped({"../x": b""}), "leads out"),
    "windows.zip": (lambda: zipped({"..\\x": b""}), "leads out"),
    "root.zip": (lambda: zipped({"/etc/x": b""}), "leads out"),
    "soft.tar.gz": (lambda: with_link(tarfile.SYMTYPE), "is a link"),
    "hard.tgz": (lambda: with_link(tarfile.LNKTYPE), "is a link"),
    "many.zip": (lambda: zipped({str(number): b"" for number in range(10_000)}), "more than 1000 files"),
    "large.zip": (lambda: zipped({"x": bytes(17 << 20)}), "more than 16 MiB"),
    "both.zip": (lambda: zipped({"x": b"", "x/y": b""}), "a folder that is a file"),
    "broken.zip": (lambda: b"PK", "cannot be read"),
    "header.tar": (with_endless_header, "cannot be read"),
}


@pytest.mark.parametrize("name", ARCHIVES)
def test_a_hostile_archive_is_refused(tmp_path: Path, name: str) -> None:
    content, reason = ARCHIVES[name]
    with pytest.raises(UnreadableSubmission, match=reason):
        handed_in(tmp_path, {name: content()})


@pytest.mark.parametrize(
    ("name", "folder"),
    [
        ("lab.zip", "../lab"),  # zip -r lab.zip ../lab
        ("lab.zip", "/home/ada/lab"),
        ("lab.zip.txt", "lab"),
        ("lab.tar (1).gz", "lab"),
        ("lab.tar-1.gz", "lab"),
    ],
)
def test_an_archive_is_read_wherever_it_was_made_and_however_it_was_renamed(tmp_path, name, folder) -> None:
    content = zipped({f"{folder}/main.py": b"1"})
    assert handed_in(tmp_path, {f"Ada_1_assignsubmission_file/{name}": content}) == {
        "ada-1": {"main.py": b"1"}
    }


def test_a_link_in_a_folder_is_not_followed(tmp_path: Path) -> None:
    (tmp_path / "main.py").symlink_to(__file__)
    with pytest.raises(UnreadableSubmission, match="is a link"):
        read_student_work({"": tmp_path})


def test_the_examples_of_names_and_answers_are_true() -> None:
    assert doctest.testmod(students) == (0, 3)
