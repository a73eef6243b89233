"""Judges the workloads of a run."""

from __future__ import annotations

from shoal.judge.verdict import Verdict
from shoal.scenario.checks.at_risk import with_risks
from shoal.scenario.checks.evidence import Checked, Evidence


def workloads(run: Evidence) -> Checked:
    """Return the verdicts of the workloads, except those that a script has looked at and judges itself."""
    results, unfinished = [*run.unread], []
    for workload in run.traffic.workloads:
        if not workload.is_scripted:
            results.append(run.parties.of_workload(with_risks(workload.result(), run.faults)))
        elif not workload.is_finished:
            unfinished.append(f"the workload {workload.spec.name} is not judged: call its finish()")
    return Checked(sum((result.verdict for result in results), Verdict(undecided=tuple(unfinished))), results)
