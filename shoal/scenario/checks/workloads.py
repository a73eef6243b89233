"""Judges the workloads of a run."""

from __future__ import annotations

from shoal.scenario.checks.at_risk import with_write_counts_around_faults
from shoal.scenario.checks.evidence import CheckResult, RunObservations
from shoal.scenario.results.outcomes import Claim

HISTORY_IS_RIGHT = "history is right"


def check_workloads(run: RunObservations) -> CheckResult:
    """Return the outcomes and the results of a run's workloads.

    A failed workload is left out if the user's script has read its findings, and so handles them itself.
    """
    results, unfinished = [*run.unread], []
    for workload in run.traffic.workloads:
        if not workload.is_scripted:
            result = workload.judge_operations(finds_all_bugs=bool(run.scenario.accept))
            results.append(
                run.parties.attribute_workload_blame(
                    with_write_counts_around_faults(result, run.faults), run.faults
                )
            )
        elif not workload.is_finished:
            reason = f"the workload {workload.spec.name} is not judged: call its finish()"
            unfinished.append(Claim(HISTORY_IS_RIGHT, workload.spec.name).unchecked(reason))
    judged = [
        Claim(HISTORY_IS_RIGHT, result.name).judged(result.verdict, result.sentence) for result in results
    ]
    waived = [
        Claim("replicas agree", workload.recording_so_far.name).waived(
            "`may_differ`", f"the replicas of {workload.recording_so_far.name} were not compared"
        )
        for workload in run.traffic.workloads
        if workload.spec.may_differ
    ]
    return CheckResult([*unfinished, *judged, *waived], results)
