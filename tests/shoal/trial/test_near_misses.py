"""Records that differ from a finding in one detail, each beside the record that has the detail."""

from dataclasses import replace
from unittest import mock

import pytest

from shoal.cluster.calls.entries import Link
from shoal.node.model.call_protocols import CallProtocol
from shoal.runs.checks.automatic.comeback import ContainerState
from shoal.scenario.results.result import Line
from shoal.trial import records
from shoal.trial.evidence import new_lines, waits
from shoal.trial.evidence.answers import has_met_error
from shoal.trial.evidence.breakage import lifetime_of_blocking_key
from shoal.trial.evidence.expected_writes import Faults, WriteCounter
from shoal.trial.evidence.jobs import messages_of
from shoal.trial.evidence.lost_writes import Aftermath
from shoal.trial.evidence.retries import Retry
from shoal.trial.evidence.runs import FaultedRun
from shoal.trial.evidence.usual import UsualCalls
from shoal.trial.judge.causes import confirm_causes
from shoal.trial.judge.conclusions import Case
from shoal.trial.judge.experiment import judge_experiment
from shoal.trial.judge.harm import Harm
from shoal.trial.judge.kinds import new_finding
from shoal.trial.judge.recorder import ResultRecorder
from shoal.trial.judge.unexplained import is_explained
from shoal.trial.judge.views import counts_in_view
from shoal.trial.options import TryCommandOptions
from shoal.trial.plan.experiment import Experiment, Method
from tests.shoal.trial.logs import call, listing, run_of
from tests.shoal.trial.test_judge import (
    BASELINE,
    FAILED,
    HIT,
    PASSED,
    REQUEST,
    SITE,
    USUAL,
    breakage,
    exited,
    faulted,
    judged,
    repetition,
)


def case_of(*observations, runs=(), known=(), **options):
    record = records.ExperimentRecord(
        Experiment(Method.LOSE_REPLY, ("db",), "web", SITE), list(observations), list(runs)
    )
    return Case(record, BASELINE, TryCommandOptions(**options), {found.id: found for found in known})


def unread(link, began, ended, **fields):
    entry = call(link, "?", began, ended, **fields)
    entry.kind, entry.connection.protocol = "", CallProtocol.TLS
    return entry


def write_to(link):
    return mock.Mock(site=replace(SITE, link=Link(*link.split(">"))), trigger=REQUEST)


@pytest.mark.parametrize(
    ("size", "calls", "is_error"), [(102, [HIT], False), (40, [HIT], True), (100, [], True)]
)
def test_an_encrypted_answer_claims_success_only_with_its_usual_size_after_a_hit(size, calls, is_error):
    usual = UsualCalls([run_of(unread(">web", 0, 5, reply_size=100)) for _ in range(2)])
    assert has_met_error(run_of(unread(">web", 0, 5, reply_size=size), *calls), usual) == is_error


@pytest.mark.parametrize(("digest", "began", "lifetime"), [(2, 10, 30), (1, 10, 0), (2, 40, 0)])
def test_a_key_blocks_only_a_run_that_it_refuses_in_its_lifetime(digest, began, lifetime):
    def lock(at, reply):
        return call("web>db", "SET", at, at + 1, key_digest=7, lifetime_s=30, reply_digest=reply)

    later = replace(run_of(lock(began, digest)), began=began)
    assert lifetime_of_blocking_key(faulted(run_of(lock(1, 1))), later) == lifetime


def counter_of(*runs):
    usual = UsualCalls(runs)
    calls = [entry for run in runs for entry in run.calls]
    return WriteCounter(
        usual, [site for site in usual.sites if site.link == SITE.link], calls, lambda _: False
    )


def posted(at, *writes):
    return run_of(call(">web", "POST /notes", at, at + 9), *writes)


@pytest.mark.parametrize(("is_readable", "digest", "count"), [(True, 2, 1), (False, 1, 1), (False, 2, 0)])
def test_an_encrypted_write_is_repeated_only_with_the_same_bytes(is_readable, digest, count):
    def write(at, digest):
        fields = {"request_digest": digest, "request_size": 200}
        return (
            call("web>db", "SET", at, at + 1, **fields)
            if is_readable
            else unread("web>db", at, at + 1, **fields)
        )

    counter = counter_of(posted(0, write(1, 8)), posted(10, write(11, 9)))
    twice = posted(20, write(21, 1), write(23, digest))
    assert len(list(counter.repetitions(twice, [], Faults()))) == count


@pytest.mark.parametrize(("second_at", "numbers"), [(6, [1, 2]), (3, [1])])
def test_a_write_is_expected_only_after_a_request_that_causes_it_in_every_run(second_at, numbers):
    def run(at, later):
        requests = [call(">web", "POST /notes", at + began, at + began + 4.5) for began in (0, 5)]
        return run_of(*requests, *(call("web>db", "SET", at + own, at + own + 1) for own in (1, later)))

    assert [write.trigger.number for write in counter_of(run(0, second_at), run(10, 6)).expected] == numbers


def test_a_pushed_job_is_a_message_that_was_only_received():
    pushed = call("worker>db", "BLPOP", 1, 1, is_push=True)
    assert [message.mark.is_received for message in messages_of("worker", [pushed], 0, 9)] == [True]


@pytest.mark.parametrize(("link", "is_unclear"), [("worker>db", True), ("worker>mail", False)])
def test_a_write_elsewhere_is_no_repair(link, is_unclear):
    staying, later = call("web>db", "SET", 0.2, 0.5), call(link, "DELETE", 7, 8)
    run = run_of(REQUEST, staying, HIT, later)
    assert (Aftermath(faulted(run), SITE, run.tree, BASELINE).unclear_write(staying) is later) == is_unclear


def test_a_call_that_no_usual_run_has_is_at_no_site():
    assert USUAL.site_at(HIT, PASSED.tree) == SITE
    assert USUAL.site_at(call("web>db", "FLUSHALL", 1, 2), PASSED.tree) is None


def test_an_encrypted_connection_does_not_show_that_its_caller_was_waiting():
    for held, expected in ((call("worker>db", "GET", 1, 60), True), (unread("worker>db", 1, 60), False)):
        held.connection.closed = 60
        assert waits.was_still_waiting(held, 60, run_of(held).tree) == expected


@pytest.mark.parametrize(("kind", "is_mixed_up"), [("LRANGE", True), ("PING", False)])
def test_only_a_call_that_its_request_needs_can_have_got_the_wrong_reply(kind, is_mixed_up):
    following = call("web>db", kind, 10, None, "pending", connection=HIT.connection)
    run = run_of(HIT, call(">web", "GET /notes", 9.999, 10.001), following, problem="exit code 1")
    assert (waits.call_answered_without_its_reply(run, HIT, USUAL) is following) == is_mixed_up


def test_one_container_does_not_crowd_out_the_new_lines_of_another():
    lines = [Line(at=1, who="web", what=f"said {letter * 2}") for letter in "ghijklmnopqrstuvwxyz"]
    shown = new_lines.unusual_log_lines([*lines, Line(at=2, who="db", what="gone")], set(), 0)
    assert [line.who for line in shown] == ["web"] * new_lines.CONTAINER_LINES_MAX + ["db"]


def test_a_key_that_outlasts_the_tests_needs_no_control_of_damage():
    (found,) = judge_experiment(case_of(breakage(may_be_leftovers=False, lifetime_s=900))).findings
    assert found.kind == "lasting-damage"
    assert "Control: the tests passed as many times without the fault." in found.evidence


@pytest.mark.parametrize(
    ("first_status", "second_status", "kinds"),
    [("200", "200", ["false-success"]), ("200", "409", []), ("409", "409", [])],
)
def test_a_skipped_write_is_a_false_success_only_if_both_tries_succeed(first_status, second_status, kinds):
    def harm(status, fault, began):
        hit = call("web>db", "RPUSH", 1, 2, "broken", fault=fault)
        run = replace(run_of(call(">web", "POST /notes", 0, 5, status), hit, problem="failed"), began=began)
        return Harm(
            effect="missing-write",
            run=run,
            sites=[SITE],
            is_aimed=True,
            missing=[write_to("web>mail")],
            waited_s=999,
        )

    first, second = harm(first_status, "f", 0), harm(second_status, "g", 50)
    confirmed = confirm_causes([first, second], case_of(records.SecondTry(first.run, PASSED, "g")))
    assert [one.finding.kind for one in confirmed] == kinds


@pytest.mark.parametrize(("calls", "expected"), [([HIT], "stale-connection"), ([], "nothing")])
def test_a_stale_connection_can_show_in_the_call_alone(calls, expected):
    run = run_of(REQUEST, *calls, problem="exit code 1")
    assert judged(records.QuietRestart(run, 1, 12, PASSED)) == expected


@pytest.mark.parametrize(
    ("status", "fields", "expected"),
    [
        ("running", {}, "hidden-exit"),
        ("running", {"aborted": "limit"}, "undecided"),
        ("exited", {"running_since": None}, "crash"),
        ("exited", {"running_since": None, "aborted": "limit"}, "undecided"),
    ],
)
def test_an_end_that_shoal_cannot_explain_is_neither_a_crash_nor_a_pass(status, fields, expected):
    seen = exited()
    (check,) = seen.checks
    program = replace(check.program, **fields)
    facts = replace(check.facts, programs={"web": program})
    check = replace(check, facts=facts, program=program, state=ContainerState(status))
    assert judged(replace(seen, checks=[check])) == expected


@pytest.mark.parametrize(("count", "stopped", "notes"), [(0, "", 1), (0, "interrupted", 0), (1, "", 0)])
def test_an_accepted_id_is_called_unused_only_after_a_whole_run_without_it(count, stopped, notes):
    recorder = ResultRecorder("", TryCommandOptions(accepted=("crash:web",)), mock.Mock())
    recorder.update(findings=(new_finding("crash", "web", ""),) * count, stopped=stopped)
    recorder.explain_accepted_ids()
    assert len(recorder.result.notes) == notes


def test_tests_that_fail_after_a_pause_without_a_repetition_show_no_unsafe_retry():
    paused = records.RepeatedWrite(faulted=faulted(replace(FAILED, was_paused=True)))
    control = records.RepeatedWrite(faulted=faulted(PASSED))
    assert judged(records.Repetition(paused, control, paused)) == "gap"
    assert judged(repetition(FAILED, PASSED, FAILED)) == "unsafe-retry"


def test_a_retry_after_a_later_failure_is_described_with_its_refusal():
    first, second = call("web>db", "RPUSH", 0.2, 0.5), call("web>db", "RPUSH", 3, 4)
    run = run_of(call(">web", "POST /notes", 0, 5, "409"), first, HIT, second, problem="exit code 1")
    twice = records.RepeatedWrite(faulted=FaultedRun(run, "f", HIT), retry=Retry(first, second))
    seen = records.Repetition(twice, records.RepeatedWrite(faulted=faulted(PASSED)), twice)
    (found,) = judge_experiment(case_of(seen)).findings
    assert found.summary.endswith(
        "when it fails after its RPUSH was done. The write was done, but the request was refused with 409."
    )


UNHIT = run_of(REQUEST, *listing(), problem="exit code 1")


@pytest.mark.parametrize(
    ("run", "crashed", "accepted", "expected"),
    [
        (UNHIT, "mail", (), True),
        (FAILED, "mail", (), False),
        (UNHIT, "mail", ("crash:mail",), False),
        (UNHIT, "db", ("crash:db",), True),
    ],
    ids=["a crash", "a request has claimed success", "accepted elsewhere", "accepted on the link"],
)
def test_which_crash_explains_a_missing_write(run, crashed, accepted, expected):
    harm = Harm(effect="missing-write", run=run, sites=[SITE], missing=[write_to("web>db")])
    assert is_explained(harm, [new_finding("crash", crashed, "")], case_of(accepted=accepted)) == expected


@pytest.mark.parametrize(
    ("service", "parent", "expected"), [("web", "", True), ("web", "POST /notes", False), ("mail", "", False)]
)
def test_a_known_lost_job_explains_only_the_background_work_of_its_service(service, parent, expected):
    harm = Harm(effect="wrong-result", run=FAILED, sites=[replace(SITE, parent=parent)])
    assert is_explained(harm, [], case_of(known=[new_finding("lost-job", service, "")])) == expected


@pytest.mark.parametrize(
    ("run", "cause", "counts"),
    [(PASSED, "crash", True), (FAILED, "crash", False), (FAILED, "false-success", True)],
)
def test_a_failure_without_trouble_counts_in_a_view_only_after_known_wrong_data(run, cause, counts):
    case = case_of(records.KnownCause([new_finding(cause, "web", "")]), runs=[run])
    assert counts_in_view(judge_experiment(case), case) == counts


def test_a_pass_counts_in_a_view_even_if_every_failure_would_fail_the_run():
    case = case_of(runs=[PASSED], fail_on="fails")
    assert counts_in_view(judge_experiment(case), case)


@pytest.mark.parametrize(
    ("fault", "answered", "counts"), [("f", 150, True), ("f", 99, False), ("", 150, False)]
)
def test_a_failure_counts_in_a_view_if_a_fault_held_a_request_past_the_end_of_the_tests(
    fault, answered, counts
):
    held = call(">web", "GET /notes", 90, answered), call("web>db", "LRANGE", 91, answered - 1, fault=fault)
    case = case_of(runs=[run_of(REQUEST, call("web>db", "RPUSH", 1, 2), *held, problem="exit code 1")])
    assert counts_in_view(judge_experiment(case), case) == counts
