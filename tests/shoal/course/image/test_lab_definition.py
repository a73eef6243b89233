"""A lab whose answer is a Dockerfile: its keys, its files, its submissions and its tries."""

import io
import tarfile
import zipfile
from pathlib import Path

import pytest

from shoal.course.checks.dead_containers import describe_deaths, find_deaths
from shoal.course.checks.tries import with_tries
from shoal.course.grade import ConditionOutcome, failed_condition_verdict, run_lab_checks
from shoal.course.grading import grade
from shoal.course.guest import boot
from shoal.course.job import GradingJob
from shoal.course.lab import LabError
from shoal.course.loading.lab_files import requirements_of
from shoal.course.loading.load import LABS, built_in_labs, load
from shoal.course.submissions import read_student_work, write_files
from shoal.course.teacher.autograder import write_autograder
from shoal.judge.verdict import Verdict
from shoal.node.model.output_events import Ended, Named, Started, Wrote
from shoal.testbed.transcript import ContainerOutputCollector

SEVEN_LINES = """title: Store
submission: {dockerfile: Dockerfile, tag: asg3img}
images: [python:3, python:3.12-slim]
packages: requirements.txt
tests:
  command: python -m unittest test_store
  points: {test_put: 2, test_view: 4}
"""
TEMPLATE = (LABS / "template-image/lab.yaml").read_text()


def lab_file(folder: Path, text: str = SEVEN_LINES, **files: bytes):
    write_files({"lab.yaml": text.encode(), "requirements.txt": b"flask\n", **files}, folder / "store")
    return load(folder / "store")


def test_seven_lines_give_a_check_for_each_test(tmp_path: Path) -> None:
    lab = lab_file(tmp_path).parse_with_seed(0)
    assert [(check.name, check.points) for check in lab.checks] == [("test_put", 2), ("test_view", 4)]
    assert (lab.answer_kind, lab.needs_real_programs, lab.cluster.nodes) == ("image", True, 1)


@pytest.mark.long
def test_our_own_labs_need_no_guest_kernel() -> None:
    assert not [
        folder.name for folder in built_in_labs() if load(folder).parse_with_seed(0).needs_real_programs
    ]


@pytest.mark.long
def test_the_grader_and_gradescope_get_the_whole_folder_without_its_answers(tmp_path: Path) -> None:
    kept = {"test_store.py": b"", "data/keys.bin": b"\xff"}
    secret = dict.fromkeys(
        ("solution/app.py", "wrong.yaml", ".env", ".git/config", "lab-store/student.yaml"), b""
    )
    file = lab_file(tmp_path, **kept, **secret)
    assert dict(file.files) == kept | {"requirements.txt": b"flask\n"}
    write_autograder(file, (), tmp_path / "autograder.zip")
    with zipfile.ZipFile(tmp_path / "autograder.zip") as archive:
        packed = {name.removeprefix("lab/store/") for name in archive.namelist() if name.startswith("lab/")}
        assert packed == {*kept, "requirements.txt", "lab.yaml"}
        assert b"answer=real" in archive.read("setup.sh")


@pytest.mark.parametrize(
    ("text", "old", "new", "message"),
    [
        (SEVEN_LINES, "requirements.txt", "reqs.txt", r'line 4, .*no file "reqs.txt"'),
        (SEVEN_LINES, "requirements.txt", "[-e .]", '"-e ." is no package'),
        (SEVEN_LINES, "requirements.txt", '["a @ https://example.com/a.whl"]', "is no package"),
        (SEVEN_LINES, "python:3,", "Python 3,", "line 3, .*Python 3"),
        (SEVEN_LINES, "dockerfile: D", "dockerfile: ../D", "from the submission's folder"),
        (SEVEN_LINES, "  points: {test_put: 2, test_view: 4}", "", "needs checks, or tests with points"),
        (SEVEN_LINES, "submission: {dockerfile: Dockerfile, tag: asg3img}", "cluster: {}", "add submission"),
        (
            TEMPLATE,
            "image: store, network: inner, environment: {NAME: r2",
            "image: stor, environment: {NAME: r2",
            'no image "stor"',
        ),
        (TEMPLATE, ", do: [partition, delay]", "", r"line 3\d, .*list the faults"),
        (TEMPLATE, "containers: [r1, r2, r3]", "containers: [r1, r4]", 'no container "r4"'),
        (TEMPLATE, "for: 8s", "", "traffic needs steps or for"),
        (TEMPLATE, "do: [partition, delay]", "do: [partition], until: 9s", "must end within"),
        (TEMPLATE, "r3: {on: node-1,", "r3: {on: node-1, files: tools,", 'no files in "tools"'),
    ],
)
def test_a_mistake_in_the_lab_is_named(text: str, old: str, new: str, message: str, tmp_path: Path) -> None:
    assert old in text
    with pytest.raises(LabError, match=message):
        lab_file(tmp_path, text.replace(old, new)).parse_with_seed(0)


def test_a_requirements_file_may_come_from_windows_or_pip_compile() -> None:
    text = "# locked\r\nFlask==3.0.3 \\\r\n  --hash=sha256:ab\r\n\r\nuvicorn[standard]>=0.3  # server\r\n"
    found = requirements_of("./r.txt", {"r.txt": text.encode("utf-16")})
    assert found == ("Flask==3.0.3", "uvicorn[standard]>=0.3")


def test_a_build_gets_the_files_that_docker_would_get(tmp_path: Path) -> None:
    with tarfile.open(fileobj=(packed := io.BytesIO()), mode="w:gz") as archive:
        archive.addfile(tarfile.TarInfo("data"))
    kept = {".flaskenv": b"A=1", "app.py": b"# \xe9\r\n", "vendor.tar.gz": packed.getvalue()}
    files = kept | {"dockerfile": b"FROM python", ".git/config": b"", "old/Dockerfile": b"FROM python"}
    write_files({f"repo-main/{name}": content for name, content in files.items()}, tmp_path / "ada")
    (tmp_path / "ada/repo-main/link").symlink_to("/etc/passwd")
    (tmp_path / "ada/repo-main/data").mkdir()
    work = read_student_work({"": tmp_path / "ada"}, "store", lab_file(tmp_path).parse_with_seed(0))
    write_files(work.files, tmp_path / "context")
    assert list((tmp_path / "context/data").iterdir()) == []
    assert work.files.items() >= (kept | {"Dockerfile": b"FROM python"}).items()
    assert (".git/config" in work.files, work.omitted) == (False, ("link",))


@pytest.mark.parametrize(
    "files",
    [{}, {"app.py": b""}, {"app.py": b"", "video.mp4": bytes(17 << 20)}, {"link": b""}],
    ids=["empty", "a program", "too large", "a link"],
)
def test_a_submission_without_its_dockerfile_gets_0_without_a_guest(
    files, tmp_path: Path, monkeypatch
) -> None:
    monkeypatch.setattr(boot, "why_no_guest_kernel", lambda: "this machine has none")
    file = lab_file(tmp_path, TEMPLATE, Dockerfile=b"FROM python", **{"solution/Dockerfile": b"FROM python"})
    write_files(files, tmp_path / "ada")
    if "link" in files:
        (tmp_path / "ada/data").symlink_to("link")
    work = read_student_work({"": tmp_path / "ada"}, "store", file.parse_with_seed(0))
    found = grade(GradingJob(file, "ada", (0,), work.files, omitted=work.omitted))
    assert (found.points, found.needs_review) == (0, False)
    assert found.marks[0].seen == "the submission has no file Dockerfile"


def test_the_folder_of_a_submission_lies_above_its_dockerfile(tmp_path: Path) -> None:
    lab = lab_file(tmp_path, SEVEN_LINES.replace("e: Dockerfile", "e: server/Dockerfile")).parse_with_seed(0)
    write_files(
        dict.fromkeys(("a/server/Dockerfile", "a/client/Dockerfile", "a/common.py"), b"x"), tmp_path / "ada"
    )
    found = read_student_work({"": tmp_path / "ada"}, "store", lab).files
    assert sorted(found) == ["client/Dockerfile", "common.py", "server/Dockerfile"]


@pytest.mark.parametrize(("tries", "state"), [("111", "passed"), ("1?1", "not checked"), ("?0", "failed")])
def test_the_first_failed_try_counts_and_names_its_replay(tries: str, state: str, tmp_path: Path) -> None:
    lab, played = lab_file(tmp_path, TEMPLATE).parse_with_seed(7), []
    verdicts = {"1": Verdict(), "?": Verdict(undecided=("a limit",)), "0": failed_condition_verdict("stale")}

    def examine(condition):
        if condition.test:
            return ConditionOutcome(Verdict())
        played.append(condition)
        return ConditionOutcome(verdicts[tries[len(played) - 1]])

    *_, mark = run_lab_checks(lab, {}, with_tries(examine, lab, 7))
    assert (mark.state, len({condition.steps for condition in played})) == (state, len(tries))
    assert all(step.at + step.lasts <= 8.001 for condition in played for step in condition.steps)
    assert mark.replay == ("" if state == "passed" else "lab replay 3 --seed 7 --try 2")
    assert state != "failed" or mark.seen == "in try 2 of 3, stale"


def test_a_container_that_has_died_is_named_with_its_last_lines() -> None:
    collector = ContainerOutputCollector(1.0)
    for number, (name, code, is_stopped) in enumerate(
        [("r1", 1, False), ("r2", 1, False), ("r3", 137, True)]
    ):
        collector.record_event("node-1", Named(name, name))
        collector.record_event("node-1", Started(name, number))
        collector.record_event("node-1", Wrote(name, number + 0.1, 2, b"Traceback\nKeyError: 'PORT'\n"))
        collector.record_event("node-1", Ended(name, number + 0.2, code, is_stopped))
    assert describe_deaths(find_deaths(collector.read(0, 9))) == [
        "The containers r1, r2 have exited with code 1. The last lines of r1:",
        "  Traceback",
        "  KeyError: 'PORT'",
    ]
