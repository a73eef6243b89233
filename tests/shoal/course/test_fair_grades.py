"""The random runs of the labs find mistakes of scale and of progress, and name the rule that is broken."""

import re

import pytest
from msgspec.structs import replace

from shoal.course.checks.program_checks import StudentProgramChecker, config_and_seed_for_repetition
from shoal.course.checks.student_program import jail_limits, prepare_program_invocation
from shoal.course.grade import ConditionOutcome, failed_condition_verdict, run_lab_checks
from shoal.course.lab import Condition, Lab, LabCheck, LabError
from shoal.course.loading.load import LABS, LabFile, built_in_labs, find, load
from shoal.course.submissions import write_files
from shoal.course.teacher.verify import DeliberatelyWrongSolution, solution_files, wrong_answers
from shoal.judge.verdict import Verdict


def mark_in(run, lab_name, changes, tmp_path, seed=0):
    """Grade a changed solution by the conditions of one run."""
    folder = find(lab_name)
    wrong = wrong_answers(folder).get(str(changes)) or DeliberatelyWrongSolution(
        replace=changes, loses=(), says=""
    )
    tmp_path.mkdir(exist_ok=True)
    write_files(solution_files(folder, seed, wrong), tmp_path / "app")
    lab = load(folder).parse_with_seed(seed)
    conditions = tuple(condition for condition in lab.all_check_conditions() if condition.run == run)
    lab = replace(lab, checks=(replace(lab.checks[0], conditions=conditions),))
    checks = StudentProgramChecker(
        {seed: lab}, prepare_program_invocation(tmp_path / "app/main.py"), jail_limits()
    )
    return next(run_lab_checks(lab, {}, checks.check_condition))


MISTAKES = {
    "a long outage": ("18", "long-cuts", "a prepared node gives up", "No two answers may differ"),
    "a crash at rest": ("11", "crashes", "a state is confirmed but not saved", "the exact sum"),
    "a late retry": ("15", "retries", "answers expire", "exactly once|answer of the first time"),
    "each kind of request again": ("15", "retries", "a balance is read anew", "'s balance with msg_id"),
    "a name that is a prefix": (
        "13",
        "slow-store",
        [('f"log/{key}"', 'f"log/{key[:2]}"')],
        "no client has sent it there",
    ),
    "a value that recurs": (
        "17",
        "slow-messages",
        [("NOTHING)[0]:", 'NOTHING)[0] and message["copy"][1] != copies.get(message["key"], NOTHING)[1]:')],
        "Clients see one copy",
    ),
    "majorities of five that share one node": (
        "17",
        "search-of-five",
        [
            (
                '        ask_majority("put"',
                '        elif sum(reply["copy"][0] == version for reply in replies) >= 2:\n'
                "            return node.reply(message, value=value)\n"
                '        ask_majority("put"',
            )
        ],
        "Clients see one copy",
    ),
    "shown but not saved": ("17", "search-restart", "a read keeps its own copy only in memory", "one copy"),
    "a false refusal": (
        "17",
        "slow-messages",
        [("    def found", "    node.after(1, lambda: node.refuse(message, 11))\n\n    def found")],
        "'s write of .* with error 11",
    ),
    "two votes": (
        "14",
        "search-election",
        [('role, leader = "follower", message["src"]', 'globals().update(role="follower", vote=None)')],
        r"Each node has one vote(?s:.*)in term \d+, n\d votes for n\d at .*, and for n\d",
    ),
    "confirmed messages stay hidden": ("13", "adversary", [("[offset:]", "[offset:2]")], "end without it"),
    "no new writes after a restart": (
        "11",
        "crashes",
        [
            ("sums = load", 'is_stuck = load("sums", {})\nsums = load'),
            ("    delta =", "    if is_stuck: return\n    delta ="),
        ],
        "must carry out requests again(?s:.*)confirms none of 3 add requests",
    ),
}


@pytest.mark.long
@pytest.mark.parametrize("name", MISTAKES)
def test_the_adversary_finds_the_mistake(name, tmp_path):
    lab, run, changes, reason = MISTAKES[name]
    config = load(find(lab)).parse_with_seed(0).runs[run]
    assert config.search or not config.script
    mark = mark_in(run, lab, changes, tmp_path)
    assert mark.state == "failed"
    assert re.search(reason, mark.student_feedback())


@pytest.mark.long
def test_a_copy_of_a_failed_request_must_not_succeed(tmp_path):
    forgets_failures = [
        ("def apply(", "failed = []\ndef apply("),
        ('        return {"type": "error", "code": 22}', "        return failed.append(request) or ERROR_22"),
        ("ERROR_22", '{"type": "error", "code": 22}'),
        ("if all(request != message", "if message in failed or all(request != message"),
    ]
    assert mark_in("copies", "14", forgets_failures, tmp_path).why.startswith("Clients see one copy")


@pytest.mark.long
def test_the_rule_is_that_of_the_failed_request_and_costs_no_other_run(tmp_path):
    second_veto = [('states.get(message["txn"], "aborted") != "aborted"', 'message["txn"] in states')]
    mark = mark_in("veto", "18", second_veto, tmp_path / "first")
    assert (mark.why.startswith("A node takes a veto"), mark.hint) == (True, "")
    assert mark_in("kept-veto", "18", second_veto, tmp_path / "second").state == "passed"


def test_a_missing_id_is_not_called_a_double(tmp_path):
    mark = mark_in("one-node", "9", [("message, id=", "message, value=")], tmp_path)
    assert ("twice" in mark.student_feedback(), 'which has no "id"' in mark.seen) == (False, True)


def test_a_guess_is_marked_as_a_hint(tmp_path):
    rule, seen, hint, _ = (
        mark_in("crash", "9", "a counter that begins anew", tmp_path).student_feedback().splitlines()
    )
    assert rule == "Every id must be unique (step 2)."
    assert re.fullmatch(r"Seen: .* gives the id .*, as n\d did 0\.00[1-9] s earlier", seen)
    assert hint.startswith("Hint (a common cause, which may not be yours): ")


@pytest.mark.parametrize("folder", built_in_labs()[8:18], ids=lambda folder: folder.name)
def test_each_lab_checks_progress_after_long_faults_that_its_text_announces(folder):
    lab = load(folder).parse_with_seed(0)
    runs = [lab.runs[condition.run] for condition in lab.all_check_conditions()]
    assert any(run.recovery and "lull" in run.nemesis for run in runs)
    assert re.search(r"many\sminutes", (folder / "text.md").read_text())


@pytest.mark.parametrize("needs", [("open", "wrong"), ("wrong", "open")])
def test_a_check_that_needs_a_failed_one_is_lost_although_another_is_undecided(needs):
    verdicts = {"open": Verdict(undecided=("a limit",)), "wrong": failed_condition_verdict("stale")}
    checks = [LabCheck(name=name, points=1, conditions=(Condition(run=name),)) for name in verdicts]
    lab = Lab(title="t", checks=(*checks, replace(checks[0], name="last", needs=needs)))
    *_, mark = run_lab_checks(lab, {}, lambda condition: ConditionOutcome(verdicts[condition.run]))
    assert (mark.shown_points, mark.why) == ("0", 'Not checked, because "wrong" fails.')


def test_tries_take_the_sizes_in_turn():
    run = load(find("9")).parse_with_seed(0).runs["adversary"]
    assert [config_and_seed_for_repetition(run, 0, number)[0].nodes for number in range(1, 5)] == [3, 1, 2, 3]


@pytest.mark.parametrize(
    ("right", "wrong", "error"),
    [
        ("  all_agree: *agree\n", "", 'add "why" here, or "all_agree" to the lab\'s promises'),
        ("tries: 6", "sizes: [{nodes: 5}]", "raise tries to 2"),
        ("    script:", "    recovery: 1s\n    script:", "recovery needs a time_limit, and no script"),
        ("    script:", "    observe: [offer]\n    script:", "observe needs a rule"),
        ("runs:", "readable: [port]\nruns:", 'there is no fact "port"'),
    ],
)
def test_a_mistake_in_these_keys_is_told(right, wrong, error):
    file = load(LABS / "template-program")
    with pytest.raises(LabError, match=re.escape(error)):
        LabFile("mine", file.text.replace(right, wrong), file.rules).parse_with_seed(0)


@pytest.mark.slow
@pytest.mark.long
def test_a_heartbeat_that_waited_in_a_frozen_node_costs_no_point(tmp_path):
    assert mark_in("long-absences", "12", (), tmp_path, seed=99).state == "passed"
