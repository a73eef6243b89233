"""Accepting one bug in a history excuses that bug, and no other."""

import random
from dataclasses import replace
from types import SimpleNamespace

import pytest

from shoal.engines.search.failures import bug_signature
from shoal.judge.bugs import separation
from shoal.report.failures import AcceptanceTally
from shoal.scenario.results.failure_ids import broad_id, failure_id
from shoal.scenario.schema.model import KillStep
from tests.tools.known_truth.histories.front_ends import judged
from tests.tools.known_truth.histories.properties import drawn, ids_of_doubts, trials
from tests.tools.known_truth.histories.store import BUGS, Call

FUNCTIONS = {"w": "write", "r": "read", "a": "add", "p": "append", "e": "enqueue", "d": "dequeue"}


@pytest.mark.parametrize("first", range(len(BUGS)), ids=[*BUGS])
@pytest.mark.long
def test_generated_histories(first):
    for case in map(drawn, range(first, 12 * len(BUGS), len(BUGS))):
        assert [trial.what for trial in trials(case) if trial.is_broken] == [], case


def history(text):
    """Read words such as w1 (write 1), r2 (a read got 2), r[1,2] and 1:R2 (client 1's final read got 2)."""
    calls = []
    for at, word in enumerate(text.split()):
        client, _, word = word.rpartition(":")
        function, value = FUNCTIONS[word[0].lower()], eval(word[1:] or "None")
        value = tuple(value) if isinstance(value, list) else value
        pair = (None, value) if function in ("read", "dequeue") else (value, None)
        calls.append(Call(int(client or 0), function, 1, *pair, at, at + 0.5, is_final=word[0].isupper()))
    return calls


def ids_of(result):
    return [*map(failure_id, result.verdict.findings)]


def outcome(model, known, calls, front_end="workload", *, accepts_doubts=False):
    """Accept the bug of one history in another. Return the places of the failures, or else the verdict."""
    known, calls = (history(each) if isinstance(each, str) else each for each in (known, calls))
    accepted = ids_of(judged(front_end, model, known))
    assert accepted
    result = judged(front_end, model, calls, accepted)
    if accepts_doubts:
        result = judged(front_end, model, calls, [*accepted, *ids_of_doubts(result)])
    return " ".join(identity.partition("@")[2] for identity in ids_of(result)) or result.verdict.word


STALE = "w1 w2 r1 r2 R2"


@pytest.mark.parametrize(
    ("model", "known", "calls", "expected"),
    [
        ("register", STALE, "w1 r w2 r1 w3 r2 w4 r3 r4 R4", "passed"),
        ("register", STALE, "w1 w2 r1 r2 w3 r3 r2 r2 w4 R4", "rolled-back"),
        ("register", STALE, "w1 w2 r1 w3 r1 w4 r1 R1", "ignored"),
        ("register", STALE, "w1 w2 r1 r2 w3 r2 r3 r w4 R4", "emptied"),
        ("register", STALE, "w1 w2 r1 r2 w3 0:R3 1:R2", "stay-apart"),
        ("register", "w1 r7 R1", "w1 r1 R7", "passed"),
        ("register", "w1 r7 R1", "w1 r1 0:R7 1:R1", "passed"),
        ("counter", "a1 a1 r1 r2 R2", "a1 a1 r2 a1 a1 r2 r3 r4 R4", "passed"),
        ("counter", "a1 a1 r1 r2 R2", "a1 a1 r1 r2 a1 a1 r3 R3", "some"),
        ("counter", "a1 a1 a1 r3 a1 r3 R3", "a1 a1 a1 r3 a1 r3 a1 r4 r0 a1 R1", "emptied"),
        ("counter", "a1 a1 r3 R3", "a1 a1 a1 a1 r8 R8", "many"),
        ("counter", "a1 a1 r1 r2 R2", "a1 a1 r1 r2 a1 0:R3 1:R2", "stay-apart"),
        ("set", "a1 a2 a3 R[1,3]", "a1 a2 a3 a4 R[4]", "emptied"),
        ("set", "a1 a2 a3 R[1,3]", "a1 a2 a3 a4 0:R[1,3,4] 1:R[]", "empty"),
        ("set", "a1 a2 0:R[1,2] 1:R[1]", "a1 a2 a3 0:R[1,3] 1:R[1]", "some"),
        ("log", "p1 p2 r[1,2] r[2,1] R[1,2]", "p1 p2 r[1,2] r[2,1] p3 p4 R[1,2,4]", "some"),
        ("queue", "e1 e2 e3 d1 d3 D", "e1 e2 e3 d1 d3 e4 e5 e6 d e7 D7 D", "emptied"),
        ("queue", "e1 e2 d9 d2 D", "e1 e2 e3 e4 d9 d2 d4 D", "some"),
        ("queue", "e1 e2 d9 d2 D", "e1 e2 e3 d1 d9 d3 D", "passed"),
    ],
)
def test_workload(model, known, calls, expected):
    assert outcome(model, known, calls) == expected


@pytest.mark.parametrize(
    ("model", "known", "calls", "expected"),
    [
        ("register", "w1 w2 r1 r2", "w1 w2 w1 w2 r2 r1 r2", "passed"),
        ("register", "w1 w2 r1 r2", "w1 w2 w1 w2 r2 r1 r1 r1", "rolled-back"),
        ("set", "a1 a2 r[1] r[1,2]", "a1 a2 r[1] r[1,2] r7", "other"),
        ("register", "w1 r7 r1", "w1 rTrue r1", "other"),
        ("counter", "a1 a1 r1 r2", "a1 a1 r1 r2 a1 r2 r2 r2", "some"),
        ("counter", "a.5 a.5 r.5 r1", "a.5 a.5 r.5 r1 r0 r0 r0", "undecided"),
    ],
)
def test_printed_history(model, known, calls, expected):
    assert outcome(model, known, calls, "printed") == expected


@pytest.mark.parametrize(
    ("front_end", "model", "known", "calls"),
    [
        ("workload", "register", STALE, "w1 w2 r1 w3 r3 R3"),
        ("workload", "register", STALE, "w1 w2 r1 r2 w3 r3 r2 w4 R4"),
        ("printed", "set", "a1 a2 r[1] r[1,2]", "a1 a2 r[1] r[1,2] a3 r[1,2]"),
        ("printed", "counter", "a1 a1 r1 r2", "a1 a1 r1 r2 a1 r2"),
    ],
)
def test_accepted_stale_reads_hide_no_short_rollback(front_end, model, known, calls):
    assert outcome(model, known, calls, front_end) == "undecided"
    assert outcome(model, known, calls, front_end, accepts_doubts=True) == "passed"


def test_accepted_doubt_hides_no_proven_rollback():
    calls = "w1 w2 r1 w3 w4 r4 r3 r3 w5 R5"
    (stale,) = ids_of(judged("workload", "register", history(STALE)))
    result = judged("workload", "register", history(calls), [stale, stale.replace("older", "or-lost")])
    assert [identity.partition("@")[2] for identity in ids_of(result)] == ["rolled-back"]


def lagging(model, seed):
    """Return the history of five clients, two of which read from a replica that lags by a few writes."""
    rng, calls, written = random.Random(seed), [], 0
    for at in range(300):
        client, times = at % 5, (at - 2 * rng.random(), at + 2 * rng.random())
        if at < 8 or rng.random() < 0.5:
            written += 1
            value = 1 if model == "counter" else written
            calls.append(Call(client, "write" if model == "register" else "add", 1, value, None, *times))
        else:
            seen = written - (rng.randint(0, 5) if client < 2 else 0)
            result = tuple(range(1, seen + 1)) if model == "set" else seen
            calls.append(Call(client, "read", 1, None, result, *times))
    result = tuple(range(1, written + 1)) if model == "set" else written
    return [*calls, Call(0, "read", 1, None, result, 310, 311, is_final=True)]


@pytest.mark.parametrize("model", ["register", "counter", "set"])
def test_lagging_replica_is_one_bug_in_every_seed(model):
    known, accepts_doubts = lagging(model, 0), model == "register"  # only there do writes erase the evidence
    for seed in range(1, 4):
        assert outcome(model, known, lagging(model, seed), accepts_doubts=accepts_doubts) == "passed"


def test_broad_id_accepts_the_bugs_that_share_it_and_lists_each():
    calls = history("w1 w2 r1 r2 w3 r3 r r3 R3")
    (finding,) = judged("workload", "register", calls).verdict.findings
    assert broad_id(finding) == "stale-value:register:78274395"
    result = judged("workload", "register", calls, [broad_id(finding)])
    tally = AcceptanceTally([broad_id(finding)])
    tally.count_run(result)
    exact = [f"{broad_id(finding)}@{place}" for place in ("older", "empty")]
    assert (result.passed, tally.as_json()[0]["exact_ids"]) == (True, exact)
    assert [line.split()[2] for line in tally.summary_lines()][1:] == [f"{each}," for each in exact]
    assert not judged("workload", "register", history("w1 w2 r1 r2 r9 R2"), [broad_id(finding)]).passed


def test_broad_id_covers_each_loss_that_the_judge_has_counted_in_it():
    calls = history("e1 e2 e3 e4 e5 d1 d3 d5 d")
    (finding,) = judged("printed", "queue", calls).verdict.findings
    assert judged("printed", "queue", calls, [failure_id(finding).partition("@")[0]]).passed


def test_search_groups_one_bug_once_whatever_follows_it():
    texts = ("w1 w2 r1 r2 R2", "w1 w2 r1 w3 r3 R3", "w1 w2 r2 r w3 R3")
    first, again, wipe = (judged("workload", "register", history(text)).verdict.findings[0] for text in texts)
    assert bug_signature(first) == bug_signature(again) != bug_signature(wipe)


def test_live_order_of_one_client_is_checked_behind_an_accepted_bug():
    quick = [
        replace(call, began=50 + call.began / 1000, ended=50 + call.ended / 1000)
        for call in history("w5 w6 r5 r6")
    ]
    assert outcome("register", "w1 r9 r1", history("w1 r9 r1") + quick, "printed live") == "older"
    assert outcome("register", quick, quick, "printed live") == "passed"


def test_too_many_unexplained_findings_are_undecided(monkeypatch):
    monkeypatch.setattr(separation, "ROUNDS_MAX", 2)
    assert outcome("set", "a1 r7", "a1 r7 r7 r[1]", "printed") == "passed"
    assert outcome("set", "a1 r7", "a1 r7 r7 r7 r[1]", "printed") == "undecided"


def power_failure(at):
    step = KillStep(at=at, container="db", power=True)
    return SimpleNamespace(step=step, began=at, ended=at, losses={}, why="")


def test_loss_in_a_power_failure_excuses_any_part_but_no_later_loss():
    def judge(text, accepted=()):
        return judged("workload", "set", history(text), accepted, [power_failure(3.7)])

    accepted = ids_of(judge("a1 a2 a3 a4 a5 R[1,2,3,5]"))
    assert judge("a1 a2 a3 a4 a5 R[1,5]", accepted).passed
    assert not judge("a1 a2 a3 a4 a5 R[5]", accepted).passed
    assert not judge("a1 a2 a3 a4 a5 a6 a7 R[1,2,3,5,7]", accepted).passed
    broad = judge("a1 a2 a3 a4 a5 a6 a7 R[1,2,3,5,7]", [accepted[0].partition("@")[0]])
    assert (broad.passed, [failure.exact_id for failure in broad.accepted]) == (False, accepted)


def test_replicas_with_another_order_hide_no_loss():
    def replicas(text):
        calls = history(text)
        calls[0].ended = 1.2  # the first two appends overlap, so both orders are right
        return calls

    known = replicas("p1 p2 0:R[1,2] 1:R[2,1]")
    assert outcome("log", known, replicas("p1 p2 p3 0:R[1,2,3] 1:R[2,1,3]")) == "passed"
    assert outcome("log", known, replicas("p1 p2 p3 0:R[1,2,3] 1:R[2,1]")) == "stay-apart"


def transactions(*all_steps):
    calls = []
    for client, steps in enumerate(all_steps):
        asked = [(name, key, None if name == "r" else value) for name, key, value in steps]
        calls.append(Call(client, "txn", None, asked, steps, 0, 1))
    return calls


def test_anomalies_share_an_id_only_if_one_guarantee_is_missing():
    skew = [("r", 1, []), ("append", 2, 1)], [("r", 2, []), ("append", 1, 2)], [("r", 1, [2]), ("r", 2, [1])]
    update = [("r", 3, []), ("append", 3, 3)], [("r", 3, []), ("append", 3, 4)], [("r", 3, [3, 4])]
    dirty = [("append", 4, 5), ("append", 4, 6)], [("r", 4, [5])], [("r", 4, [5, 6])]
    assert (
        outcome("list-append", transactions(*skew), transactions(*skew, *update), "printed") == "no-snapshot"
    )
    assert outcome("list-append", transactions(*update), transactions(*skew, *update), "printed") == "passed"
    assert (
        outcome("list-append", transactions(*update), transactions(*update, *dirty), "printed")
        == "dirty-read"
    )


def test_anomaly_that_the_level_allows_is_no_further_bug():
    dirty = [("append", 4, 5), ("append", 4, 6)], [("r", 4, [5])], [("r", 4, [5, 6])], [("append", 1, 1)]
    stale, fresh = (Call(0, "txn", None, [("r", 1, None)], [("r", 1, seen)], 2, 3) for seen in ([], [1]))
    calls = [*transactions(*dirty), stale, replace(fresh, client=1)]
    assert outcome("list-append", transactions(*dirty), calls, "printed") == "passed"


def test_workload_names_its_anomalies():
    update = [("r", 3, ()), ("append", 3, 3)], [("r", 3, ()), ("append", 3, 4)]
    calls = [
        replace(call, argument=(*call.argument,), result=(*call.result,)) for call in transactions(*update)
    ]
    stale = Call(0, "txn", None, (("r", 3, None),), (("r", 3, ()),), 2, 3)
    calls += stale, Call(0, "read", 3, None, (3, 4), 4, 5, is_final=True)
    assert outcome("list-append", "p1 r[1,9] R[1]", calls) == "no-snapshot"
    assert outcome("list-append", calls, calls) == "passed"


def test_reads_that_only_contradict_each_other_are_stale():
    calls = history("a1 a2 r[1] r[2] r[1,2]")
    calls[:4] = (replace(call, client=number, began=0, ended=3) for number, call in enumerate(calls[:4]))
    assert outcome("set", "a1 a2 r[1] r[1,2]", calls, "printed") == "passed"


def test_read_that_overlaps_the_wipe_of_a_counter_is_no_further_bug():
    calls = history("a1 a1 a1 r3 r0 1:r3 a1 R1")
    calls[4].ended = 5.2
    assert outcome("counter", "a1 a1 r2 r0 a1 R1", calls) == "passed"


def calls_of(*rows):
    return [
        Call(client, function, 1, *values, at, at + 0.5)
        for at, (client, function, *values) in enumerate(rows)
    ]


def test_two_holders_excuse_no_refusal_of_a_free_lock():
    shared = [(0, "acquire"), (1, "acquire"), (2, "acquire", False), (0, "release"), (1, "release")]
    known, refusing = (
        calls_of(*((client, function, None, *(result or [None])) for client, function, *result in rows))
        for rows in (shared, [*shared, (2, "acquire", False)])
    )
    assert outcome("lock", known, known, "printed") == "passed"
    assert outcome("lock", known, refusing, "printed") == "refused-acquire"


def test_stale_read_excuses_no_cas_on_an_overwritten_value():
    writes = [(0, "write", 1, None), (0, "write", 2, None)]
    calls = calls_of(*writes, (0, "cas", (1, 3), True), (0, "read", None, 3))
    assert outcome("cas-register", "w1 w2 r1 r2", calls, "printed") == "cas-on-older"
    assert outcome("cas-register", calls, calls, "printed") == "passed"
    unwritten = calls_of(*writes, (0, "cas", (9, 3), True))
    assert outcome("cas-register", calls, unwritten, "printed") == "cas"


def test_stale_set_excuses_no_removed_element():
    calls = calls_of(
        (0, "add", 1, None), (0, "remove", 1, None), (0, "read", None, []), (0, "read", None, [1])
    )
    assert outcome("set", "a1 a2 r[1] r[1,2]", calls, "printed") == "other"


def test_unanswered_dequeue_may_have_taken_an_item():
    calls = history("e1 e2 e3 e4 e5 e6 d d2 d e7 D7 D")
    calls[6].outcome = "unknown"
    result = judged("workload", "queue", calls, ids_of(judged("workload", "queue", calls)))
    assert (result.verdict.word, len(result.accepted)) == ("undecided", 1)
