"""Each model fails a short wrong history with the right finding, and passes its right twin."""

from dataclasses import replace

import pytest

from shoal.judge import Operation, Outcome
from shoal.judge.by_model.table import judge
from shoal.judge.by_model.terms import FinalState, JudgeOptions

EVENTUAL = JudgeOptions(is_eventual=True)


def done(at, function, argument=None, result=None, *, node="n1", **fields):
    return replace(Operation(node, function, "", argument, result, at, at + 0.5, Outcome.OK, node), **fields)


def final_reads(*results):
    return [
        done(10, "read", None, result, node=f"n{number}", phase="final")
        for number, result in enumerate(results, 1)
    ]


def txn(at, *steps):
    asked = tuple((kind, key, None if kind == "r" else value) for kind, key, value in steps)
    return done(at, "txn", asked, steps)


def said(model, history, terms=None, ending=None):
    return str(judge(model, history, terms, ending).verdict)


@pytest.mark.parametrize(
    ("total", "sentence"),
    [(5, ""), (8, ""), (4, "1 too few"), (10, "2 too many"), (6, "1 too many")],
)
def test_an_eventual_counter_ends_at_a_sum_of_its_additions(total, sentence):
    history = [done(1, "add", 5), done(2, "add", 3).unanswered(), done(3, "read", None, 0)]
    verdict = judge("counter", [*history, *final_reads(5, total)], EVENTUAL).verdict
    assert verdict.word == ("failed" if sentence else "passed")
    for finding in verdict.findings:
        assert (finding.kind, finding.operations[0].server) == ("wrong sum", "n2")
        assert sentence in finding.sentence


@pytest.mark.parametrize(
    ("reads", "sentence"),
    [
        (([1, 2], [2, 1]), "right"),
        (([1, 2], [1, 2, 1]), "doubled value: n2 shows 1 at 10.50 s twice in one answer"),
        (([1, 2], [1]), "missing value: n2 has never got 1 of 2 values: 2; n1 got 2 from a client at 2.00 s"),
        (([1], [1]), "lost value: 1 accepted values are on no node any more: 2; n1 had accepted 2 at 2.50 s"),
    ],
)
def test_an_eventual_set_ends_with_each_value_once_on_each_node(reads, sentence):
    assert said("set", [done(1, "add", 1), done(2, "add", 2), *final_reads(*reads)], EVENTUAL) == sentence


@pytest.mark.parametrize(
    ("asked", "pairs", "kind", "words"),
    [
        (1, [(1, "b"), (2, "c")], None, "right"),
        (2, [(2, "c"), (3, "a")], "doubled message", "at the offsets 0 and 3"),
        (0, [(1, "b"), (0, "a")], "backwards", "shows 0 after offset 1"),
        (1, [(0, "a")], "backwards", "shows 0 although n1 has asked for 1 and later"),
        (0, [(0, "a"), (2, "c")], "skipped message", "shows offset 2 to n1, but not 1"),
    ],
)
def test_a_poll_shows_each_message_from_its_offset_once_and_in_order(asked, pairs, kind, words):
    sends = [done(offset, "send", message, offset, key="k") for offset, message in enumerate("abc")]
    polls = [done(5, "poll", {"k": 0}, {"k": [*enumerate("abc")]})]
    polls += [done(6, "poll", {"k": asked}, {"k": pairs})]
    verdict = judge("kafka", sends + polls).verdict
    assert [finding.kind for finding in verdict.findings] == ([kind] if kind else [])
    assert words in str(verdict)


def test_a_log_without_a_confirmed_append_is_no_pass():
    append, read = done(1, "append", 1), done(2, "read", None, [1])
    assert said("log", [append, read]) == "right"
    assert said("log", [append.unanswered(), read]) == "not decided: no append has succeeded"


def test_a_log_that_nobody_has_read_is_no_pass_beside_one_that_is_right():
    right = [done(1, "append", 1, key="a"), done(2, "read", None, [1], key="a")]
    unread = done(3, "append", 2, key="b")
    assert "not decided: the reads lack 1 confirmed value" in said("log", [*right, unread])
    assert said("log", [*right, unread.unanswered()]) == "right"


@pytest.mark.parametrize(("read", "word"), [((1, 2), "passed"), ((2, 1), "failed")])
def test_plain_appends_and_reads_are_transactions_of_one_step(read, word):
    history = [done(1, "append", 1, key=0), done(2, "append", 2, key=0), done(3, "read", None, read, key=0)]
    assert (
        judge("list-append", history, JudgeOptions(isolation=("strict-serializable",))).verdict.word == word
    )


def test_a_transaction_with_a_step_of_another_model_is_refused():
    with pytest.raises(ValueError, match='a transaction has "r" and "w", not "append"'):
        judge("rw-register", [txn(1, ("append", 0, 1))])


def test_a_model_without_final_reads_refuses_them():
    with pytest.raises(ValueError, match="this model has no final reads"):
        judge("lock", [done(1, "acquire", None, True), *final_reads(1)], ending=FinalState(settle_s=1))


TORN = [txn(1, ("w", 0, 1), ("w", 1, 1)), txn(1, ("w", 0, 2), ("w", 1, 2)), txn(1, ("r", 0, 1), ("r", 1, 2))]
"""No cycle is certain, but neither order of the two writers explains the read."""


def test_a_level_that_is_neither_broken_nor_proved_is_no_pass():
    terms = JudgeOptions(isolation=("cursor-stability",))
    assert said("rw-register", TORN, terms) == (
        "not decided: no anomaly breaks cursor-stability, but the reads prove only read-committed"
    )
    assert said("rw-register", [*TORN[:2], txn(1, ("r", 0, 2), ("r", 1, 2))], terms) == "right"


@pytest.mark.parametrize(("late", "word"), [(1, "failed"), (2, "undecided")])
def test_a_counter_has_skipped_a_write_only_if_late_writes_cannot_look_like_the_markers(late, word):
    adds = [done(at, "add", 1) for at in range(4)]
    markers = [done(at, "add", 1, phase="marker") for at in (11, 12)]
    before = final_reads(4, 4 - late)
    after = [replace(read, result=read.result + 2, begin=20, end=21, phase="marker") for read in before]
    verdict = judge("counter", [*adds, *before, *markers, *after], ending=FinalState(settle_s=5)).verdict
    assert verdict.word == word
    assert all(finding.kind == "replicas differ" for finding in verdict.findings)


def test_a_cycle_whose_ends_are_both_anti_dependencies_is_not_called_nonadjacent():
    history = [
        txn(1, ("r", "x", 1), ("r", "y", None), ("w", "z", 1)),
        txn(1, ("w", "y", 1)),
        txn(1, ("r", "y", 1), ("r", "x", None), ("r", "z", None)),
        txn(1, ("w", "x", 1)),
        txn(1, ("r", "z", 1), ("r", "y", None)),
    ]
    anomalies = judge("rw-register", history).isolation.anomalies
    assert {one.name: len(one.operations) for one in anomalies} == {"G-nonadjacent": 4, "G2-item": 3}
