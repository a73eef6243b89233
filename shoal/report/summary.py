"""Describes the result of a run in lines of text."""

import math
from collections import Counter
from collections.abc import Iterator, Sequence

from shoal.judge.isolation.plain_names import readable_anomaly_name
from shoal.judge.jepsen import TRANSACTION
from shoal.judge.verdict import Harm, Verdict
from shoal.node.chaos.durations import span
from shoal.report import sequence_diagram
from shoal.report.failures import AcceptanceTally, consequence_and_id_lines, without_consequences
from shoal.report.operator import operator_lines
from shoal.report.traffic_table import FAULTS_SHOWN, describe_outcomes, table_lines
from shoal.runs.checks.started import has_user_programs_under_test
from shoal.scenario.results.assertions import AssertionTally
from shoal.scenario.results.fault_effects import fault_summary_lines
from shoal.scenario.results.outcomes import outcome_summary_lines
from shoal.scenario.results.own_delays import REMEDY as DISTORTION_REMEDY
from shoal.scenario.results.printed_figures import format_figure
from shoal.scenario.results.result import FAILED, UNDECIDED, Line, Result, ServiceResult
from shoal.scenario.results.traffic_figures import REAL_TIME, VIRTUAL_TIME, VIRTUAL_TIME_NOTE, format_rate
from shoal.scenario.results.workload_result import KINDS, WorkloadResult, append_longest_outages
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.rules import describe_rule
from shoal.system.advice.suggestions import real_programs_switch

STORY_LINES = 15
"""Events to show before a failure."""
FIRST_EVENTS = 5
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
"""The maximum number of findings to show above the verdict, and likewise of reasons for "undecided"."""
EXCHANGES_SHOWN = 10
"""Store operations and calls to show before a broken invariant."""


def format_timed_event(at: float, what: str) -> str:
    """Format a line of a run's event log: the time ``at`` in seconds, followed by the text ``what``."""
    return f"{at:z9.3f}s  {what}"


def summary(scenario: Scenario, result: Result, again: str = "") -> Iterator[str]:
    """Yield the lines of a run's summary: the measurements, the findings, and finally the verdict.

    ``again`` is the command that repeats the run. If it is given, the summary also shows that command and the
    events leading up to the first finding.
    """
    is_for_operator = any(workload.store for workload in result.workloads)
    yield from operator_lines(result) if is_for_operator else ()
    if result.coverage is not None:
        yield from result.coverage.untried_lines()
    yield from () if is_for_operator else operator_lines(result)
    yield from _measurement_lines(scenario, result)
    accepted = AcceptanceTally(scenario.accept)
    accepted.count_run(result)
    yield from accepted.summary_lines()
    yield from outcome_summary_lines(result.checks)
    if result.has_failed_set_up:
        yield from log_section(result.printed)
    elif again and result.verdict.findings:
        yield from _lines_before_failure(result)
    if not result.passed:
        yield ""
    shown = without_consequences(result)
    yield from verdict_reason_lines(shown)
    yield from consequence_and_id_lines(result, shown)
    if result.replay_differs:
        yield result.replay_differs
    if again:
        yield f"Play it again: {again}"
    if again and result.versions:
        yield f"This needs the same versions: {result.versions}"
    yield verdict_line(
        result.verdict, f"{result.title} ({_describe_engine_and_seed(result)}, {result.lasted_s:.1f} s)"
    )


def log_section(lines: Sequence[Line]) -> list[str]:
    """Return the last lines of the containers' logs, one container after the other."""
    return _format_section("What containers printed last:", sorted(lines, key=lambda line: line.who))


def _measurement_lines(scenario: Scenario, result: Result) -> Iterator[str]:
    """Yield the part of a run's summary that precedes the findings.

    It covers the system under test (workloads, traffic, services, faults), and then Shoal's emulated swarm.
    """
    for workload in result.workloads:
        yield from workload_lines(workload, is_alone=len(result.workloads) == 1)
    yield from _traffic_lines(scenario, result)
    yield from (f"{name} = {format_figure(value)}" for name, value in result.figures.items())
    if (result.traffic or result.figures or result.guest) and result.timing != REAL_TIME:
        yield f"measured {VIRTUAL_TIME_NOTE}{result.timing.removeprefix(VIRTUAL_TIME)}"
    yield from _distortion_lines(result)
    yield from map(describe_service_outages, result.services)
    yield from _watch_history_lines(result)
    for both in result.rivals[:OUTAGES_SHOWN]:
        during = f"from {both.began:.1f} to {both.ended:.1f} s"
        yield f"{' and '.join(both.containers)} both had {both.watch}={both.value} {during}"
    yield from fault_summary_lines(result.faults, result.risks)
    yield from result.notes
    yield from AssertionTally(result.assertions).summary_lines()
    yield from _failed_step_output(result)
    if result.passed:
        yield from (f"rule held: {describe_rule(rule)}" for rule in scenario.judge)
    yield from _swarm_health_lines(scenario, result)
    causes = "\n".join([*result.undecided[:REASONS_SHOWN], *result.distortions])
    troubles = [trouble for trouble in result.troubles if trouble not in causes]
    yield from troubles[:OUTAGES_SHOWN]
    if more := troubles[OUTAGES_SHOWN:]:
        yield f"and {len(more):,} more such delays: --json has all"
    yield from engine_choice_lines(result.engine_reason, result.stubs)
    if result.guest is not None:
        yield from filter(None, (result.guest.warning, result.guest.confirmation))


def _traffic_lines(scenario: Scenario, result: Result) -> Iterator[str]:
    """Yield a table of figures for each entry of `traffic`."""
    workloads = {workload.traffic for workload in result.workloads}
    has_random_faults = any(fault.is_drawn for fault in result.faults)
    for traffic in result.traffic:
        if traffic.traffic in workloads:
            yield f"{traffic.name}, as its clients saw it:"
            # Random faults look for a bug in the history, which their rows would push off the screen.
            yield from table_lines(traffic, 0 if has_random_faults else FAULTS_SHOWN)
        else:
            spec = scenario.traffic[traffic.traffic]
            pace = f"at {format_rate(spec.rate_per_s)}" if spec.rate_per_s else f"every {span(spec.every_s)}"
            yield f"{traffic.name} {pace}: {describe_outcomes(traffic)}"
            yield from table_lines(traffic)


def _distortion_lines(result: Result) -> Iterator[str]:
    if result.distortions:
        yield f"The figures are distorted: {DISTORTION_REMEDY}"
        yield from (f"  {sentence}" for sentence in result.distortions[:OUTAGES_SHOWN])
    if more := result.distortions[OUTAGES_SHOWN:]:
        yield f"  and {len(more):,} more: --json has all"


def engine_choice_lines(reason: str, stubs: Sequence[str]) -> Iterator[str]:
    """Yield lines that say why the engine was chosen, and which images were replaced by stubs."""
    if reason:
        yield f"played {reason}"
    if stubs:
        yield f"built-in stubs stood in for {', '.join(stubs)}; {real_programs_switch()} runs real programs"
        yield 'for an original image, also name its version, and run "docker pull NAME:VERSION"'


def verdict_line(verdict: Verdict, title: str) -> str:
    """Format the final line of a run's summary, such as "PASSED: title"."""
    return f"{verdict.word.upper()}: {title}"


def verdict_reason_lines(verdict: Verdict, *, with_kinds: bool = False) -> Iterator[str]:
    """Yield the lines that explain why a run did not pass: the reasons for "undecided", then the findings.

    Each list is limited to REASONS_SHOWN entries. The first finding is shown in full, and later findings are
    cut to their first line.
    """
    findings = [
        f"failed at {finding.at:z.3f} s: {finding.labelled if with_kinds else finding.sentence}"
        for finding in verdict.findings
    ]
    findings[1:] = map(_first_line, findings[1:])
    for reasons in ([f"not decided: {reason}" for reason in undecided_reasons(verdict)], findings):
        for reason in reasons[:REASONS_SHOWN]:
            yield from reason.split("\n")
        if len(reasons) > REASONS_SHOWN:
            yield f"and {len(reasons) - REASONS_SHOWN} more: --json has all"


def undecided_reasons(verdict: Verdict) -> list[str]:
    """Return a message for each distinct reason why a run could not be judged.

    If a reason caused findings to be disregarded, its message lists those findings on indented lines.
    """
    excused: dict[str, list[str]] = {}
    discounted = {entry.reason: entry for entry in verdict.discounted if entry.cause}
    for reason in verdict.undecided:
        entry = discounted.get(reason)
        lines = excused.setdefault(_first_line(entry.cause if entry else reason), [])
        if entry:
            lines.append(f"  So this does not count: {_first_line(entry.finding.sentence)}")
    for lines in excused.values():
        if more := lines[REASONS_SHOWN:]:
            lines[REASONS_SHOWN:] = [f"  and {len(more)} more: --json has all"]
    return ["\n".join([cause, *lines]) for cause, lines in excused.items()]


def workload_lines(workload: WorkloadResult, *, is_alone: bool) -> Iterator[str]:
    """Yield the summary of a workload: operation counts by outcome, the commonest errors, and anomalies."""
    if workload.verdict.word == "passed":
        yield workload.sentence if is_alone else f"{workload.name}: {workload.sentence}"
    elif silences := append_longest_outages("", workload.outages):  # the verdict has the rest of the sentence
        yield f"{workload.name}: {silences.removeprefix('; ')}"
    for kind in KINDS:
        operations = [
            operation
            for operation in workload.operations
            if operation.kind == kind and operation.phase == "run"
        ]
        counts = Counter(operation.outcome for operation in operations)
        commonest_errors = Counter(
            operation.said for operation in operations if operation.outcome == "unknown" and operation.said
        ).most_common(1)
        why = "".join(f" ({times:,} of them: {text})" for text, times in commonest_errors)
        if operations:
            yield (
                f"{workload.name}, {kind}s: {counts['ok']:,} confirmed, {counts['failed']:,} failed, "
                f"{counts['unknown']:,} unknown{why}"
            )
    yield from (f"{workload.name}: {note}" for note in workload.notes)
    aborted = (
        operation.said
        for operation in workload.operations
        if (operation.function, operation.outcome) == (TRANSACTION, "failed")
    )
    for text, times in Counter(aborted).most_common(1):
        yield f"{workload.name}: {times:,} failed with: {text}"
    for anomaly in workload.anomalies:
        allowed_suffix = "" if anomaly.is_forbidden else ", allowed"
        yield f"{readable_anomaly_name(anomaly.name)}{allowed_suffix}: {anomaly.sentence}"
        for number, (who, steps) in enumerate(anomaly.transactions, 1):
            yield f"  T{number} = {'; '.join(steps)} ({who})"


def _failed_step_output(result: Result) -> Iterator[str]:
    """Yield the last lines of command output for each failed scenario step, up to OUTPUTS_SHOWN steps.

    A step is skipped if its error message already contains its output.
    """
    failed = [step for step in result.steps if step.problem and step.said.strip() not in step.problem]
    for step in failed[:OUTPUTS_SHOWN]:
        yield f'"{step.what}" printed last:'
        yield from (f"  {line}" for line in step.said.splitlines()[-OUTPUT_LINES:])


def _first_line(text: str) -> str:
    first, _, rest = text.partition("\n")
    return f"{first} ..." if rest else first


def _swarm_health_lines(scenario: Scenario, result: Result) -> Iterator[str]:
    """Yield summary lines on whether the emulated swarm recovered from faults and kept its invariants.

    If the scenario tests the user's programs, success messages such as "recovered in 2.0 s" are omitted,
    because the user could mistake them for statements about those programs.
    """
    is_subject = not has_user_programs_under_test(scenario)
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


def describe_service_outages(service: ServiceResult) -> str:
    """Describe where a Compose project's container ran, when it was down, and its final state."""
    times = []
    for outage in service.outages:
        began, ended = outage.began, outage.ended
        if ended is None:
            times.append(f"down since {began:.1f} s ({outage.why})")
        else:
            times.append(f"down for {ended - began:.1f} s, from {began:.1f} to {ended:.1f} s ({outage.why})")
    if len(times) > OUTAGES_SHOWN:
        times[OUTAGES_SHOWN:] = [f"{len(times)} times in all"]
    history = "; ".join(times) or "its container ran all the time"
    return f"{service.name} on {service.node}: {history}; at the end: {service.state}"


def _watch_history_lines(result: Result) -> Iterator[str]:
    """Yield a line for each watch and container, showing how the watch command's output changed over time."""
    by_subject: dict[str, list[str]] = {}
    for answer in result.answers:
        if answer.container:
            is_whole = answer.ok or len(answer.said) <= ERROR_LENGTH_MAX
            said = answer.said if is_whole else f"{answer.said[: ERROR_LENGTH_MAX - 3]}..."
            by_subject.setdefault(answer.subject, []).append(f"{said} ({answer.at:z.1f} s)")
    for what, answers in sorted(by_subject.items()):
        more = ["..."] if len(answers) > ANSWERS_SHOWN else []
        yield f"{what}: {' -> '.join([*answers[:ANSWERS_SHOWN], *more])}"


def _lines_before_failure(result: Result) -> Iterator[str]:
    """Yield the events and the containers' output before the harm of the first finding showed."""
    first = result.verdict.findings[0]
    if result.messages:
        yield from ("", "What containers said before:", *sequence_diagram.diagram_lines(result))
    else:
        since = -math.inf if first.kind in ("invariant", "crash") else -1e-6  # before 0, the swarm is formed
        events = [line for line in result.story if not line.what.startswith((FAILED, UNDECIDED))]
        # An expectation that has held has caused nothing, and would crowd out the events.
        held = {step.success_line for step in result.steps if step.kind == "expect"}
        before = [
            line for line in events if since <= line.at <= first.harm_seen_at + 1e-6 and line.what not in held
        ]
        yield from _format_section("What happened before:", _last_events(before, first.harm))
    if result.new_output:
        yield from _format_section("New in the logs:", result.new_output)
    elif not result.messages:
        yield from _format_section(
            "What containers printed before:", _container_output_before_failure(result)
        )
    if first.kind == "invariant":
        title = "The last changes of the store, updates from it, and failed calls:"
        yield from _format_section(title, first.exchanges[-EXCHANGES_SHOWN:])


def _last_events(events: list[Line], harm: Harm | None) -> list[Line]:
    """Return the last events. If a known cause came before them, the first events of its time come first."""
    earlier, last = events[:-STORY_LINES], events[-STORY_LINES:]
    if harm is None or not harm.steps:
        return last
    first = [line for line in earlier if line.at >= harm.since - 1e-3]
    if skipped := first[FIRST_EVENTS:]:
        first[FIRST_EVENTS:] = [Line(at=skipped[0].at, who="", what=f"... ({len(skipped):,} more)")]
    return first + last


def _container_output_before_failure(result: Result) -> list[Line]:
    """Return each container's last output lines before the first finding.

    If faults preceded the finding, lines from before the first fault are omitted.
    """
    first = result.verdict.findings[0]
    earliest = 0.0 if first.operations else -math.inf  # start-up lines can explain a crash, but no history
    since = min((fault.at for fault in result.faults if fault.at <= first.harm_seen_at), default=earliest)
    stated = {line for step in result.steps if step.problem for line in step.said.splitlines()}
    by_container: dict[str, list[Line]] = {}
    for line in first.printed:
        if line.at >= since and line.what not in stated:
            by_container.setdefault(line.who, []).append(line)
    return [line for lines in by_container.values() for line in lines[-PRINTED_SHOWN:]]


def _format_section(title: str, lines: Sequence[Line]) -> list[str]:
    return ["", title, *map(_format_line, lines)] if lines else []


def _describe_engine_and_seed(result: Result) -> str:
    """Return a run's engine and seed, such as "simulated, seed 7". A live run with seed 0 is just "live"."""
    has_seed = result.world != "live" or result.seed
    return f"{result.world}, seed {result.seed}" if has_seed else result.world


def _format_line(line: Line) -> str:
    return f"  {line.at:z9.3f}s  {line.who:9} {line.what}"
