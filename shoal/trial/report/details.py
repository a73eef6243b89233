"""Formats the evidence of one finding or one experiment of `shoal try` as lines of text."""

import shlex
from collections.abc import Iterable, Iterator, Sequence

from shoal.judge.verdict import Line
from shoal.scenario.results.failed_tests import failed_tests
from shoal.trial.findings import TryFinding, Unexplained
from shoal.trial.labels import for_display
from shoal.trial.result import ExperimentResultRow


def accept_option(finding: TryFinding | Unexplained) -> str:
    """Return the option that accepts a finding, quoted for a shell."""
    return f"--accept {shlex.quote(finding.id)}"


def row_of(finding: TryFinding, rows: Sequence[ExperimentResultRow]) -> ExperimentResultRow | None:
    """Return the experiment that has shown a finding, if there is one."""
    named = [row for row in rows if row.name == finding.experiment]
    return next(iter(named or [row for row in rows if finding.id in row.findings]), None)


def finding_detail_lines(
    finding: TryFinding, row: ExperimentResultRow | None, count: int, accept: str = ""
) -> Iterator[str]:
    """Yield a finding's evidence and advice, with up to ``count`` lines of test output and of logs.

    ``accept`` are the options to accept it, if it stands for several findings.
    """
    if row:
        yield for_display(f"Experiment {row.name}: {row.effect_text}")
    yield from finding.evidence
    yield from _printed_lines(row.output if row else "", count, finding.log_lines[:count])
    if finding.remedy:
        yield f"Remedy: {finding.remedy}"
    if finding.again:
        yield f"Play it again: {finding.again}"
    if not finding.is_accepted:
        yield f"To accept it: {accept or accept_option(finding)}"


def unexplained_detail_lines(seen: Unexplained, count: int) -> Iterator[str]:
    """Yield what is known about harm without a cause, with up to ``count`` lines of test output."""
    yield for_display(f"Experiment {seen.experiment}")
    yield from seen.evidence
    yield from _printed_lines(seen.output, count, ())
    yield f"If that is intended: {accept_option(seen)}"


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
    yield from _printed_lines(row.output, output_lines, row.new_lines)
    for name in row.unexplained:
        yield f"If that is intended: --accept {shlex.quote(name)}"
    if row.again:
        yield f"Play it again: {row.again}"


def _printed_lines(output: str, count: int, logged: Sequence[Line]) -> Iterator[str]:
    if output.strip() and count:
        yield "The tests printed:"
        yield from indent_lines(output_excerpt(output, count))
    if logged:
        yield "New in the logs:"
        yield from indent_lines(
            align_columns([(f"{line.at:4.1f} s", line.who, line.what) for line in logged])
        )


def output_excerpt(output: str, count: int) -> list[str]:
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


def align_columns(rows: Sequence[Sequence[str]]) -> list[str]:
    """Return the rows of a table as lines."""
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    return ["  ".join(map(str.ljust, row, widths, strict=False)).rstrip() for row in rows]


def indent_lines(texts: Iterable[str]) -> list[str]:
    """Return the lines of some texts, indented by two spaces."""
    return [f"  {line}" for text in texts for line in text.splitlines()]
