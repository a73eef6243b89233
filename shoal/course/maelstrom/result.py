"""The result of one run, and its text report."""

import math
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Any, Literal

import msgspec

from shoal.course.maelstrom.schedules.schedule import Action
from shoal.judge.history import Operation, Outcome
from shoal.judge.verdict import Finding, Line, Verdict
from shoal.scenario.results.result import INTERRUPTED
from shoal.scenario.results.traffic_figures import percentile

VIRTUAL = "virtual: the same seed gives the same run"
NEARLY_VIRTUAL = "virtual: the same seed gives nearly the same run"
REAL = "real time: a run with the same seed can end differently"
IN_CONTAINERS = "real time, and real packets between containers: a run with the same seed can end differently"

ChangeKind = Literal["network", "crash", "start", "pause", "resume", "heal", "note"]
"""A "heal" ends all network faults and all pauses. A "note" is only a log entry."""


class FaultEvent(msgspec.Struct, frozen=True):
    """An entry in a run's fault log: a fault starts or ends."""

    at_s: float
    text: str
    kind: ChangeKind = "network"
    node: str = ""
    """The node that crashes, starts, pauses or resumes."""


class Result(msgspec.Struct, frozen=True, kw_only=True):
    """The verdict, statistics and fault log of one run."""

    title: str
    seed: int
    clock: str
    """VIRTUAL, NEARLY_VIRTUAL, REAL or IN_CONTAINERS."""
    verdict: Verdict
    figures: dict[str, str]
    faults: tuple[FaultEvent, ...]
    measures: dict[str, float] = {}
    """Numeric statistics, from ``numeric_run_statistics`` and the workload."""
    run_log: tuple[Line, ...] = ()
    """The operations and findings of a failed run on virtual time, kept to compare with a replay."""
    replay_differs: str = ""
    """The first difference between a failed run and its replay; "" if there is none."""
    has_requests: bool = True
    """Whether the nodes were set up, and a client or the script has sent them a request."""
    operations: tuple[Operation, ...] = ()
    """The history of the workload's clients, if ``MaelstromRunCallbacks.history`` asks for it."""
    actions: tuple[Action, ...] = ()
    """In a search: the actions that further faults could hit."""
    delay_s: float = 0.0
    """In real time: the longest time by which the machine has delayed Shoal or a node."""

    def as_interrupted(self) -> Result:
        """Return the result as Ctrl-C leaves it, which never passes."""
        return msgspec.structs.replace(self, verdict=self.verdict + INTERRUPTED)

    @property
    def passed(self) -> bool:
        """Whether the run has no findings, and nothing is undecided."""
        return bool(self.verdict)

    @property
    def mistakes(self) -> tuple[Finding, ...]:
        """The run's findings, such as lost writes. A finding with no specific time has the timestamp 0."""
        return self.verdict.findings

    @property
    def earliest_finding(self) -> Finding | None:
        """The run's earliest finding, or None if there are no findings.

        A finding without a timestamp is returned only if no other finding has a timestamp.
        """
        return min(self.mistakes, key=lambda finding: finding.at or math.inf, default=None)

    @property
    def undecided(self) -> tuple[str, ...]:
        """The reasons why parts of the run could not be judged; empty if everything was judged."""
        return self.verdict.undecided

    def as_json(self) -> dict[str, Any]:
        """Return the result as a JSON-compatible dict, for the output of `--json`."""
        plain = msgspec.to_builtins(
            msgspec.structs.replace(self, verdict=Verdict(), run_log=(), operations=(), actions=())
        )
        del plain["run_log"], plain["operations"], plain["has_requests"], plain["actions"], plain["delay_s"]
        mistakes = [
            {"kind": finding.kind, "sentence": finding.sentence, "at_s": finding.at}
            for finding in self.mistakes
        ]
        return {**plain, **self.verdict.as_json(), "mistakes": mistakes}


def format_run_statistics(operations: Sequence[Operation], messages: int) -> dict[str, str]:
    """Return a run's request and latency statistics for its report, as text by label.

    ``messages`` is the number of messages that nodes and services sent each other.
    """
    if not operations:
        return {"messages between nodes": f"{messages:,}"}
    outcomes = Counter(operation.outcome for operation in operations)
    parts = [
        f"{outcomes[outcome]:,} {text}"
        for outcome, text in (
            (Outcome.OK, "answered"),
            (Outcome.FAILED, "refused"),
            (Outcome.UNKNOWN, "without a clear answer"),
        )
        if outcomes[outcome]
    ]
    figures = {
        "requests": f"{len(operations):,}: {', '.join(parts)}",
        "messages between nodes": f"{messages:,}, {messages / len(operations):.2f} for each request",
    }
    if times := sorted(
        operation.end - operation.begin for operation in operations if operation.outcome is Outcome.OK
    ):
        figures["time to an answer"] = format_percentiles(times)
    return figures


def numeric_run_statistics(operations: Sequence[Operation], messages: int) -> dict[str, float]:
    """Return a run's request and message counts, by name. "answered" is the fraction that succeeded."""
    count = max(1, len(operations))
    return {
        "requests": len(operations),
        "answered": sum(operation.outcome is Outcome.OK for operation in operations) / count,
        "messages": messages,
        "messages_per_request": messages / count,
    }


def run_log_of(operations: Sequence[Operation], verdict: Verdict) -> tuple[Line, ...]:
    """Return the clients' operations and the findings as log lines, to compare two runs of one seed."""
    lines = []
    for operation in operations:
        asked = " ".join(
            str(part)
            for part in (operation.function, operation.key, operation.argument)
            if part not in ("", None)
        )
        lines.append(Line(at=operation.begin, who=operation.client, what=f"asks {operation.server}: {asked}"))
        if math.isfinite(operation.end):
            lines.append(
                Line(
                    at=operation.end,
                    who=operation.client,
                    what=f"{asked}: {operation.outcome.value} {operation.result}",
                )
            )
    found = [Line(at=finding.at, who="judge", what=finding.sentence) for finding in verdict.findings]
    return (*sorted(lines, key=lambda line: line.at), *found)


def format_percentiles(times: Sequence[float]) -> str:
    """Format the median, 95th percentile and maximum of ``times``, which are sorted and in seconds."""
    median, most = percentile(times, 50), percentile(times, 95)
    return ", ".join(
        f"{name} {1000 * time:,.0f} ms"
        for name, time in (("median", median), ("95%", most), ("longest", times[-1]))
    )


def report_lines(result: Result, again: str, diagram: Sequence[str] = ()) -> Iterator[str]:
    """Yield the lines of the text report. ``again`` is the command that replays the run."""
    yield f"{result.title}: {result.verdict.word}"
    for mistake in result.mistakes:
        yield ""
        yield f"{mistake.kind}: {mistake.sentence}"
    for reason in result.undecided:
        yield ""
        yield f"not decided: {reason}"
    if result.replay_differs:
        yield ""
        yield result.replay_differs
    if not result.passed and result.faults:
        yield ""
        yield "Faults:"
        for change in result.faults:
            yield f"  {change.at_s:7.2f} s  {change.text}"
    yield ""
    if diagram:
        yield from (*diagram, "")
    figures = {**result.figures, "clock": result.clock, "again": again}
    width = max(map(len, figures)) + 2
    for name, value in figures.items():
        yield f"{name:<{width}}{value}"
