"""Whether traffic from probe to web works at the end."""

from dataclasses import replace
from functools import partial

import pytest
from msgspec import structs

from shoal.runs.checks.automatic.works_again import Attempt, TrafficCheck, checks_of_reads
from shoal.scenario.schema import model
from shoal.scenario.schema.descriptions import describe_step
from shoal.testbed.contacts import Contact
from tests.shoal.runs.checks.automatic.builders import (
    CALLS_DB,
    CALLS_WEB,
    cases,
    command,
    db,
    end,
    facts,
    fault,
    gist,
    kill,
    operation,
    program,
    stop,
    web,
)

FETCH = model.ScenarioTraffic(source="probe", to="web:80", kind="fetch")
WORKLOAD = model.ScenarioTraffic(source="web", model="set")
CUT = fault("web", 45, 47)


def traffic(marks, *parts, spec=FETCH, status=0, round_size=1, **keys):
    """Return the check of one attempt a second from 40 s on: + for a success, - for a failure."""
    attempts = [
        Attempt(at, at + 0.5, mark == "+", f"answer {at}", status * (mark == "-"))
        for at, mark in enumerate(marks, 40)
    ]
    run, sources = facts(CALLS_WEB, *parts, **keys), spec.source_containers
    return TrafficCheck(
        facts=run, spec=spec, name="t", sources=sources, attempts=attempts, round_size=round_size
    )


broken = partial(traffic, "+++++-----")


def expects(at=48, source="probe", **keys):
    return [model.HealStep(at=0), model.ExpectStep(at=at, source=source, **keys)]


unreachable = partial(expects, to="web", reachable=False)

TRAFFIC = {
    "held": {
        "one request without faults": traffic("+", spec=structs.replace(FETCH, may_stay_broken=True)),
        "a slow start": traffic("--+"),
        "five successes after the fault": traffic("+++++--+++++", CUT),
        "it has never been reliable": traffic("++++---+", CUT),
        "it is unreliable without faults": traffic("+-+"),
        "it is rate-limited": traffic("+++++--+", CUT, status=429),
        "one write after the fault": traffic("+++++--+", CUT, spec=WORKLOAD),
        "one write of the last round": traffic("+--", spec=WORKLOAD, round_size=3),
        "a stranger's fault needs no recovery": traffic("+", fault("db")),
    },
    "violated": {
        "it breaks": broken(),
        "a server error": broken(status=503),
        "four successes after the fault": traffic("+++++--++++", CUT),
        "four successes after a slow start and a fault": traffic("--+++--++++", CUT, fault("web", 46, 47)),
        "one success after reliable traffic broke": traffic("+++++-+"),
        "a request that the fault has hit is not unreliable": traffic("++++---+", fault("web", 44.5, 47)),
        "a success began during the fault": traffic("+++++--+++++", fault("web", 45, 47.2)),
        "a long fault broke it beside a command": broken(fault("web", 41, 47), command("web", 44, 45)),
        "a success during the fault does not count": traffic("+++++-+++++", CUT),
        "no write of the last round": traffic("+---", spec=WORKLOAD, round_size=3),
        "a percentage waives nothing": broken(spec=structs.replace(FETCH, may_lose="90%")),
        "the sender's other server is stopped": broken(Contact("probe", "db", 0), stop("db")),
        "it has outlived a stop, but not the kill": broken(
            CALLS_DB, stop("db", 41), CUT, kill("web", 45, 47)
        ),
        "it has outlived an old stop, but not the fault": broken(CALLS_DB, stop("db", 5), CUT),
        "a fault broke it beside a command": broken(CUT, command("web", 44, 45)),
        "it has outlived a command": broken(command("web", 40, 41.5)),
        "a command comes later": broken(command("web", 46, 47)),
        "a command follows a stray success": traffic("+++++-++++-", command("web", 49, 50)),
        "a command in a stranger": broken(command("db", 44, 45)),
        "a stranger is aborted": broken(db(aborted="limit")),
        "one of two senders is down": broken(db(end()), spec=structs.replace(WORKLOAD, source=("web", "db"))),
        "unreachable from another": broken(timeline=unreachable(source="db")),
        "another is unreachable": broken(timeline=unreachable(to="db")),
        "it is reachable": broken(timeline=unreachable(reachable=True) + expects(to="web")),
        "unreachable before it last worked": broken(timeline=unreachable(44)),
        "unreachable only during a fault": broken(CUT, timeline=unreachable(46)),
        "another name is gone": broken(timeline=expects(resolves="db", addresses=())),
        "its name resolves": broken(timeline=expects(resolves="web")),
    },
    "violated for certain": {
        f"status {status}": broken(status=status) for status in (400, 401, 403, 404, 405, 410)
    },
    "unchecked": {
        "no request": traffic(""),
        "it has never worked": traffic("---", stop("web", 39)),
        "a dependency was stopped long ago": broken(CALLS_DB, stop("db", 5)),
        "either a recent stop or the fault broke it": broken(CALLS_DB, stop("db", 41), CUT),
        "a lasting command in the sender": broken(fault("probe", 40, 41, may_last=True)),
        "a command in the sender": broken(command("probe", 44, 45)),
        "a command in another client": broken(Contact("db", "web", 0), command("db", 44, 45)),
        "the sender has crashed": broken(program("probe", end())),
        "a dependency is aborted": broken(CALLS_DB, db(aborted="limit")),
    },
    "waived by stop": {
        "the server is stopped": broken(stop("web")),
        "it is stopped during a request": broken(stop("web", 45.4)),
        "it is stopped after a slow start": traffic("--+++--", stop("web")),
        "the sender is stopped": broken(stop("probe")),
        "the sender is stopped before a request fails": traffic("+++++", CUT, stop("probe", 46), now=50),
        "a stop before a delay": broken(stop("web", 41), fault("web", 45, 47, breaks_connections=False)),
        "a stop during a fault": broken(stop("web", 44), CUT),
        "a stop between unrelated faults": broken(fault("web", 5, 43), stop("web", 41), fault("web", 46, 47)),
        "a stop outweighs a client's command": broken(stop("web"), command("probe", 44, 45)),
        "a workload's dependency is stopped": broken(CALLS_DB, stop("db"), spec=WORKLOAD),
        "an unknown address may be any callee": broken(
            stop("web"), spec=structs.replace(FETCH, to="10.0.0.9")
        ),
    },
    "waived by fault": {"a lasting command in the server": broken(fault("web", 40, 41, may_last=True))},
    "waived by command": {
        "a command in the server": broken(command("probe", 40, 44), command("web", 41, 42)),
        "a command in its dependency": broken(CALLS_DB, command("db", 45.5, 46)),
        "a command after a recovery": traffic("+++++-+++++-", command("web", 50, 51)),
    },
    "waived by `may_stay_broken`": {
        "it may stay broken": traffic("-", spec=structs.replace(FETCH, may_stay_broken=True))
    },
    "waived by `may_lose: 0`": {
        "a fixed limit replaces the check": broken(spec=structs.replace(FETCH, may_lose=0))
    },
}
OUTDATED = {
    True: {"a dependency has restarted": traffic("+", CALLS_DB, db(end(), up=51))},
    False: {
        "a stranger has restarted": traffic("+", db(end(), up=51)),
        "the server stays down": traffic("+", web(end())),
        "it fails anyway": broken(web(end(), up=51)),
    },
}
WRITE, READ = operation("write", 1), operation("read", 2)
LAST_FAILS, READ_IN_DB = operation("read", 60, "failed", phase="final"), operation("read", 2, container="db")
READS = {
    "held": {"one read after the fault": [READ, operation("read", 59), LAST_FAILS]},
    "violated": {
        "only writes work again": [READ, operation("write", 59), LAST_FAILS],
        "only writes have ever worked here": [WRITE, READ_IN_DB, LAST_FAILS],
    },
    "": {
        "no container can read": [WRITE, LAST_FAILS],
        "nothing has worked here": [READ_IN_DB, LAST_FAILS],
        "only the read before the run has worked": [operation("read", 0, phase="first"), LAST_FAILS],
        "there is no final read": [READ],
        "the output is unreadable": [READ, structs.replace(LAST_FAILS, is_unreadable=True)],
    },
}


@cases(TRAFFIC)
def test_the_outcome(given, expected):
    assert gist(given.outcome()) == expected


@pytest.mark.parametrize("timeline", [unreachable(), expects(resolves="web", addresses=())])
def test_a_step_can_expect_the_outage(timeline):
    assert broken(CUT, timeline=timeline).outcome().waived_by == f'"{describe_step(timeline[-1])}"'


@cases(OUTDATED)
def test_a_restart_calls_for_a_new_request(given, expected):
    assert given.is_outdated() == expected


@pytest.mark.parametrize(("marks", "has_failed"), [("+++++--+", False), ("+++++---+", True)])
def test_only_failures_after_the_faults_are_new(marks, has_failed):
    assert traffic(marks, fault("web", 45, 46.2)).has_failed_since_faults() == has_failed


@cases(READS)
def test_reads_must_work_in_each_container(given, expected):
    writes = traffic("+", CUT, spec=structs.replace(WORKLOAD, source=("db", "web")))
    outcomes = [check.outcome() for check in checks_of_reads(writes, given)]
    assert [(one.subject, gist(one)) for one in outcomes] == (
        [("t, reads in web", expected)] if expected else []
    )


def test_a_finding_says_when_it_broke():
    (finding,) = traffic("+++++----+", fault("web", 45, 46), kill("web", 46, 47)).outcome().verdict.findings
    assert (finding.at, finding.subject, finding.is_unknown) == (49.5, "t", False)
    assert finding.sentence.startswith(
        "t worked until 44.0 s, but its requests still fail 2 s after the last fault "
        '(1 of 3 have succeeded since): "answer 48"'
    )
    assert (finding.harm.since, finding.harm.seen_at) == (44, 45.5)
    assert "still fail at 49.0 s" in broken().outcome().detail


def test_a_request_that_shoal_could_not_send_is_marked():
    check = replace(broken(), attempts=[Attempt(1, 2, ok=True), Attempt(3, 4, ok=False, is_unknown=True)])
    assert check.outcome().verdict.findings[0].is_unknown
