"""What the judge makes of records whose control, second try or machine does not support a finding."""

from dataclasses import replace
from unittest import mock

import pytest

from shoal.cluster.calls.entries import Connection, Link
from shoal.runs.checks.automatic.comeback import ComebackCheck, ContainerState
from shoal.runs.checks.automatic.facts import Disturbance, Facts
from shoal.runs.checks.automatic.programs import Program
from shoal.scenario.schema.model import Scenario
from shoal.testbed.exits import ProgramExit
from shoal.trial import records
from shoal.trial.evidence.baseline import FaultFreeBaseline
from shoal.trial.evidence.breakage import find_symptoms
from shoal.trial.evidence.jobs import Mark
from shoal.trial.evidence.lost_writes import Aftermath
from shoal.trial.evidence.retries import Retry
from shoal.trial.evidence.runs import FaultedRun
from shoal.trial.evidence.waits import WaitEnd
from shoal.trial.judge.conclusions import Case
from shoal.trial.judge.exits_and_comebacks import facts_with_baseline
from shoal.trial.judge.experiment import judge_experiment
from shoal.trial.options import TryCommandOptions
from shoal.trial.plan.experiment import Experiment, Method
from shoal.trial.result import TESTS, CallGraphEdge
from tests.shoal.trial.logs import call, listing, run_of, usual_notes

USUAL = usual_notes()
SITE = USUAL.sites[1]
LINKS = CallGraphEdge(caller=TESTS, callee="web"), CallGraphEdge(caller="web", callee="db", is_kept_open=True)
BASELINE = FaultFreeBaseline(tests={}, usual=USUAL, took_s=1, links=LINKS)
REQUEST, HIT = call(">web", "POST /notes", 0, 5), call("web>db", "RPUSH", 1, 2, "broken", fault="f")
PASSED = run_of(REQUEST, HIT, *listing())
FAILED = replace(PASSED, problem="exit code 1")
BUSY = replace(FAILED, doubt="this machine was busy")
REFUSED = run_of(listing("503")[0], problem="exit code 1")


def judged(observation, site=SITE, runs=(), **options):
    """Return the kinds of the findings, or else "undecided", "gap" or "nothing"."""
    record = records.ExperimentRecord(
        Experiment(Method.LOSE_REPLY, ("db",), "web", site), [observation], runs
    )
    judgement = judge_experiment(Case(record, BASELINE, TryCommandOptions(**options)))
    assert (judgement.row.effect == "undecided") == bool(judgement.undecided)
    kinds = " ".join(confirmed.finding.kind for confirmed in judgement.confirmed)
    is_undecided = judgement.undecided or judgement.questions
    return kinds or ("undecided" if is_undecided else "gap" if judgement.gaps else "nothing")


def faulted(run):
    return FaultedRun(run, "f", HIT)


def repetition(*runs):
    retry = Retry(HIT, call("web>db", "RPUSH", 3, 4))
    return records.Repetition(*(records.RepeatedWrite(faulted=faulted(run), retry=retry) for run in runs))


def failed_write(control, second, site=SITE):
    return records.WriteFailed(
        Aftermath(faulted(FAILED), site, FAILED.tree, BASELINE), control, faulted(second)
    )


def mixed_up(run, *, is_control_mixed_up=False):
    return records.ReplyMixedUp(run=run, shown=(), control_runs=(), is_control_mixed_up=is_control_mixed_up)


def job(run=FAILED, **fields):
    defaults = {"first_mark": Mark("db", "BLPOP", True, 9), "was_unfinished": True, "is_taken_again": False}
    return records.JobInterrupted(run=run, control=PASSED, **defaults | fields)


def breakage(*controls, **fields):
    defaults = {
        "last": FAILED,
        "waited_s": 30,
        "symptoms": find_symptoms([FAILED], [], USUAL),
        "ailing": {},
        "ailing_services": (),
        "moved": (),
        "reconnected": (),
        "lines": (),
        "earlier": (),
        "may_be_leftovers": True,
        "faulted": faulted(FAILED),
        "lifetime_s": 0,
    }
    return records.Breakage(
        damage_controls=[records.DamageControl(*runs) for runs in controls], **defaults | fields
    )


def exited(at=20.5, since=10.0, doubt="", **fields):
    """Return an exit of web, which runs again. A fault has reached it from 20 to 21 s."""
    end = ProgramExit(at=at, **{"started": 0.0, "code": 1} | fields)
    web = Program(name="web", is_in_project=True, restart="always", exits=(end,), running_since=at + 1)
    fault = Disturbance(what="lose-reply", began=20.0, ended=21.0, targets=frozenset({"web"}))
    facts = Facts(
        scenario=Scenario(title=""), is_simulated=False, now=99, programs={"web": web}, faults=[fault]
    )
    facts = facts_with_baseline(facts, BASELINE, (), [5.0], since)
    checks = [ComebackCheck(facts, facts.programs["web"], ContainerState(), 0)]
    return records.ProgramsSeen(checks=checks, services={"web": "web"}, fault_began=20, doubts={"web": doubt})


@pytest.mark.parametrize(
    ("observation", "expected"),
    [
        (repetition(FAILED, PASSED, FAILED), "unsafe-retry"),
        (repetition(FAILED, FAILED, FAILED), "gap"),
        (repetition(FAILED, BUSY), "undecided"),
        (failed_write(PASSED, FAILED), "false-success"),
        (failed_write(FAILED, FAILED), "undecided"),
        (failed_write(PASSED, PASSED), "undecided"),
        (records.ReplyCut(faulted(PASSED), faulted(FAILED)), "false-success"),
        (records.ReplyCut(faulted(PASSED), faulted(PASSED)), "undecided"),
        (records.ReplyCut(faulted(PASSED), faulted(BUSY)), "undecided"),
        (mixed_up(FAILED), "wrong-reply"),
        (mixed_up(FAILED, is_control_mixed_up=True), "nothing"),
        (mixed_up(None), "undecided"),
        (mixed_up(BUSY), "undecided"),
        (job(takes_new_jobs=False), "nothing"),
        (job(PASSED), "nothing"),
        (job(PASSED, was_unfinished=False), "gap"),
        (records.StoppedDuringRequest(*[records.OpenRequest(HIT, FAILED)] * 2), "nothing"),
        (records.QuietRestart(REFUSED, 1, 12, PASSED), "stale-connection"),
        (records.QuietRestart(replace(REFUSED, doubt="busy"), 1, 12, PASSED), "undecided"),
        (records.QuietRestart(FAILED, -1, 12, PASSED), "nothing"),
        (records.IdleConnectionsDropped(run=PASSED, has_hit=True, has_hung=True), "idle-connection"),
        (records.IdleConnectionsDropped(run=FAILED, has_hit=False, has_hung=False), "nothing"),
        (records.IdleConnectionsDropped(run=BUSY, has_hit=True, has_hung=False), "undecided"),
        (records.Waited(run=FAILED, shown=(), end=None), "gap"),
        (records.Waited(run=FAILED, shown=(), end=WaitEnd(5, False)), "gap"),
        (records.Waited(run=FAILED, shown=(), end=WaitEnd(5, False), was_shielded=True), "nothing"),
        (breakage((FAILED, PASSED), (FAILED, PASSED)), "lasting-damage"),
        (breakage((FAILED, PASSED), (FAILED, REFUSED)), "undecided"),
        (breakage((FAILED, PASSED), (FAILED, FAILED)), "undecided"),
        (breakage((PASSED, PASSED)), "undecided"),
        (breakage(), "undecided"),
        (breakage(may_be_leftovers=False), "lasting-damage"),
        (exited(), "hidden-exit"),
        (exited(at=15), "crash"),
        (exited(at=15, since=16), "nothing"),
        (exited(code=137, is_out_of_memory=True), "crash"),
        (exited(code=137, is_stopped=True), "nothing"),
        (exited(code=139, doubt="busy"), "crash"),
        (records.NotMet("the call did not come again"), "gap"),
        (records.BrokenOff("Shoal could not kill db"), "undecided"),
    ],
)
def test_a_finding_needs_its_control_its_second_try_and_a_sound_machine(observation, expected):
    assert judged(observation) == expected


def test_a_program_that_starts_during_a_fault_may_exit_and_rely_on_its_restart_policy():
    assert judged(exited(started=20.2)) == "nothing"


def test_what_an_option_asks_for_must_have_been_seen():
    assert judged(records.Waited(run=FAILED, shown=(), end=None), fail_on="hangs") == "undecided"
    assert judged(records.Recovery(0, is_seen_late=False), runs=[BUSY], fail_on="fails") == "undecided"
    assert judged(records.Recovery(0, is_seen_late=False), runs=[BUSY]) == "nothing"


def test_an_unknown_call_for_a_read_may_be_a_query():
    site = replace(SITE, is_effect_unknown=True, serves_write=False)
    assert "false-success" not in judged(failed_write(PASSED, FAILED, site), site)


def test_a_stale_connection_is_blamed_on_the_inner_service_that_has_failed_first():
    links = (*LINKS, CallGraphEdge(caller="api", callee="db", is_kept_open=True))
    run = run_of(call(">web", "GET /", 0, 9, "502"), call("web>api", "GET /", 1, 2, "500"), problem="failed")
    record = records.ExperimentRecord(
        Experiment(Method.QUIET_RESTART, ("db",)), [records.QuietRestart(run, 0, 12, PASSED)]
    )
    (confirmed,) = judge_experiment(
        Case(record, replace(BASELINE, links=links), TryCommandOptions())
    ).confirmed
    assert confirmed.finding.id == "stale-connection:api:db"


def test_a_busy_machine_casts_no_doubt_on_what_another_experiment_has_shown():
    record = records.ExperimentRecord(Experiment(Method.KILL, ("db",)), [exited(doubt="busy")])
    row = judge_experiment(
        Case(record, BASELINE, TryCommandOptions(), known={"hidden-exit:web@exit-1:db": mock.Mock()})
    ).row
    assert (row.effect, row.findings, row.exits) == (
        "unaffected",
        ("hidden-exit:web@exit-1:db",),
        {"web": "exit code 1"},
    )


@pytest.mark.parametrize(
    ("method", "fields", "found"),
    [
        (Method.LONG_OUTAGE, {"reconnected": {Link("web", "db")}}, "stays-broken:web:db@restart"),
        (Method.NEW_ADDRESS, {"reconnected": {Link("web", "db")}}, "stays-broken:web:db@restart"),
        (Method.KILL, {"moved": {"db"}}, "stale-address:web:db"),
        (Method.KILL, {}, "stays-broken:web:db@restart"),
        (Method.KILL, {"culprit": ""}, "lasting-damage:db@background"),
        (Method.LOSE_REPLY, {"culprit": "", "ailing_services": ["web", "db"]}, "lasting-damage:db@start"),
    ],
)
def test_the_kind_of_a_breakage_follows_from_the_connections(method, fields, found):
    symptoms = find_symptoms([REFUSED], [Connection(caller="web", callee="db")], USUAL)
    seen = breakage(**{"symptoms": symptoms, "culprit": "web"} | fields)
    record = records.ExperimentRecord(Experiment(method, ("db",)), [seen])
    assert judge_experiment(Case(record, BASELINE, TryCommandOptions())).row.findings == (found,)


def test_a_finding_shows_the_calls_around_its_fault_and_the_output_of_the_failed_tests():
    reads = [call("web>db", "GET", 0.01 * turn, 0.9) for turn in range(1, 30)]
    failed = run_of(REQUEST, *reads, HIT, problem="failed", output="two notes")
    experiment = Experiment(Method.LOSE_REPLY, ("db",), "web", SITE)
    record = records.ExperimentRecord(
        experiment, [repetition(failed, PASSED, failed)], [REFUSED], fault_names={"f": "lose-reply"}
    )
    judgement = judge_experiment(Case(record, BASELINE, TryCommandOptions()))
    finding = judgement.confirmed[0].finding
    assert [shown.fault for shown in finding.calls] == ["", "", "", "", "lose-reply"]
    assert (finding.control_calls[-1].kind, judgement.row.output) == ("LRANGE", "two notes")


def test_a_second_try_with_another_harm_confirms_nothing():
    seen = repetition(FAILED, PASSED, FAILED)
    assert judged(replace(seen, second=replace(seen.second, missing=SITE))) == "undecided"
