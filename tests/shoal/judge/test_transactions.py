"""What a user hears about transactions."""

from typing import Any

import pytest

from shoal.judge import Decision, Operation, Outcome, judge_lists, judge_registers

OK, FAILED, UNKNOWN = Outcome
Steps = list[tuple[str, int, Any]]


def done(client: str, at: float, *steps: tuple[str, int, Any], outcome: Outcome = OK) -> Operation:
    """A transaction on n1 that takes half a second. Its reads are given as they were answered."""
    asked = [(name, key, None if name == "r" else value) for name, key, value in steps]
    result = list(steps) if outcome is OK else None
    end = float("inf") if outcome is UNKNOWN else at + 0.5
    return Operation(client, "txn", "", asked, result, at, end, outcome, "n1")


REGISTERS = {
    "value from nowhere: a read 7 for key 1 at 2.50 s from n1, but nobody ever wrote it": [
        done("a", 2, ("r", 1, 7)),
        done("a", 3, ("r", 1, 7)),
    ],
    "aborted read: b read 7 for key 1 at 2.50 s from n1, although a's transaction that wrote it had failed "
    "for sure": [done("a", 1, ("w", 1, 7), outcome=FAILED), done("b", 2, ("r", 1, 7))],
    "value from nowhere: b read 7 for key 1 at 2.50 s from n1, but a began to write it only at 3.00 s": [
        done("b", 2, ("r", 1, 7)),
        done("a", 3, ("w", 1, 7)),
    ],
    "intermediate read: b read 7 for key 1 at 2.50 s from n1, although a's transaction wrote to that key "
    "again after it": [done("a", 1, ("w", 1, 7), ("w", 1, 8)), done("b", 2, ("r", 1, 7))],
    "own write ignored: a read nothing for key 1 at 1.50 s from n1, although the same transaction had "
    "written 7 before": [done("a", 1, ("w", 1, 7), ("r", 1, None))],
}

LISTS = {
    "value from nowhere: a read 7 for key 1 at 2.50 s from n1, but nobody ever wrote it": [
        done("a", 2, ("r", 1, [7]))
    ],
    "contradicting lists: d read [8] for key 1 at 3.50 s from n1: 8 is number 1 in it, but c read 7 there "
    "at 2.50 s": [
        done("a", 1, ("append", 1, 7)),
        done("b", 1, ("append", 1, 8)),
        done("c", 2, ("r", 1, [7, 8])),
        done("d", 3, ("r", 1, [8])),
        done("d", 4, ("r", 1, [7, 8])),
    ],
    "lost append: 7 was appended to key 1 by a, and confirmed at 1.50 s, but none of 2 later reads "
    "shows it": [done("a", 1, ("append", 1, 7)), done("b", 2, ("r", 1, None)), done("b", 3, ("r", 1, []))],
    "doubled append: b read [7, 7] for key 1 at 2.50 s from n1: 7 is in it twice, but was appended once": [
        done("a", 1, ("append", 1, 7)),
        done("b", 2, ("r", 1, [7, 7])),
    ],
}


@pytest.mark.parametrize("sentence", REGISTERS)
def test_a_mistake_with_registers_has_its_sentence(sentence: str) -> None:
    assert str(judge_registers(REGISTERS[sentence])) == sentence


@pytest.mark.parametrize("sentence", LISTS)
def test_a_mistake_with_lists_has_its_sentence(sentence: str) -> None:
    assert str(judge_lists(LISTS[sentence])) == sentence


def test_right_transactions_pass() -> None:
    assert judge_registers(
        [
            done("a", 1, ("r", 1, None), ("w", 1, 7), ("r", 1, 7)),
            done("b", 1, ("w", 1, 8), outcome=UNKNOWN),
            done("c", 2, ("r", 1, 8)),
        ]
    )
    assert judge_lists(
        [
            done("a", 1, ("append", 1, 7), ("append", 1, 8), ("r", 1, [7, 8])),
            done("b", 1, ("append", 1, 9), outcome=UNKNOWN),
            done("c", 2, ("r", 1, [7, 8]), ("append", 1, 6), ("r", 1, [7, 8, 6])),
        ]
    )


def test_without_an_answer_nothing_is_decided() -> None:
    assert judge_lists([]).decision is Decision.UNDECIDED


def test_an_answer_to_another_question_is_found() -> None:
    wrong = Operation("a", "txn", "", [("r", 1, None)], [("r", 2, 7)], 1, 2, OK, "n1")
    assert [finding.kind for finding in judge_registers([wrong]).findings] == ["malformed answer"]


def test_values_that_do_not_tell_who_wrote_them_are_refused() -> None:
    with pytest.raises(ValueError, match="each value must be written once"):
        judge_registers([done("a", 1, ("w", 1, 7)), done("b", 1, ("w", 1, 7))])
