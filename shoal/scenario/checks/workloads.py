"""Judges the workloads of a run."""

from __future__ import annotations

from shoal.judge.verdict import Verdict
from shoal.scenario.checks.at_risk import with_risks
from shoal.scenario.checks.evidence import Evidence


def workloads(run: Evidence) -> Verdict:
    """Return the verdicts of the workloads. A script gets that of each of its own from ``finish``."""
    results = [
        run.parties.of_workload(with_risks(one.result(), run.faults))
        for one in run.traffic.workloads
        if not one.is_scripted
    ]
    run.histories.extend(results)
    left = (one for one in run.traffic.workloads if one.is_scripted)
    unfinished = tuple(f"the workload {one.spec.name} is not judged: call its finish()" for one in left)
    return sum((one.verdict for one in results), Verdict(undecided=unfinished))
