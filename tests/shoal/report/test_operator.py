"""The sentences for an operator say what has happened, what a pass has covered, and which setting helps."""

import pytest
from msgspec.structs import replace

from shoal.cli.scenario_results import scenario_report
from shoal.engines.search.seeds import SearchOptions, SeedSearch
from shoal.judge.verdict import Finding, Harm, Verdict
from shoal.report.operator import operator_lines
from shoal.report.remedies import remedies_for
from shoal.scenario.results.coverage import Coverage
from shoal.scenario.results.fault_effects import FaultEffect
from shoal.scenario.results.outcomes import Claim
from shoal.scenario.results.result import Result
from shoal.scenario.results.stores import Failover, StoreResult
from shoal.scenario.results.workload_result import OperationResult, WorkloadResult
from shoal.scenario.schema.model import Scenario

REDIS = {"appendonly": "no", "min-replicas-to-write": "0"}


def store_of(system="redis", settings=REDIS, **fields):
    fields = {"consistency": "default", **fields}
    return StoreResult(system=system, members=("r1", "r2"), settings={"r1": settings}, **fields)


def fault(step, kind, happened, at, ended):
    counts = {"unit": "container", "matched": 1, "hits": 1}
    return FaultEffect(
        step=step,
        id=str(step),
        what=kind,
        kind=kind,
        at=at,
        ended=ended,
        targets=("r1",),
        happened=happened,
        **counts,
    )


def run_with(store, lost=0, written_at=0.0, harm=None, **fields):
    times = {"began": written_at, "ended": written_at}
    write = OperationResult(client="r1", function="add", kind="write", outcome="ok", is_lost=True, **times)
    findings = (Finding("traffic", "lost", 60.0, subject="set", judged_as="lost write", harm=harm),) * bool(
        lost
    )
    workload = WorkloadResult(
        name="set",
        model="set",
        sentence="",
        verdict=Verdict(findings),
        confirmed=250,
        lost=lost,
        operations=(write,),
        store=store,
        **times,
    )
    result = Result(title="t", world="live", seed=1, workloads=(workload,), **fields)
    return result.with_outcomes([Claim("history is right", "set").judged(workload.verdict)])


def test_a_loss_is_told_with_the_cut_in_which_it_was_written_and_not_with_a_later_fault():
    store = store_of(failovers=(Failover(old="r1", new="r2", since=1.0, at=8.0),))
    faults = fault(0, "partition", "cut off", 1.0, 10.0), fault(1, "pause", "frozen", 20.0, 22.0)
    sentence, remedy = operator_lines(run_with(store, 214, 1.5, Harm(19.0, 23.0, 23.0), faults=faults))
    assert (
        sentence
        == "After r1 was cut off for 9 s, r2 became master, and 214 of 250 confirmed writes were gone."
    )
    assert "`min-replicas-to-write 1`" in remedy


def test_equal_faults_are_named_once():
    faults = fault(0, "kill", "killed", 2.0, 3.0), fault(1, "kill", "killed", 4.0, 5.0)
    result = run_with(store_of(), 1, 1.0, Harm(1.0, 6.0, 6.0), faults=faults)
    assert operator_lines(result)[0].startswith("After r1 was killed 2 times, 1 of 250")


def test_a_loss_in_a_crash_names_no_failover():
    result = run_with(store_of(), 1, 1.0, Harm(1.0, 6.0, 6.0), faults=(fault(0, "kill", "killed", 4.0, 5.0),))
    assert operator_lines(result) == [
        "After r1 was killed, 1 of 250 confirmed writes was gone.",
        "Redis documents this loss for `appendonly no`: set `appendonly yes` and `appendfsync always`.",
    ]


PATRONI = {"synchronous_commit": "on", "patroni.synchronous_mode_strict": "false"}


@pytest.mark.parametrize(
    ("system", "occasion", "unsafe", "repair", "named"),
    [
        (
            "redis",
            "power failure",
            {"appendfsync": "everysec"},
            {"appendfsync": "always"},
            "appendfsync always",
        ),
        (
            "postgres",
            "failover",
            PATRONI | {"patroni.synchronous_mode": "true"},
            {"patroni.synchronous_mode_strict": "true"},
            "synchronous_mode_strict",
        ),
        (
            "postgres",
            "failover",
            {"synchronous_standby_names": ""},
            {"synchronous_standby_names": "*"},
            "standby",
        ),
        (
            "postgres",
            "crash",
            {"synchronous_commit": "off"},
            {"synchronous_commit": "local"},
            "synchronous_commit",
        ),
        (
            "mysql",
            "crash",
            {"innodb_flush_log_at_trx_commit": "0"},
            {"innodb_flush_log_at_trx_commit": "2"},
            "to 1",
        ),
        (
            "mariadb",
            "power failure",
            {"log_bin": "ON", "sync_binlog": "0"},
            {"sync_binlog": "1"},
            "sync_binlog",
        ),
        ("mongodb", "failover", {"replica set": "rs", "w": "1"}, {"w": "majority"}, "w: majority"),
        ("nats", "power failure", {}, {"sync_interval": "always"}, "sync_interval: always"),
        ("zookeeper", "power failure", {"forceSync": "no"}, {"forceSync": "yes"}, "forceSync"),
    ],
)
def test_a_setting_is_named_only_if_it_is_unsafe_for_what_has_happened(
    system, occasion, unsafe, repair, named
):
    (remedy,) = remedies_for(store_of(system, unsafe), {occasion}, {"r1"})
    assert named in remedy
    assert not remedies_for(store_of(system, unsafe), {"other"}, {"r1"})
    assert not remedies_for(store_of(system, unsafe | repair), {occasion}, {"r1"})


def search_of(*results):
    search = SeedSearch(len(results), SearchOptions(keeps_going=True))
    list(search.yield_runs_until_limit(result for result in results))
    return search


def summary_of(*results):
    return list(search_of(*results).summary_lines(lambda _: "again"))


STORE = "redis (r1, r2)"
NO_FAILOVER = Coverage(
    failovers={STORE: 0}, awaits_failover={STORE: True}, crashes=2, power_failures=1, confirmed=250
)


@pytest.mark.parametrize(
    ("later", "failovers"), [({"failovers": {STORE: 2}}, 2), ({"awaits_failover": {STORE: False}}, 0)]
)
def test_a_passed_search_begins_with_what_it_covered(later, failovers):
    runs = (run_with(store_of(), coverage=each) for each in (NO_FAILOVER, replace(NO_FAILOVER, **later)))
    first, *_ = summary_of(*runs)
    assert f"{failovers} failovers, 4 crashes and 2 power failures, with 500 confirmed writes" in first


@pytest.mark.parametrize(
    ("coverage", "reason"),
    [
        (NO_FAILOVER, f"the primary of {STORE} never changed"),
        (replace(NO_FAILOVER, failovers={STORE: 1}, unlisted_peers=("watcher",)), "no fault hit watcher"),
    ],
)
def test_a_search_that_has_left_a_part_of_the_failover_untested_is_undecided(coverage, reason):
    run = run_with(store_of(), coverage=coverage)
    report = scenario_report(Scenario(title="t"), run, lambda _: "again", None, search_of(run))
    assert report.verdict.word == report.json()["verdict"] == "undecided"
    assert reason in "\n".join(report.summary)
    assert "No check" not in "\n".join([*summary_of(run), *report.summary])


def test_a_failed_set_up_ends_a_search_that_would_keep_going():
    failed = replace(run_with(None, lost=1), has_failed_set_up=True)
    summary = "\n".join(summary_of(failed, failed, failed))
    assert "2 were not played; the system did not start with seed 1" in summary
    assert "--accept" not in summary
