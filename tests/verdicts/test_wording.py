"""The words of a message change neither who is blamed for a failure, nor how failures are grouped."""

import errno
import pickle
from dataclasses import replace
from types import SimpleNamespace

import msgspec
import pytest

import shoal
from shoal.course.checks import rules
from shoal.docker.deployment.commands import NO_RESULT
from shoal.engines.guest.messages import MissingKernelFeature
from shoal.engines.guest.missing import discount_for_missing_features
from shoal.engines.search.failures import signature
from shoal.engines.simulator.play import play
from shoal.judge.verdict import DiscountedFinding, Finding, Verdict, discount, discount_findings
from shoal.node.model.gaps import GapLog
from shoal.report.summary import undecided_reasons
from shoal.runs.checks.invariants.invariant import ProblemKey
from shoal.runs.checks.invariants.leaks import NoResourceLeakInvariant
from shoal.runs.checks.parties import FailureCauseClassifier
from shoal.runs.observers.slowdowns import InfrastructureSlowdown
from shoal.scenario.files.load import parse

WORDINGS = ("it broke", "no such image", "exit code 139", NO_RESULT, "a. So this does not count: b")
STALL = InfrastructureSlowdown(0, 99, "node-1 stalled", "run it again")


def verdict_of(script):
    text = f"""
title: t
nodes: 1
containers:
  app: {{on: node-1, command: [sh, -c, "echo '{script}' >/tmp/do; sleep 999"]}}
timeline: [{{at: 1s, do: exec, container: app, command: [sh, /tmp/do]}}]
"""
    return play(parse(text)).result.verdict


def after_a_stall(verdict):
    parties = FailureCauseClassifier((), GapLog, tests_programs=True)
    parties.slowdowns.record(replace(STALL))
    return parties.attribute_blame(verdict)


@pytest.mark.parametrize("kind", ["step", "traffic", "invariant", "crash", "exit", "recovery", "broken rule"])
def test_only_the_cause_tells_failures_apart(kind):
    findings = [Finding(kind, words, 1.0, cause=cause) for words in WORDINGS for cause in "ab"]
    assert len(set(map(signature, findings))) == 2


@pytest.mark.long
def test_the_exit_code_of_a_step_decides_blame_and_group():
    groups = set()
    for code, word in (1, "undecided"), (139, "failed"):
        for words in WORDINGS:
            verdict = verdict_of(f"echo {words}; exit {code}")
            (finding,) = verdict.findings
            assert words in finding.sentence
            assert after_a_stall(verdict).word == word
            groups.add(signature(finding))
    assert sorted(group.cause for group in groups) == ["exit code 1", "exit code 139"]


def test_a_command_without_a_result_is_undecided_in_any_words(monkeypatch):
    monkeypatch.setattr("shoal.docker.deployment.commands.NO_RESULT", "reworded")
    verdict = verdict_of("sleep 99")
    assert (verdict.word, "reworded" in str(verdict)) == ("undecided", True)


@pytest.mark.parametrize(
    ("script", "is_undecided"), [("echo no such image; exit 1", True), ("exit 139", False)]
)
def test_a_script_gets_the_same_blame(script, is_undecided):
    with shoal.simulated(nodes=1) as swarm:
        swarm.run("app", "sleep", "999", on="node-1")
        swarm._session.run.parties.slowdowns.record(replace(STALL))
        with pytest.raises(shoal.Refused) as raised:
            swarm.do("exec", container="app", command=["sh", "-c", script])
        assert isinstance(raised.value, shoal.Undecided) == is_undecided
        with pytest.raises(shoal.Refused) as raised:
            swarm.run("other", "no-such-program", on="node-1")
        assert not isinstance(raised.value, shoal.Undecided)


def test_an_invariant_groups_by_the_kind_of_its_problem():
    problems = {ProblemKey("port", "a"): "one", ProblemKey("port", "b"): "two", ProblemKey("key", "a"): "one"}
    invariant = NoResourceLeakInvariant()
    invariant.violations_past_grace_period(0, problems)
    first, second, third = map(signature, invariant.violations_past_grace_period(999, problems))
    assert first == second != third


def test_a_rule_of_a_lab_groups_by_its_assert(monkeypatch):
    source = "def rule(history):\n  assert len(history) != 1, history[0]\n  assert False, history[0]"
    monkeypatch.setattr(rules, "_look_up_function", lambda _, name: rules._execute_rules_source(source)[name])
    verdicts = [rules._apply_rule(None, "rule", history) for history in (["a"], ["b"], ["a", "b"])]
    first, second, third = (signature(verdict.findings[0]) for verdict in verdicts)
    assert first == second != third


def test_the_summary_lists_discounted_findings_under_their_cause():
    failed = Verdict((Finding("step", "late", 1.0),), (WORDINGS[-1],))
    verdict = discount_findings(failed, lambda finding: DiscountedFinding(finding, "a stall", "reworded"))
    assert undecided_reasons(verdict) == ["a stall\n  So this does not count: late", WORDINGS[-1]]


def test_discounted_findings_survive_sums_and_transport():
    failed = Verdict((Finding("step", "late", 1.0, cause="timeout"),))
    verdict = discount_findings(failed, lambda finding: discount(finding, "a stall"))
    decoded = msgspec.msgpack.decode(msgspec.msgpack.encode(verdict), type=Verdict)
    unpickled = pickle.loads(pickle.dumps(verdict))
    for copy in Verdict() + verdict + verdict, after_a_stall(verdict), decoded, unpickled:
        assert [(entry.cause, entry.finding.cause) for entry in copy.discounted] == [("a stall", "timeout")]


def test_the_guest_kernel_excuses_no_reworded_wrong_answer():
    lost = Finding("traffic", "a write was lost", 2.0, judged_as="lost write")
    played = SimpleNamespace(
        result=SimpleNamespace(workloads=[SimpleNamespace(verdict=Verdict((lost,)))], steps=()),
        missing=[MissingKernelFeature("system call 999", "db", errno.ENOSYS, 1.0)],
    )
    reworded, crash = replace(lost, sentence="reworded"), Finding("exit", lost.sentence, 2.0)
    verdict = discount_for_missing_features(played, Verdict((reworded, crash)))
    assert (verdict.findings, [entry.finding for entry in verdict.discounted]) == ((reworded,), [crash])
