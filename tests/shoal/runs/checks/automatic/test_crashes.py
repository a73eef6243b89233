"""Which exits are crashes."""

import pytest

from shoal.runs.checks.automatic import crashes
from shoal.runs.checks.automatic.crashes import check_no_crash
from shoal.scenario.schema import model
from shoal.testbed.contacts import Contact
from tests.shoal.runs.checks.automatic.builders import (
    CALLS_DB,
    CALLS_WEB,
    KILLED,
    SEGFAULT,
    TERMINATED,
    cases,
    command,
    end,
    facts,
    fault,
    gist,
    job,
    kill,
    panic,
    seen,
    stopped,
    web,
)

AT_ONCE, SUCCESS, AGAIN = end(0.5), end(60, 0, since=51), end(90, since=51)
RESULT, CUT = end(last_line="boom"), fault("web")


def demands(printed="boom", **keys):
    return [model.ScenarioRule(printed=printed, **{"at_least": 1} | keys)]


EXITS = {
    "held": {
        "it never exits": facts(),
        "it finishes": facts(web(end(code=0))),
        "it fails while being stopped": facts(web(stopped(code=1))),
        "it is killed with its host": facts(web(end(code=KILLED)), kill("web")),
        "it is terminated as the kill ends": facts(web(end(55, TERMINATED)), kill("web")),
        "its host's clock is slightly behind": facts(web(end(44.97, KILLED)), kill("web")),
    },
    "violated": {
        "a server exits with an error": facts(web(end())),
        "it fails in two ways": facts(web(end(code=2), AGAIN)),
        "it fails again during a stall": facts(web(end(), AGAIN), stalls=[(89, 91)]),
        "it is ended as unhealthy": facts(web(end(code=0, is_unhealthy=True))),
        "it dies before the kill": facts(web(end(44, KILLED)), kill("web")),
        "it dies while a stranger is killed": facts(web(end(code=KILLED)), kill("db")),
        "only another may crash": facts(web(end()), may_crash=["db"]),
        "only another may exit": facts(web(end()), CUT, may_exit=["db"]),
        "a forbidden exit at the start": facts(web(end(0, since=-0.5)), may_exit=False),
        "a crash follows a tolerated exit": facts(web(AT_ONCE, AGAIN)),
        "a crash follows an unclear end": facts(job(end(), AGAIN)),
        "it exits after one second": facts(web(end(1))),
        "a real program exits after two seconds": facts(web(end(2)), is_simulated=False),
        "it has served before its early exit": facts(web(AT_ONCE, worked_at=[0.2])),
        "it exits at once after a stop": facts(web(stopped(0.2), end(0.8, since=0.3))),
        "it exits at once after a long run": facts(web(end(code=0), end(51.5, since=51))),
        "it calls only after its exit": facts(web(end(3)), Contact("web", "db", 4)),
        "an unprobed program waits too long": facts(web(end(3), end(30, since=20)), CALLS_DB),
        "a probed program waits for nobody": facts(web(end(3), is_probed=True)),
        "a forbidden panic after five seconds": facts(web(panic(since=45)), CUT, may_panic=False),
        "a forbidden panic after serving": facts(web(panic(since=48), worked_at=[49]), CUT, may_panic=["db"]),
        "a step only expects it to be down": facts(web(end()), seen(failed=False)),
        "a rule demands the panic of another": facts(web(panic()), judge=demands(containers=["db"])),
        "a rule demands other words": facts(web(panic()), judge=demands("ready")),
        "a rule only limits the panic": facts(web(panic()), judge=demands(at_least=None, at_most=1)),
        "a rule demands a server's last line": facts(web(RESULT), judge=demands()),
        "a job panics": facts(job(panic())),
        "a job runs out of memory": facts(job(end(is_out_of_memory=True))),
        "a job complains on stderr": facts(job(end(wrote_stderr_last=True))),
        "a task fails": facts(job(end(), service="api")),
        "a compose service fails": facts(job(end(), is_in_project=True)),
        "a called program fails": facts(job(end()), CALLS_WEB),
        "a retried job never succeeds": facts(job(end(), restart="on-failure")),
        "a retried job runs again": facts(job(end(), SUCCESS, restart="on-failure", up=61)),
        "a retried job is stopped": facts(job(end(), stopped(60, 0), restart="on-failure")),
        "a program that always restarts succeeds later": facts(job(end(), SUCCESS, restart="always")),
    },
    "violated for certain": {
        "it fails twice alike": facts(web(end(), AGAIN)),
        "a signal follows an error": facts(web(end(), end(90, SEGFAULT))),
        "a signal during a fault": facts(web(end(code=SEGFAULT)), CUT),
        "a signal at the start": facts(web(end(0.5, SEGFAULT))),
        "a signal while being stopped": facts(web(stopped(code=SEGFAULT))),
        "a signal in an aborted program": facts(web(end(code=SEGFAULT), aborted="limit")),
        "a signal in a retried job": facts(job(end(code=SEGFAULT), SUCCESS, restart="on-failure")),
        "a signal after a demanded line": facts(job(RESULT._replace(code=SEGFAULT)), judge=demands()),
    },
    "unchecked": {
        "the simulator aborts it": facts(web(end(), aborted="limit")),
        "a job's code may be its result": facts(job(end())),
        "a silent job meets no rule": facts(job(end()), judge=demands(".*")),
        "an unclear end outweighs a tolerated one": facts(job(end(20), end(since=21)), CUT),
        "an unprobed program panics while it may be waiting": facts(web(panic(6)), CALLS_DB),
    },
    "waived by `may_exit` (the default)": {
        "it exits during a fault": facts(web(end()), CUT),
        "it exits with an error during its kill": facts(web(end()), kill("web")),
        "it is ended as unhealthy during its kill": facts(web(end(code=0, is_unhealthy=True)), kill("web")),
        "it is killed by something else than the fault": facts(web(end(code=KILLED)), CUT),
        "it dies after its kill is over": facts(web(end(56, KILLED)), kill("web")),
        "the run after the kill dies": facts(web(end(50, KILLED, since=45)), kill("web")),
        "it exits at once, twice": facts(web(AT_ONCE, end(1.9, since=1))),
        "a real program exits at once": facts(web(end(1.9)), is_simulated=False),
        "it panics before the timeline": facts(web(panic(-1, since=-9), worked_at=[-2]), may_panic=False),
        "an unprobed program waits for its database": facts(web(end(39, since=10)), CALLS_DB),
        "its call seems to follow its exit": facts(web(end(3)), Contact("web", "db", 3.03)),
        "a probed program waits for long": facts(web(end(), is_probed=True), CALLS_DB),
        "it panics during a fault": facts(web(panic()), CUT),
        "it may panic": facts(web(panic()), CUT, may_panic=["web"]),
        "an error is no panic": facts(web(end()), CUT, may_panic=False),
        "it panics before it counts as up": facts(web(panic(4.9)), CALLS_DB, may_panic=False),
        "it panics before this run has served": facts(
            web(panic(since=9), is_probed=True, worked_at=[5]), CUT, may_panic=False
        ),
        "it may crash, and panics while waiting": facts(web(panic(6)), CALLS_DB, may_crash=True),
    },
    "waived by `may_exit`": {
        "it is listed": facts(web(end()), CUT, may_exit=["web"]),
        "exits before the timeline cannot be forbidden": facts(web(end(-1, since=-9)), may_exit=False),
    },
    "waived by `may_crash`": {
        "its service may crash": facts(web(end(code=SEGFAULT), service="api"), may_crash=["db", "api"]),
        "a job may crash": facts(job(end()), may_crash=True),
        "may_crash covers panics": facts(web(panic()), CUT, may_panic=False, may_crash=True),
    },
    "waived by its restart policy": {
        "a job succeeds on its retry": facts(job(end(), SUCCESS, restart="on-failure:3")),
        "a task succeeds on its retry": facts(job(end(), SUCCESS, service="api")),
    },
    "waived by command": {"a command kills it": facts(web(end()), command("web", signals=[15]))},
    "waived by a step": {"a step expects the error": facts(web(end()), seen())},
    'waived by the rule that demands "boom"': {
        "a demanded panic": facts(web(panic()), judge=demands(containers=["db", "web"])),
        "a job's demanded last line": facts(job(RESULT), judge=demands("ready") + demands()),
    },
}
MESSAGES = {
    "web has crashed: it exited with code 1 at 50.0 s": {"one crash": facts(web(end()))},
    "web has crashed 2 times: it exited with code 1 at 50.0 s": {"two": facts(web(AT_ONCE, end(), AGAIN))},
    "web has ended 2 times, first while the system was starting": {"exits": facts(web(AT_ONCE, end()), CUT)},
    'web has ended after "fault" at 45.0 s': {"one exit": facts(web(end()), CUT)},
    "`may_crash: [api]` allows": {"the key for a task": facts(web(end(), service="api"))},
    "`may_exit: [web]` allows": {"the key for an exit": facts(web(end()), CUT, may_exit=False)},
    "`may_panic: [web]` allows": {"the key for a panic": facts(web(panic()), CUT, may_panic=False)},
}


def outcome_of(run):
    return check_no_crash(run, run.programs["web"])


@cases(EXITS)
def test_the_outcome(given, expected):
    assert gist(outcome_of(given)) == expected


@cases(MESSAGES)
def test_the_message(given, expected):
    assert expected in outcome_of(given).detail


@cases(
    {
        True: {
            "it failed before any fault": facts(web(AT_ONCE, end(since=49.5), failed_start="code 1"), CUT)
        },
        False: {
            "a fault explains it": facts(web(AT_ONCE, failed_start="code 1"), fault("web", 0)),
            "it ran for long": facts(web(end(), failed_start="code 1")),
            "it has shown signs of life": facts(web(AT_ONCE)),
        },
    }
)
def test_whether_it_has_never_started(given, expected):
    assert crashes.has_never_started(given, given.programs["web"]) == expected


def test_a_finding_is_about_the_first_crash_of_a_service():
    finding, other_kind = outcome_of(facts(web(panic(), AGAIN, service="api"))).verdict.findings
    assert other_kind.exit_digest != finding.exit_digest
    assert (finding.at, finding.subject, finding.cause) == (50, "api", "2 panic: boom")


@pytest.mark.parametrize(
    ("exits", "state"), [([SUCCESS], "held"), ([SUCCESS] * 2, "unchecked"), ([end(), SUCCESS], "violated")]
)
def test_a_full_record_of_exits_is_no_pass(exits, state, monkeypatch):
    monkeypatch.setattr(crashes, "EXITS_MAX", 2)
    assert gist(outcome_of(facts(web(*exits)))) == state
