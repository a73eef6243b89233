"""The search for one order of all transactions, which decides where the reads show no order."""

from dataclasses import replace

import pytest

from shoal.judge import Outcome
from shoal.judge.by_model.serial_order import check_strict_serializability
from shoal.judge.by_model.table import judge
from shoal.judge.by_model.terms import JudgeOptions
from tests.shoal.judge.test_by_model import TORN, txn

STRICT = JudgeOptions(isolation=("strict-serializable",))


def word(*history):
    return check_strict_serializability(history, None).word


def test_a_read_that_no_order_explains_is_named_with_the_writers():
    later = txn(2, ("r", 0, 1), ("r", 1, 2), ("r", 2, None))
    verdict = judge("rw-register", TORN, STRICT).verdict
    assert [finding.kind for finding in verdict.findings] == ["not strict-serializable"]
    assert "(read 0: 1, read 1: 2, read 2: nothing) from n1 at 2.50 s, together with" in str(
        check_strict_serializability([*TORN[:2], later], None)
    )


@pytest.mark.parametrize(("read", "expected"), [((1, 2), "passed"), ((2, 1), "failed"), ((), "failed")])
def test_a_list_has_its_appends_in_their_order(read, expected):
    appends = [txn(0, ("r", 0, ())), txn(1, ("append", 0, 1)), txn(2, ("append", 0, 2))]
    assert word(*appends, txn(3, ("r", 0, read))) == expected


@pytest.mark.parametrize(
    ("write", "read"), [(("w", 0, 1), 1), (("append", 0, 1), (1,)), (("w", 0, (1, 2)), (1, 2))]
)
def test_an_unanswered_transaction_may_have_committed_but_a_failed_one_has_not(write, read):
    writer, reader = txn(1, ("r", 1, None), write), txn(2, ("r", 0, read))
    assert word(writer.unanswered(), reader) == "passed"
    assert word(writer.unanswered(), txn(2, ("r", 0, None))) == "passed"
    assert word(replace(writer, outcome=Outcome.FAILED, result=None), reader) == "failed"


def test_an_empty_list_is_a_value_of_a_register():
    history = [txn(1, ("w", 0, ())), txn(1, ("w", 0, 2)), txn(2, ("r", 0, ()))]
    assert judge("rw-register", history, STRICT).verdict.word == "passed"
    assert word(txn(1, ("w", 0, ())), txn(2, ("r", 0, ()))) == "passed"
    assert word(txn(1, ("w", 0, ())), txn(2, ("r", 0, None))) == "failed"


@pytest.mark.parametrize("value", [7, (7, 8), ()])
def test_the_form_of_a_registers_value_does_not_change_the_verdict(value):
    writers = [txn(1, ("w", 0, 1)), txn(1, ("w", 0, 2))]  # the guesses of their order fail
    history = [
        *writers,
        txn(2, ("r", 0, 2), ("w", 1, value)).unanswered(),
        txn(2, ("r", 0, 1), ("r", 1, value)),
    ]
    apart = [replace(transaction, client=f"c{number}") for number, transaction in enumerate(history)]
    assert judge("rw-register", apart, STRICT).verdict.word == "passed"


@pytest.mark.parametrize("named_max", [1, 4])
def test_a_finding_counts_the_transactions_that_it_does_not_name(monkeypatch, named_max):
    monkeypatch.setattr("shoal.judge.by_model.serial_order.NAMED_MAX", named_max)
    stale = [txn(1, ("w", 0, 1)), txn(2, ("w", 0, 2)), txn(3, ("r", 0, 1))]
    (finding,) = check_strict_serializability(stale, None).findings
    assert finding.sentence.endswith("and 1 earlier ones" if named_max == 1 else "from n1 at 2.50 s")
