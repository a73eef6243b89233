"""The judge of transactions names each anomaly, and agrees with a search through all orders."""

import random
from dataclasses import replace

import pytest

from shoal.judge import Operation, Outcome, judge_isolation
from tests.tools.transactions import as_registers, compared, played


def txn(text, at=0, outcome=Outcome.OK):
    """ "x+1 y=23" appends 1 to x, and reads [2, 3] in y."""
    steps = tuple(
        ("append", word[0], int(word[2:])) if word[1] == "+" else ("r", word[0], tuple(map(int, word[2:])))
        for word in text.split()
    )
    asked = tuple((function, key, None if function == "r" else value) for function, key, value in steps)
    return Operation("ada", "txn", "", asked, steps if outcome is Outcome.OK else None, at, at + 1, outcome)


CASES = {
    "G0": ([txn("x+1 y+1"), txn("x+2 y+2"), txn("x=12 y=21")], ()),
    "G1a": ([txn("x+1", outcome=Outcome.FAILED), txn("x=1")], ("read-uncommitted",)),
    "G1b": ([txn("x+1 x+2"), txn("x=1")], ("read-uncommitted",)),
    "G1c": ([txn("x+1 y=1"), txn("y+1 x=1")], ("read-uncommitted",)),
    "incompatible-order": ([txn("x+1"), txn("x+2"), txn("x=12"), txn("x=21")], ("read-uncommitted",)),
    "internal": ([txn("x=1 x+1")], ()),
    "G-single": ([txn("x+1 y+1"), txn("x= y=1")], ("read-committed",)),
    "lost-update": ([txn("x= x+1"), txn("x= x+2")], ("read-committed",)),
    "G-nonadjacent": ([txn("x+1"), txn("y+1"), txn("x=1 y="), txn("x= y=1")], ("read-committed",)),
    "G2-item": ([txn("x= y+1"), txn("y= x+1")], ("strong-snapshot-isolation",)),
    "G0-realtime": ([txn("x+1"), txn("x+2", 2), txn("x=21", 4)], ("serializable",)),
    "G-single-realtime": ([txn("x+1"), txn("x=", 2)], ("serializable",)),
}


@pytest.mark.parametrize("name", CASES)
def test_an_anomaly_is_named_with_the_strongest_level(name):
    found = judge_isolation(CASES[name][0])
    assert (name in {anomaly.name for anomaly in found.anomalies}, found.strongest) == (True, CASES[name][1])


def test_a_finding_is_the_shortest_cycle_in_sentences():
    ring = [txn("a= b+1"), txn("b= c+1"), txn("c= a+1")]
    verdict = judge_isolation([*ring, *CASES["G2-item"][0]]).verdict("serializable")
    assert [finding.sentence for finding in verdict.findings] == [
        "G2-item: T1 read key x without 1, which T2 appended; T2 read key y without 1, which T1 appended. "
        "So T1 would come before itself\n"
        "  T1 = read x: []; append y: 1 (ada, 0.000 to 1.000 s)\n"
        "  T2 = read y: []; append x: 1 (ada, 0.000 to 1.000 s)"
    ]


@pytest.mark.parametrize("seeds", [range(1000), pytest.param(range(1000, 50_000), marks=pytest.mark.release)])
@pytest.mark.long
def test_it_agrees_with_a_search_through_all_orders(seeds):
    wrong, counts = compared(seeds)
    assert wrong == []
    assert min(counts["passed"], counts["failed"]) > 100 * counts["undecided"]


@pytest.mark.long
def test_registers_agree_with_that_search():
    wrong, counts = compared(range(500), has_lists=False)
    assert wrong == []
    assert min(counts["passed"], counts["failed"]) > 4 * counts["undecided"]


@pytest.mark.parametrize(("reader", "word"), [("ada", "failed"), ("bob", "passed")])
def test_a_stale_register_breaks_real_time_and_the_writers_session(reader, word):
    history = as_registers([txn("x+1"), txn("x+2", 2), replace(txn("x=1", 4), client=reader)])
    found = judge_isolation(history, has_lists=False)
    assert "(ada wrote 1 by 1.000 s, and ada wrote 2 after that)" in str(found.verdict("strict-serializable"))
    assert found.verdict("strong-session-serializable").word == word
    assert found.verdict("serializable")


def test_a_stale_register_is_not_called_a_cycle_of_writes():
    history = as_registers([txn("x+1"), txn("x+2", 2), replace(txn("x=1", 4), client="bob")])
    found = judge_isolation(history, has_lists=False)
    assert [anomaly.name for anomaly in found.anomalies] == ["G-single-realtime"]


def test_reads_order_concurrent_writes_of_a_register():
    history = as_registers([txn("x+1"), txn("x+2"), txn("x=1", 2), txn("x=2", 4)])
    assert judge_isolation(history, has_lists=False).verdict("strict-serializable").word == "failed"


@pytest.mark.parametrize(
    ("read", "said"),
    [
        ("123", "3 follows the transaction's own 2"),
        ("132", "3 follows the transaction's own 1"),
        ("32", "it lacks 1"),
        ("21", "appended exactly [1, 2], in this order"),
    ],
)
def test_an_internal_anomaly_says_what_is_wrong(read, said):
    assert said in str(judge_isolation([txn(f"x+1 x+2 x={read}"), txn("x+3")]).verdict("serializable"))


def test_a_long_history_of_snapshots_has_only_write_skew():
    found = judge_isolation(played(random.Random(1), 3000, width=8))
    assert [anomaly.name for anomaly in found.anomalies] == ["G2-item"]
