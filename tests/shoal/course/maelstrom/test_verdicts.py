"""A workload passes only what it has checked."""

import random

import pytest

from shoal.cli.commands.maelstrom import MODELS
from shoal.course.maelstrom.workloads.catalogue import WORKLOADS
from shoal.course.maelstrom.workloads.workload import LAST_READ, Options
from shoal.judge import Operation, Outcome
from shoal.judge.by_model import serial_order
from tests.shoal.course.maelstrom.runs import run


def workload(name, *models):
    options = Options(("n1",), 1, consistency_models=models or ("strict-serializable",))
    return WORKLOADS[name](options, random.Random(0))


def txn(at, *steps, lasts=0.5):
    asked = tuple((kind, key, None if kind == "r" else value) for kind, key, value in steps)
    return Operation("c1", "txn", "", asked, steps, at, at + lasts, Outcome.OK, "n1")


RIGHT = [txn(1, ("w", 0, 1)), txn(2, ("w", 0, 2)), txn(3, ("r", 0, 2))]
STALE = [*RIGHT, txn(4, ("r", 0, 1))]


def test_a_stale_read_is_found_beside_many_unanswered_writes():
    unanswered = [txn(0, ("w", key, 1)).unanswered() for key in range(1, 26)]
    (finding,) = workload("txn-rw-register").judge_history([*unanswered, *STALE]).findings
    assert finding.kind == "not strict-serializable"


def test_a_search_that_gives_up_is_no_pass(monkeypatch):
    monkeypatch.setattr(serial_order, "STEPS_MAX", 2)
    # Only a search shows that neither order of the two writers fits.
    writers = [txn(1, ("w", 0, value), ("w", 1, value)) for value in (1, 2)]
    torn = [*writers, txn(1, ("r", 0, 1), ("r", 1, 2))]
    assert workload("txn-rw-register").judge_history(torn).word == "undecided"


@pytest.mark.parametrize("model", MODELS)
def test_each_consistency_model_is_checked(model):
    assert workload("txn-rw-register", model).judge_history(RIGHT)
    stale = "failed" if model.startswith(("strict", "strong")) else "passed"
    assert workload("txn-rw-register", model).judge_history(STALE).word == stale
    each_reads_the_other = [txn(1, ("w", 0, 1), ("r", 1, 1)), txn(1, ("w", 1, 1), ("r", 0, 1))]
    verdict = workload("txn-rw-register", model).judge_history(each_reads_the_other)
    assert verdict.word == ("passed" if model == "read-uncommitted" else "failed")
    crossed_writes = [
        txn(1, ("append", 0, 1), ("append", 1, 1)),
        txn(1, ("append", 0, 2), ("append", 1, 2)),
        txn(2, ("r", 0, (1, 2)), ("r", 1, (2, 1))),
    ]
    assert workload("txn-list-append", model).judge_history(crossed_writes).word == "failed"


@pytest.mark.parametrize(("name", "write"), [("txn-rw-register", "w"), ("txn-list-append", "append")])
def test_write_skew_and_a_lost_update_tell_two_levels_apart(name, write):
    skew = [txn(1, ("r", 0, None), (write, 1, 1)), txn(1, ("r", 1, None), (write, 0, 1))]
    lost = [txn(1, ("r", 0, None), (write, 0, 1)), txn(1, ("r", 0, None), (write, 0, 2))]
    models = ("read-committed", "snapshot-isolation", "serializable")
    assert [workload(name, model).judge_history(skew).word for model in models] == [
        "passed",
        "passed",
        "failed",
    ]
    assert [workload(name, model).judge_history(lost).word for model in models] == [
        "passed",
        "failed",
        "failed",
    ]


def test_transactions_on_thousands_of_keys_are_decided():
    operations = [txn(key, ("w", key + 1, 1), ("r", key, 1 if key else None)) for key in range(2500)]
    assert workload("txn-rw-register").judge_history(operations)


@pytest.mark.parametrize("outcome", [Outcome.UNKNOWN, Outcome.FAILED])
@pytest.mark.parametrize("name", WORKLOADS)
def test_a_run_without_an_answer_is_no_pass(name, outcome):
    named_workload = workload(name)
    requests = [named_workload.next_request("c1") for _ in range(20)]
    operations = [Operation("c1", r.function, r.key, r.argument, outcome=outcome) for r in requests]
    assert named_workload.judge_history(operations).word == "undecided"


@pytest.mark.parametrize("name", ["g-set", "broadcast", "g-counter"])
def test_a_last_read_that_is_refused_is_asked_again(name):
    named_workload = workload(name)
    request = named_workload.next_final_read("c1")
    assert named_workload.next_final_read("c1") is not None
    named_workload.follow_up_request("c1", request, None)
    assert named_workload.next_final_read("c1") is None


@pytest.mark.parametrize(
    ("shown", "word"), [([[0, 7]], "passed"), ([], "undecided"), ([[0, 7], [1, 8]], "failed")]
)
def test_a_log_must_show_what_was_sent(shown, word):
    send = Operation("c1", "send", "0", 7, 0, 1, 2, Outcome.OK, "n1")
    poll = Operation("c1", "poll", "", {"0": 0}, {"0": shown}, 3, 4, Outcome.OK, "n1")
    assert workload("kafka").judge_history([send, poll]).word == word


@pytest.mark.slow
def test_a_run_without_a_request_is_no_pass():
    assert run("echo", "echo.py", time_limit_s=0).verdict.word == "undecided"


def of_set(function, at, argument=None, result=None):
    return Operation("c1", function, "", argument, result, at, at, Outcome.OK, "n1")


@pytest.mark.parametrize("shown", [True, 1.0, "1", [1]])
def test_a_set_tells_an_integer_from_what_looks_like_it(shown):
    operations = [of_set("add", 1, 0), of_set("add", 2, 1), of_set("last read", 3, result=[0, shown])]
    kinds = [finding.kind for finding in workload("g-set").judge_history(operations).findings]
    assert kinds == ["invented value", "lost value"]


@pytest.mark.parametrize("seed", range(5))
def test_a_value_has_spread_after_the_last_read_that_lacks_it(seed):
    rng = random.Random(seed)
    lags = [rng.randrange(1, 30) for _ in range(20)]
    operations = [of_set("add", value, value) for value in range(20)]
    for at in rng.sample(range(50), 50):
        shown = [value for value, lag in enumerate(lags) if at > value + lag]
        operations.append(of_set("read", at, result=shown))
    assert workload("g-set").judge_history(operations).measures == {"spread_s": max(lags)}


def test_a_message_that_readers_have_passed_is_lost():
    sends = [Operation("c1", "send", "0", 7 + at, at, at, at + 0.5, Outcome.OK, "n1") for at in range(3)]
    polls = [
        Operation("c2", "poll", "", {"0": at}, {"0": [[at, 7 + at]]}, 4 + at, 4.5 + at, Outcome.OK, "n1")
        for at in (0, 2)
    ]
    assert "1 accepted messages are never shown" in str(workload("kafka").judge_history(sends + polls))


@pytest.mark.parametrize(("outcome", "word"), [(Outcome.UNKNOWN, "passed"), (Outcome.FAILED, "failed")])
def test_a_set_may_show_an_unknown_add_but_no_refused_add(outcome, word):
    confirmed = Operation("c1", "add", "", 1, None, 1, 2, Outcome.OK, "n1")
    doubtful = Operation("c2", "add", "", 2, None, 1, 2, outcome, "n1")
    read = Operation("c1", LAST_READ, "", None, [1, 2], 3, 4, Outcome.OK, "n1")
    assert workload("g-set").judge_history([confirmed, doubtful, read]).word == word
