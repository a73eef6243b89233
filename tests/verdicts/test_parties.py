"""The user's own faults excuse nothing. Trouble of Shoal or of the machine does, also in scripts."""

import pytest
from msgspec.structs import replace

import shoal
from shoal.engines.simulator.play import play
from shoal.judge.verdict import Finding, Verdict
from shoal.node.model.gaps import GapLog
from shoal.runs.checks.parties import FailureCauseClassifier
from shoal.runs.observers.slowdowns import InfrastructureSlowdown
from shoal.scenario.files.load import parse

PAIR = """
title: t
nodes: 2
networks: {app: {}}
containers:
  aa: {on: node-1, network: app, command: [sh, -c, "touch /tmp/log; echo master >/tmp/r; sleep 999"]}
  bb: {on: node-2, network: app, command: [sh, -c, "echo slave >/tmp/r; sleep 999"]}
"""
ROLE = "watch: {role: {containers: [aa, bb], command: [cat, /tmp/r]}}\n"
SET = """
lasts: 6s
traffic:
  - from: aa
    model: set
    settle: 2s
    add: [sh, -c, "sleep 0.2; echo {value} >>/tmp/log"]
    read: [cat, /tmp/log]
"""
EARLY = "{at: 0s, do: kill, container: bb, for: 2s}"
CASES = {
    "no failover from a paused host": (
        PAIR + ROLE,
        "{at: 1s, do: pause, node: role=master, for: 20s},{at: 2s, do: wait, until: role=master, within: 9s}",
        "no container has it",
        "failed",
    ),
    "two masters at the start and at the end": (
        PAIR.replace("echo slave", "echo master >/tmp/r; sleep 1; echo slave >/tmp/r; sleep 3; echo master")
        + ROLE
        + SET,
        "{at: 0.5s, do: wait, until: role=master, count: 1}",
        "aa and bb still have role=master",
        "undecided",
    ),
    "an expectation meets its fault during a restart": (
        PAIR,
        "{at: 1s, do: partition, groups: [[node-1], [node-2]], for: 5s},"
        "{at: 1s, do: restart, container: aa},"
        "{at: 2s, do: expect, from: aa, to: bb, reachable: false}",
        "",
        "passed",
    ),
    "the only kill is early": (PAIR + SET, EARLY, "before the first write was confirmed", "undecided"),
    "a member joins late": (PAIR + SET, EARLY + ", {at: 3s, do: kill, container: aa, for: 1s}", "", "passed"),
}


@pytest.mark.parametrize(("head", "steps", "said", "word"), CASES.values(), ids=CASES)
def test_a_scenario_gets_its_verdict(head, steps, said, word):
    verdict = play(parse(f"{head}timeline: [{steps}]")).result.verdict
    assert (verdict.word, said in str(verdict)) == (word, True), verdict


@pytest.mark.parametrize(("files", "word"), [("", "failed"), (ROLE, "undecided")])
def test_a_broken_invariant_fails_only_a_run_without_a_program(files, word, monkeypatch):
    monkeypatch.setattr(
        "shoal.runs.checks.invariants.leaks.NoResourceLeakInvariant.find_violations",
        lambda self, now: [self.make_finding(now.at, "planted")],
    )
    verdict = play(parse(f"{PAIR}{files}lasts: 2s")).result.verdict
    assert (verdict.word, "leaks is broken" in str(verdict)) == (word, True)


@pytest.mark.parametrize(
    ("is_load", "at", "is_excused"),
    [(True, 11, True), (True, 13, False), (False, 22, True), (False, 24, False)],
)
def test_a_busy_machine_excuses_less_than_a_stall(is_load, at, is_excused):
    parties = FailureCauseClassifier((), GapLog, tests_programs=True)
    parties.slowdowns.record(InfrastructureSlowdown(4, 8, "trouble", "run it again", is_load=is_load))
    verdict = parties.attribute_blame(Verdict((Finding("traffic", "no answer", at),)))
    assert verdict.word == ("undecided" if is_excused else "failed")


HANGING_SET = f"""{SET.replace("sleep 0.2;", "test -e /tmp/hang && exit 1; sleep 0.2;")}
timeline:
  - {{at: 0.9s, do: exec, container: aa, command: [touch, /tmp/hang]}}
  - {{at: 1s, do: kill, container: bb, for: 2s}}
  - {{at: 4.5s, do: exec, container: aa, command: [rm, /tmp/hang]}}
"""


@pytest.mark.parametrize(
    ("busy", "word"),
    [
        ((0, 4), "undecided"),
        ((0, 30), "passed"),  # the answers after the fault show that the machine was fast enough
        ((2, 4), "passed"),  # the fault alone has stopped the answers
    ],
)
@pytest.mark.long
def test_a_workload_without_answers_on_a_busy_machine_has_not_survived_the_fault(busy, word, monkeypatch):
    def begin_busy(parties, *arguments, begin=FailureCauseClassifier.__init__, **options):
        begin(parties, *arguments, **options)
        parties.slowdowns.record(InfrastructureSlowdown(*busy, "it was busy", "run it again", is_load=True))

    monkeypatch.setattr(FailureCauseClassifier, "__init__", begin_busy)
    verdict = play(parse(PAIR + HANGING_SET)).result.verdict
    assert (verdict.word, "got an answer" in str(verdict)) == (word, word == "undecided"), verdict


@pytest.mark.parametrize(
    ("matched", "at", "word"), [(1, 5, "passed"), (0, 5, "undecided"), (1, 999, "undecided")]
)
@pytest.mark.long
def test_only_a_random_fault_that_met_the_workload_makes_up_for_a_starved_one(matched, at, word):
    result = play(parse(PAIR + HANGING_SET)).result
    starved = replace(result.faults[0], is_drawn=True)
    other = replace(starved, step=9, matched=matched, at=at, ended=at + 1)
    parties = FailureCauseClassifier((), GapLog, tests_programs=True)
    parties.slowdowns.record(InfrastructureSlowdown(0, 4, "it was busy", "run it again", is_load=True))
    assert parties.attribute_workload_blame(result.workloads[0], [starved, other]).verdict.word == word
    failed = replace(result.workloads[0], verdict=Verdict((Finding("traffic", "a stale read", 99.0),)))
    (finding,) = parties.attribute_workload_blame(failed, [starved, other]).verdict.findings
    assert bool(finding.doubts) == (word == "undecided"), "accepting the finding must not hide the starvation"


def stalled(swarm):
    swarm._session.run.parties.slowdowns.record(
        InfrastructureSlowdown(swarm.now - 1, swarm.now, "node-1 stalled", "run it again")
    )


def asserts(_swarm, _app):
    raise AssertionError("too late")


def waits(_swarm, app):
    app.wait_for_log("ready", 1)


def loses(swarm, app):
    load = swarm.workload("set", [app], add=["true", "{value}"], read=["true"], settle=1)
    swarm.sleep(1)
    result = load.finish()
    assert result.verdict, result.sentence


@pytest.mark.parametrize(
    ("script", "kind", "is_undecided"),
    [(asserts, AssertionError, True), (waits, TimeoutError, True), (loses, AssertionError, False)],
)
def test_a_stall_excuses_a_script_but_no_lost_write(script, kind, is_undecided):
    def run():
        with shoal.simulated(nodes=1) as swarm:
            app = swarm.run("app", "sleep", "999", on="node-1")
            stalled(swarm)
            script(swarm, app)

    with pytest.raises(kind) as raised:
        run()
    assert isinstance(raised.value, shoal.Undecided) == is_undecided
