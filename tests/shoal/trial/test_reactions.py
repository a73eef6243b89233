"""What the calls show of a caller's reaction to a fault, beside other work that only looks like it."""

from dataclasses import replace

import pytest

from shoal.cluster.calls.entries import Connection
from shoal.judge.verdict import Line
from shoal.node.model.call_protocols import CallProtocol
from shoal.trial.evidence import breakage, lost_writes, retries, waits
from shoal.trial.evidence.baseline import FaultFreeBaseline
from shoal.trial.evidence.jobs import Mark, Message, job_marks, messages_of
from shoal.trial.evidence.new_lines import unusual_log_lines
from shoal.trial.evidence.runs import FaultedRun
from shoal.trial.evidence.usual import UsualCalls
from tests.shoal.trial.logs import call, listing, run_of, usual_notes
from tests.shoal.trial.test_sites import unread

USUAL = usual_notes()
SITE = USUAL.sites[1]


def post(result="200", ended=5, began=0, **fields):
    return call(">web", "POST /notes", began, ended, result, **fields)


def push(began, result="200", **fields):
    return call("web>db", "RPUSH", began, None if result == "pending" else began + 0.1, result, **fields)


HIT = push(1, "broken", fault="f")


@pytest.mark.parametrize(
    ("others", "waited_s"),
    [((push(3),), 2), ((push(1.01),), None), ((post(began=2, ended=2.5), push(3)), None)],
)
def test_only_a_later_repetition_for_the_same_request_ends_a_wait(others, waited_s):
    held = push(1, "pending")
    end = waits.end_of_wait(held, SITE, run_of(post("pending", None), held, *others).tree, USUAL)
    assert (end and end.waited_s) == waited_s


def test_a_connection_that_the_server_ends_shows_no_timeout():
    assert not waits.end_of_wait(HIT, SITE, run_of(post(), HIT).tree, USUAL).is_own_timeout


@pytest.mark.parametrize(
    ("requests", "opened", "expected"),
    [
        ([post(ended=4)], 0, (3, True)),
        ([post("abandoned", 4, answered=4)], 0, (3, False)),
        ([post(ended=1.01)], 0, None),
        ([], 3, (2, True)),
        ([], 1.01, None),
        ([post(began=2)], 3, None),
    ],
)
def test_connecting_ends_with_an_answer_or_with_another_attempt(requests, opened, expected):
    attempt = Connection(caller="web", callee="db", caller_container="web", opened=1, last_packet=1)
    assert (
        waits.end_of_connecting(attempt, run_of(*requests).tree, [replace(attempt, opened=opened)])
        == expected
    )


@pytest.mark.parametrize(
    ("kind", "next_at", "was_waiting"),
    [("GET /", 30, True), ("GET", 60.1, True), ("GET", 30, False), ("GET", 70, False)],
)
def test_a_worker_was_waiting_if_its_protocol_or_its_reaction_shows_that(kind, next_at, was_waiting):
    held = call("worker>db", kind, 1, 60)
    following = call("worker>db", kind, next_at, 99, connection=held.connection)
    assert waits.was_still_waiting(held, 60, run_of(held, following).tree) == was_waiting


@pytest.mark.parametrize(
    ("others", "is_retry"),
    [
        ((post(), push(2, "409")), True),
        ((post(), push(2, "broken")), False),
        ((post(), post(began=6, ended=9), push(7)), False),
        (
            (post(), push(2, connection=Connection(caller="web", callee="db", caller_container="web-2"))),
            False,
        ),
    ],
)
def test_a_retry_arrives_from_the_same_container_for_the_same_request(others, is_retry):
    assert bool(retries.find_retry(HIT, run_of(HIT, *others).tree, USUAL)) == is_retry


@pytest.mark.parametrize(("size", "is_retry"), [(200, True), (207, True), (60, False)])
def test_an_unread_retry_has_about_the_same_size(size, is_retry):
    usual = UsualCalls([run_of(post(), unread("web>db", 1, 2))])
    hit, later = (
        unread("web>db", 1, 2, "broken", request_size=200),
        unread("web>db", 3, 4, request_size=size, request_digest=1),
    )
    assert bool(retries.find_retry(hit, run_of(post(), hit, later).tree, usual)) == is_retry


def test_a_repeated_delete_may_find_nothing():
    retry = retries.Retry(HIT, push(2))
    assert not retries.has_definite_answer(
        retry, run_of(call(">web", "DELETE /notes", 0, 5, "404"), *retry), USUAL
    )


@pytest.mark.parametrize(
    ("others", "fails"),
    [((post("500"),), True), ((post(),), False), ((post("500"), push(2, "broken")), False)],
)
def test_a_lost_request_is_needless_only_if_the_lost_reply_has_failed_the_request_at_once(others, fails):
    assert retries.fails_without_retry(FaultedRun(run_of(HIT, *others), "f", HIT), SITE, USUAL) == fails


@pytest.mark.parametrize(
    ("fields", "pause_s", "is_storm"),
    [
        ({}, 0.05, False),
        ({"protocol": CallProtocol.HTTP1}, 0.05, True),
        ({"per_request": 5}, 0.01, False),
        ({"is_awaited": False, "per_request": 50}, 0.01, False),
        ({"is_awaited": False}, 0.01, True),
    ],
)
def test_a_loop_or_a_poll_at_its_usual_rate_is_no_storm(fields, pause_s, is_storm):
    assert retries.is_retry_storm(retries.Attempts(30, pause_s), replace(SITE, **fields), 1.0) == is_storm


def test_the_writes_of_a_loop_that_goes_on_are_no_attempts_at_the_first():
    run = run_of(post(), HIT, push(2, "broken", request_digest=1), push(3, "broken", request_digest=2))
    assert retries.count_attempts(HIT, run.tree, USUAL).made == 1


@pytest.mark.parametrize("others", [[listing("503")[0]], [push(2), *listing()]])
def test_success_is_not_false_if_the_link_stays_broken_or_a_retry_has_arrived(others):
    faulted = FaultedRun(run_of(post(), HIT, *others, problem="failed"), "f", HIT)
    assert lost_writes.request_reported_as_done(faulted, SITE, USUAL) is None


def test_an_answer_of_the_usual_size_is_a_success_and_a_clean_up_after_another_size_is_not():
    usual_size, other_size = post(), post(reply_size=40)
    assert lost_writes.was_taken_for_success(usual_size, run_of(usual_size), USUAL)
    assert not lost_writes.was_taken_for_success(
        other_size, run_of(other_size, post(began=6, ended=7)), USUAL
    )


@pytest.mark.parametrize(("later", "limit"), [("500", 1), ("200", 0)])
def test_a_fault_spares_a_later_request_whose_failure_would_explain_the_tests(later, limit):
    run = run_of(post(), HIT, post(later, 9, 6), push(7, "broken", fault="f"))
    assert lost_writes.attempts_to_fail(FaultedRun(run, "f", HIT), SITE) == limit


@pytest.mark.parametrize(
    ("earlier", "later", "stays"),
    [
        ({}, [], True),
        ({"lifetime_s": 30}, [], False),
        ({"lifetime_s": 86400}, [], True),
        ({"outcome": "refused"}, [], False),
        ({"connection": unread("web>db", 0, 0).connection}, [], False),
        (
            {"kind": "CREATE notes", "connection": replace(HIT.connection, protocol=CallProtocol.MYSQL)},
            [],
            False,
        ),
        ({}, [call("relay>db", "RPUSH", 20, 21, key_digest=2)], False),
        ({}, [call("relay>db", "RPUSH", 20, 21, key_digest=3)], True),
        ({}, [call("relay>db", "RPUSH", 20, 21, key_digest=2, request_size=7, request_digest=1)], True),
        ({}, [call("relay>db", "BLPOP", 20, 21, key_digest=1, is_write=True, is_blocking=True)], True),
    ],
)
def test_which_earlier_write_stays(earlier, later, stays):
    first, hit = replace(call("web>db", "SET", 0.5, 0.6, key_digest=1), **earlier), replace(HIT, key_digest=2)
    usual = UsualCalls([run_of(post(), first, push(1))])
    idle = {"relay": messages_of("relay", [call("relay>db", "RPUSH", 1, 2, request_size=7)], 0, 9)}
    baseline = FaultFreeBaseline(tests={}, usual=usual, took_s=1, links=(), idle=idle)
    run = run_of(post("500"), first, hit, *later, problem="failed")
    aftermath = lost_writes.Aftermath(FaultedRun(run, "f", hit), usual.site_of(hit), run.tree, baseline)
    assert bool(aftermath.staying_writes()) == stays


@pytest.mark.parametrize(
    ("verb", "has_relay", "stays"), [("POST", False, True), ("GET", False, False), ("POST", True, False)]
)
def test_a_request_that_succeeds_can_do_without_a_counter_or_a_wake_up_call(verb, has_relay, stays):
    common = [call(">web", f"{verb} /notes", 0, 5), call("web>db", "SET", 0.5, 0.6)]
    common += [call("relay>mail", "POST /", 20, 20.1)] * has_relay
    usual, run = UsualCalls([run_of(*common, push(1))]), run_of(*common, HIT)
    baseline = FaultFreeBaseline(tests={}, usual=usual, took_s=1, links=())
    aftermath = lost_writes.Aftermath(FaultedRun(run, "f", HIT), usual.site_of(HIT), run.tree, baseline)
    assert bool(aftermath.staying_writes()) == stays


@pytest.mark.parametrize(
    ("others", "has_worked"),
    [
        ((post("500"), *listing()), True),
        ((post("500"), *listing("503")), False),
        ((post(), *listing()), False),
        ((post("500"), listing()[0]), False),
    ],
)
def test_a_failed_run_shows_the_recovery_only_if_the_fault_explains_it_and_the_link_has_worked(
    others, has_worked
):
    assert breakage.has_worked_after(HIT, run_of(HIT, *others, problem="failed"), USUAL) == has_worked


@pytest.mark.parametrize(
    ("results", "took_s", "needed"), [("", 2, 1), ("F", 2, 2), ("FpF", 2, 8), ("", 0.25, 4), ("", 0.01, 8)]
)
def test_quick_tests_and_a_relapse_need_more_passes(results, took_s, needed):
    assert (
        breakage.consecutive_passes_needed([run_of(problem=result.strip("p")) for result in results], took_s)
        == needed
    )


def test_failures_differ_in_their_tests_and_in_the_answers_at_any_tier():
    runs = (
        run_of(post("500")),
        run_of(post("503")),
        run_of(post("500"), push(1)),
        run_of(post("500"), failed_tests=("a",)),
    )
    assert len({breakage.failure_signature(run, USUAL) for run in runs}) == 4


def test_only_a_failed_run_that_has_written_can_leave_data():
    runs = (
        run_of(push(1)),
        run_of(*listing(), problem="failed"),
        run_of(push(1), problem="failed"),
        run_of(HIT, problem="failed"),
    )
    assert [breakage.may_have_left_data([run]) for run in runs] == [False, False, True, True]


def test_a_server_works_on_after_its_caller_has_left_and_a_waiting_poll_is_in_no_trouble():
    request = post("abandoned", 0.5, answered=5)
    assert run_of(request, HIT).tree.parent_of(HIT) is request
    assert [USUAL.is_in_trouble(push(1, "pending", is_blocking=waits)) for waits in (True, False)] == [
        False,
        True,
    ]
    assert not UsualCalls([run_of(post("500"))]).is_in_trouble(post("500"))


def test_a_test_that_skips_itself_in_some_runs_without_a_fault_is_not_missed():
    usual = UsualCalls([run_of(passed_tests=frozenset("ab")), run_of(passed_tests=frozenset("a"))])
    assert usual.skipped_tests(run_of(passed_tests=frozenset("a"))) == ()


def test_the_marks_of_a_job_come_in_each_busy_period_and_never_in_idle_time():
    def messages(*sizes):
        return [Message(0, Mark("db", "SET", False, size), 0) for size in sizes]

    assert [mark.size for mark in job_marks([messages(1, 2, 3), messages(1, 2)], messages(1))] == [2]


def test_only_new_errors_of_the_logs_are_shown_and_each_once():
    printed = (
        (1, "error: early"),
        (6, "error: usual"),
        (7, "error: lost 1"),
        (8, "error: lost 2"),
        (9, "hello"),
    )
    lines = unusual_log_lines(
        [Line(at=at, who="web", what=what) for at, what in printed], {"error: usual"}, 5
    )
    assert [(line.at, line.what) for line in lines] == [(2, "error: lost 1 (2 times)")]
