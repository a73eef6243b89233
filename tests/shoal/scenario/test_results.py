"""What the result of a run accepts, which fault it blames, and whether it is a replay."""

from dataclasses import replace
from types import SimpleNamespace

import pytest
from msgspec import structs

from shoal.judge import Operation
from shoal.judge.verdict import Finding, Harm, Line
from shoal.runs.disk_context import STRICT, append_disk_fault_remarks
from shoal.runs.faults.record import Fault
from shoal.scenario.results import assertions, causes, failed_tests
from shoal.scenario.results.acceptance import with_accepted_failures
from shoal.scenario.results.coverage import Coverage
from shoal.scenario.results.failure_ids import failure_id
from shoal.scenario.results.fault_effects import FaultEffect
from shoal.scenario.results.guest_run import INPUTS, GuestRun, ReplayId
from shoal.scenario.results.outcomes import Claim
from shoal.scenario.results.result import Result
from shoal.scenario.schema.model import KillStep
from tests.tools.known_truth.histories.front_ends import NO_FIRST_START

HARM = Harm(10, 20, seen_at=20, is_lasting=True, written_at=12)
LOSS = Finding("judge", "a write is lost", 20, (Operation("a", "write"),), "db", harm=HARM)
DELAY = FaultEffect(step=3, what="delay", kind="delay", at=11, ended=15, unit="packet", matched=5, hits=5)


def failed(*findings, faults=()):
    outcomes = [Claim(finding.kind, finding.subject).violated(finding) for finding in findings]
    return Result(title="", world="", seed=0, faults=faults).with_outcomes(outcomes)


def test_an_accepted_outage_excuses_no_lost_write():
    outage, other = (Finding("recovery", "it is down", 5, subject=name) for name in ("web", "api"))
    assert not with_accepted_failures(failed(outage, other), [failure_id(outage)]).verdict.findings
    assert with_accepted_failures(failed(outage, LOSS), [failure_id(outage)]).verdict.findings == (LOSS,)


@pytest.mark.parametrize(("at", "word"), [(4, "failed"), (6, "undecided")])
def test_an_accepted_outage_excuses_only_the_steps_that_fail_after_it(at, word):
    outage, step = Finding("recovery", "it is down", 5, subject="web"), Finding("step", "no answer", at)
    assert with_accepted_failures(failed(outage, step), [failure_id(outage)]).verdict.word == word


@pytest.mark.parametrize(("changes", "steps"), [({}, (3,)), ({"hits": 0}, ()), ({"at": 13}, ())])
def test_a_delay_is_blamed_only_if_it_can_have_hit_the_lost_write(changes, steps):
    result = causes.with_cause_from_evidence(failed(LOSS, faults=(structs.replace(DELAY, **changes),)), ())
    assert result.verdict.findings[0].harm.steps == steps


def test_the_output_of_a_finding_follows_the_time_of_its_harm():
    lines = [Line(at=at, who="db", what=f"at {at}") for at in (14, 19)]
    result = causes.with_cause(failed(LOSS), replace(HARM, seen_at=15), None, "", lines)
    assert result.verdict.findings[0].printed == (lines[0],)


@pytest.mark.parametrize("is_rare", [False, True])
def test_a_loss_that_needs_the_strict_disk_model_says_so(is_rare):
    fault = Fault(0, KillStep(at=11, container="db"), 11, frozenset(), 12)
    fault.losses = {"db": SimpleNamespace(needs_strict_model=lambda: is_rare)}
    assert append_disk_fault_remarks(LOSS, [fault], NO_FIRST_START).sentence.endswith(STRICT) == is_rare


ORIGINAL = ReplayId("0" * 12, dict.fromkeys(INPUTS, "abcd"), 1, True, (2, 3))
RUN = GuestRun(id=str(ORIGINAL), fingerprint="", output="", inputs=dict(ORIGINAL.inputs), calls=9, date=1)


@pytest.mark.parametrize(
    ("changes", "ending"),
    [
        ({"is_fast": False}, "What has changed: the kernel's mode, which is the fast mode here"),
        ({"date": 2}, "What has changed: the guest's date"),
        ({"output": "1" * 12}, "with the same choice of --random-latencies?"),
    ],
)
def test_a_run_is_a_replay_only_of_its_own_id(changes, ending):
    assert RUN.describe_replay_mismatch(RUN.id) == ""
    assert RUN.describe_replay_mismatch(str(replace(ORIGINAL, **changes))).endswith(ending)


def test_a_cut_replay_id_is_refused():
    with pytest.raises(ValueError, match="is no replay id"):
        ReplayId.parse(RUN.id[:-1])


def test_a_run_says_whether_it_repeats():
    assert (RUN.warning, RUN.confirmation) == ("", "")
    assert "may not repeat" in structs.replace(RUN, forced=1).warning
    assert "the same 9 system calls" in structs.replace(RUN, has_repeated=True).confirmation


def test_a_tally_of_assertions_says_that_it_is_cut(monkeypatch):
    monkeypatch.setattr(assertions, "ASSERTIONS_MAX", 2)
    monkeypatch.setattr(assertions, "LINES_MAX", 1)
    fields = {"kind": "Sometimes", "must_be_reached": True, "is_reached": False, "is_broken": False}
    tally = assertions.AssertionTally(assertions.Assertion(message=text, **fields) for text in "abc")
    assert list(tally.summary_lines("missed")) == [
        "the first 2 assertions of the Antithesis SDK: 0 broken, 2 not reached",
        '  missed Sometimes "a"',
        "  and 1 more: --json has all",
    ]


def test_a_search_names_the_faults_that_touched_nothing():
    coverage = Coverage(
        drawn_kinds=("kill", "loss"), effective_kinds=("kill",), seen_points=("a",), hit_points=("a",)
    )
    assert list(coverage.summary_lines()) == [
        "Crash points: 1 hit of 1 seen.",
        "Fault kinds that were injected, but touched nothing: loss.",
    ]


def test_a_fault_whose_count_is_incomplete_may_have_touched_something():
    effect = structs.replace(DELAY, matched=0, hits=0, is_lower_bound=True)
    assert str(effect) == "delay: touched nothing that was counted"


def test_only_the_first_failed_tests_are_named():
    output = "\n".join(f"FAILED test_a.py::test_{number}" for number in range(30))
    assert len(failed_tests.failed_tests(output)) == failed_tests.NAMES_MAX
