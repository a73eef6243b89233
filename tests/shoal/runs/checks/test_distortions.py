"""Which facts of a live run distort its figures, and which limits they leave undecided."""

from types import SimpleNamespace

import pytest

from shoal.judge.verdict import Finding
from shoal.node.model.delays import DelayTotals
from shoal.report.summary import summary
from shoal.runs.checks.distorted_figures import with_distortions
from shoal.scenario.files.load import parse
from shoal.scenario.results.outcomes import KEEPS_LIMITS, Claim
from shoal.scenario.results.own_delays import OwnDelays, Period
from shoal.scenario.results.result import Result, StepResult
from shoal.scenario.results.samples import Sample, Samples
from shoal.scenario.results.traffic_figures import RequestRate, TrafficEntry

PAIR = "title: t\nnetworks: {app: {}}\ncontainers: {a: {on: node-1, network: app}}\nlasts: 10s\n"
GENERATOR = "timeline: [{at: 0s, do: exec, container: a, command: [wrk], figures: {rate: '(.+)'}}]"
BUSY = [Period(second, second + 1, waited_s=0.5) for second in range(10)]


def late(delay_s, late_s):
    return OwnDelays(DelayTotals(delay_s=200 * delay_s, delivered=200, late_s=200 * late_s))


def judged(result, scenario, own):
    return with_distortions(result, SimpleNamespace(scenario=scenario, steps=result.steps), own)


def pings(took_s, own=OwnDelays(), waits_s=(), unsent=0, limit_s=0.9):  # noqa: B008
    """Return the summary and the result of 100 pings in 10 s, of which the first were sent late."""
    scenario = parse(f"{PAIR}traffic: [{{from: a, to: a, latency: {{p50: {limit_s}s}}}}]")
    name, waits_s = scenario.traffic[0].name, [*waits_s, *[0.0] * 100][:100]
    samples = Samples.of(
        Sample(traffic=0, at=number / 10, took_s=took_s + wait_s, ok=True, wait_s=wait_s)
        for number, wait_s in enumerate(waits_s)
    )
    entry = TrafficEntry(name=name, rate=RequestRate(due=100 + unsent, unsent=unsent))
    claim, finding = Claim(KEEPS_LIMITS, name), Finding("traffic", "too slow", 1.0, subject=name, cause="p50")
    result = Result(title="t", world="live", seed=0, samples=samples, entries=(entry,))
    result = result.with_outcomes([claim.violated(finding) if took_s > limit_s else claim.held()])
    result = judged(result, scenario, own)
    return "\n".join(summary(scenario, result)), result


@pytest.mark.parametrize(
    ("facts", "text"),
    [
        ({"took_s": 0.2, "own": late(0.005, 0.095)}, "arrived 95.0 ms late"),
        ({"took_s": 0.2, "own": OwnDelays(DelayTotals(delivered=200, lost=3))}, "it has lost 3 packets"),
        ({"took_s": 0.01, "waits_s": [0.004] * 100}, "raised p50 from 10 ms to 14 ms"),
        ({"took_s": 0.01, "waits_s": [0.3] * 5}, "raised p99 from 10 ms to 310 ms"),
        ({"took_s": 0.01, "unsent": 25}, "did not send 25 of 125"),
        ({"took_s": 0.01, "own": OwnDelays(stalls=[Period(2, 3, "node-1 stalled")])}, "node-1 stalled"),
        ({"took_s": 0.15, "own": OwnDelays(busy=BUSY)}, "processors busy for 10.0 s"),
    ],
)
def test_the_summary_says_what_has_distorted_the_figures(facts, text):
    said, result = pings(**facts)
    assert "The figures are distorted" in said
    assert text in said
    assert (len(result.distortions), result.passed) == (1, True)


@pytest.mark.parametrize(
    "facts",
    [
        {"took_s": 0.0003, "waits_s": [0.04, 0.02, *[0.001] * 98]},
        {"took_s": 0.1, "own": late(0.05, 0.0006)},
        {"took_s": 0.5, "own": late(0.001, 0.002)},
        {"took_s": 0.01, "own": OwnDelays(stalls=[Period(12, 13, "after the last request")])},
        {"took_s": 0.8, "own": OwnDelays(busy=[Period(0, 10, waited_s=0.5)])},
    ],
)
def test_what_is_small_beside_the_figures_is_no_distortion(facts):
    assert pings(**facts)[1].distortions == ()


@pytest.mark.parametrize(
    ("took_s", "own", "limit_s", "word"),
    [
        (0.2, late(0.005, 0.095), 0.02, "undecided"),
        (0.1012, late(0.05, 0.0006), 0.101, "undecided"),
        (0.11, late(0.05, 0.0006), 0.101, "failed"),
        (0.8, late(0.3, 0.025), 0.05, "failed"),
    ],
)
def test_a_limit_is_undecided_only_if_the_lateness_could_decide_it(took_s, own, limit_s, word):
    assert pings(took_s, own, limit_s=limit_s)[1].verdict.word == word


@pytest.mark.parametrize(
    "own", [late(0.005, 0.095), OwnDelays(busy=BUSY), OwnDelays(saturated=[Period(0, 9, "node-1")])]
)
def test_the_figures_of_a_generator_are_distorted_and_a_run_without_figures_is_not(own):
    step = StepResult(number=0, kind="exec", what="wrk", began=0.0, ended=10.0)
    result = Result(title="t", world="live", seed=0, steps=(step,))
    assert judged(result, parse(PAIR + GENERATOR), own).distortions
    plain = judged(result, parse(PAIR + GENERATOR.replace(", figures: {rate: '(.+)'}", "")), own)
    assert (plain.distortions, plain.passed) == ((), True)
