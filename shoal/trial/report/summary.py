"""Formats the result of `shoal try` for a terminal: findings, calls, gaps and verdict."""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence

from msgspec.structs import replace

from shoal.judge.values import counted
from shoal.trial.findings import TryFinding, Unexplained
from shoal.trial.labels import for_display
from shoal.trial.report.calls import call_lines
from shoal.trial.report.details import (
    experiment_detail_lines,
    finding_detail_lines,
    indent_lines,
    output_excerpt,
    row_of,
    unexplained_detail_lines,
)
from shoal.trial.report.groups import FindingGroup, group_findings
from shoal.trial.result import ExperimentResultRow, TryCommandResult

EVIDENCE_LINES = 5
OUTPUT_LINES = 25
LIST_WIDTH = 90


def try_report_lines(result: TryCommandResult) -> Iterator[str]:
    """Yield the lines that `shoal try` prints at its end. The last one is the verdict."""
    groups = group_findings(result.findings)
    blocks: list[Iterable[str]] = [_failing_lines(group, result) for group in groups if group.fails_run]
    blocks += [
        [line for group in groups if not group.fails_run for line in _brief_lines(group)],
        *_failed_row_blocks(result),
        *(_unexplained_lines(seen) for seen in result.unexplained),
        _doubtful_row_lines(result),
        _section("Calls:", call_lines(result.calls)),
        _gap_lines(result),
        _section("The last output:", output_excerpt(result.output, OUTPUT_LINES)),
        _section("The containers:", [result.logs]),
    ]
    for block in blocks:
        if lines := list(block):
            yield from (*lines, "")
    yield verdict_line(result)


def finding_headline(finding: TryFinding) -> str:
    """Return a finding as one line, such as "ERROR    web repeats RPUSH"."""
    label = _label(finding)
    return f"{label.upper() if label == 'error' else label:8} {finding.summary}"


def verdict_line(result: TryCommandResult) -> str:
    """Format the verdict, such as "FAILED: 1 error, 2 warnings in 9 experiments, in 40 s"."""
    verdict, labels = result.verdict, Counter(map(_label, result.findings))
    labels["accepted"] += sum(seen.is_accepted for seen in result.unexplained)
    if result.stopped and not verdict.findings:
        return f"UNDECIDED: {result.stopped}"
    counts = [counted(labels[label], label) for label in ("error", "warning") if labels[label]]
    if not verdict.findings and not verdict.undecided:
        counts.insert(0, "no new errors" if labels["accepted"] else "no errors")
    others = {
        "accepted": labels["accepted"],
        "failed": len(_failed_rows(result)),
        "unexplained": sum(not seen.is_accepted for seen in result.unexplained),
        "undecided": len(result.undecided_rows),
    }
    counts += [f"{count} {label}" for label, count in others.items() if count]
    word = "FAILED" if verdict.findings else "UNDECIDED" if verdict.undecided else "PASSED"
    made = f"{counted(len(result.rows), 'experiment')}, in {format_duration(result.lasted_s)}"
    line = f"{word}: {', '.join(counts)} in {made}"
    if result.stopped:
        return f"{line}; then it stopped: {result.stopped}"
    return f"{line}; not everything was tested" if result.not_tested or result.left_out else line


def format_duration(seconds: float) -> str:
    """Format a time for people: "40 s", "3 min 10 s"."""
    minutes, rest = divmod(round(seconds), 60)
    return f"{minutes} min {rest} s" if minutes else f"{rest} s"


def _label(finding: TryFinding) -> str:
    return "accepted" if finding.is_accepted else finding.severity


def _failing_lines(group: FindingGroup, result: TryCommandResult) -> list[str]:
    row = row_of(group.shown, result.rows)
    details = finding_detail_lines(group.shown, row, EVIDENCE_LINES, group.accept_options)
    return _section(finding_headline(group.shown), details)


def _brief_lines(group: FindingGroup) -> Iterator[str]:
    shown = group.shown
    yield finding_headline(shown)
    if not shown.is_accepted:
        advice = f"{shown.remedy} To accept it: {group.accept_options}"
        yield from indent_lines([" ".join(shown.evidence), advice.lstrip()])


def _failed_rows(result: TryCommandResult) -> list[ExperimentResultRow]:
    """Return the experiments that fail the run without a finding."""
    failing = {found.id for found in result.findings if found.fails_run}
    return [row for row in result.rows if row.is_bad and failing.isdisjoint(row.findings)]


def _failed_row_blocks(result: TryCommandResult) -> Iterator[list[str]]:
    shown = set()
    for row in _failed_rows(result):
        count = 0 if row.failed_tests in shown else EVIDENCE_LINES
        details = experiment_detail_lines(replace(row, new_lines=row.new_lines[:count]), count)
        yield [for_display(f"{row.name}: {row.effect_text}"), *indent_lines(details)]
        shown.add(row.failed_tests)


def _unexplained_lines(seen: Unexplained) -> list[str]:
    if seen.is_accepted:
        return [f"accepted {seen.summary}"]
    return _section(f"UNEXPLAINED {seen.summary}", unexplained_detail_lines(seen, EVIDENCE_LINES))


def _doubtful_row_lines(result: TryCommandResult) -> Iterator[str]:
    for row in result.undecided_rows:
        yield from (f"{for_display(row.name)}: undecided", *indent_lines(row.reasons))
    silences = (
        (f"{caller} has not called {row.service} again", row.name)
        for row in result.rows
        for caller in row.silent_callers
        if not row.is_bad
    )
    for silence, names in _grouped(silences).items():
        yield f"the tests pass, but {silence} after {_short_list(names)}"


def _gap_lines(result: TryCommandResult) -> Iterator[str]:
    plain = [gap for gap in result.not_tested if not gap.call]
    for because, gaps in _grouped((gap.because, gap.what) for gap in plain).items():
        yield f"not tested: {_short_list(gaps)}, because {because}"
    calls: dict[tuple[str, str], list[str]] = {}
    for gap in result.not_tested:
        if gap.call:
            calls.setdefault((gap.what.removesuffix(gap.call), gap.because), []).append(gap.call)
    for (what, because), names in calls.items():  # each of them may be the write that matters
        yield f"not tested: {what}{' or '.join(names)}, because {because}"
    if result.left_out:
        yield f"left out: {_short_list(result.left_out)}"
    yield from (f"note: {note}" for note in result.notes)


def _grouped(pairs: Iterable[tuple[str, str]]) -> dict[str, list[str]]:
    groups: dict[str, list[str]] = {}
    for key, value in dict.fromkeys(pairs):
        groups.setdefault(key, []).append(value)
    return groups


def _short_list(names: Sequence[str]) -> str:
    names, count = [*map(for_display, names)], 1
    while count < len(names) and len("; ".join(names[: count + 1])) <= LIST_WIDTH:
        count += 1
    return "; ".join(names[:count]) + (f" and {len(names) - count} more" if names[count:] else "")


def _section(heading: str, texts: Iterable[str]) -> list[str]:
    lines = indent_lines(texts)
    return [heading, *lines] if lines else []
