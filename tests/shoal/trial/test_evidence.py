"""What `shoal try` concludes from a log of calls."""

import cProfile
import pstats
import random
from collections import Counter

import pytest

from shoal.cluster.calls.entries import Link
from shoal.node.model.call_protocols import CallProtocol
from shoal.trial.evidence import answers, breakage, jobs, lost_writes, retries, waits
from shoal.trial.evidence.baseline import FaultFreeBaseline
from shoal.trial.evidence.runs import FaultedRun
from shoal.trial.evidence.usual import UsualCalls
from tests.shoal.trial.logs import call, listing, run_of, usual_notes


@pytest.mark.parametrize("seed", range(40))
def test_a_retry_is_told_from_the_next_write_of_a_loop(seed):
    rng = random.Random(seed)
    writes, habit = rng.randint(1, 5), rng.choice(["same bytes", "new key", "goes on", "stops"])
    lost = rng.randrange(writes)
    digests = [*range(lost + 1), *{"same bytes": [lost], "new key": [99]}.get(habit, [])]
    digests += [] if habit == "stops" else range(lost + 1, writes)
    pushes = [
        call(
            "web>db",
            "RPUSH",
            1 + turn,
            1.5 + turn,
            "broken" if turn == lost else "200",
            request_digest=digest,
        )
        for turn, digest in enumerate(digests)
    ]
    run = run_of(call(">web", "POST /notes", 0, 80), *pushes, *listing())
    expected = (pushes[lost], pushes[lost + 1]) if habit in ("same bytes", "new key") else None
    assert retries.find_retry(pushes[lost], run.tree, usual_notes(writes)) == expected


def test_a_retry_further_up_is_blamed_on_the_service_that_makes_it():
    outer = call(">proxy", "POST /notes", 0, 10)
    usual = UsualCalls([run_of(outer, call("proxy>web", "POST /notes", 1, 4), call("web>db", "RPUSH", 2, 3))])
    hit = call("web>db", "RPUSH", 2, 3, "broken")
    first, second = call("proxy>web", "POST /notes", 1, 4, "500"), call("proxy>web", "POST /notes", 5, 8)
    run = run_of(outer, first, hit, second, call("web>db", "RPUSH", 6, 7))
    assert retries.find_retry(hit, run.tree, usual) == (first, second)


@pytest.mark.parametrize(
    ("status", "is_definite"), [("200", True), ("201", False), ("409", True), ("500", False)]
)
def test_an_application_that_reports_trouble_has_made_no_claim(status, is_definite):
    retry = retries.Retry(call("web>db", "RPUSH", 1, 2, "broken"), call("web>db", "RPUSH", 3, 4))
    run = run_of(call(">web", "POST /notes", 0, 5, status), *retry)
    assert retries.has_definite_answer(retry, run, usual_notes()) == is_definite


@pytest.mark.parametrize(
    ("status", "later", "problem", "is_reported"),
    [
        ("200", "404", "failed", True),
        ("200", "200", "", False),
        ("202", "404", "failed", False),
        ("503", "404", "failed", False),
        ("200", "500", "failed", True),
    ],
)
def test_false_success_needs_the_usual_answer_and_a_failed_test(status, later, problem, is_reported):
    request = call(">web", "POST /notes", 0, 5, status)
    run = run_of(
        request, call("web>db", "RPUSH", 1, 2, "broken", fault="f"), *listing(later), problem=problem
    )
    faulted, usual = FaultedRun(run, "f", run.calls[1]), usual_notes()
    assert lost_writes.request_reported_as_done(faulted, usual.sites[1], usual) is (
        request if is_reported else None
    )


@pytest.mark.parametrize("status", ["404", "410"])
@pytest.mark.parametrize(
    ("kind", "inner", "admits_trouble"), [("POST /notes", "RPUSH", True), ("GET /notes", "LRANGE", False)]
)
def test_not_found_after_a_failed_call_admits_trouble_only_for_a_write(kind, inner, admits_trouble, status):
    request = call(">web", kind, 0, 5, status)
    run = run_of(request, call("web>db", inner, 1, 2, "broken", fault="f"), problem="failed")
    assert answers.declined_requests(run, usual_notes()) == ([request] if admits_trouble else [])


def test_an_error_in_the_body_is_no_success():
    request = call(">web", "POST /notes", 0, 5, reply_size=40)
    assert not lost_writes.was_taken_for_success(request, run_of(request), usual_notes())
    assert lost_writes.was_taken_for_success(request, run_of(request, *listing()), usual_notes())


@pytest.mark.parametrize(
    ("made", "pause_s", "is_storm"), [(30, 0.001, True), (4, 0.001, False), (30, 0.2, False)]
)
def test_a_storm_has_many_attempts_and_no_pause(made, pause_s, is_storm):
    usual = usual_notes()
    tries = [
        call("web>db", "RPUSH", 1 + turn * pause_s, 1 + turn * pause_s, "broken") for turn in range(made)
    ]
    attempts = retries.count_attempts(
        tries[0], run_of(call(">web", "POST /notes", 0, 80), *tries).tree, usual
    )
    assert (attempts.made, retries.is_retry_storm(attempts, usual.site_of(tries[0]), 1.0)) == (made, is_storm)


@pytest.mark.parametrize(
    ("closed", "answered", "expected"),
    [(4.0, None, (3.0, True)), (None, 4.0, (3.0, True)), (2.0, None, (1.0, False)), (None, None, None)],
)
def test_the_timeout_is_the_callers_and_not_the_tests(closed, answered, expected):
    usual = usual_notes()
    held = call("web>db", "RPUSH", 1, closed, "abandoned" if closed else "pending")
    run = run_of(call(">web", "POST /notes", 0, 2, "abandoned", answered=answered), held)
    assert waits.end_of_wait(held, usual.site_of(held), run.tree, usual) == expected


@pytest.mark.parametrize(("answered", "is_mixed_up"), [(3.1, True), (4.0, False)])
def test_a_fallback_after_a_timeout_is_no_wrong_reply(answered, is_mixed_up):
    late = call("web>db", "RPUSH", 1, 3.05)
    following = call("web>db", "LRANGE", 3.01, None, "pending", connection=late.connection)
    run = run_of(call(">web", "GET /notes", 3, answered), following, problem="failed")
    assert bool(waits.call_answered_without_its_reply(run, late, usual_notes())) == is_mixed_up


def test_an_immediate_retry_inside_a_back_off_is_no_storm():
    usual = usual_notes()
    times = [second + offset for second in range(1, 9) for offset in (0, 0.001)]
    tries = [call("web>db", "RPUSH", at, at, "broken") for at in times]
    attempts = retries.count_attempts(
        tries[0], run_of(call(">web", "POST /notes", 0, 80), *tries).tree, usual
    )
    assert not retries.is_retry_storm(attempts, usual.site_of(tries[0]), 1.0)


def test_background_work_during_a_wait_is_no_timeout():
    usual, held = usual_notes(), call("web>db", "RPUSH", 1, None, "pending")
    background = call("web>db", "RPUSH", 26, 27, request_digest=7)
    run = run_of(call(">web", "POST /notes", 0, None, "pending"), held, background)
    assert waits.end_of_wait(held, usual.site_of(held), run.tree, usual) is None


def test_each_write_gets_its_turn_and_random_names_are_one_kind():
    def one_run(name):
        writes = call("web>db", "RPUSH", 1, 2), call("web>db", "RPUSH", 3, 4)
        return run_of(call(">web", f"POST /users/{name}/notes", 0, 5), *writes)

    usual = UsualCalls([one_run("ada"), one_run("bo")])
    assert [site.label for site in usual.sites] == ["POST /users/*/notes", "RPUSH", "2nd RPUSH"]


def test_skipped_tests_are_noticed_with_and_without_a_junit_file():
    usual = UsualCalls([run_of(passed_tests=frozenset("ab"))])
    assert usual.skipped_tests(run_of(passed_tests=frozenset("a"))) == ("b",)
    assert usual_notes().has_given_up_early(run_of(*listing("503")))
    assert usual_notes().has_given_up_early(run_of())
    assert not usual_notes().has_given_up_early(run_of(call(">web", "POST /notes", 0, 1), *listing("503")))


@pytest.mark.parametrize(
    ("later", "submissions", "is_taken"),
    [([], [], False), ([7], [], True), ([1], [5.0], True), ([2], [5.0], False), ([7, 2], [5.0], True)],
)
def test_another_job_is_not_taken_for_the_interrupted_job(later, submissions, is_taken):
    take, finish = jobs.Mark("queue", "BRPOP", True, 90), jobs.Mark("queue", "SET", False, 30)
    messages = [jobs.Message(1.0, take, 1)]
    for digest in later:
        messages += [jobs.Message(6.0, take, digest), jobs.Message(7.0, finish, digest)]
    assert jobs.is_job_taken_again(Counter({take: 2, finish: 2}), messages, 2.0, submissions) == is_taken


@pytest.mark.parametrize("broken", ["web", "worker"])
def test_the_service_whose_calls_are_missing_is_restarted_first(broken):
    job = call("worker>db", "SET", 50, 51)
    usual = UsualCalls([run_of(*listing(), job)])
    failed = run_of(*listing()) if broken == "worker" else run_of(listing("500")[0])
    links = [Link("(tests)", "web"), Link("web", "db"), Link("worker", "db")]
    ranked = breakage.rank_suspects(
        ["db", "web", "worker"], breakage.find_symptoms([failed], [], usual), links, ["db"]
    )
    assert (ranked[0], ranked[-1]) == (broken, "db")


@pytest.mark.parametrize("seed", range(10))
def test_the_parent_is_the_latest_request_that_is_still_served(seed):
    rng = random.Random(seed)
    starts = [rng.uniform(0, 50) for _ in range(150)]
    run = run_of(
        *(
            call(rng.choice([">web", "web>api", "api>db"]), "GET /", at, at + rng.expovariate(1))
            for at in starts
        )
    )
    for inner in run.calls:
        served = [
            outer
            for outer in run.calls
            if outer.callee == inner.caller and outer.began < inner.began < outer.ended
        ]
        assert run.tree.parent_of(inner) is (served[-1] if served else None)


@pytest.mark.long
def test_relating_ten_times_the_calls_takes_ten_times_the_steps():
    def steps(count):
        requests = (call(">web", "GET /notes", at, at + 0.9) for at in range(count))
        run = run_of(*requests, *(call("web>db", "RPUSH", at + 0.1, at + 0.2) for at in range(count)))
        with cProfile.Profile() as profile:
            UsualCalls([run, run])
        return pstats.Stats(profile).total_calls

    assert steps(1000) < 11 * steps(100)


def sql(link, kind, began, result="200", **fields):
    made = call(
        link, kind, began, began + 0.5, result, **{"is_write": True, "request_digest": hash(began)} | fields
    )
    made.connection.protocol = CallProtocol.POSTGRESQL
    return made


@pytest.mark.parametrize(
    ("later", "is_routine", "stays"),
    [
        (sql("web>db", "DELETE orders", 3), False, False),
        (sql("web>db", "DELETE orders", 3, "500"), False, True),
        (sql("relay>db", "UPDATE stock", 20), False, False),
        (sql("relay>other", "UPDATE stock", 20), False, True),
        (sql("relay>db", "UPDATE stock", 20), True, False),
        (sql("worker>db", "DELETE orders", 20), True, False),
        (sql("worker>db", "UPDATE orders", 20), True, True),
        (sql("relay>db", "DELETE sessions", 20), True, True),
        (sql("mailer>db", "UPDATE orders", 20), False, True),
        (sql("web>db", "COMMIT of UPDATE stock", 51), False, True),
    ],
)
def test_only_a_write_to_the_right_table_makes_up_for_a_half_done_request(later, is_routine, stays):
    def order(status, outcome, **fields):
        second = sql("web>db", "COMMIT of UPDATE stock", 2, outcome, **fields)
        return call(">web", "POST /orders", 0, 5, status), sql("web>db", "COMMIT of INSERT orders", 1), second

    usual = UsualCalls([run_of(*order("200", "200"), sql("mailer>db", "UPDATE orders", 6))])
    idle = {later.caller: jobs.messages_of(later.caller, [later] if is_routine else [], 0, 99)}
    baseline = FaultFreeBaseline(tests={}, usual=usual, took_s=1, links=(), idle=idle, workers=("worker",))
    request, first, hit = order("500", "broken", fault="f")
    run = run_of(request, first, hit, later, call(">web", "POST /orders", 50, 55), problem="failed")
    aftermath = lost_writes.Aftermath(FaultedRun(run, "f", hit), usual.site_of(hit), run.tree, baseline)
    assert aftermath.staying_writes() == ([first] if stays else [])
