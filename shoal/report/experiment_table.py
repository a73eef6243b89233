"""Formats the result of `shoal try` as text: failed experiments, call graph, table and verdict."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from shoal.judge.values import counted
from shoal.scenario.results.experiments import CallGraphEdge, ExperimentResultRow, TryCommandResult
from shoal.scenario.results.failed_tests import failed_tests

OUTPUT_LINES = 12
NAMES_WIDTH = 60
HEADINGS = "TARGET", "FAULT", "RESULT", "RECOVERY", "FAILED TESTS"


def try_report_lines(result: TryCommandResult) -> Iterator[str]:
    """Yield the lines of the text report that `shoal try` prints at its end."""
    shown: set[tuple[str, ...]] = set()
    for row in result.rows:
        if row.is_bad or row.effect == "undecided" or row.silent_callers:
            yield f"{row.name}: {row.effect}"
            is_repeated = bool(row.failed_tests) and row.failed_tests in shown
            yield from _indent_lines(
                list(experiment_detail_lines(row, output_lines=0 if is_repeated else OUTPUT_LINES))
            )
            yield ""
            shown.add(row.failed_tests)
    sections = {
        "The last output:": result.output.splitlines(),
        "Who calls whom:": _align_columns([_call_graph_row(link) for link in result.graph.links]),
    }
    yield from _format_sections(sections)
    if result.rows:
        yield from _align_columns([HEADINGS, *map(_experiment_table_row, result.rows)])
        yield ""
    yield from _format_sections({"Containers that exited by themselves:": _exited_container_lines(result)})
    yield from _format_sections({"Left out:": _skipped_experiment_lines(result), "Notes:": result.notes})
    yield verdict_line(result)


def experiment_detail_lines(row: ExperimentResultRow, output_lines: int) -> Iterator[str]:
    """Yield lines that explain what happened when `shoal try` tested one fault.

    They include up to ``output_lines`` lines of output from the user's test command.
    """
    yield from row.reasons
    for container, error in row.exits.items():
        yield f"{container} exited: {error}"
    for caller in row.silent_callers:
        yield f"the tests pass, but {caller} has not called {row.service} again since the fault"
    if row.failed_tests:
        yield f"Failed: {', '.join(row.failed_tests)}"
    if row.output.strip() and output_lines:
        yield "The tests printed:"
        yield from _indent_lines(_output_excerpt(row.output, output_lines))
    if row.new_lines:
        yield "New in the logs:"
        yield from _indent_lines(
            _align_columns([(f"{line.at:4.1f} s", line.who, line.what) for line in row.new_lines])
        )
    if row.again:
        yield f"Play it again: {row.again}"


def _output_excerpt(output: str, count: int) -> list[str]:
    """Return up to ``count`` non-empty lines of a test command's output, normally the last ones.

    If that would omit the last line that names a failed test, the excerpt starts at that line instead. A long
    Python traceback after it loses its outer frames, so that its error line is shown.
    """
    lines = [line for line in output.splitlines() if line.strip()]
    start = max(0, len(lines) - count)
    failures = [number for number, line in enumerate(lines) if failed_tests(line)]
    if failures:
        start = min(start, failures[-1])
    lines = lines[start:]
    end = _end_of_last_traceback(lines)
    if end > count > 2:
        return [lines[0], "...", *lines[end - count + 2 : end]]
    return lines[:count]


def _end_of_last_traceback(lines: Sequence[str]) -> int:
    """Return the index after the error line of the last Python traceback; 0 if there is none."""
    end, is_in_traceback = 0, False
    for number, line in enumerate(lines, start=1):
        if line.startswith('  File "'):
            is_in_traceback = True
        elif is_in_traceback and not line.startswith(" "):
            end, is_in_traceback = number, False
    return end


def verdict_line(result: TryCommandResult) -> str:
    """Format the verdict of `shoal try` as one line, such as "FAILED: 2 of 9 experiments, in 40 s"."""
    verdict, made = result.verdict, counted(len(result.rows), "experiment")
    if verdict.findings:
        stopped = f"; then it stopped: {result.stopped}" if result.stopped else ""
        return f"FAILED: {len(verdict.findings)} of {made}, in {format_duration(result.lasted_s)}{stopped}"
    if verdict.undecided:
        return f"UNDECIDED: {result.stopped or f'{len(verdict.undecided)} of {made} could not be judged'}"
    hangs = sum(row.effect == "hangs meanwhile" for row in result.rows)
    hint = f"; requests hung during {hangs}" if hangs else ""
    if silent := sum(bool(row.silent_callers) for row in result.rows):
        hint += f"; a service was not called again after {silent}"
    return f"PASSED: nothing stayed broken in {made}, in {format_duration(result.lasted_s)}{hint}"


def format_duration(seconds: float) -> str:
    """Format a time for people: "40 s", "3 min 10 s"."""
    minutes, rest = divmod(round(seconds), 60)
    return f"{minutes} min {rest} s" if minutes else f"{rest} s"


def _experiment_table_row(row: ExperimentResultRow) -> tuple[str, ...]:
    recovery = ""
    if row.recovered_s is not None:
        recovery = f"{row.recovered_s:.1f} s" if row.recovered_s else "at once"
    names = list(row.failed_tests)
    while names[1:] and len(", ".join(names)) > NAMES_WIDTH:
        names.pop()
    more = len(row.failed_tests) - len(names)
    failed = ", ".join(names) + (f" and {more} more" if more else "")
    effect = row.effect.upper() if row.is_bad else row.effect
    if row.exits:
        effect += f"; {', '.join(row.exits)} exited"
    if row.silent_callers:
        effect += f"; not called again by {', '.join(row.silent_callers)}"
    return row.target_label, row.fault, effect, recovery, failed


def _exited_container_lines(result: TryCommandResult) -> list[str]:
    lines: dict[str, str] = {}
    for row in result.rows:
        for container, error in row.exits.items():
            lines.setdefault(container, f'{container}, first under "{row.name}": {error}')
    return list(lines.values())


def _call_graph_row(link: CallGraphEdge) -> tuple[str, ...]:
    ports = ", ".join([*map(str, link.ports), *(f"{port}/udp" for port in link.udp_ports)])
    if not link.is_used:
        manner = "only at the start"
    elif link.is_kept_open:
        manner = "kept open"
    else:
        manner = ""
    return f"{link.caller} -> {link.callee}", f"port {ports}", counted(link.connections, "connection"), manner


def _skipped_experiment_lines(result: TryCommandResult) -> list[str]:
    faults: dict[str, list[str]] = {}
    for name in result.left_out:
        target, _, fault = name.partition(": ")
        faults.setdefault(target, []).append(fault)
    return [f"{target}: {', '.join(names)}" for target, names in faults.items()]


def _format_sections(sections: Mapping[str, Sequence[str]]) -> Iterator[str]:
    for heading, lines in sections.items():
        if lines:
            yield from (heading, *_indent_lines(lines), "")


def _align_columns(rows: Sequence[Sequence[str]]) -> list[str]:
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    return ["  ".join(map(str.ljust, row, widths)).rstrip() for row in rows]


def _indent_lines(lines: Sequence[str]) -> list[str]:
    return [f"  {line}" for line in lines]
