"""The systematic search finds mistakes that need one fault at one moment, and says what it has covered."""

import re

import pytest
from click.testing import CliRunner

from shoal.cli.main import shoal
from shoal.course.lab import LabError
from shoal.course.loading.load import LabFile, find
from shoal.course.submissions import write_files
from shoal.course.teacher.verify import solution_files
from tests.shoal.course.commit_mistakes import MISTAKES, RIGHT, with_mistake
from tests.shoal.course.test_fair_grades import mark_in
from tests.support.choice import by_suite

LAB = """
title: Own
runs:
  ids:
    nodes: 1
    workload: unique-ids
    script:
      - {do: search, faults: [crash], for: 1s}
      - {do: send, body: {type: generate}}
      - {at: 2s, do: send, body: {type: generate}}
checks: [{name: It, points: 1, conditions: [{why: Every id must be unique., run: ids}]}]
"""
PROGRAM = """from node import Node, load, save
node = Node()
@node.on("generate")
def generate(message):
    count = load("count", 0) + 1
    {}; {}
node.run()
"""
SAVE, REPLY = 'save("count", count)', "node.reply(message, id=count)"


@pytest.fixture
def hand_in(tmp_path, monkeypatch):
    write_files({"lab.yaml": LAB.encode()}, tmp_path / "own")
    student = f"lab: {tmp_path / 'own'}\nstudent: ada\n".encode()
    write_files(solution_files(find("9"), 0) | {"student.yaml": student}, tmp_path / "ada")
    monkeypatch.chdir(tmp_path / "ada")
    return lambda *lines: (tmp_path / "ada/main.py").write_text(PROGRAM.format(*lines))


def output_of(command):
    return " ".join(CliRunner().invoke(shoal, command.split()).output.split())


@pytest.mark.slow
@pytest.mark.long
def test_a_failure_has_its_rule_its_faults_and_a_command_that_replays_it(hand_in):
    hand_in(REPLY, SAVE)
    told = output_of("lab check")
    assert "Every id must be unique." in told
    replayed = output_of(re.search(r"lab replay ids --seed \d+ --schedule crash@2", told)[0])
    for text in (told, replayed):
        assert "1 id is given more than once" in text
        assert "n1 sends generate_ok to c2: right after that, n1 crashes and starts again" in text
    assert output_of("lab check") == told


@pytest.mark.slow
def test_a_right_program_learns_what_was_covered(hand_in):
    hand_in(SAVE, REPLY)
    told = output_of("lab check")
    assert 'The run "ids" has tried 2 of 2 single faults.' in told
    assert "Hand in this folder." in told


@pytest.mark.slow
@pytest.mark.parametrize(
    ("schedule", "told"),
    [
        ("crash@99", "undecided: crash@99 fits no action"),
        ("drop@1", "undecided: drop@1 fits no action"),
        ("crash@2-3", '"crash@2-3" is no fault'),
        ("crash@2,crash@2", "needs a higher number"),
    ],
)
def test_a_schedule_that_cannot_be_played_does_not_pass(hand_in, schedule, told):
    hand_in(SAVE, REPLY)
    assert told in output_of(f"lab replay ids --schedule {schedule}")


@pytest.mark.parametrize(
    ("right", "wrong", "error"),
    [
        ("2s, do: send", "2s, do: ask", "after search, a script can have only"),
        ("2s, do: send, body: {type: generate}", "2s, do: kill", "kill and start cannot follow"),
        ("search, faults: [crash]", "wait", "send needs a search step"),
        ("workload: unique-ids", "", "nothing judges this search"),
        ("nodes: 1", "tries: 2", "a search chooses the faults"),
        ("type: generate", "type: make", "this workload cannot send"),
    ],
)
def test_a_mistake_in_a_search_is_told(right, wrong, error):
    with pytest.raises(LabError, match=error):
        LabFile("mine", LAB.replace(right, wrong)).parse_with_seed(0)


def fails_a_search(program, tmp_path):
    changes = [((find("18") / "solution/main.py").read_text(), program)]
    runs = "search-messages", "search-crashes", "search-veto"
    return any(mark_in(run, "18", changes, tmp_path / run).state == "failed" for run in runs)


@pytest.mark.slow
@pytest.mark.parametrize(
    "name",
    by_suite(
        MISTAKES,
        ordinary=["an abort that overtakes its prepare is ignored"],
        long=["the decision is saved after it is sent"],
    ),
)
def test_the_search_finds_a_mistake_in_another_style_of_commit(name, tmp_path):
    assert fails_a_search(with_mistake(name), tmp_path)


@pytest.mark.release
def test_that_style_passes_without_a_mistake(tmp_path):
    assert not fails_a_search(RIGHT, tmp_path)
