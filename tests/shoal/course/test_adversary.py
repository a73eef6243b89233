"""The adversary finds mistakes that no script was written for, and a teacher's rule has three verdicts."""

import re

import pytest
from click.testing import CliRunner

from shoal.cli.main import shoal
from shoal.course.grading import GradingJob, grade
from shoal.course.lab import LabError
from shoal.course.loading.load import LABS, LabFile, find, load
from shoal.course.teacher.verify import DeliberatelyWrongSolution, solution_files, verify
from tests.tools.mutants import agrees_with_notes, grades

TEMPLATE = LABS / "template-program"
LAB = """
title: One run
runs: {it: {%s}}
checks: [{name: It, points: 1, conditions: [{why: It fails., run: it}]}]
"""
ASK = "script: [{do: ask, body: {type: largest}}], rule: judge"


def mark_of(lab, run, *changes, rules=""):
    files = solution_files(find(str(lab)), 0, DeliberatelyWrongSolution(replace=changes, loses=(), says=""))
    return grade(GradingJob(LabFile("mine", LAB % run, rules), "", (0,), files, trusts=True)).marks[0]


@pytest.mark.long
@pytest.mark.parametrize(
    ("lab", "run", "kind", "old", "new"),
    [
        (
            15,
            "nodes: 1, requests: request, rule: exactly_once",
            "crash-point, retry",
            'save("account", [balance, last])',
            'node.after(0, lambda: save("account", [balance, last]))',
        ),
        (11, "workload: pn-counter", "retry", "", ""),
        (
            15,
            "nodes: 1, requests: request, rule: exactly_once",
            "crash-point, retry",
            'save("account", [balance, last])',
            'save("account", [balance, load("account", [0, {}])[1]]); save("account", [balance, last])',
        ),
    ],
    ids=["a save after its answer", "a request comes again", "a crash between two saves"],
)
def test_a_fault_shows_a_mistake_that_timed_crashes_hide(lab, run, kind, old, new):
    rules, changes = load(find(str(lab))).rules, [(old, new)] if old else []
    run += ", time_limit: 4s, rate: 20, clients: 9, nemesis_interval: 0.3s, tries: 2, nemesis: "
    assert mark_of(lab, f"{run}[{kind}]", *changes, rules=rules).state == "failed"
    assert mark_of(lab, f"{run}[crash]", *changes, rules=rules).state == "passed"


@pytest.mark.parametrize(("kinds", "state"), [("", "passed"), ("clock-skew", "failed")])
def test_clocks_differ_only_with_clock_skew(kinds, state):
    rules = "def judge(history): assert len({str(one.result) for one in history}) == 1"
    times = ("number=max(numbers))\n\n\nnode", "at=__import__('time').time())\n\n\nnode")
    assert mark_of(TEMPLATE, f"{ASK}, nemesis: [{kinds}]", times, rules=rules).state == state


@pytest.mark.parametrize(
    ("body", "state", "seen"),
    [
        ("assert [one.server for one in history] == ['n1', 'n2', 'n3']", "passed", ""),
        (
            "assert history[0].result == {}, (f'it is {history[0].result}', history[0])",
            "failed",
            "it is {'number': 0}",
        ),
        ("raise Undecided('too few')", "not checked", "too few"),
        ("history[9]", "not checked", "has raised IndexError('list index out of range') in line 2"),
        ("return False", "not checked", "returns False: use assert"),
    ],
)
def test_a_rule_has_three_verdicts(body, state, seen):
    mark = mark_of(TEMPLATE, ASK, rules=f"from shoal.judge import Undecided\ndef judge(history): {body}")
    assert (mark.state, seen in mark.seen) == (state, True)


OWN = "time_limit: 1s, clients: 1, requests: request, last_requests: last, rule: judge, tries: 2"
REQUESTS = "def request(*_): return {'type': 'largest'}\ndef last(history): return [request()]\n"


def test_a_try_that_passes_does_not_hide_a_mistake_in_the_rule():
    rules = f"{REQUESTS}left = [1]\ndef judge(history): left.pop()"
    assert mark_of(TEMPLATE, OWN, rules=rules).state == "not checked"


def test_a_mistake_in_the_requests_leaves_one_check_undecided():
    mark = mark_of(TEMPLATE, OWN, rules=REQUESTS.replace("[request()]", "[][0]") + "def judge(history): 0")
    assert mark.state == "not checked"
    assert "last in the lab's rules.py has raised IndexError" in mark.seen


def test_the_last_requests_reach_nodes_without_a_client():
    rules = f"{REQUESTS}def judge(history): assert len({{one.server for one in history}}) == 3"
    assert mark_of(TEMPLATE, OWN, rules=rules).state == "passed"


def test_a_script_waits_longer_if_the_adversary_delays_messages():
    slow = ("node.reply(message, value=value)", "node.after(2.5, lambda: node.reply(message, value=value))")
    run = "nemesis: [latency], script: [{do: ask, body: {type: read, key: 1}}]"
    assert mark_of(17, run, slow).state == "passed"


def test_a_program_can_ask_a_service_before_it_answers_init():
    asks = """import json
init = json.loads(input())
me, body = init["dest"], {"type": "read", "key": 1, "msg_id": 1}
print(json.dumps({"src": me, "dest": "lin-kv", "body": body}), flush=True)
input()
body = {"type": "init_ok", "in_reply_to": init["body"]["msg_id"]}
print(json.dumps({"src": me, "dest": init["src"], "body": body}), flush=True)
from node import"""
    run = "services: true, script: [{do: wait, for: 1s}]"
    assert mark_of(TEMPLATE, run, ("from node import", asks)).state == "passed"


@pytest.mark.parametrize(
    ("run", "error"),
    [
        (ASK.replace("judge", "jugde"), 'rules.py has no function "jugde": it has judge'),
        ("time_limit: 1s, requests: judge", "requests needs a rule"),
        (f"{ASK}, nemesis: [crash-point]", "crash-point needs a time_limit"),
        (f"{ASK}, nemesis: [crush]", 'did you mean "crash"'),
        ("script: [{do: ask, client: carol, body: {type: a}}]", "client needs a whole number as the msg_id"),
    ],
)
def test_a_mistake_in_a_run_is_told(run, error):
    with pytest.raises(LabError, match=re.escape(error)):
        LabFile("mine", LAB % run, "def judge(history): pass").parse_with_seed(0)


@pytest.mark.long
def test_an_early_mistake_costs_only_its_own_points():
    files = solution_files(
        find("9"), 0, DeliberatelyWrongSolution(replace=(('message["echo"]', "0"),), loses=(), says="")
    )
    assert [
        mark.points for mark in grade(GradingJob(load(find("9")), "", (0,), files, trusts=True)).marks
    ] == [
        0,
        2,
        1,
        1,
    ]


@pytest.mark.long
def test_a_new_lab_with_a_program_works(tmp_path):
    made = CliRunner().invoke(shoal, ["lab", "new", str(tmp_path / "mine"), "--kind", "program"])
    assert (made.exit_code, (tmp_path / "mine/rules.py").exists()) == (0, True)
    assert verify(tmp_path / "mine", 0) == []


@pytest.mark.release
def test_the_notes_name_each_mutant_that_keeps_its_points():
    """Tries only lab 9. `python -m tests.tools.mutants` tries the others, which takes much longer."""
    assert [name for name, run in grades("9") if not agrees_with_notes("9", name, run)] == []
