"""What clients record, and what they print."""

import math

import pytest

from shoal.judge import BadLine, History, HistoryFull, Operation, Outcome, read_history


def test_a_client_records_what_it_was_answered() -> None:
    clock = iter([1.0, 2.0, 3.0])
    history = History(lambda: next(clock))
    with history.operation("alice", "read", "x", server="n1") as call:
        call.result = 4
    assert list(history) == [Operation("alice", "read", "x", None, 4, 1.0, 2.0, Outcome.OK, "n1")]
    history.begin("alice", "write", "x", 5)
    assert [operation.outcome for operation in history] == [Outcome.OK, Outcome.UNKNOWN]


def test_after_an_exception_nobody_knows_whether_it_happened() -> None:
    history = History(lambda: 1.0)
    with pytest.raises(TimeoutError), history.operation("alice", "write", "x", 4):
        raise TimeoutError
    with history.operation("alice", "write", "x", 5) as call:
        call.fail()  # as after a refused connection
    assert [(operation.outcome, operation.end) for operation in history] == [
        (Outcome.UNKNOWN, math.inf),
        (Outcome.FAILED, 1.0),
    ]


def test_only_the_first_end_counts() -> None:
    history = History(lambda: 1.0)
    call = history.begin("alice", "read", "x")
    call.give_up()
    call.succeed(4)
    assert [operation.outcome for operation in history] == [Outcome.UNKNOWN]


def test_a_full_history_says_so() -> None:
    history = History(lambda: 1.0, operations_max=1)
    history.begin("alice", "read")
    with pytest.raises(HistoryFull, match="larger operations_max"):
        history.begin("alice", "read")


def test_what_clients_print_becomes_a_history() -> None:
    lines = [
        (1.0, "c1", "starting"),
        (1.1, "c1", '{"argument": [1, 2], "begin": 1, "function": "cas", "key": "x", "server": "n1"}'),
        (1.2, "c2", '{"begin": 1, "function": "read", "client": "bob"}'),
        (1.3, "c1", '{"end": 1, "result": true}'),
        (1.4, "c2", '{"end": 1, "outcome": "failed"}'),
        (1.5, "c2", '{"level": "info", "end": 7}'),
        (1.6, "c1", '{"begin": 2, "function": "wri'),
        (1.7, "c1", '{"begin": 1, "function": "read"}'),
    ]
    assert list(read_history(lines, late_s=0.125)) == [
        Operation("c1", "cas", "x", [1, 2], True, 1.1 - 0.125, 1.3, Outcome.OK, "n1"),
        Operation("bob", "read", "", None, None, 1.2 - 0.125, 1.4, Outcome.FAILED),
        Operation("c1", "read", begin=1.7 - 0.125),
    ]


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        ('{"begin": 1, "function": write}', "c1 at 1.00 s: .*malformed"),
        ('{"begin": 1, "function": "read", "argumnet": 2}', "argumnet"),
        ('{"end": 5}', "operation 5 ends, but it has not begun"),
    ],
)
def test_a_wrong_line_is_named(line: str, reason: str) -> None:
    with pytest.raises(BadLine, match=reason):
        read_history([(1.0, "c1", line)])


@pytest.mark.parametrize(("answer", "gaps"), [('{"end": 1}', 0), ('{"end": 1, "resu', 1)])
def test_an_unreadable_answer_stays_a_gap_when_its_number_is_used_again(answer: str, gaps: int) -> None:
    begin = '{"begin": 1, "function": "read"}'
    lines = [begin, answer, "{no JSON}", '{"no": "record"}', begin, '{"end": 1}']
    assert len(read_history((at, "c1", line) for at, line in enumerate(lines)).gaps) == gaps
