"""Lists and runs the checks at the end of a run. To add a check, add its function to CHECKS.

A run's verdict combines their verdicts with the failures that were recorded during the run, such as a failed
step or request, a violated invariant, a failed recovery, or a crash of Shoal itself.
"""

from __future__ import annotations

from shoal.judge.verdict import Verdict
from shoal.scenario.checks.assertions import check_assertions
from shoal.scenario.checks.evidence import Check, CheckResult, RunObservations
from shoal.scenario.checks.idle_faults import check_faults_had_effect, check_unsupported_faults
from shoal.scenario.checks.rules import check_output_rules
from shoal.scenario.checks.started import check_programs_started
from shoal.scenario.checks.traffic_limits import check_traffic_limits
from shoal.scenario.checks.workloads import check_workloads
from shoal.scenario.results.workload_result import WorkloadResult

CHECKS: tuple[Check, ...] = (
    lambda run: run.expectations.verdict(),
    lambda run: (
        run.invariants.verdict_for_unchecked_invariants(run.scenario.invariants)
        if not run.is_cut
        else Verdict()
    ),
    lambda run: Verdict(undecided=tuple(f"{lapse}: {lapse.remedy}" for lapse in run.parties.lapses.values())),
    check_unsupported_faults,
    check_faults_had_effect,
    check_programs_started,
    lambda run: run.watches.verdict() if not run.is_cut else Verdict(),
    check_traffic_limits,
    check_workloads,
    check_output_rules,
    check_assertions,
    lambda run: run.automatic,
)


def run_checks(evidence: RunObservations, leave_out: Check | None = None) -> CheckResult:
    """Run all checks except ``leave_out``, and return their combined verdict."""
    verdict, histories = Verdict(), list[WorkloadResult]()
    for check in CHECKS:
        if check is leave_out:
            continue
        result = check(evidence)
        if isinstance(result, CheckResult):
            histories += result.histories
            result = result.verdict
        verdict += result
    return CheckResult(verdict, histories)
