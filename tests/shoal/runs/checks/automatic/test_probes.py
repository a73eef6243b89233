"""What Shoal finds out after the timeline, and for how many seconds it tries. `settle` is 8 s."""

from dataclasses import replace
from types import SimpleNamespace

import pytest
from msgspec import structs

from shoal.runs.checks.automatic import probes
from shoal.scenario.results.samples import Samples
from shoal.scenario.schema import model
from shoal.scenario.schema.swarm_steps import RemoveServiceStep, RollbackStep
from shoal.testbed.interface import StepFailed
from tests.shoal.runs.checks.automatic.builders import (
    CALLS_DB,
    cases,
    db,
    end,
    facts,
    fault,
    gist,
    kill,
    operation,
    program,
    stop,
    stopped,
    web,
)
from tests.shoal.runs.checks.automatic.stand_ins import Clock, docker, samples, sender, watches, workload


def prober(run, host=None, said=None, began=100):
    clock = Clock()

    async def read_facts():
        return replace(run, now=clock.at)

    return probes.RecoveryProber(
        clock, host or docker(), read_facts, ([] if said is None else said).append, 8, began
    )


def watched(probe, **options):
    outcomes = probe.testbed.run(probe.watch_containers(**options))
    return next((gist(one) for one in outcomes if one.subject == "web"), None), probe.testbed.at - 100


HEALTHY, CRASHED = facts(web(up=0, was_healthy=True)), facts(web(end()))
RESTARTED, CUT = facts(web(stopped(), up=55)), facts(fault("web"))
CONTAINERS = {
    ("held", 0): {
        "a running container is not inspected": (facts(), docker(code=500)),
        "its health check succeeds": (HEALTHY, docker(health_code=0)),
        "a paused container gets no health check": (HEALTHY, docker("paused", health_code=1)),
    },
    ("held", 8): {"a restarted server is watched": (RESTARTED, docker())},
    ("violated", 0): {
        "it has exited": (CRASHED, docker("exited")),
        "it is removed": (CRASHED, docker(code=404)),
        "it is not tracked": (CRASHED, docker(containers={})),
        "its host is gone": (CRASHED, docker(was_container_host_killed=lambda _: True)),
        "it cannot start": (facts(web(stopped())), docker("exited", error="no address")),
    },
    ("violated", 8): {
        "its health check fails although Docker says healthy": (HEALTHY, docker(health_code=1)),
        "no task replaces it": (facts(web(end(), service="api")), docker()),
    },
    ("violated", 10): {
        "a late task gets all of settle": (facts(web(stopped(), end(102), service="api")), docker())
    },
    ("waived by stop", 0): {
        "it restarts in vain": (facts(web(end()), CALLS_DB, stop("db")), docker("restarting"))
    },
    ("unchecked", 128): {
        "its host does not answer": (HEALTHY, docker(code=500)),
        "its host contradicts the record": (HEALTHY, docker("exited")),
        "its start period never ends": (HEALTHY, docker(health_code=1, health="starting")),
    },
}
ROLLBACK, REMOVAL = RollbackStep(at=0, service="api"), RemoveServiceStep(at=0, service="api")
UPDATES = {
    ("unchecked", 128): {
        "tasks are outdated": (ROLLBACK, 1, "updating"),
        "a task outlives its service": (REMOVAL, 0, None),
    },
    ("held", 0): {
        "no task is outdated": (ROLLBACK, 0, "completed"),
        "the update is paused": (ROLLBACK, 1, "paused"),
        "the rollback is paused": (ROLLBACK, 1, "rollback_paused"),
        "no manager answers": (ROLLBACK, 0, None),
        "no step has changed the swarm": (model.HealStep(at=0), 1, "updating"),
    },
}
HELPER = program("probe", stopped(), is_helper=True)
FETCH = model.ScenarioTraffic(source="probe", to="web", kind="fetch", settle=3)
REQUESTS = {
    ("held", 0): {"the record suffices": (facts(), "+", "-")},
    ("held", 1.25): {"five quick successes": (CUT, "+++++-", "+")},
    ("held", 7.25): {"a series may end after settle": (CUT, "+++++-", "---+")},
    ("violated", 3.25): {"it stays broken": (CUT, "+++++-", "-")},
    ("violated", 3.5): {"a restarted server has broken since": (RESTARTED, "+", "-")},
    ("waived by stop", 0): {"the server is stopped": (facts(stop("web", 41)), "+-", "+")},
}
SENDERS = {
    "held": {"a helper went down with its host": (facts(HELPER, kill("probe"), stop("other")), docker())},
    "unchecked": {
        "the user's program is left alone": (facts(program("probe", stopped())), docker()),
        "it was stopped on purpose": (
            facts(program("probe", stopped(5), is_helper=True), stop("probe", 5)),
            docker(),
        ),
        "its host never went down": (facts(HELPER), docker(ended_nodes=())),
        "it is not tracked": (facts(HELPER), docker(containers={})),
        "its start is refused": (facts(HELPER), docker(code=500)),
    },
    "waived by stop": {"its server is stopped": (facts(HELPER, stop("web", 41)), docker())},
}
WRITE, REFUSED, READ = (
    operation("write", 1),
    operation("write", 61, "failed"),
    operation("read", 62, phase="final"),
)
WORKLOADS = {
    "held": {
        "only the leader accepts writes": ([WRITE], {"leader": "db"}),
        "a recent write has succeeded": ([operation("write", 60), *[REFUSED] * 3], {}),
        "a held lock refuses others": ([WRITE], {"is_lock": True}),
        "the key recovery replaces the check of writes": ([WRITE, READ], {"recovery": 5}),
    },
    "violated": {"no recent write has succeeded": ([operation("write", 60), *[REFUSED] * 4], {})},
    "violated held": {"only reads work": ([WRITE, READ], {})},
    "": {
        "no write has ever worked": ([REFUSED, READ], {}),
        "a lock has never answered": ([operation("write", 60, "unknown")], {"is_lock": True}),
        "the workload was given up": ([WRITE], {"is_stopped": True}),
    },
}
ANSWERS = {
    ("held", 1): {"they converge": (facts(settle=8), "231")},
    ("violated", 8): {"they stay apart": (facts(settle=8), "32")},
    ("unchecked", 8): {
        "they keep changing": (facts(settle=8), "23" * 9),
        "one fails": (facts(settle=8), "!"),
    },
    ("unchecked", 0): {"only one runs": (facts(db()), "1")},
}


@cases(CONTAINERS)
def test_watching_a_container(given, expected):
    assert watched(prober(*given)) == expected


def test_the_wait_for_restarts_leaves_out_running_containers():
    assert watched(prober(RESTARTED), only_restarts=True) == (None, 0)
    assert watched(prober(CRASHED, docker("exited")), only_restarts=True) == ("violated", 0)


@pytest.mark.parametrize(("began", "left_s"), [(95, 3), (80, 0)])
def test_earlier_waiting_counts_towards_settle(began, left_s):
    assert watched(prober(RESTARTED, began=began)) == ("held", left_s)


def test_only_a_long_wait_with_an_open_end_is_announced():
    said = []
    watched(prober(RESTARTED, said=said, began=93))
    watched(prober(HEALTHY, docker(health_code=1), said))
    assert len(said) == 1
    assert said[0].startswith("waiting for web to come back")


@cases(UPDATES)
def test_waiting_for_an_update(given, expected, monkeypatch):
    step, outdated, update = given

    async def read(service):
        assert service == "api"
        if update is None:
            raise StepFailed("no such service")
        return SimpleNamespace(outdated=outdated, update=update)

    monkeypatch.setattr(probes, "SwarmClient", lambda *_: SimpleNamespace(read_service_state=read))
    assert watched(prober(facts(web(up=0, service="api"), db(service="gone"), timeline=[step]))) == expected


def tried(probe, run, recorded, extra, spec=FETCH, **fields):
    clock = probe.testbed
    unordered = samples(recorded)[::-1] + samples("-" * 9, traffic=1)
    traffic = SimpleNamespace(
        samples=Samples.of(unordered), send_unrecorded_request=sender(clock, extra, **fields)
    )
    (outcome,) = clock.run(probe.try_requests(run, traffic, 0, spec))
    return outcome


@cases(REQUESTS)
def test_extra_requests(given, expected):
    probe = prober(given[0])
    assert (gist(tried(probe, *given)), probe.testbed.at - 100) == expected


@pytest.mark.parametrize(("every", "pause_s"), [(0.1, 0.5), (0.75, 0.75), (9, 1)])
def test_requests_after_a_failure_are_spread_out(every, pause_s):
    said = []
    probe = prober(CUT, said=said)
    tried(probe, CUT, "+", "--+", structs.replace(FETCH, every=every))
    assert (probe.testbed.at, len(said)) == (100.25 + 6 * pause_s, 1)


def test_a_finding_keeps_the_details_of_the_last_request():
    (finding,) = tried(prober(CUT), CUT, "+", "-", status=404, is_unknown=True).verdict.findings
    assert (finding.at, finding.is_certain, finding.is_unknown) == (103.25, True, True)


@cases(SENDERS)
def test_starting_the_sender_again(given, expected):
    run, host = given
    assert gist(tried(prober(facts(), host), run, "+-", "+")) == expected


@cases(WORKLOADS)
def test_extra_writes(given, expected):
    (operations, keys), probe = given, prober(CUT)
    outcomes = probe.testbed.run(probe.try_workload(CUT, workload(probe.testbed, operations, **keys)))
    assert " ".join(map(gist, outcomes)) == expected


@cases(ANSWERS)
def test_comparing_answers(given, expected):
    run, in_web = given
    probe = prober(run)
    outcome = probe.testbed.run(probe.compare_answers(run, watches(probe.testbed, in_web), "n"))
    assert (gist(outcome), probe.testbed.at - 100) == expected


@pytest.mark.parametrize(
    ("later", "expected"),
    [(RESTARTED, "violated"), (facts(web(stopped(), end(60, since=55), up=61)), "held")],
)
def test_requests_that_have_missed_settle_get_more_time_only_after_another_exit(later, expected):
    probe = prober(RESTARTED)
    clock = probe.testbed
    traffic = SimpleNamespace(
        samples=Samples.of(samples("+++++-")), send_unrecorded_request=sender(clock, "-")
    )
    clock.run(probe.try_failing_requests(RESTARTED, traffic, 0, FETCH))
    assert gist(tried(probe, later, "+++++-", "+")) == expected
