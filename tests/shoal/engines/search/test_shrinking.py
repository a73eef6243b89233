"""What the shrinker concludes from each verdict. A function stands for the engine here."""

from dataclasses import replace

import pytest

from shoal.engines.search.smaller_scenarios import ScenarioShrinker
from shoal.judge.verdict import Finding, Verdict
from shoal.scenario.files.load import parse
from shoal.scenario.results.result import Result

SCENARIO = """
title: t
nodes: 1
containers: {db: {on: node-1}}
timeline: [{at: 1s, do: pause, container: db, for: 8s}]
"""
FAILURE = Finding("step", "db gave a wrong answer", 20, subject="read", cause="wrong answer")
FAILED = Verdict((FAILURE,))
UNDECIDED = Verdict(undecided=("a stub is missing",))


def shrunk_pause_s(verdicts):
    """Shrink the pause. ``verdicts`` has the verdict for each duration that does not pass; 0 is no pause."""

    def pause_s(scenario):
        return sum(step.lasts for step in scenario.timeline)

    class Shrinker(ScenarioShrinker):
        def _play_candidate(self, candidate):
            verdict = verdicts.get(pause_s(candidate), Verdict())
            yield Result(title="t", world="simulated", seed=0, verdict=verdict)

    return pause_s(Shrinker(0, FAILURE, lambda _: None).shrink(parse(SCENARIO)))


@pytest.mark.parametrize(("faultless", "pause_s"), [(Verdict(), 4), (UNDECIDED, 8), (FAILED, 8)])
def test_a_written_fault_changes_only_if_the_scenario_passes_without_it(faultless, pause_s):
    assert shrunk_pause_s({8: FAILED, 4: FAILED, 0: faultless}) == pause_s


def test_an_undecided_candidate_is_rejected():
    assert shrunk_pause_s({8: FAILED, 4: FAILED, 2: UNDECIDED}) == 4


@pytest.mark.parametrize(
    "change", [{"kind": "exit"}, {"subject": "write"}, {"cause": "no answer", "sentence": "db is silent"}]
)
def test_a_candidate_with_another_failure_is_rejected(change):
    assert shrunk_pause_s({8: FAILED, 4: FAILED, 2: Verdict((replace(FAILURE, **change),))}) == 4


def test_the_same_failure_may_come_at_another_time():
    assert shrunk_pause_s({8: FAILED, 4: Verdict((replace(FAILURE, at=15),))}) == 4
