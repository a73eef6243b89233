"""Defines the result of `shoal try`: findings, call graph, and a row for each experiment."""

from typing import Literal

import msgspec

from shoal.judge.verdict import Finding, Line, Verdict
from shoal.trial.findings import CallProfile, NotTested, TryFinding, Unexplained
from shoal.trial.labels import for_display

TESTS = "(tests)"
"""The caller that stands for the user's command, or for Shoal's HTTP probes. No service has this name."""

type Effect = Literal[
    "unaffected",
    "recovers",
    "not checked",
    "fails meanwhile",
    "hangs meanwhile",
    "stays broken",
    "crashes",
    "undecided",
]
"""What a fault does to the application. With "crashes", it recovers, but a program has crashed.

With "recovers", the tests could run only after the fault. With "not checked", they do not reach its target.
"""


class CallGraphEdge(msgspec.Struct, frozen=True, kw_only=True):
    """An edge of the call graph: one service has opened connections to another."""

    caller: str
    callee: str
    ports: tuple[int, ...] = ()
    """The callee's TCP ports."""
    udp_ports: tuple[int, ...] = ()
    connections: int = 0
    is_used: bool = True
    """Whether it carried data while the tests ran, and not only while the project started."""
    is_kept_open: bool = False
    """Whether a connection outlasted a run of the tests, as those of a pool do."""
    writes: tuple[str, ...] = ()
    """The words, such as POST or COMMIT, of those requests that may not be safe to repeat."""
    protocols: tuple[str, ...] = ()


class CallGraph(msgspec.Struct, frozen=True, kw_only=True):
    """Who calls whom in a Compose project."""

    services: dict[str, tuple[str, ...]] = {}
    """The host of each replica of each service."""
    links: tuple[CallGraphEdge, ...] = ()


class ExperimentResultRow(msgspec.Struct, frozen=True, kw_only=True):
    """The result of one experiment."""

    service: str
    """The service that has the fault, or the callee of the link that has it."""
    caller: str = ""
    """The caller of the faulty link, or "" for a fault of a service."""
    fault: str
    """A few words, such as "freeze" or "lose replies"."""
    effect: Effect
    recovered_s: float | None = None
    """The time from the end of the fault until the tests passed for good."""
    is_bad: bool = False
    """Whether the experiment fails the run."""
    findings: tuple[str, ...] = ()
    """The ids of the findings that it has shown."""
    unexplained: tuple[str, ...] = ()
    """The ids of the harm that it has shown, and that is neither explained nor accepted."""
    reasons: tuple[str, ...] = ()
    """What was seen, in sentences."""
    failed_tests: tuple[str, ...] = ()
    """The names of the tests that failed: after the fault if it stays broken, else during it."""
    selected_tests: tuple[str, ...] = ()
    """The only tests that have run during the fault; none if the whole command has."""
    output: str = ""
    """The end of the output of the failed test run."""
    new_lines: tuple[Line, ...] = ()
    """Log lines of a form that the runs without faults did not have. Times count from the fault's start."""
    exits: dict[str, str] = {}
    """The containers that have exited with an error by themselves, each with its first such error."""
    silent_callers: tuple[str, ...] = ()
    """The callers that have not used the service again in the time to recover, although the tests pass."""
    scenario: str = ""
    """The scenario file that reproduces a failed experiment."""
    again: str = ""
    """The command that plays the scenario file."""
    took_s: float = 0.0
    own_s: float = 0.0
    """The part of ``took_s`` in which Shoal made and ended faults."""

    @property
    def target_label(self) -> str:
        """The experiment's target as text: a service ("db"), or a connection ("web -> db")."""
        return f"{self.caller} -> {self.service}" if self.caller else self.service

    @property
    def effect_text(self) -> str:
        """The effect, worded for people. Its label speaks only of the tests, which can miss an error."""
        if self.effect == "unaffected" and self.is_bad:
            return "does harm, although the tests pass"
        return for_display(self.effect)

    @property
    def name(self) -> str:
        """The name of the experiment: "db: freeze"."""
        return f"{self.target_label}: {self.fault}"


class TryCommandResult(msgspec.Struct, frozen=True, kw_only=True):
    """The complete result of `shoal try`, including the outcome of every experiment."""

    title: str
    """The name of the project."""
    command: tuple[str, ...] = ()
    """The user's tests; empty if health checks and HTTP ports took their place."""
    findings: tuple[TryFinding, ...] = ()
    unexplained: tuple[Unexplained, ...] = ()
    calls: tuple[CallProfile, ...] = ()
    not_tested: tuple[NotTested, ...] = ()
    graph: CallGraph = CallGraph()
    rows: tuple[ExperimentResultRow, ...] = ()
    left_out: tuple[str, ...] = ()
    """The names of the experiments that were planned, but not made."""
    stopped: str = ""
    """Why it ended early: the tests fail without a fault, the time budget is spent, or Ctrl-C."""
    output: str = ""
    """The end of the tests' output, if they failed without a fault."""
    logs: str = ""
    """The state and the last log lines of each container, if the project did not come up."""
    notes: tuple[str, ...] = ()
    """Notes on the experiments and checks that were skipped or reduced."""
    copies: int = 1
    """How many copies of the project have made the experiments."""
    lasted_s: float = 0.0

    @property
    def undecided_rows(self) -> list[ExperimentResultRow]:
        """The experiments that are undecided, without those for which an entry of ``unexplained`` stands."""
        return [row for row in self.rows if row.effect == "undecided" and not row.unexplained]

    @property
    def verdict(self) -> Verdict:
        """Failed if a finding or a row fails the run; else undecided if any harm or row is still open."""
        failing = [found for found in self.findings if found.fails_run]
        findings = [
            Finding("recovery", found.summary, 0.0, subject=found.experiment or found.service, cause=found.id)
            for found in failing
        ]
        findings += [
            Finding("recovery", f"{row.name}: {row.effect}", 0.0, subject=row.name)
            for row in self.rows
            if row.is_bad and not any(found.id in row.findings for found in failing)
        ]
        undecided = [
            f"{seen.experiment}: {' '.join([seen.summary, *seen.evidence])}"
            for seen in self.unexplained
            if not seen.is_accepted
        ]
        undecided += [f"{row.name}: {'; '.join(row.reasons)}" for row in self.undecided_rows]
        if self.stopped:
            undecided.append(self.stopped)
        return Verdict(tuple(findings), tuple(undecided))
