"""Describes the result of a run in lines of text."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator, Sequence

from shoal.judge.jepsen import TRANSACTION
from shoal.judge.verdict import Verdict
from shoal.node.chaos.durations import span
from shoal.report import messages
from shoal.scenario.checks.started import has_programs
from shoal.scenario.results.fault_effects import fault_lines
from shoal.scenario.results.guest_run import NO_LATENCIES
from shoal.scenario.results.result import Line, Result, Sample, ServiceResult
from shoal.scenario.results.workload_result import KINDS, WorkloadResult
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.rules import describe_rule

STORY_LINES = 15
"""Events to show before a failure."""
PRINTED_SHOWN = 5
"""Lines of each container to show before a failure."""
ANSWERS_SHOWN = 10
"""How many answers of one watched command are shown."""
ERROR_LENGTH_MAX = 40
"""How many characters of a watched command's error message are shown."""
OUTAGES_SHOWN = 3
OUTPUTS_SHOWN = 3
OUTPUT_LINES = 30
REASONS_SHOWN = 5
"""Findings to show under the verdict, and as many reasons why it is undecided."""
EXCHANGES_SHOWN = 10
"""Store operations and calls to show before a broken invariant."""


def moment(at: float, what: str) -> str:
    """Format one event with its time."""
    return f"{at:z9.3f}s  {what}"


def summary(scenario: Scenario, result: Result) -> Iterator[str]:
    """Yield lines about the user's system, then about Shoal's own swarm, and then the verdict."""
    if result.headline:
        yield result.headline
    for workload in result.workloads:
        yield from workload_lines(workload, is_alone=len(result.workloads) == 1)
    for number, traffic in enumerate(scenario.traffic):
        samples = [sample for sample in result.samples if sample.traffic == number]
        if not samples:
            continue
        what = f"{traffic.name} every {span(traffic.every_s)}"
        yield f"{what}: {traffic_text(samples)}"
    yield from map(service_text, result.services)
    yield from _answers(result)
    for both in result.rivals[:OUTAGES_SHOWN]:
        during = f"from {both.began:.1f} to {both.ended:.1f} s"
        yield f"{' and '.join(both.containers)} both had {both.watch}={both.value} {during}"
    yield from exit_lines(result)
    yield from fault_lines(result.faults, result.risks)
    yield from result.notes
    yield from _outputs(result)
    if result.passed:
        yield from (f"rule held: {describe_rule(rule)}" for rule in scenario.judge)
    yield from _swarm(scenario, result)
    yield from result.troubles[:OUTAGES_SHOWN]
    if more := result.troubles[OUTAGES_SHOWN:]:
        yield f"and {len(more):,} more such delays: --json has all"
    yield from engine_lines(result.engine_reason, result.stubs)
    if result.guest is not None:
        yield from filter(None, (NO_LATENCIES, result.guest.warning, result.guest.confirmation))
    yield from verdict_lines(result.verdict, f"{result.title} ({_played(result)}, {result.lasted_s:.1f} s)")


def exit_lines(result: Result) -> list[str]:
    """Return a line for each program that has exited with an error, unless a finding is about it."""
    named = {finding.subject for finding in result.verdict.findings}
    named.update(line.partition(" ")[0] for line in result.allowed)
    return [*(line for line in result.errors if line.partition(" ")[0] not in named), *result.allowed]


def engine_lines(reason: str, stubs: Sequence[str]) -> Iterator[str]:
    """Yield why an engine was chosen, and which images it has replaced."""
    if reason:
        yield f"played {reason}"
    if stubs:
        yield f"built-in stubs stood in for {', '.join(stubs)}; --guest runs real programs"


def verdict_lines(verdict: Verdict, title: str) -> Iterator[str]:
    """Yield the verdict, and its first reasons."""
    yield f"{verdict.word.upper()}: {title}"
    reasons = [f"at {one.at:z.3f} s: {one.sentence}" for one in verdict.findings]
    for some in (reasons, [f"not decided: {reason}" for reason in verdict.undecided]):
        yield from (f"  {_first_line(reason)}" for reason in some[:REASONS_SHOWN])
        if len(some) > REASONS_SHOWN:
            yield f"  and {len(some) - REASONS_SHOWN} more: --json has all"


def workload_lines(workload: WorkloadResult, *, is_alone: bool) -> Iterator[str]:
    """Yield the outcomes of a workload's operations, and the most frequent reason for an unknown one."""
    if not is_alone:
        yield f"{workload.name}: {workload.sentence}"
    for kind in KINDS:
        some = [one for one in workload.operations if one.kind == kind and one.phase == "run"]
        counts = Counter(one.outcome for one in some)
        said = Counter(one.said for one in some if one.outcome == "unknown" and one.said).most_common(1)
        why = "".join(f" ({times:,} of them: {text})" for text, times in said)
        if some:
            yield (
                f"{workload.name}, {kind}s: {counts['ok']:,} confirmed, {counts['failed']:,} failed, "
                f"{counts['unknown']:,} unknown{why}"
            )
    yield from (f"{workload.name}: {note}" for note in workload.notes)
    aborted = (
        one.said for one in workload.operations if (one.function, one.outcome) == (TRANSACTION, "failed")
    )
    for text, times in Counter(aborted).most_common(1):
        yield f"{workload.name}: {times:,} failed with: {text}"
    for anomaly in workload.anomalies:
        yield f"{anomaly.name}{'' if anomaly.is_forbidden else ' (allowed)'}: {anomaly.sentence}"
        for number, (who, steps) in enumerate(anomaly.transactions, 1):
            yield f"  T{number} = {'; '.join(steps)} ({who})"


def _outputs(result: Result) -> Iterator[str]:
    """Yield the end of what the first failed commands printed, unless their errors have all of it."""
    failed = [step for step in result.steps if step.problem and step.said.strip() not in step.problem]
    for step in failed[:OUTPUTS_SHOWN]:
        yield f'"{step.what}" printed last:'
        yield from (f"  {line}" for line in step.said.splitlines()[-OUTPUT_LINES:])


def _first_line(text: str) -> str:
    first, _, rest = text.partition("\n")
    return f"{first} ..." if rest else first


def _swarm(scenario: Scenario, result: Result) -> Iterator[str]:
    """Yield lines about Shoal's swarm: only problems if a user's system is under test, to avoid mix-ups."""
    is_subject = not has_programs(scenario)
    for recovered in result.recoveries:
        after = f"Shoal's swarm, after: {recovered.what}"
        if recovered.after_s is None:
            yield f"{after}: not recovered in time ({recovered.reason})"
        elif is_subject:
            yield f"{after}: recovered in {recovered.after_s:.1f} s" + (
                f" ({recovered.reason})" if recovered.reason else ""
            )
    if result.broken:
        yield f"Shoal's swarm, checked {result.moments} times: {result.broken[0].subject} did not hold"
    elif result.moments and is_subject:
        held = "no invariant was seen to break" if result.undecided else "all invariants held"
        yield f"Shoal's swarm, checked {result.moments} times: {held}"


def traffic_text(samples: list[Sample]) -> str:
    """Summarize traffic samples by outcome. An HTTP error counts as a response, but not as a success."""
    good, longest = f"{sum(one.ok for one in samples)} of {len(samples)}", longest_silence(samples)
    failed = Counter(one.status for one in samples if not one.ok)
    if not any(failed):
        text, missing = f"{good} answered", "an answer"
    else:
        counts = (
            f"{n} got HTTP {status}" if status else f"{n} got no answer" for status, n in failed.items()
        )
        text, missing = f"{good} succeeded, {', '.join(counts)}", "success"
    return text + (f"; longest time without {missing}: {longest:.1f} s" if longest else "")


def service_text(service: ServiceResult) -> str:
    """Describe where a Compose project's container ran, when it was down, and its final state."""
    times = [
        f"down since {one.began:.1f} s ({one.why})"
        if one.ended is None
        else f"down for {one.ended - one.began:.1f} s, from {one.began:.1f} to {one.ended:.1f} s ({one.why})"
        for one in service.outages
    ]
    if len(times) > OUTAGES_SHOWN:
        times[OUTAGES_SHOWN:] = [f"{len(times)} times in all"]
    history = "; ".join(times) or "its container ran all the time"
    return f"{service.name} on {service.node}: {history}; at the end: {service.state}"


def _answers(result: Result) -> Iterator[str]:
    """Yield a line for each container with a watched command: each result, and when it first appeared."""
    by_subject: dict[str, list[str]] = {}
    for answer in result.answers:
        if answer.container:
            is_whole = answer.ok or len(answer.said) <= ERROR_LENGTH_MAX
            said = answer.said if is_whole else f"{answer.said[: ERROR_LENGTH_MAX - 3]}..."
            by_subject.setdefault(answer.subject, []).append(f"{said} ({answer.at:z.1f} s)")
    for what, answers in sorted(by_subject.items()):
        more = ["..."] if len(answers) > ANSWERS_SHOWN else []
        yield f"{what}: {' -> '.join([*answers[:ANSWERS_SHOWN], *more])}"


def failure(result: Result, replay: str) -> Iterator[str]:
    """Yield lines about the first failure, the events before it, and how to repeat it."""
    if not result.verdict.findings:
        yield f"Play it again: {replay}"
        return
    first = result.failures[0]
    who = "it" if result.world == "live" else f"seed {result.seed}"
    yield f"{who} failed at {first.at:z.3f} s: {first.text}"
    if result.messages:
        yield "What containers said before:"
        yield from messages.text(result)
    since = -math.inf if first.kind in ("invariant", "crash") else -1e-6  # before 0, the swarm is formed
    before = [line for line in result.story if since <= line.at <= first.at + 1e-6 and not result.messages]
    if before:
        yield "What happened before:"
    for line in before[-STORY_LINES:]:
        yield _line(line)
    if first.printed and not result.messages:
        yield "What containers printed before:"
    for container in dict.fromkeys(line.who for line in first.printed if not result.messages):
        for line in [line for line in first.printed if line.who == container][-PRINTED_SHOWN:]:
            yield _line(line)
    if first.kind == "invariant" and first.exchanges:
        yield "The last changes of the store, updates from it, and failed calls:"
        for line in first.exchanges[-EXCHANGES_SHOWN:]:
            yield _line(line)
    if result.replay_differs:
        yield result.replay_differs
    yield f"Play it again: {replay}"
    if result.versions:
        yield f"This needs the same versions: {result.versions}"


def _played(result: Result) -> str:
    """Return the world and the seed; a live cluster has one only for `chaos`."""
    has_seed = result.world != "live" or result.seed
    return f"{result.world}, seed {result.seed}" if has_seed else result.world


def _line(line: Line) -> str:
    return f"  {line.at:z9.3f}s  {line.who:9} {line.what}"


def longest_silence(samples: list[Sample]) -> float:
    """Return the longest time in seconds during which no request succeeded."""
    longest, since = 0.0, None
    for sample in sorted(samples, key=lambda one: one.at):
        if sample.ok:
            if since is not None:
                longest = max(longest, sample.at - since)
            since = None
        elif since is None:
            since = sample.at
    if since is not None:
        longest = max(longest, samples[-1].at - since)
    return longest
