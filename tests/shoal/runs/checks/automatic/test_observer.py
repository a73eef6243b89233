"""What the observer passes on to the checks, and which outcomes it keeps."""

import math
from dataclasses import replace
from types import SimpleNamespace

import pytest
from msgspec import structs

from shoal.judge.verdict import Finding
from shoal.node.model.gaps import Gap, GapLog
from shoal.runs.checks.automatic.disturbances import ApiRequest
from shoal.runs.checks.automatic.observer import ProgramObserver, ScriptRecord
from shoal.runs.faults.record import Fault
from shoal.runs.script_hooks import ScriptActivityTracker
from shoal.scenario.results.samples import Samples
from shoal.scenario.schema import model
from shoal.scenario.schema.descriptions import describe_step
from shoal.testbed.transcript import ContainerLogGap, ContainerOutput, MainProcessSummary
from tests.shoal.runs.checks.automatic.builders import (
    CALLS_DB,
    cases,
    done,
    end,
    gist,
    operation,
    panic,
    stopped,
)
from tests.shoal.runs.checks.automatic.stand_ins import (
    Clock,
    docker,
    returns,
    samples,
    sender,
    watches,
    workload,
)

FETCH = model.ScenarioTraffic(source="db", to="web", kind="fetch", settle=3)


def output(*exits, up=None, contact=CALLS_DB, **fields):
    """Return a record in which web has called db, and has these exits."""
    programs = (
        MainProcessSummary("web", "", "", exits=exits, running_since=up),
        MainProcessSummary("db", "", "", running_since=0),
    )
    return ContainerOutput(programs=programs, contacts=(contact,), **fields)


def observer(marks="", spec=FETCH, steps=(), faults=(), troubles=(), **script):
    """Return the observer of a run with one entry of `traffic`, whose extra requests succeed."""
    clock = Clock()
    clock.read_container_output = returns(output(up=0))
    watch = watches(clock, "1")
    traffic = SimpleNamespace(
        samples=Samples.of(samples(marks)),
        workloads=[],
        stores=SimpleNamespace(members_with_changed_role=set),
        unfinished_workloads=lambda: traffic.workloads,
        stop_requests=lambda: {0: spec},
        stop_and_do_final_reads=returns(),
        send_unrecorded_request=sender(clock, "+"),
    )
    return ProgramObserver(
        testbed=clock,
        docker=docker(containers={}),
        traffic=traffic,
        watches=watch,
        faults=SimpleNamespace(active_faults=list, faults=dict(enumerate(faults))),
        parties=SimpleNamespace(
            tests_programs=True,
            slowdowns=SimpleNamespace(periods=troubles),
            attribute_outcomes=lambda found, **_: list(found),
        ),
        say=[].append,
        steps=lambda: steps,
        script=ScriptRecord(**script),
        scenario=lambda: model.Scenario(title="t", traffic=(spec,), watch=watch.specs, settle=3),
    )


def with_workload(*operations):
    subject = observer("+")
    subject.traffic.workloads.append(workload(subject.testbed, operations))
    return subject


def final_outcomes(subject):
    subject.testbed.run(subject.stop_traffic_and_watch_recovery(3))
    return {(one.check, one.subject): gist(one) for one in subject.outcomes(output(up=0))}


def killing(began=45, container="db", node="", **fields):
    return Fault(
        0, model.KillStep(at=0, container=container, node=node), began, frozenset(), began + 1, **fields
    )


STOP, START = model.StopStep(at=0, container="db"), model.StartStep(at=0, container="db")
KILL = model.ExecStep(at=49, container="web", command=("kill", "1"))
FETCHED = model.ExpectStep(at=0, source="db", fetches="web")
CRASH, EARLY, TWICE = output(end(since=15)), output(end(since=30)), output(end(35), end())
RECORDS = {
    "violated": {
        "nothing explains it": (observer(), CRASH),
        "the kill was refused": (observer(faults=[killing(why="refusal")]), CRASH),
        "the kill still waits for its crash point": (observer(faults=[killing(is_armed=True)]), CRASH),
        "the stop has failed": (observer(steps=[(STOP, done(problem="no"))]), CRASH),
        "the stop was skipped": (observer(steps=[(STOP, done(is_skipped=True))]), CRASH),
        "steps are listed out of order": (observer("+", steps=[(START, done(5)), (STOP, done(3))]), CRASH),
        "it has answered traffic": (observer("+"), EARLY),
        "it has answered a step": (observer(steps=[(FETCHED, done(29.5))]), EARLY),
        "a later step is no probe": (observer(steps=[(FETCHED, done(60))]), CRASH),
        "an operation has succeeded in it": (with_workload(operation("write", 44.75)), output(end(since=45))),
        "a stall may explain the repetition": (
            observer(troubles=[SimpleNamespace(began=36, ended=49, is_load=False)]),
            TWICE,
        ),
    },
    "violated for certain": {
        "load explains no repetition": (
            observer(troubles=[SimpleNamespace(began=36, ended=49, is_load=True)]),
            TWICE,
        )
    },
    "waived by `may_exit` (the default)": {
        "faults are listed out of order": (observer(faults=[killing(70), killing(60), killing()]), CRASH),
        "a relaying host is killed": (
            observer(faults=[killing(container="", node="node-3")]),
            output(end(), contact=CALLS_DB._replace(uses_routing_mesh=True)),
        ),
        "its database is stopped": (observer(steps=[(STOP, done())]), CRASH),
        "a script pauses its database": (observer(requests=[ApiRequest(45, "POST", "db", "pause")]), CRASH),
        "its requests have failed": (observer("-"), EARLY),
        "its operations have failed": (
            with_workload(operation("write", 46, "unknown")),
            output(end(since=45)),
        ),
        "only its kernel has answered": (observer("+", structs.replace(FETCH, kind="ping")), EARLY),
    },
    f"waived by {describe_step(KILL)}": {
        "a step kills it": (observer(steps=[(KILL, done(49.5))]), CRASH),
        "it obeys a step slowly": (observer(steps=[(KILL, done(39.5))]), CRASH),
        "a script kills it": (observer(commands=[(KILL, 51)]), CRASH),
    },
    'waived by "step"': {
        "a step expects it": (
            observer(steps=[(model.ExpectStep(at=0, service="web", task_error="exit"), done(51))]),
            CRASH,
        )
    },
    "waived by the script, which has seen its end": {
        "a script sees it": (observer(seen_ends=[("web", 51)]), CRASH)
    },
}
REQUESTS, WRITES = ("works at the end", f"{FETCH.name}, requests"), ("works at the end", "set, writes")
PAUSE, DISCONNECT = "containers/web/pause", "networks/app/disconnect"
API_PATHS = {
    ("web", "pause", 101): {"it is unpaused": [PAUSE, "containers/web/unpause", "containers/web/unpause"]},
    ("web", "pause", math.inf): {"another is unpaused": [PAUSE, "containers/db/unpause"]},
    ("web", "app", 101): {"it is connected again": [DISCONNECT, "networks/app/connect"]},
    ("web", "app", math.inf): {"it is connected elsewhere": [DISCONNECT, "networks/back/connect"]},
    ("db", "", math.inf): {"a stop": ["containers/db/stop?t=1"], "a removal": ["containers/db?force=1"]},
    ("", "", math.inf): {"an update": ["services/api/update"]},
}


@cases(RECORDS)
def test_what_counts_for_an_exit(given, expected):
    subject, record = given
    assert gist(subject.outcomes(record)[0]) == expected


def test_every_subject_gets_its_outcome():
    subject = with_workload(operation("write", 40))
    of_programs = [(check, name) for check in ("no crash", "comes back") for name in ("web", "db")]
    assert final_outcomes(subject) == dict.fromkeys([*of_programs, REQUESTS, WRITES], "held")


def test_an_extra_request_can_end_the_server():
    subject = observer("-")
    subject.watches = watches(subject.testbed, "2", same_at_end=True, never_falls=True)

    async def read_output(**_):
        return output(end(100.1)) if subject.testbed.at > 100 else output(up=0)

    subject.testbed.read_container_output = read_output
    found = final_outcomes(subject)
    assert (found[REQUESTS], found["comes back", "web"]) == ("held", "violated")
    assert (found["same at the end", "watch n"], found["never falls", "watch n"]) == ("violated", "unchecked")


@pytest.mark.parametrize(("marks", "expected"), [("+-", {}), ("--", {REQUESTS: "held"})])
def test_a_test_of_the_swarm_tries_only_requests_that_never_worked(marks, expected):
    subject = observer(marks)
    subject.parties.tests_programs = False
    assert final_outcomes(subject) == expected


def test_an_expectation_counts_from_when_it_was_checked():
    step = model.ExpectStep(at=0, source="db", to="web", reachable=False)
    assert final_outcomes(observer("+-", steps=[(step, done(45))]))[REQUESTS].startswith("waived")


@pytest.mark.parametrize("is_mid_run", [False, True])
def test_final_reads_wait_for_a_restart_but_not_for_settle(is_mid_run):
    subject, read_at = with_workload(operation("write", 40)), []
    clock, (runner,) = subject.testbed, subject.traffic.workloads

    async def read_output(**_):
        task = MainProcessSummary(
            "web.id", "api", "", exits=(stopped(),), running_since=101 if clock.at >= 101 else None
        )
        return ContainerOutput(programs=(task, output().programs[1]))

    async def read(*_):
        read_at.append(clock.at)

    clock.read_container_output = read_output
    runner.stop_and_do_final_reads = subject.traffic.stop_and_do_final_reads = read
    clock.run(subject.finish_workload(runner) if is_mid_run else subject.stop_traffic_and_watch_recovery(3))
    assert read_at == [101]


def test_a_workload_that_is_finished_early_keeps_its_outcome():
    subject = observer(faults=[killing()])
    runner = workload(subject.testbed, [operation("write", 40)])
    assert subject.testbed.run(subject.finish_workload(runner)).word == "failed"
    assert final_outcomes(subject)[WRITES] == "violated"


def test_a_failed_start_counts_unless_the_script_has_seen_it():
    early = MainProcessSummary("web.1.id", "web", "code 1", exits=(end(0.5),))
    late = MainProcessSummary("db", "", "code 1", exits=(end(5),))
    record = ContainerOutput(programs=(early, late, MainProcessSummary("probe", "", "")))
    assert observer().names_never_started(record) == {"web"}
    assert observer(seen_ends=[("web", 1)]).names_never_started(record) == set()


def test_gaps_in_the_record_are_no_pass():
    subject, recorded = observer(), GapLog()
    subject.testbed.gaps = lambda: recorded
    gaps = ContainerLogGap("", "too many"), ContainerLogGap("web", "too long")
    found = subject.outcomes(output(gaps=gaps, contacts_gap="full"))
    assert [one.detail for one in found if one.state == "unchecked"] == [str(gaps[0])]
    assert list(recorded) == [Gap("trouble", "full")]


@pytest.mark.parametrize(
    ("kind", "clients", "is_quoted"),
    [
        ("replicas differ", "db web", True),
        ("replicas differ", "unknown", True),
        ("replicas differ", "web db", False),
        ("replicas differ", "", False),
        ("lost write", "web", False),
    ],
)
def test_the_error_of_a_differing_replica_is_quoted(kind, clients, is_quoted):
    finding = Finding(
        kind, "x", 60, tuple(SimpleNamespace(outcome=None, client=name) for name in clients.split())
    )
    assert (
        "boom" in observer().add_context_to_replica_mismatch(finding, output(panic())).sentence
    ) == is_quoted


@cases(API_PATHS)
def test_what_the_requests_of_a_script_suspend(given, expected):
    subject = observer()
    tracker = ScriptActivityTracker(None, subject, returns([]), None)
    for path in given:
        tracker.record_api_request("POST", f"/v1.44/{path}", {"Container": "web"})
        subject.testbed.at += 1
    assert [(one.container, one.suspends, one.undone_at) for one in subject.script.requests] == [expected]


FINISHED_JOB = MainProcessSummary("job", "", "", exits=(end(95, code=0),))


@cases(
    {
        True: {
            "nothing has happened": (output(up=0), []),
            "a fault has ended before": (output(up=0), [killing()]),
            "a program was restarted before": (output(end(), up=55), []),
            "a job has finished": (ContainerOutput(programs=(FINISHED_JOB,)), []),
        },
        False: {
            "a fault has ended since": (output(up=0), [replace(killing(), ended=95)]),
            "a program was restarted since": (output(end(95), up=96), []),
            "a program is still down": (output(end()), []),
        },
    }
)
def test_replicas_can_be_blamed_for_staying_apart_only_in_an_intact_system(given, expected):
    record, faults = given
    subject = observer(faults=faults)
    subject.testbed.read_container_output = returns(record)
    assert subject.testbed.run(subject.is_intact(since=90)) == expected
