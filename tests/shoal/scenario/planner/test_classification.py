"""The row of an experiment follows from the facts of its trial."""

import pytest

from shoal.judge.verdict import Finding, Verdict
from shoal.scenario.planner.classification import UNTOUCHED, TrialFacts, classify_trial
from shoal.scenario.planner.stage import UserTestsResult
from shoal.scenario.results.experiments import ExperimentResultRow
from shoal.scenario.results.fault_effects import FaultEffect

HEALED_AT = 10
PASSED = Verdict()
BUSY = Verdict(undecided=("busy",))
FAILED = Verdict((Finding("step", "exit code 1", 12),))
CRASHED = Verdict((Finding("exit", "web has crashed. Add may_exit", 5, statement="web has crashed"),))
DOWN = Verdict((Finding("recovery", "web is down", 12),))


def attempts(results, began):
    """Return a test run of one second for each character: "F" fails, and "." passes."""
    return [
        UserTestsResult(at, at + 1, (), "exit code 1", (f"test_{at}",), f"output {at}")
        if result == "F"
        else UserTestsResult(at, at + 1, ())
        for at, result in enumerate(results, start=began)
    ]


def classified(during=".", after=".", checks=PASSED, tests=PASSED, hits=(1,), **hangs):
    facts = TrialFacts(
        faults=[FaultEffect(step=0, what="cut", at=0, unit="packet", matched=n, hits=n) for n in hits],
        healed_at=HEALED_AT,
        during=attempts(during, 0),
        after=attempts(after, HEALED_AT),
        checks_verdict=checks,
        tests_verdict=tests,
        **hangs,
    )
    return classify_trial(ExperimentResultRow(service="db", fault="cut", effect="undecided"), facts)


@pytest.mark.parametrize(
    ("facts", "effect", "reason", "recovered_s"),
    [
        ({}, "unaffected", "", None),
        ({"unanswered_request": "no reply"}, "unaffected", "", None),
        ({"during": ".F"}, "fails meanwhile", "the tests fail during the fault: exit code 1", 0),
        ({"after": "F.F."}, "fails meanwhile", "the tests pass during the fault, but fail just after it", 3),
        ({"hang": "no end"}, "hangs meanwhile", "no end", 0),
        ({"during": "F", "unanswered_request": "no reply"}, "hangs meanwhile", "no reply", 0),
        ({"checks": CRASHED, "hang": "no end", "after": "F."}, "crashes", "web has crashed", 1),
        ({"checks": CRASHED, "after": "F", "tests": BUSY}, "crashes", "web has crashed", None),
        ({"checks": CRASHED + DOWN}, "stays broken", "web has crashed; web is down", None),
        ({"checks": BUSY}, "undecided", "busy", None),
        ({"after": "F", "tests": BUSY}, "undecided", "busy", None),
    ],
)
def test_the_worst_effect_names_the_row(facts, effect, reason, recovered_s):
    row = classified(**facts)
    assert (row.effect, "; ".join(row.reasons), row.recovered_s) == (effect, reason, recovered_s)


@pytest.mark.parametrize("checks", [PASSED, BUSY, CRASHED], ids=["passed", "undecided", "crashed"])
@pytest.mark.parametrize(("after", "how"), [("F", "fail"), ("FFF", "fail 2 s"), ("F.F", "fail at times 2 s")])
def test_failing_tests_are_enough_to_stay_broken(checks, after, how):
    row = classified(after=after, checks=checks, tests=FAILED)
    assert (row.effect, row.recovered_s) == ("stays broken", None)
    assert row.reasons[-1] == f"the tests still {how} after the end of the fault"


def test_only_the_hits_of_the_experiments_own_fault_count():
    row = classified(during="F", hits=(5, 0))
    assert (row.effect, row.reasons, row.recovered_s) == ("undecided", (UNTOUCHED,), None)
    assert classified(hits=(0, 5)).effect == "unaffected"


@pytest.mark.parametrize(
    ("during", "after", "tests", "at"),
    [("F", "FF", FAILED, 11), (".FF", "F.", PASSED, 1), (".", "FF.", PASSED, 10)],
)
def test_a_row_shows_the_lasting_failure_or_else_the_first(during, after, tests, at):
    row = classified(during, after, tests=tests)
    assert (row.failed_tests, row.output) == ((f"test_{at}",), f"output {at}")
