"""A teacher's own lab judges as its file says."""

import json
import subprocess
import xml.etree.ElementTree as ElementTree
from pathlib import Path

import pytest

from shoal.course.grade import Grade
from shoal.course.grading import GradingJob, grade
from shoal.course.lab import LabError
from shoal.course.loading.load import LabFile
from shoal.course.submissions import write_files
from shoal.course.workplace import StudentLabFolder
from shoal.runs.checks.invariants.partitions import PartitionBlocksFramesInvariant
from tests.shoal.course.handing_in import grade as grade_class
from tests.shoal.course.handing_in import hand_in
from tests.support.warm_command import warm_shoal

pytestmark = pytest.mark.slow

ALWAYS_N1 = b"""
import json, sys
for line in sys.stdin:
    asked = json.loads(line)
    body = {"type": asked["body"]["type"] + "_ok", "in_reply_to": asked["body"]["msg_id"], "term": 1}
    print(json.dumps({"src": "n1", "dest": asked["src"], "body": body}), flush=True)
"""
ASK = "{do: ask, body: {type: echo}}"


def lab_with(run: str, condition: str = "") -> LabFile:
    checks = f"[{{name: It, points: 1, conditions: [{{why: Wrong., run: one, {condition}}}]}}]"
    return LabFile("own", f"title: Own\nvary: {{count: 1-9}}\nruns: {{one: {{{run}}}}}\nchecks: {checks}")


def mistake_in(lab: LabFile, seeds: tuple[int, ...] = (0,)) -> str:
    (mark,) = grade(GradingJob(lab, "ada", seeds, {"main.py": ALWAYS_N1})).marks
    return mark.why + mark.seen


def test_a_node_cannot_hide_behind_the_name_of_another() -> None:
    assert "have sent echo_ok" in mistake_in(lab_with(f"one_sender: {{echo_ok: term}}, script: [{ASK}]"))


def test_a_script_asks_several_nodes_in_the_name_of_one() -> None:
    run = "script: [{do: kill, nodes: [n3]}, {do: ask, from: n3, body: {type: echo}}]"
    assert mistake_in(lab_with(run)) == ""


def test_a_question_to_nobody_does_not_pass() -> None:
    assert "no node runs" in mistake_in(lab_with(f"script: [{{do: kill}}, {ASK}]"))


def test_each_seed_is_judged_by_its_own_limits() -> None:
    lab = lab_with(
        "nodes: 2, script: [{do: kill, nodes: [n2]}, "
        "{do: ask, from: n2, body: {type: echo}, times: <<count>>}]",
        "at_least: {messages: <<count>>}",
    )
    seeds = {lab.placeholder_values(seed)["count"]: seed for seed in range(100)}
    assert mistake_in(lab, (seeds["9"], seeds["1"])) == ""


def test_a_helper_script_sleeps_in_virtual_time(docker_cli: str) -> None:
    lab = """
    title: Own
    cluster: {nodes: 1}
    checks:
      - name: It has ended
        points: 1
        conditions: [{why: It runs., inspect: {container: short, field: State.Status}, is: exited}]
    """
    script = b"docker run -d --name short alpine sleep 2; exec 3>log; bash -c 'sleep 3'"
    assert grade(GradingJob(LabFile("own", lab), "ada", (0,), {"answer.sh": script})).passed


def marked(run: str, condition: str = "", top: str = "") -> Grade:
    lab = lab_with(run, condition)
    return grade(GradingJob(LabFile("own", f"{top}\n{lab.text}"), "ada", (0,), {"main.py": ALWAYS_N1}))


FROZEN = "nodes: 1, script: [{do: pause}, {do: ask, nodes: [n1], body: {type: echo}%s}]"
WRONG = "nodes: 1, script: [{do: ask, body: {type: echo}, answer: {term: 2}%s}]"


@pytest.mark.parametrize(
    ("run", "top", "why"),
    [
        (FROZEN % "", "", "Wrong."),
        (FROZEN % ", why: Step.", "silent: Mute.", "Mute."),
        (FROZEN % ", silent: Stuck.", "silent: Mute.", "Stuck."),
        (WRONG % "", "silent: Mute.", "Wrong."),
        (WRONG % ", why: Step., silent: Stuck.", "silent: Mute.", "Step."),
        (WRONG % ", or_end: true", "", ""),
        (WRONG % ", background: true}, {do: wait, for: 1s", "", "Wrong."),
    ],
)
def test_the_sentence_fits_what_has_happened(run: str, top: str, why: str) -> None:
    assert marked(run, top=top).marks[0].why == why


def test_silence_still_counts_as_an_unexpected_answer() -> None:
    assert marked(FROZEN % "", "without: [unexpected answer]").verdict.word == "failed"


def test_find_takes_one_of_several_only_with_any() -> None:
    run = "script: [{do: find, name: it, body: {type: echo}, answer: {term: 1}, within: 1s%s}]"
    assert "in the end, n1 and n2 and n3 did" in mistake_in(lab_with(run % ""))
    assert mistake_in(lab_with(run % ", any: true")) == ""


@pytest.mark.parametrize(
    ("keys", "error"),
    [
        ("rising: term", "rising needs a whole number"),
        ("final: true", "final needs within"),
        ("background: true, times: 2", "asks once"),
        ("every: 0s", "every must be more than 0s"),
    ],
)
def test_keys_that_do_not_fit_are_refused(keys: str, error: str) -> None:
    with pytest.raises(LabError, match=error):
        lab_with(WRONG % f", {keys}").parse_with_seed(0)


def shoal_in(folder: Path, lab: LabFile, *words: str) -> subprocess.CompletedProcess[str]:
    """Run `shoal` in the folder of a student who does this lab."""
    student = f"lab: {folder / 'own'}\nstudent: ada\n".encode()
    if not (folder / "own").exists():
        write_files({"lab.yaml": lab.text.encode()}, folder / "own")
        hand_in(folder, {"ada": {"main.py": ALWAYS_N1, "student.yaml": student}})
    command = [warm_shoal(), *words]
    return subprocess.run(command, cwd=folder / "class" / "ada", capture_output=True, text=True)


@pytest.mark.long
def test_a_replay_ends_at_the_first_wrong_answer(tmp_path: Path) -> None:
    lab = lab_with(WRONG % ", at: 1s, within: 30s")
    shown = json.loads(shoal_in(tmp_path, lab, "lab", "replay", "--json").stdout)
    assert [row["text"] for row in shown["events"][2:]] == ["echo", "echo_ok term=1"]
    assert shown["mistakes"][0]["sentence"].startswith("at 1.00 s, n1 answers")


def test_a_run_that_ends_before_it_is_judged_is_undecided() -> None:
    found = marked(WRONG % "", "without: [lost message]")
    assert (found.verdict.word, found.marks[0].state, found.points) == ("undecided", "not checked", 0)


@pytest.mark.long
def test_an_undecided_check_is_undecided_in_each_output(tmp_path: Path) -> None:
    lab, reason = lab_with(f"script: [{ASK}]", "at_most: {spread_s: 1}"), "has not measured spread_s"
    checked = shoal_in(tmp_path, lab, "lab", "check")
    assert checked.returncode == 3
    assert "0 of 1 points, undecided" in checked.stdout
    assert "check 1 of 1" in checked.stderr, "a log shows the progress, too"
    graded = grade_class(tmp_path, "./own")
    assert graded["grades"]["ada"]["verdict"] == "undecided"
    out = tmp_path / "grades"
    suite = ElementTree.parse(out / "ada" / "junit.xml").getroot()
    assert (suite.get("errors"), suite.get("failures"), len([*suite.iter("error")])) == ("1", "0", 1)
    files = ("index.html", "ada/index.html", "ada/results.json", "ada/junit.xml", "ada/grade.json")
    for text in (checked.stdout, graded["remarks"][0], *((out / file).read_text() for file in files)):
        assert reason in text
        assert "Wrong." not in text


def test_an_invariant_that_sees_no_frames_gives_no_points() -> None:
    invariant = PartitionBlocksFramesInvariant.name
    checks = f"[{{name: It, points: 1, conditions: [{{why: Wrong., invariants: [{invariant}]}}]}}]"
    lab = LabFile("own", f"title: Own\ncluster: {{nodes: 1}}\nchecks: {checks}")
    assert grade(GradingJob(lab, "ada", (0,), {})).verdict.word == "undecided"


def test_a_student_whose_lab_has_moved_is_told_which_file_to_correct(tmp_path):
    (tmp_path / "student.yaml").write_text(f"lab: {tmp_path}/moved\nstudent: Ada\n")
    with pytest.raises(LabError, match=r"if it has moved, correct `lab` in .*student\.yaml"):
        StudentLabFolder.from_folder(tmp_path)
