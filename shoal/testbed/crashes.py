"""Collects the crashes in nodes from their events. A crash is a bug of Shoal, and fails the run."""

import re
from collections.abc import Mapping
from dataclasses import replace

from shoal.judge.verdict import Finding, Verdict

FRAME = re.compile(r'([^/"]+)", line (\d+)')
"""A file and a line in a traceback."""
CRASHES_MAX = 20
"""Crashes beyond this number are not recorded."""


class NodeCrashCollector:
    """Collects the crashes that nodes report in their telemetry, and turns them into findings."""

    def __init__(self) -> None:
        self._verdict = Verdict()
        self._count = 0

    def record_event(self, at: float, node: str, event: str, fields: Mapping[str, object]) -> None:
        """Record a node's telemetry event if it reports a crash or lost log output."""
        if event == "node.bug":
            task = str(fields.get("task", "a task"))
            frames = FRAME.findall(str(fields.get("where", "")))
            where = "".join(f" ({file}, line {line})" for file, line in frames[-1:])
            cause = ":".join(frames[-1]) if frames else ""
            message = f"a bug of Shoal in {node}: {task} ended with {fields.get('error') or 'an error'}"
            self._record_crash_finding(Finding("crash", message + where, at, subject=task, cause=cause))
        elif event == "keeper.crashed":
            message = f"the keeper of {node} has crashed, and all its containers with it: see {fields['log']}"
            self._record_crash_finding(Finding("crash", message, at, subject="keeper"))
        elif event == "log.lost":
            self._verdict += Verdict(
                undecided=(f"{node} could not write all its log, which may hide a crash",)
            )

    def _record_crash_finding(self, finding: Finding) -> None:
        self._count += 1
        if self._count <= CRASHES_MAX:
            self._verdict += Verdict((finding,))

    def pop_new_crashes_as_verdict(self, start: float = 0.0) -> Verdict:
        """Return the crashes since the last call, with times relative to ``start``."""
        verdict, self._verdict = self._verdict, Verdict()
        findings = tuple(
            replace(finding, at=round(finding.at - start, 9) + 0.0) for finding in verdict.findings
        )
        return Verdict(findings, verdict.undecided)
