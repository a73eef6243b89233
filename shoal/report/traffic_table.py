"""Formats request counts, error rates and latencies as a table, for the terminal and the HTML report."""

from collections.abc import Iterator
from typing import NamedTuple

from shoal.judge.values import counted
from shoal.scenario.results.traffic_figures import (
    COMMAND_START_NOTE,
    LATE_S,
    WITH_COMMAND_START,
    RequestStatistics,
    StatisticsAroundFault,
    TrafficResult,
    format_latency,
    format_percentage,
    format_rate,
)

HEADS = ("requests", "errors", "p50", "p95", "p99", "rate")
FAULTS_SHOWN = 5
"""The maximum number of faults in the table that is printed in the terminal."""


class TrafficRow(NamedTuple):
    """A table row of request statistics, for a whole run or for the time before, during or after a fault.

    To name each fault only once, the field ``fault`` is filled in only in the first of that fault's rows.
    """

    fault: str
    phase: str
    cells: tuple[str, ...]
    has_errors: bool


def traffic_table_rows(traffic: TrafficResult, faults_max: int) -> Iterator[TrafficRow]:
    """Yield rows of request statistics: one for the whole run, then three for each fault.

    The three rows cover the time before, during and after the fault. At most ``faults_max`` faults get rows.
    """
    yield _build_row("", "in all", traffic.total)
    for fault in traffic.faults[:faults_max]:
        yield _build_row(f"{fault.at:.1f} s: {fault.what}{describe_recovery(fault)}", "before", fault.before)
        yield _build_row("", "during", fault.during)
        yield _build_row("", "after", fault.after)


def describe_recovery(fault: StatisticsAroundFault) -> str:
    """Return a clause on how long the clients were not served, to follow a fault's text; or ""."""
    if fault.recovery_state == "not recovered":
        return "; the clients were not served again for good"
    return f"; served again {format_latency(fault.recovery_s)} after it began" if fault.recovery_s else ""


def _build_row(fault: str, phase: str, figures: RequestStatistics | None) -> TrafficRow:
    if figures is None:
        return TrafficRow(fault, phase, ("0", "-", "-", "-", "-", "-"), has_errors=False)
    latencies = map(format_latency, (figures.p50_s, figures.p95_s, figures.p99_s))
    rate = "-" if figures.rate_per_s is None else format_rate(figures.rate_per_s)
    cells = f"{figures.requests:,}", format_percentage(figures.failed, figures.requests), *latencies, rate
    return TrafficRow(fault, phase, cells, has_errors=figures.failed > 0)


def describe_caveats(traffic: TrafficResult) -> Iterator[str]:
    """Yield what a reader must know before the figures of an entry of `traffic`."""
    if missed := describe_missed_rate(traffic):
        yield missed
    if traffic.timing == WITH_COMMAND_START:
        yield f"{COMMAND_START_NOTE}, which can take longer than the system's answer"


def describe_missed_rate(traffic: TrafficResult) -> str:
    """Return a sentence if requests were skipped or late; otherwise ""."""
    rate = traffic.rate
    counts = (rate.unsent, "not sent"), (rate.late, f"sent over {format_latency(LATE_S)} late")
    missed = ", and ".join(
        f"{count:,} {'was' if count == 1 else 'were'} {how}" for count, how in counts if count
    )
    return missed and f"the rate was not held: of {rate.due:,} requests, {missed}"


def describe_outcomes(traffic: TrafficResult) -> str:
    """Summarize the outcomes of requests, as in "98 of 100 succeeded, 2 got HTTP 503".

    If requests failed, the text also gives the longest time without a success.
    """
    good = f"{traffic.total.requests - traffic.total.failed} of {traffic.total.requests}"
    if not any(status for status, _ in traffic.failed_by_status):
        text, missing = f"{good} answered", "an answer"
    else:
        counts = (
            f"{count} got HTTP {status}" if status else f"{count} got no answer"
            for status, count in traffic.failed_by_status
        )
        text, missing = f"{good} succeeded, {', '.join(counts)}", "success"
    if not traffic.without_success_s:
        return text
    least = "at least " if traffic.ends_with_failure else ""
    return f"{text}; longest time without {missing}: {least}{traffic.without_success_s:.1f} s"


def table_lines(traffic: TrafficResult, faults_max: int = FAULTS_SHOWN) -> Iterator[str]:
    """Yield the lines of a text table of request counts, error rates and latencies around each fault."""
    yield from (f"  {caveat}" for caveat in describe_caveats(traffic))
    yield _format_line("", HEADS)
    for row in traffic_table_rows(traffic, faults_max):
        if row.fault:
            yield f"  at {row.fault}"
        yield _format_line(row.phase, row.cells)
    if more := traffic.faults[faults_max:]:
        count = f"and {len(more):,} more" if faults_max else f"around {counted(len(more), 'fault')}"
        yield f"  {count}: --json and faults.csv have all faults"


def _format_line(phase: str, cells: tuple[str, ...]) -> str:
    return f"    {phase:6}" + "".join(f"{cell:>10}" for cell in cells)
