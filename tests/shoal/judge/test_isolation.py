"""The judge of transactions names each anomaly, and agrees with a search through all orders."""

import random

import pytest

from shoal.judge import Operation, Outcome, judge_isolation
from tests.tools.transactions import compared, played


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
    assert (name in {one.name for one in found.anomalies}, found.strongest) == (True, CASES[name][1])


def test_a_finding_is_the_shortest_cycle_in_sentences():
    ring = [txn("a= b+1"), txn("b= c+1"), txn("c= a+1")]
    verdict = judge_isolation([*ring, *CASES["G2-item"][0]]).verdict("serializable")
    assert [one.sentence for one in verdict.findings] == [
        "G2-item: T1 read key x without 1, which T2 appended; T2 read key y without 1, which T1 appended. "
        "So T1 would come before itself\n"
        "  T1 = read x: []; append y: 1 (ada, 0.000 to 1.000 s)\n"
        "  T2 = read y: []; append x: 1 (ada, 0.000 to 1.000 s)"
    ]


@pytest.mark.parametrize("seeds", [range(1000), pytest.param(range(1000, 50_000), marks=pytest.mark.further)])
def test_it_agrees_with_a_search_through_all_orders(seeds):
    wrong, counts = compared(seeds)
    assert wrong == []
    assert min(counts["passed"], counts["failed"]) > 100 * counts["undecided"]


def test_a_long_history_of_snapshots_has_only_write_skew():
    found = judge_isolation(played(random.Random(1), 3000, width=8))
    assert [one.name for one in found.anomalies] == ["G2-item"]
