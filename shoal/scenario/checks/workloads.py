"""Judges the workloads of a run."""

from __future__ import annotations

from shoal.judge.verdict import Verdict
from shoal.scenario.checks.at_risk import with_write_counts_around_faults
from shoal.scenario.checks.evidence import CheckResult, RunObservations


def check_workloads(run: RunObservations) -> CheckResult:
    """Return the combined verdict and the results of a run's workloads.

    A failed workload is left out if the user's script has read its findings, and so handles them itself.
    """
    results, unfinished = [*run.unread], []
    for workload in run.traffic.workloads:
        if not workload.is_scripted:
            results.append(
                run.parties.attribute_workload_blame(
                    with_write_counts_around_faults(workload.judge_operations(), run.faults)
                )
            )
        elif not workload.is_finished:
            unfinished.append(f"the workload {workload.spec.name} is not judged: call its finish()")
    return CheckResult(
        sum((result.verdict for result in results), Verdict(undecided=tuple(unfinished))), results
    )
