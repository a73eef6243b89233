"""The judge of causal consistency agrees with known truth and with a full search, and explains itself."""

import math
from dataclasses import replace

import pytest

from shoal.judge import Operation, Outcome, causal_order, judge
from shoal.judge.by_model.terms import FinalState, JudgeOptions
from tests.tools.known_truth.causal.search import draw_history, is_causally_consistent
from tests.tools.known_truth.causal.stores import RIGHT, WRONG, play

OUTCOMES = {"?": Outcome.UNKNOWN, "!": Outcome.FAILED}
CALM = FinalState(settle_s=30, is_intact=True)


def history_of(text):
    """Parse steps such as "a:wx1@n1", a second apart. "?" is unknown, "!" failed, and no "@" final."""
    history = []
    for at, step in enumerate(text.split()):
        client, _, rest = step.rstrip("?!").partition(":")
        (verb, key, *digits), _, server = rest.partition("@")
        value, outcome = int("".join(digits)) if digits else None, OUTCOMES.get(step[-1], Outcome.OK)
        call = ("write", key, value, None) if verb == "w" else ("read", key, None, value)
        end = math.inf if outcome is Outcome.UNKNOWN else at + 0.5
        phase = "run" if server else "final"
        history.append(Operation(client, *call, at, end, outcome, server or client, phase))
    return history


@pytest.mark.parametrize("behaviour", RIGHT)
def test_a_right_store_passes(behaviour):
    for seed in range(3):
        result, is_wrong = play(behaviour, seed)
        assert (result.verdict.word, is_wrong) == ("passed", False), result.sentence


@pytest.mark.parametrize("behaviour", WRONG)
def test_a_wrong_store_fails_whenever_it_has_shown_its_mistake(behaviour):
    runs = [play(behaviour, seed) for seed in range(3)]
    assert [bool(run.result.verdict.findings) for run in runs] == [run.is_wrong for run in runs]
    assert any(run.is_wrong for run in runs)


@pytest.mark.long
def test_small_histories_get_the_verdict_of_a_search_through_all_orders():
    for history in map(draw_history, range(300)):
        assert bool(judge("causal", history).verdict.findings) != is_causally_consistent(history), history


@pytest.mark.parametrize(
    ("steps", "sentence"),
    [
        (
            "a:wx3@n1 a:wz4@n1 a:wx7@n1 a:wy8@n2 b:ry8@n2 b:rx3@n3",
            "n3 answered 3 for key x at 5.50 s, to a client that already depended on the newer value 7: "
            "a wrote 3 to key x at n1, then wrote 7 to key x at n1, then wrote 8 to key y at n2; "
            "b read 8 from key y at n2, then read 3 from key x at n3",
        ),
        (
            "a:wx1@n1? b:rx1@n1 b:rx@n2",
            "n2 answered nothing for key x at 2.50 s, to a client that already depended on the write of 1: "
            "a wrote 1 to key x at n1 (not confirmed); "
            "b read 1 from key x at n1, then read nothing from key x at n2",
        ),
        ("a:wx1@n1 a:ry1@n2", "n2 answered 1 for key y at 1.50 s, but nobody ever wrote it there"),
        (
            "a:wx1@n1 a:wx2@n1 n1:rx1 n2:rx1",
            "1 of 2 confirmed writes was lost: 2, confirmed for key x by n1 at 1.50 s; "
            "at the end, key x is as before the write of 2: n1 and n2 answer 1, "
            "although a wrote 1 to key x at n1, then wrote 2 to key x at n1",
        ),
        (
            "a:wx1@n1 b:wx2@n2 n1:rx1 n2:rx2 n3:rx1",
            "the replicas differ: n1 and n3 answer 1, but n2 answers 2 for key x, "
            "even after 30 s without faults or writes (`settle`)",
        ),
    ],
)
def test_a_finding_tells_who_did_what_at_which_replica(steps, sentence):
    assert judge("causal", history_of(steps), ending=CALM).verdict.findings[0].sentence == sentence


@pytest.mark.parametrize(
    ("steps", "ending", "word"),
    [
        ("a:wx1@n1 a:wx2@n1? a:rx1@n2 a:rx2@n1 n1:rx2", CALM, "passed"),
        ("a:wx1@n1 a:wx2@n1? a:wx3@n1 n1:rx2", CALM, "passed"),
        ("a:wx1@n1 b:wx2@n2 c:rx1@n1 c:rx2@n2 c:rx1@n1 n1:rx1 n2:rx1", CALM, "passed"),
        ("a:wx1@n1 a:wy2@n1 b:ry2@n1 b:wx3@n1 n1:rx1 n1:ry2", CALM, "failed"),
        ("a:wx1@n1 n1:rx n2:rx", CALM, "failed"),
        ("a:wx1@n1 b:wx2@n2 n1:rx1 n2:rx2", FinalState(settle_s=30), "undecided"),
        ("a:wx1@n1 n1:rx1 n2:rx!", CALM, "undecided"),
        ("a:wx1@n1 b:wx1@n1 a:rx1@n1", None, "undecided"),
        ("a:wx1@n1? a:rx@n1", None, "undecided"),
        ("", None, "undecided"),
    ],
)
def test_unknown_writes_and_final_reads_get_their_verdicts(steps, ending, word):
    assert judge("causal", history_of(steps), ending=ending).verdict.word == word


def test_a_write_that_only_a_replica_which_is_down_may_have_is_not_lost():
    write, *reads = history_of("a:wx1@n1 n1:rx! n2:rx")
    ending = FinalState(settle_s=30, down=("n1",))
    assert (
        "n1 is down" in judge("causal", [replace(write, client="client 1"), *reads], ending=ending).sentence
    )


def test_replicas_that_may_differ_need_not_converge():
    history = history_of("a:wx1@n1 b:wx2@n2 n1:rx1 n2:rx2")
    assert judge("causal", history, JudgeOptions(may_differ=True), CALM).verdict


def test_a_history_beyond_the_limit_does_not_pass(monkeypatch):
    monkeypatch.setattr(causal_order, "BITS_MAX", 2)
    assert "too many" in judge("causal", history_of("a:wx1@n1 b:rx1@n1")).verdict.undecided[0]
