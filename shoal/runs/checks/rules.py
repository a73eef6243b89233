"""Judges what the containers of a scenario have printed, by the rules in `judge`."""

import itertools
from collections.abc import Iterator, Sequence
from dataclasses import replace

from shoal.judge import (
    Finding,
    History,
    HistoryFull,
    Operation,
    Outcome,
    Verdict,
    read_history,
)
from shoal.judge.bugs.separation import BugSeparation
from shoal.judge.by_model.table import judge
from shoal.judge.by_model.terms import JudgeOptions, ModelVerdict
from shoal.judge.jepsen import TRANSACTION
from shoal.judge.printed import compile_pattern
from shoal.runs.checks.at_risk import with_spared_files, with_write_counts_around_faults
from shoal.runs.checks.observations import CheckResult, RunObservations
from shoal.scenario.results.failure_ids import digest_of_report, error_codes, names_at
from shoal.scenario.results.outcomes import Claim
from shoal.scenario.results.workload_result import (
    OperationResult,
    WorkloadResult,
    append_longest_outages,
    periods_without_success,
    with_isolation_anomalies,
)
from shoal.scenario.schema.rules import ScenarioRule, describe_rule, judge_pattern_counts
from shoal.scenario.workload_models.base import WorkloadModel
from shoal.scenario.workload_models.table import MODELS
from shoal.testbed.transcript import ContainerOutput

SELDOM = "printed too seldom"
"""The kind of finding that is only certain at the end of a run."""
GAPS_MAX = 5
"""How many reasons an undecided rule gives."""
CLIENTS_MAX, STEPS_FOR_EACH = 8, 20
"""Limits of `_check_per_client_order`: the containers checked, and the search steps for each operation."""
PRINTED_MAX = 20_000
"""How many operations of a printed history a result keeps. The judge has seen all."""
LATE_S = 0.05
"""The minimum uncertainty of a line's timestamp on a live cluster. A busy node reports a larger one."""


def check_output_rules(run: RunObservations) -> CheckResult:
    """Check the containers' output against each rule under the scenario key `judge`.

    Each rule contributes its first finding, or else the reasons why it could not be decided.
    """
    outcomes, histories = [], []
    for rule in run.scenario.judge:
        judged, history = check_output_against_rule(
            rule,
            run.output,
            run.now,
            0.0 if run.is_simulated else LATE_S,
            finds_all_bugs=bool(run.scenario.accept),
        )
        if history:
            model = MODELS[rule.model]
            ends = [call.end for call in history if call.outcome is Outcome.OK and not is_read(model, call)]
            shown = _workload_result_from_history(describe_rule(rule), model, history, judged)
            shown = with_spared_files(shown, run.spared)
            histories.append(
                shown := run.parties.attribute_workload_blame(
                    with_write_counts_around_faults(shown, run.faults, ends), run.faults
                )
            )
        verdict = shown.verdict if history else run.parties.attribute_blame(judged.verdict)
        outcomes.append(Claim("rule holds", describe_rule(rule)).judged(verdict))
    return CheckResult(outcomes, histories)


def check_output_against_rule(
    rule: ScenarioRule, printed: ContainerOutput, end: float, late_s: float, *, finds_all_bugs: bool = False
) -> tuple[ModelVerdict, History | None]:
    """Check the containers' output against one `judge` rule.

    Return the verdict and, if the rule has a `model`, the history of operations parsed from the output.
    ``end`` is the current time. A line may have been timestamped up to ``late_s`` seconds after the program
    printed it. With ``finds_all_bugs``, the bugs that the first finding hides become findings, too.
    """
    name, history, judged = describe_rule(rule), None, ModelVerdict(Verdict())
    failed: list[BugSeparation] = []
    gaps = printed.log_gaps_of(rule.containers)
    verdict = Verdict(undecided=tuple(map(str, gaps[:GAPS_MAX])))
    if not rule.model:
        verdict += judge_pattern_counts(rule, _lines_for_rule(rule, printed), is_complete=not gaps)
    elif not gaps:  # a missing write would make a correct read look wrong
        try:
            history = read_history(_lines_for_rule(rule, printed, late_s))
            judged = _judge_with_model(rule, history)
            verdict = Verdict(judged.headlines, judged.verdict.undecided)
            if verdict.findings:
                failed.append(BugSeparation(rule.model, history, judged))
            if late_s and (finds_all_bugs or not failed):
                failed += itertools.islice(
                    _check_per_client_order(rule, printed, late_s), None if finds_all_bugs else 1
                )
            if failed and not verdict.findings:
                verdict += Verdict(failed[0].judged.headlines)
        except ValueError as error:  # a BadLine, or a function that the model does not know
            verdict = Verdict((Finding("judge", str(error), end),), (f"the history cannot be read: {error}",))
        except HistoryFull as error:
            verdict = Verdict(undecided=(str(error),))
    reasons = tuple(f"{name}: {reason}" for reason in verdict.undecided[:GAPS_MAX])
    if not verdict.findings:
        return judged._replace(verdict=Verdict(undecided=reasons)), history
    first = min(verdict.findings, key=lambda finding: finding.at)
    at = end if first.kind == SELDOM else first.at
    # A broad id stands for all findings, so it must differ if the rule is also broken in another way.
    lines = _matching_texts(rule, printed)
    ways = {
        *(other.kind for other in (*verdict.findings, *judged.verdict.findings)),
        *(digest_of_report("", text) for text in lines),
    }
    finding = Finding(
        "judge",
        first.sentence,
        at,
        first.operations,
        name,
        judged_as=first.kind,
        cause=" ".join(sorted(ways)),
        names=names_at("-".join(sorted(set(filter(None, map(error_codes, lines)))))),
    )
    findings = [finding.with_doubts(*reasons)]
    if failed:
        findings = _with_bugs_apart(finding, failed, finds_all=finds_all_bugs)
        if not judged.verdict.findings:  # only the order of one client has failed
            findings = [each.with_doubts(*reasons) for each in findings]
    return judged._replace(verdict=Verdict(tuple(findings))), history


def _with_bugs_apart(first: Finding, failed: Sequence[BugSeparation], *, finds_all: bool) -> list[Finding]:
    """Return a printed history's first finding with its names, followed by the bugs that it hides.

    ``failed`` has a separation for each way to date the lines that has failed. The first has found ``first``.
    """
    findings, doubts = list[Finding](), list[str]()
    for separation in failed:
        named, hidden = separation.name([first], finds_all=finds_all, are_its_own=separation is failed[0])
        findings += *named, *hidden
        doubts += separation.doubts
    return [
        replace(
            finding,
            subject=first.subject,
            cause=finding.cause or finding.judged_as,
            names=tuple(replace(name, cause=name.cause or name.kind) for name in finding.names),
            doubts=tuple(f"{first.subject}: {doubt}" for doubt in doubts[:GAPS_MAX]),
        )
        for finding in findings
    ]


def _matching_texts(rule: ScenarioRule, printed: ContainerOutput) -> set[str]:
    """Return the distinct lines that match a rule's pattern."""
    if rule.model:
        return set()
    pattern = compile_pattern(rule.printed)
    texts = {text.encode(errors="replace").decode() for _, _, text in _lines_for_rule(rule, printed)}
    return {text for text in texts if pattern.search(text)}


def _lines_for_rule(
    rule: ScenarioRule, printed: ContainerOutput, late_s: float = 0.0
) -> list[tuple[float, str, str]]:
    """Return (time, container, text) for each output line that a `judge` rule applies to.

    A line may have been timestamped up to ``late_s`` seconds after it was printed. To compensate, lines that
    report the start of an operation are moved back in time.
    """
    return [
        (line.at - (max(late_s, own_s) if late_s and '"begin"' in line.what else 0.0), line.who, line.what)
        for line, own_s in zip(printed.lines, printed.late_s, strict=True)
        if not rule.containers or line.who in rule.containers
    ]


def _check_per_client_order(
    rule: ScenarioRule, printed: ContainerOutput, late_s: float
) -> Iterator[BugSeparation]:
    """Yield the consistency violations that only the exact order of one client's operations reveals.

    The main check widens every operation's time span, because a line may be timestamped ``late_s`` seconds
    after it was printed. But the lines of one container are never reordered. So the history is checked again
    for each client, widening only the other clients' operations. A search that takes too long is ignored.
    """
    lines = [
        (line, max(late_s, own_s))
        for line, own_s in zip(printed.lines, printed.late_s, strict=True)
        if (not rule.containers or line.who in rule.containers) and line.what.lstrip().startswith("{")
    ]
    for client in [*dict.fromkeys(line.who for line, _ in lines if '"begin"' in line.what)][:CLIENTS_MAX]:
        latest_s = max(own_s for line, own_s in lines if line.who == client)
        own = [(line.at, client, line.what) for line, _ in lines if line.who == client]
        others = [
            (line.at + (-own_s if '"begin"' in line.what else latest_s), line.who, line.what)
            for line, own_s in lines
            if line.who != client
        ]
        history = read_history([*own, *others])
        terms = JudgeOptions(steps_max=STEPS_FOR_EACH * len(history))
        if (judged := judge(rule.model, history, terms)).headlines:
            yield BugSeparation(rule.model, history, judged, terms)


def _judge_with_model(rule: ScenarioRule, history: History) -> ModelVerdict:
    who = ", ".join(rule.containers) or "the containers"
    if not len(history):
        return ModelVerdict(Verdict(undecided=(f"{who} printed no operation",)))
    if not any(operation.outcome is Outcome.OK for operation in history):
        return ModelVerdict(
            Verdict(undecided=(f"none of the {len(history):,} operations of {who} succeeded",))
        )
    return judge(rule.model, history)


def is_read(model: type[WorkloadModel], operation: Operation) -> bool:
    """Return whether an operation, parsed from a client's output, is a read or a read-only transaction."""
    if operation.function == TRANSACTION and isinstance(operation.argument, list):
        return all(isinstance(step, list) and step[:1] == ["r"] for step in operation.argument)
    return operation.function in (model.read, "contains")


def _workload_result_from_history(
    name: str, model: type[WorkloadModel], history: History, judged: ModelVerdict
) -> WorkloadResult:
    """Build the report's WorkloadResult for a history that was parsed from container output and judged."""
    operations = tuple(
        OperationResult(
            client=call.client,
            function=call.function,
            kind="read" if is_read(model, call) else "write",
            argument=call.argument,
            result=len(call.result)
            if model.functions.get(call.function) == "values" and isinstance(call.result, list)
            else call.result,
            began=round(call.begin, 6),
            ended=round(call.begin if call.outcome is Outcome.UNKNOWN else call.end, 6),
            outcome=call.outcome.value,
        )
        for call in itertools.islice(history, PRINTED_MAX)
    )
    answered = [call for call in history if call.outcome is Outcome.OK]
    if verdict := judged.verdict:
        sentence = judged.sentence
    else:
        sentence = (
            verdict.findings[0].sentence if verdict.findings else f"not decided: {verdict.undecided[0]}"
        )
    outages, is_cut = tuple(periods_without_success(operations)), len(history) > PRINTED_MAX
    result = WorkloadResult(
        name=name,
        model=model.name,
        sentence=sentence if is_cut else append_longest_outages(sentence, outages),
        verdict=verdict,
        began=operations[0].began,
        ended=max(operation.ended for operation in operations),
        confirmed=sum(not is_read(model, call) for call in answered),
        lost=None,
        doubled=judged.doubled,
        operations=operations,
        outages=outages,
        notes=(f"only the first {PRINTED_MAX:,} of {len(history):,} operations are shown",) if is_cut else (),
    )
    return with_isolation_anomalies(result, judged.isolation, JudgeOptions().isolation)
