"""A client that never pauses has equal times, or nearly equal ones. The order of its lines still counts."""

import json
from functools import partial

import pytest

from shoal.judge import History, Queue, Register, Set, linearizable, read_history
from shoal.runs.checks.rules import LATE_S, check_output_against_rule
from shoal.scenario.results.result import Line
from shoal.scenario.schema.rules import ScenarioRule
from shoal.testbed.transcript import ContainerOutput


def client(*operations, name="app", start=0.0):
    """Each operation takes 1 ms, and the next begins at the time of its end."""
    for number, (function, argument, result) in enumerate(operations):
        at = round(start + number / 1000, 6)
        yield at, name, json.dumps({"begin": number, "function": function, "argument": argument})
        yield round(at + 0.001, 6), name, json.dumps({"end": number, "result": result})


def register(read):
    return ("write", 1, None), ("write", 2, None), ("read", None, read)


@pytest.mark.parametrize(
    ("model", "operations", "word"),
    [
        (Register(), register(1), "failed"),
        (Register(), register(2), "passed"),
        (Queue(), [("enqueue", 1, None), ("enqueue", 2, None), ("dequeue", None, 2)], "failed"),
        (Set(), [("add", 1, None), ("read", None, [])], "failed"),
        (Set(), [("read", None, []), ("add", 1, None), ("add", 2, None)], "undecided"),
    ],
)
def test_equal_times(model, operations, word):
    assert linearizable(read_history(client(*operations)), model).word == word


def test_a_clock_that_stands_still():
    history = History(lambda: 5.0)
    for function, argument, result in register(1):
        history.begin("c", function, "", argument).succeed(result)
    assert linearizable(history, Register()).word == "failed"


def live(*lines):
    lines = [Line(at=at, who=who, what=what) for at, who, what in sorted(lines, key=lambda line: line[0])]
    printed = ContainerOutput(lines=tuple(lines), late_s=(0.0,) * len(lines))
    return check_output_against_rule(ScenarioRule(model="register"), printed, 9.0, LATE_S)[0].verdict.word


def test_on_a_live_cluster_a_client_follows_itself():
    other = list(client(("read", None, 2), name="other", start=1.0))
    assert live(*client(*register(1))) == live(*client(*register(1)), *other) == "failed"
    assert live(*client(*register(2)), *other) == "passed"


def test_on_a_live_cluster_the_lines_of_one_client_can_be_late():
    late = client(("read", None, 1), name="late", start=0.03)  # in truth between the two writes
    assert live(*client(*register(2)), *late) == "passed"


def test_an_answer_behind_other_text_is_not_taken_for_none():
    *lines, (at, who, end) = client(*register(2), ("read", None, 1))
    assert (
        linearizable(read_history([*lines, (at, who, f"waiting... {end}")]), Register()).word == "undecided"
    )
    *lines, (at, who, end) = client(*register(2))
    assert linearizable(read_history([*lines, (at, who, f"I print {end}"), (at, who, end)]), Register())


def test_a_history_that_is_too_long_is_no_pass(monkeypatch):
    monkeypatch.setattr("shoal.runs.checks.rules.read_history", partial(read_history, operations_max=3))
    assert live(*client(*register(2))) == "passed"
    assert live(*client(*register(2), ("read", None, 2))) == "undecided"
