"""The checks in shoal/runs/checks that run beside the automatic ones, each on a made-up record."""

import json
import math
from functools import partial
from types import SimpleNamespace

import pytest
from msgspec import structs

from shoal.judge.verdict import Finding, Line, Verdict
from shoal.node.model.gaps import GapLog
from shoal.runs.checks import assertions, idle_faults, started
from shoal.runs.checks.parties import RECENT_S, FailureCauseClassifier
from shoal.runs.checks.steps import check_steps
from shoal.runs.checks.table import run_checks
from shoal.runs.checks.traffic_limits import check_traffic_limits
from shoal.runs.checks.workloads import check_workloads
from shoal.runs.observers.slowdowns import InfrastructureSlowdown
from shoal.runs.workload.traffic import FinishedTrafficSamples
from shoal.scenario.results.fault_effects import FaultEffect
from shoal.scenario.results.outcomes import Claim, merge_outcomes, outcome_summary_lines, verdict_of
from shoal.scenario.results.samples import Samples
from shoal.scenario.schema import model
from shoal.scenario.schema.swarm_steps import CreateServiceStep
from shoal.scenario.schema.variant import ScenarioWithChangedFaults
from shoal.testbed.transcript import ContainerLogGap, ContainerOutput, MainProcessSummary
from tests.shoal.runs.checks.automatic.builders import cases, done, gist
from tests.shoal.runs.checks.automatic.stand_ins import Clock, samples, workload


def record(*programs, lines=(), gaps=(), marks="", workloads=(), **keys):
    """Return the observations of a run. Each key is a field of them, or else of the scenario."""
    fields = {
        "is_cut": False,
        "steps": (),
        "faults": (),
        "never_started": {one.service or one.container for one in programs if one.failed_start},
        "automatic": (),
        "unread": (),
        "output": ContainerOutput(programs=programs, lines=lines, gaps=gaps),
        "docker": SimpleNamespace(containers={}, knows_all=True),
        "expectations": SimpleNamespace(unchecked={}),
        "parties": FailureCauseClassifier((), GapLog, tests_programs=True),
    }
    fields = {name: keys.pop(name, usual) for name, usual in fields.items()}
    traffic = SimpleNamespace(
        samples=Samples.of(samples(marks)), workloads=workloads, finished=[], is_full=False
    )
    return SimpleNamespace(scenario=ScenarioWithChangedFaults(title="t", **keys), traffic=traffic, **fields)


def gists(outcomes):
    return ", ".join(map(gist, outcomes))


def limited(marks, may_lose=None, latency=None, **fields):
    """Return a run with finished traffic, each of whose requests took half a second."""
    run, spec = record(), structs.replace(PING, may_lose=may_lose, latency=latency or {})
    run.traffic.finished.append(FinishedTrafficSamples(spec, samples(marks), lost=marks.count("-"), **fields))
    return run


def effect(idle="", **fields):
    return FaultEffect(
        step=0, what="cut", id="a", at=1, unit="packet", matched=int(not idle), hits=0, idle=idle, **fields
    )


PING = model.ScenarioTraffic(source="web", to="web")
LIMITS = {
    "held": {
        "exactly the percentage": limited("+++-", "25%"),
        "skipped requests fit the percentage": limited("++-", "50%", unsent=1),
        "skipped requests fit the number": limited("+-", 2, unsent=1),
        "an exceeded number was logged already": limited("--", 1, unsent=1),
        "a number needs no samples": limited("", 1, is_cut=True),
        "exactly the latency": limited("+-", latency={"p50": 0.5}, overhead_s=1),
    },
    "violated": {
        "just over the percentage": limited("+++-", "24.9%", {"p50": 1}),
        "too many even if the skipped ones work": limited("+--", "25%", unsent=1),
        "one of two latencies": limited("+", "0%", {"p50": 0.25, "p99": 1}, overhead_s=0.2),
        "slow failures": limited("-", latency={"p50": 0.25}),
    },
    "unchecked": {
        "skipped requests may exceed the percentage": limited("++-", "25%", unsent=1),
        "skipped requests may exceed the number": limited("+-", 1, {"p50": 1}, unsent=1),
        "skipped requests may be slow": limited("+++", latency={"p99": 1}, unsent=1),
        "the record is cut": limited("+", "1%", is_cut=True),
        "no request": limited("", "1%"),
        "the overhead explains the latency": limited("+", latency={"p50": 0.25}, overhead_s=0.25),
        "quick failures": limited("-", latency={"p50": 0.5}),
    },
}
IDLE, IDLE_DRAWN, WAIT = (
    effect("no packet"),
    effect("no packet", is_drawn=True),
    model.WaitStep(at=0, until=model.WRITE),
)
RULE, MODEL = model.ScenarioRule(printed="x", at_least=1), model.ScenarioRule(model="set")
FAULTS = {
    "held": {
        "a fault has acted": record(faults=[effect(is_over=False)]),
        "one random fault has acted": record(faults=[IDLE_DRAWN, effect(is_drawn=True)], drawn={"a"}),
    },
    "held, unchecked": {
        "only the written fault has acted": record(faults=[IDLE_DRAWN, effect()], drawn={"a"})
    },
    "unchecked": {
        "an idle fault ended before the cut": record(faults=[IDLE], is_cut=True),
        "a fault cannot act": record(faults=[effect(unreached="no disk")]),
        "counts were dropped": record(faults=[effect(is_drawn=True, dropped_before=1)]),
        "chaos drew nothing": record(drawn=()),
        "the awaited success never came": record(
            timeline=[model.HealStep(at=0), WAIT], marks="-", judge=[RULE]
        ),
        "the recipe met no working system": record(until={"a": math.inf}, traffic=[PING]),
    },
    "waived by the fork": {"a fork ends it": record(faults=[IDLE], cut_short=["a"], is_fork=True, drawn=())},
    "": {
        "the run is cut during the fault": record(
            faults=[effect("none", is_over=False)], is_cut=True, drawn=()
        ),
        "the drawn faults were not played": record(drawn={"a"}),
        "a request has succeeded": record(timeline=[WAIT], marks="-+"),
        "a workload has its own rule": record(timeline=[WAIT], workloads=[object()]),
        "a history has its own rule": record(timeline=[WAIT], judge=[RULE, MODEL]),
        "nothing awaits a success": record(timeline=[model.WaitStep(at=0, until="up")], traffic=[PING]),
        "the recipe has no traffic": record(until={"a": math.inf}),
    },
}
UP, FAILED = MainProcessSummary("web", "", "", is_running=True), MainProcessSummary("web", "", "code 1")
TOOL, OWN = model.ScenarioContainer(on="n", aliases=["Www"]), model.ScenarioContainer(on="n", files="app")
SERVICE, TYPO = model.ScenarioService(files="app"), structs.replace(PING, to="wbe")
TASKS = [MainProcessSummary("api.1", "api", ""), MainProcessSummary("api.2", "api", "code 1")]
CRASH = Claim("no crash", "web").violated(Finding("exit", "x", 5, subject="web"))
WATCH = {"n": model.ScenarioWatch(containers=["db"], command=["a"])}
create = partial(CreateServiceStep, at=0, name="wbe", service=SERVICE)
run_own = partial(model.RunStep, at=0, container=OWN)
STARTS = {
    "held": {
        "a judged program runs": record(UP, judge=[RULE]),
        "one task has started": record(*TASKS, services={"api": SERVICE}),
        "a judged task has started": record(*TASKS, judge=[MODEL]),
        "a fault explains the failed start": record(FAILED, judge=[RULE], never_started=()),
        "time has passed": record(UP, judge=[MODEL], lasts=1),
        "a step has run": record(UP, judge=[MODEL], timeline=[WAIT]),
    },
    "held, unchecked": {"no time for a limit": record(UP, judge=[RULE, model.ScenarioRule(at_most=0)])},
    "held, held, unchecked": {"no time for a history": record(UP, *TASKS, judge=[MODEL])},
    "unchecked": {
        "the user's program never started": record(FAILED, containers={"web": OWN}),
        "a step's program never started": record(FAILED, timeline=[run_own(name="web")]),
        "no task ran": record(timeline=[create()]),
        "the crash is a finding already": record(FAILED, judge=[RULE], automatic=[CRASH]),
        "nothing ran": record(judge=[RULE]),
        "a rule's container never ran": record(UP, judge=[structs.replace(RULE, containers=["db"])]),
        "a watched container never ran": record(watch=WATCH),
        "a sender never ran": record(UP, traffic=[structs.replace(PING, source="db")]),
        "a typo in traffic": record(UP, traffic=[TYPO]),
        "a typo in an unreachable name": record(timeline=[model.ExpectStep(at=0, to="wbe", reachable=False)]),
    },
    "": {
        "the run is cut": record(judge=[RULE], is_cut=True),
        "tools are not tested": record(
            FAILED, containers={"web": TOOL}, services={"api": model.ScenarioService()}
        ),
        "no replicas": record(services={"api": structs.replace(SERVICE, replicas=0)}),
        "a refused service": record(UP, timeline=[create(fails="no")], traffic=[TYPO]),
        "refused runs": record(
            FAILED, timeline=[run_own(name=name, fails="no") for name in ("web", "wbe")], traffic=[TYPO]
        ),
        "a limit would show the typo": record(UP, traffic=[structs.replace(TYPO, may_lose=0)]),
        "the step would show the typo": record(timeline=[model.ExpectStep(at=0, to="wbe")]),
        "a project has further names": record(UP, traffic=[TYPO], compose="compose.yaml"),
        "a script has further names": record(
            traffic=[TYPO], docker=SimpleNamespace(containers=["web"], knows_all=False)
        ),
        "known names": record(
            UP,
            *TASKS,
            containers={"db": TOOL},
            traffic=[
                structs.replace(PING, to=to) for to in ("wWW", "db", "api", "localhost", "node-1", "a.org")
            ],
        ),
    },
}
SUBJECTS = {
    True: {
        "a project": record(compose="compose.yaml"),
        "a rule": record(judge=[RULE]),
        "a watch": record(watch=WATCH),
        "a workload": record(traffic=[PING, structs.replace(PING, model="set")]),
        "the user's files": record(containers={"db": TOOL, "web": OWN}),
    },
    False: {"only tools": record(containers={"web": TOOL}, traffic=[PING])},
}
EXEC = model.ExecStep(at=0, command=["a"])
STEPS = {
    "held": {"a command": (EXEC, done()), "a wait": (WAIT, done())},
    "waived by `may_fail`": {"it may fail": (structs.replace(EXEC, may_fail=True), done())},
    "": {
        "it has failed": (EXEC, done(problem="no")),
        "it was skipped": (EXEC, done(is_skipped=True)),
        "an optional wait": (structs.replace(WAIT, optional=True), done()),
        "an optional start": (model.StartStep(at=0, optional=True), done()),
        "a fault": (model.KillStep(at=0, container="web"), done()),
    },
}


def sdk(who, message):
    fields = {
        "assert_type": "always",
        "display_type": "Always",
        "hit": True,
        "must_hit": True,
        "condition": False,
    }
    return Line(at=1, who=who, what=json.dumps({"antithesis_assert": fields | {"message": message}}))


HELLO, TORN = (
    Line(at=0, who="web", what='{"antithesis_sdk": {}}'),
    Line(at=0, who="web", what='{"antithesis_assert": {"hit": 1}}'),
)
ASSERTIONS = {
    "held": {"another's log is cut": record(UP, lines=[HELLO], gaps=[ContainerLogGap("db", "cut")])},
    "violated, violated, held": {"two assertions": record(lines=[sdk("web", name) for name in "aab"])},
    "violated, violated, held, held": {"two containers": record(lines=[sdk("web", "a"), sdk("db", "a")])},
    "unchecked, violated, held": {"torn lines hide nothing": record(lines=[TORN, TORN, sdk("web", "a")])},
    "held, unchecked": {
        "one of two is silent": record(
            *(UP._replace(container=name, assertion_file="/f") for name in ("web", "db")), lines=[HELLO]
        )
    },
    "": {"a mere mention": record(UP, lines=[Line(at=0, who="web", what="antithesis is off")])},
}


@cases(LIMITS)
def test_the_limits_of_traffic(given, expected):
    assert gists(check_traffic_limits(given)) == expected


def test_a_stall_excuses_an_error_rate_only_if_the_other_failures_fit():
    run = limited("---+", "25%")
    run.parties.slowdowns.periods = [
        InfrastructureSlowdown(0, 41 - RECENT_S, "a stall", "wait"),
        InfrastructureSlowdown(100, 101, "a later stall", "wait"),
    ]
    assert [finding.at for finding in verdict_of(check_traffic_limits(run)).findings] == [42.5]
    run.parties.attribute_blame = lambda _: Verdict(undecided=("a stall",))
    assert gists(check_traffic_limits(run)) == "unchecked"


def test_the_overhead_counts_only_in_favour_of_a_latency_that_is_over_its_limit():
    def judged(*times, unsent=0):
        run = limited("+" * len(times), latency={"p50": 1}, overhead_s=1, unsent=unsent)
        taken = run.traffic.finished[0].samples
        taken[:] = [structs.replace(one, took_s=took_s) for one, took_s in zip(taken, times, strict=True)]
        return gists(check_traffic_limits(run))

    assert judged(1.5, 3, 3, unsent=1) == judged(1, 1.5, unsent=1) == "unchecked"


def test_a_gap_in_all_logs_is_the_reason_for_a_missing_container():
    gaps = [ContainerLogGap("web", "too long"), ContainerLogGap("", "too many")]
    assert [one.detail for one in started.check_programs_started(record(watch=WATCH, gaps=gaps))] == [
        str(gaps[1])
    ]


@cases(FAULTS)
def test_the_effect_of_faults(given, expected):
    assert (
        gists([*idle_faults.check_faults_had_effect(given), *idle_faults.check_unsupported_faults(given)])
        == expected
    )


@pytest.mark.parametrize(("count", "rest"), [(10, []), (11, ["1 more fault"]), (13, ["3 more faults"])])
def test_only_ten_idle_faults_are_listed(count, rest):
    assert [one.subject for one in idle_faults.check_faults_had_effect(record(faults=[IDLE] * count))][
        10:
    ] == rest


@cases(STARTS)
def test_the_start_of_programs(given, expected):
    assert gists(started.check_programs_started(given)) == expected


@cases(SUBJECTS)
def test_whether_a_program_of_the_user_is_tested(given, expected):
    assert started.has_user_programs_under_test(given.scenario) == expected


def test_error_exits_are_listed_for_tested_programs_that_had_started():
    run = record(TASKS[0], *(one._replace(error="code 2") for one in (UP, *TASKS)), services={"api": SERVICE})
    assert started.describe_error_exits(run.scenario, run.output) == ("api.1 ended with code 2",)


@cases(STEPS)
def test_a_step(given, expected):
    step, result = given
    *outcomes, following = check_steps(record(timeline=[step, WAIT], steps=[result, done(what="next")]))
    assert (gists(outcomes), following.subject) == (expected, "next")


@cases(ASSERTIONS)
def test_assertions(given, expected):
    assert gists(assertions.check_assertions(given)) == expected


@pytest.mark.parametrize(
    ("is_finished", "may_differ", "expected"),
    [(True, False, ""), (False, False, "unchecked"), (True, True, "waived by `may_differ`")],
)
def test_the_workload_of_a_script(is_finished, may_differ, expected):
    runner = workload(Clock(), [], may_differ=may_differ)
    runner.is_scripted, runner.is_finished = True, is_finished
    assert gists(check_workloads(record(workloads=[runner])).outcomes) == expected


@pytest.mark.parametrize(
    ("is_cut", "tests_programs", "subjects"),
    [
        (False, True, "drops named Shoal watch set web"),
        (False, False, "drops named other watch set web"),
        (True, True, "drops set web"),
    ],
)
def test_no_outcome_is_lost_on_its_way_to_the_verdict(is_cut, tests_programs, subjects):
    drops, named, other = (Claim("c", name).unchecked("why") for name in ("drops", "named", "other"))
    unread = [SimpleNamespace(name="set", verdict=CRASH.verdict, sentence="", store=None)]
    run = record(is_cut=is_cut, invariants=["named"], automatic=[CRASH], unread=unread)
    run.parties.tests_programs, run.expectations.unchecked = tests_programs, {0: drops}
    run.invariants, run.watches = (
        SimpleNamespace(outcomes=lambda _: [named, other]),
        SimpleNamespace(specs=["role"], describe_missing_answers=lambda _: ["why"]),
    )
    outcomes, histories = run_checks(run, leave_out=started.check_programs_started)
    not_held = [one.subject.removesuffix(" role") for one in outcomes if one.state != "held"]
    assert (not_held, histories) == (subjects.split(), unread)
    assert not run_checks(run, leave_out=check_workloads).histories


def test_the_findings_about_one_subject_add_up_in_order_of_time():
    earlier = Claim("no crash", "web").violated(Finding("exit", "y", 1))
    assert [finding.at for finding in verdict_of(merge_outcomes([CRASH, earlier])).findings] == [1, 5]


def test_the_summary_lists_ten_waivers():
    assert list(outcome_summary_lines([])) == []
    assert list(outcome_summary_lines([CRASH, *[Claim("c", "web").waived("a key", "down")] * 11])) == [
        "12 checks: 0 held, 1 violated, 11 waived, 0 unchecked",
        *["  waived by a key: down"] * 10,
        "  and 1 more: --json has all",
    ]
