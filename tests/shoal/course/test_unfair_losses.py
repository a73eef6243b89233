"""A leftover program, a slow machine or a gap of the grader changes no grade unnoticed."""

import itertools
import time

import pytest

from shoal.course.checks import cluster_checks
from shoal.course.checks.program_checks import maelstrom_settings_of
from shoal.course.grading import grade
from shoal.course.job import GradingJob
from shoal.course.lab import LabError, LabRunConfig
from shoal.course.loading.load import find, load
from shoal.course.maelstrom.programs.real_time import RealTimeProgram
from shoal.course.maelstrom.real_time_gaps import DelayMonitor
from shoal.course.maelstrom.settings import Limits
from shoal.course.submissions import read_student_work, write_files
from shoal.course.teacher.verify import solution_files
from shoal.node.model.gaps import Gap
from tests.shoal.course.small_lab import LAB, PROGRAM, WRONG_PROGRAM, write_lab

RIGHT_JS = b"const node = require('./node.js')\nnode.on('ping', one => node.reply(one, { sum: 5 }))\n"
EXECUTABLE = b"""#!/usr/bin/env python3
import json, sys, time
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    time.sleep(WAIT_S if body["type"] == "ping" else 0)
    answer = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], "sum": 5}
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": answer}), flush=True)
"""
AT_ONCE = LAB.replace("nodes: 1,", "nodes: 1, rule: at_once,")


def first_mark(folder, files, text=LAB):
    (folder / "lab").mkdir()
    (folder / "lab/rules.py").write_text((find("10") / "rules.py").read_text())
    file = load(write_lab(folder, text=text))
    write_files(files, folder / "ada")
    work = read_student_work({"": folder / "ada"}, file.name, file.parse_with_seed(0))
    answer = f"subnet: {file.parse_with_seed(0).correct_answers['subnet']}".encode()
    return grade(GradingJob(file, "Ada", (0,), work.files | {"answers.yaml": answer})).marks[0]


@pytest.mark.slow
@pytest.mark.parametrize(
    "files",
    [
        {"main.py": WRONG_PROGRAM, "main.js": RIGHT_JS},
        {"main.py": PROGRAM, "main.js": b"process.exit(1)"},
        {"main": b"\x7fELF\0\xff", "src/main.py": PROGRAM},
        {"main.py": WRONG_PROGRAM, "main": EXECUTABLE.replace(b"WAIT_S", b"0")},
    ],
)
def test_an_old_attempt_beside_the_answer_costs_nothing(tmp_path, files, jails, node_js):
    assert first_mark(tmp_path, files).state == "passed"


@pytest.mark.slow
@pytest.mark.long
def test_a_machine_that_stalls_costs_no_point(tmp_path, monkeypatch, jails):
    write = RealTimeProgram.write_stdin

    def write_late(program, line):
        time.sleep(0.3)
        write(program, line)

    monkeypatch.setattr(RealTimeProgram, "write_stdin", write_late)
    mark = first_mark(tmp_path, {"main": EXECUTABLE.replace(b"WAIT_S", b"0")}, AT_ONCE)
    assert (mark.undecided, "the machine has delayed it" in mark.seen) == (True, True)


@pytest.mark.slow
@pytest.mark.long
def test_a_node_that_needs_long_to_compute_loses_no_point(tmp_path, jails):
    busy = b"end = time.time() + 0.4\n    while time.time() < end: pass\n    time.sleep(0"
    assert first_mark(tmp_path, {"main": EXECUTABLE.replace(b"time.sleep(WAIT_S", busy)}, AT_ONCE).undecided


@pytest.mark.slow
def test_a_program_that_waits_on_a_fast_machine_loses_the_point(tmp_path, monkeypatch, jails):
    monkeypatch.setattr(DelayMonitor, "longest_delay_s", lambda _: 0.01)
    assert first_mark(tmp_path, {"main": EXECUTABLE.replace(b"WAIT_S", b"0.4")}, AT_ONCE).state == "failed"


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize(("share", "state"), [(0.001, "passed"), (1.0, "failed")])
def test_python_on_virtual_time_is_charged_only_for_its_share_of_a_processor(
    tmp_path, monkeypatch, jails, share, state
):
    monkeypatch.setattr("shoal.course.checks.student_program.LIMITS", Limits(timeout_s=0.5))
    monkeypatch.setattr(
        "shoal.engines.simulator.kernel.fork_server.cpu_seconds_if_runnable",
        lambda _: time.monotonic() * share,
    )
    program = b"for _ in range(50_000_000): pass\n" + PROGRAM
    assert first_mark(tmp_path, {"main.py": program}).state == state


@pytest.mark.slow
def test_a_fault_that_real_time_lacks_gives_no_point(tmp_path, jails):
    text = LAB.replace("nodes: 1,", "nodes: 1, nemesis: [clock-skew],")
    mark = first_mark(tmp_path, {"main": EXECUTABLE.replace(b"WAIT_S", b"0")}, text)
    assert (mark.undecided, "no skew" in mark.seen) == (True, True)


@pytest.mark.parametrize(
    "run",
    [
        *(LabRunConfig(nemesis=(kind,)) for kind in ("latency", "late-copy", "hold", "clock-skew")),
        *(load(find("10")).parse_with_seed(0).runs[name] for name in ("busy", "search-messages")),
    ],
)
def test_containers_refuse_what_they_cannot_apply(run):
    with pytest.raises(LabError, match="leave out --in-containers"):
        maelstrom_settings_of(run, None, "default")


@pytest.mark.slow
@pytest.mark.parametrize("is_of_answer", [True, False])
@pytest.mark.long
def test_a_dropped_option_leaves_a_check_open_only_if_it_is_the_checks(monkeypatch, docker_cli, is_of_answer):
    check, evaluate = cluster_checks.check_condition_on_cluster, cluster_checks._evaluate_condition
    gaps = (
        Gap("dropped", f"task {number} has no --read-only", "use real programs")
        for number in itertools.count()
    )

    def check_after_gap(condition, testbed, certain):
        if is_of_answer:
            testbed.gaps().record(next(gaps))
        return check(condition, testbed, certain)

    def evaluate_with_gap(condition, testbed, on_failed_probe):
        testbed.gaps().record(next(gaps))
        return evaluate(condition, testbed, on_failed_probe)

    monkeypatch.setattr(cluster_checks, "check_condition_on_cluster", check_after_gap)
    monkeypatch.setattr(cluster_checks, "_evaluate_condition", evaluate_with_gap)
    found = grade(GradingJob(load(find("1")), "Ada", (0,), solution_files(find("1"), 0)))
    assert found.verdict.word == ("passed" if is_of_answer else "undecided")
