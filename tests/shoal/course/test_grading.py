"""`shoal grade`: points, reasons, formats, and a grader that is killed."""

import csv
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import time
import xml.etree.ElementTree as ElementTree
import zipfile
from collections.abc import Callable
from pathlib import Path

import pytest

from shoal.course.loading.load import find, load
from shoal.course.students import derive_student_seed
from shoal.course.submissions import write_files
from tests.shoal.course.handing_in import GRADE, answer, contents, grade, hand_in
from tests.support.waiting import TIMEOUT_S
from tests.tools.machines import on

pytestmark = pytest.mark.slow


@pytest.mark.long
def test_a_class_gets_points_reasons_and_the_same_bytes_twice(tmp_path: Path, docker_cli: str) -> None:
    windows = {
        name: b"\xef\xbb\xbf" + text.replace(b"\n", b"\r\n")
        for name, text in answer("1", "Ada Lovelace").items()
    }
    hand_in(
        tmp_path,
        {
            "Lovelace, Ada_7_assignsubmission_file_": windows,
            "bob": answer("1", "bob", "a bridge without ports"),
            "cy": answer("1", "cy", "a bridge without ports"),
            "eve": answer("1", "Ada Lovelace"),
        },
    )
    found, out = grade(tmp_path, "1"), tmp_path / "grades"
    rows = list(csv.DictReader((out / "grades.csv").read_text("utf-8-sig").splitlines()))
    assert {row["student"]: row["points"] for row in rows} == {
        "Lovelace, Ada": "4",
        "bob": "3",
        "cy": "3",
        "eve": "0",
    }
    copied = "eve: the answers for address, annex, gateway, subnet are those of Lovelace, Ada."
    assert copied in found["remarks"]
    assert "<td>some checks failed" in (out / "index.html").read_text()
    assert "2 of 4 in &quot;A sandbox without a network" in (out / "index.html").read_text()
    results = json.loads((out / "bob" / "results.json").read_text())
    assert [test["score"] for test in results["tests"]] == [1, 1, 1, 0]
    (failure,) = ElementTree.parse(out / "bob" / "junit.xml").iter("failure")
    for text in (failure.text, results["tests"][3]["output"], (out / "bob" / "index.html").read_text()):
        assert "can still reach others" in str(text)
    grade(tmp_path, "1", "--out", "again", "--jobs", "1")
    assert contents(out) == contents(tmp_path / "again")


@pytest.mark.long
def test_a_program_must_pass_with_the_seeds_of_the_teacher_too(tmp_path: Path) -> None:
    files, own = answer("9", "ada"), load(find("9")).placeholder_values(derive_student_seed("ada", "09-ids"))
    by_heart = f'"{own["word"]}-{own["number"]}" if isinstance(message["echo"], str) else message["echo"]'
    hand_in(
        tmp_path,
        {"ada": files | {"main.py": files["main.py"].replace(b'message["echo"]', by_heart.encode())}},
    )
    assert grade(tmp_path, "9")["grades"]["ada"]["points"] == 5
    marks = grade(tmp_path, "9", "--seed", "1", "--seed", "2")["grades"]["ada"]["marks"]
    assert [mark["name"] for mark in marks if mark["state"] != "passed"] == ["Echo"]


@pytest.mark.parametrize("end", [signal.SIGKILL, signal.SIGINT])
@pytest.mark.release
def test_a_killed_grader_goes_on_where_it_was(tmp_path: Path, end: int) -> None:
    hand_in(tmp_path, {f"s{number}": answer("11", f"s{number}", "only in memory") for number in range(3)})
    with subprocess.Popen([*GRADE, "11", "class", "--jobs", "1"], cwd=tmp_path) as grader:
        while grader.poll() is None and len(list(tmp_path.glob("grades/*/grade.json"))) < 2:
            time.sleep(0.02)
        grader.send_signal(end)
    assert not (tmp_path / "grades" / "grades.csv").exists()
    assert "had not changed" in grade(tmp_path, "11")["told"]
    grade(tmp_path, "11", "--out", "whole")
    assert contents(tmp_path / "grades") == contents(tmp_path / "whole")
    (tmp_path / "class" / "s0" / "main.py").write_bytes(answer("11", "s0")["main.py"])
    again = grade(tmp_path, "11")
    assert ("; 2 had not changed" in again["told"], again["grades"]["s0"]["points"]) == (True, 6)


@pytest.mark.parametrize(
    ("send", "number"),
    [(os.killpg, signal.SIGINT), (os.kill, signal.SIGINT), (os.killpg, signal.SIGHUP)],
    ids=["all", "only the grader", "a closed terminal"],
)
@pytest.mark.long
def test_ctrl_c_ends_the_grader_and_gives_no_grade(
    tmp_path: Path, docker_cli: str, send: Callable[[int, int], None], number: int
) -> None:
    """A judge that is just starting misses the signal, as one does that does not get it."""
    hand_in(tmp_path, {"ada": answer("1", "ada"), "bob": {"answer.sh": b"/bin/sleep 999"}})
    command = ["env", "--default-signal=INT,HUP", *GRADE, "1", "class", "--jobs", "2", "--time-limit", "900"]
    with subprocess.Popen(command, cwd=tmp_path, stderr=subprocess.PIPE, start_new_session=True) as grader:
        try:
            while grader.poll() is None and not (tmp_path / "grades" / "ada" / "grade.json").exists():
                time.sleep(0.02)
            send(grader.pid, number)
            told = grader.communicate(timeout=TIMEOUT_S)[1]
        finally:
            grader.kill()
    assert (grader.returncode, told.strip()) == (130, b"shoal: interrupted")
    assert sorted(os.listdir(tmp_path / "grades")) == [".shoal-lab", "ada"]


@pytest.mark.long
def test_a_warning_about_the_browser_is_no_note_in_a_grade(tmp_path: Path, docker_cli: str) -> None:
    hand_in(tmp_path, {"ada": {"answer.sh": b"docker service create -d -p 80:80 nginx; echo oops >&2"}})
    assert grade(tmp_path, "1")["grades"]["ada"]["notes"][1:] == ["answer.sh printed: oops"]


@pytest.mark.long
def test_without_jails_nothing_is_graded_unless_it_is_trusted(
    tmp_path: Path, docker_cli: str, namespaces: None
) -> None:
    hand_in(tmp_path, {"ada": answer("1", "ada")})
    command = on("no-namespaces", *GRADE, "1", "class")
    refused = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True)
    assert refused.returncode == 1
    assert (
        "could reach your files, processes, network, disk: grade on another one, or add --trust"
        in refused.stderr
    )
    trusted = subprocess.run([*command, "--trust"], cwd=tmp_path, capture_output=True, text=True)
    assert "1 of 1 submissions have all 4 points" in trusted.stdout, trusted.stderr


@pytest.mark.release
def test_the_autograder_writes_its_results_where_gradescope_reads_them(tmp_path: Path) -> None:
    subprocess.run([*GRADE, "9", "--autograder", "grader.zip"], cwd=tmp_path, check=True)
    with zipfile.ZipFile(tmp_path / "grader.zip") as archive:
        assert not [name for name in archive.namelist() if re.search(r"(?<![a-z])solution", name)]
        archive.extractall(tmp_path / "source")
        archive.extract("run_autograder", tmp_path)
    (tmp_path / "source" / "venv").symlink_to(sys.prefix)  # setup.sh makes it there
    (tmp_path / "results").mkdir()
    (tmp_path / "submission_metadata.json").write_text('{"users": [{"name": "Ada"}]}')
    write_files(answer("9", "Ada", "a counter that begins anew"), tmp_path / "submission")
    subprocess.run(["bash", tmp_path / "run_autograder"], check=True)
    assert json.loads((tmp_path / "results" / "results.json").read_text())["score"] == 4
    (tmp_path / "results" / "results.json").unlink()
    (tmp_path / "submission" / "main.py").rename(tmp_path / "submission" / "main.rs")
    (tmp_path / "tools").mkdir()
    for tool in ("dirname", "rm", "grep", "cat", "cp"):  # but no compiler
        (tmp_path / "tools" / tool).symlink_to(shutil.which(tool))
    script = (tmp_path / "run_autograder").read_text().replace("/usr/local/bin:$PATH", f"{tmp_path}/tools")
    undecided = subprocess.run(["bash", "-c", script, tmp_path / "run"], capture_output=True, text=True)
    assert (undecided.returncode, [*(tmp_path / "results").iterdir()]) == (1, [])
    assert ("could not decide this grade" in undecided.stdout, "rustc" in undecided.stdout) == (True, True)
