"""Checks the traffic limits that are evaluated at the end: a percentage in `may_lose`, and `latency`."""

import itertools
import math
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from fractions import Fraction

from msgspec import structs

from shoal.judge.values import counted
from shoal.judge.verdict import Finding, Verdict
from shoal.runs.checks.observations import RunObservations
from shoal.runs.checks.parties import FailureCauseClassifier
from shoal.runs.workload.traffic import (
    TOO_MANY,
    FinishedTrafficSamples,
    describe_unsent_requests,
    sample_failure,
)
from shoal.scenario.results.failure_ids import names_up_to
from shoal.scenario.results.outcomes import KEEPS_LIMITS, RUN_IS_COMPLETE, CheckOutcome, Claim
from shoal.scenario.results.samples import Sample, Samples
from shoal.scenario.results.traffic_figures import format_latency, format_percentage, percentile
from shoal.testbed.failure_facts import NO_FACTS, FailureFacts


def check_traffic_limits(run: RunObservations) -> Iterator[CheckOutcome]:
    """Yield an outcome for each finished `traffic` entry that has `may_lose` or `latency`."""
    if run.traffic.is_full:
        yield RUN_IS_COMPLETE.unchecked(TOO_MANY)
    for traffic in run.traffic.finished:
        spec, verdict = traffic.spec, Verdict()
        # Except for a workload, the run has logged it at once if more failed than a fixed number allows.
        if isinstance(spec.may_lose, int) and traffic.lost <= spec.may_lose < traffic.lost + traffic.unsent:
            verdict = Verdict(undecided=(describe_unsent_requests(spec.name, traffic.unsent),))
        if isinstance(spec.may_lose, str) or spec.latency or spec.model:
            verdict += judge_error_rate_and_latency(traffic, run.parties)
        yield Claim(KEEPS_LIMITS, spec.name).judged(verdict)


def with_extent_of_losses(outcome: CheckOutcome, run: RunObservations) -> CheckOutcome:
    """Name each finding about `may_lose` by how many requests have failed, which only the end shows."""
    if outcome.check != KEEPS_LIMITS or not outcome.verdict.findings:
        return outcome
    specs = {number: spec for number, spec in enumerate(run.scenario.traffic) if spec.name == outcome.subject}
    samples: Sequence[Sample] = run.traffic.samples.of_traffic(*specs)
    for done in run.traffic.finished:
        if done.spec.model and done.spec.name == outcome.subject:
            samples = [*samples, *done.samples]
    allowed = min((allowed_failures(spec.may_lose, len(samples)) for spec in specs.values()), default=0)
    if not run.scenario.accept:  # one finding is enough then
        allowed = math.inf
    verdict = replace(outcome.verdict, findings=())
    doubts = [f"{outcome.subject}: {TOO_MANY}"] if run.traffic.is_full else []
    for finding in outcome.verdict.findings:
        if finding.names:  # a latency
            verdict += Verdict((finding,))
            continue
        named, *hidden = _losses_by_status(finding.with_doubts(*doubts), samples, allowed)
        verdict += Verdict((named,)) + run.parties.attribute_blame(Verdict(tuple(hidden)))
    return structs.replace(outcome, verdict=verdict)


def allowed_failures(limit: int | str | None, sent: int) -> float:
    """Return how many of the requests may fail, by the value of `may_lose`."""
    if isinstance(limit, str):
        return math.floor(Fraction(limit.removesuffix("%").strip()) * sent / 100)
    return math.inf if limit is None else limit


def _losses_by_status(finding: Finding, samples: Sequence[Sample], allowed: float) -> Iterator[Finding]:
    """Yield the finding, and one for each other answer that breaks the limit without the earlier ones."""
    by_status = defaultdict[int, Samples](Samples)
    for sample in samples:
        if not sample.ok:
            by_status[sample.status].append(sample)
    groups = sorted(by_status.values(), key=lambda group: all(lost.cause != finding.cause for lost in group))
    own, *others = groups or [Samples()]
    yield replace(finding, names=names_up_to(len(own), "requests"))
    others.sort(key=len)
    while sum(map(len, others)) > allowed:
        group = others.pop()
        text = f"{finding.subject}: {counted(len(group), 'more request')} failed: {group[-1].said}"
        facts = replace(sample_failure(group[-1]), names=names_up_to(len(group), "requests"))
        yield facts.as_finding("traffic", text, group[-1].ended, finding.subject)


def judge_error_rate_and_latency(traffic: FinishedTrafficSamples, parties: FailureCauseClassifier) -> Verdict:
    """Return the verdict on the error rate and the latency limits of an entry of `traffic`."""
    spec, verdict = traffic.spec, Verdict()
    if traffic.is_cut:
        return _undecided_verdict(traffic, TOO_MANY)
    if not traffic.samples:
        return _undecided_verdict(traffic, "no request was sent: let the run last longer")
    if isinstance(spec.may_lose, str):
        verdict += _check_error_rate(traffic, Fraction(spec.may_lose.removesuffix("%").strip()), parties)
    elif spec.model and spec.may_lose is not None:
        verdict += _check_error_rate(traffic, Fraction(100 * spec.may_lose, len(traffic.samples)), parties)
    for name, limit_s in spec.latency.items():
        verdict += _check_latency(traffic, name, limit_s, parties)
    return verdict


def _check_error_rate(
    traffic: FinishedTrafficSamples, percent: Fraction, parties: FailureCauseClassifier
) -> Verdict:
    failed, sent = Samples.of(sample for sample in traffic.samples if not sample.ok), len(traffic.samples)
    text = (
        f"{len(failed):,} of {sent:,} requests failed ({format_percentage(len(failed), sent)}), "
        f"and only {traffic.spec.may_lose} may"
    )
    if failed:
        text += f": {failed[-1].said}"
    facts = sample_failure(failed[-1]) if failed else NO_FACTS
    return _check_share_of_bad_requests(traffic, failed, percent, text, facts, parties)


def _check_latency(
    traffic: FinishedTrafficSamples, name: str, limit_s: float, parties: FailureCauseClassifier
) -> Verdict:
    samples, percent = traffic.samples, Fraction(name.removeprefix("p"))
    measured_s = percentile(sorted(sample.took_s for sample in samples), percent)
    text = (
        f"{name} of {len(samples):,} requests is {format_latency(measured_s)}, "
        f"and the limit is {format_latency(limit_s)}"
    )
    # Shoal is about as late in noticing an answer as in sending a request.
    overhead_s = traffic.overhead_s + 2 * percentile(sorted(sample.wait_s for sample in samples), percent)
    if limit_s < measured_s <= limit_s + overhead_s:
        own = f"Shoal needs up to {format_latency(overhead_s)} of that to handle a request"
        return _undecided_verdict(traffic, f"{text}, but {own}: choose a higher limit")
    if measured_s <= limit_s and not any(sample.ok for sample in samples):
        return _undecided_verdict(
            traffic, f"no request succeeded, so its latency says nothing: {samples[-1].said}"
        )
    if measured_s > limit_s:
        limit_s += overhead_s
    slow = Samples.of(sample for sample in samples if sample.took_s > limit_s)
    facts = FailureFacts(name, names=names_up_to(1000 * measured_s, "ms"))
    return _check_share_of_bad_requests(traffic, slow, 100 - percent, text, facts, parties)


def _check_share_of_bad_requests(
    traffic: FinishedTrafficSamples,
    bad: Sequence[Sample],
    percent: Fraction,
    text: str,
    facts: FailureFacts,
    parties: FailureCauseClassifier,
) -> Verdict:
    """Return a failed verdict with the message ``text`` if over ``percent`` of requests are in ``bad``.

    ``bad`` holds the failed or slow requests. The verdict is undecided if requests that Shoal had to skip
    could have exceeded the limit.
    """
    name, allowed = traffic.spec.name, math.floor(percent * (len(traffic.samples) + traffic.unsent) / 100)
    if len(bad) + traffic.unsent <= allowed:
        return Verdict()
    if len(bad) <= allowed:
        return Verdict(undecided=(describe_unsent_requests(name, traffic.unsent),))

    def is_excused(sample: Sample) -> bool:
        return parties.slowdown_that_explains(sample.ended, is_history=False) is not None

    # Excused requests come last, so the finding is excused only if the others keep the limit.
    ordered = itertools.chain(itertools.filterfalse(is_excused, bad), filter(is_excused, bad))
    one_too_many = next(itertools.islice(ordered, allowed, None))
    finding = facts.as_finding("traffic", f"{name}: {text}", one_too_many.ended, subject=name)
    return parties.attribute_blame(Verdict((finding,)))


def _undecided_verdict(traffic: FinishedTrafficSamples, reason: str) -> Verdict:
    return Verdict(undecided=(f"{traffic.spec.name}: {reason}",))
