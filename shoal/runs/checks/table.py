"""Lists and runs the checks at the end of a run. To add a check, add its function to CHECKS.

A check gives each of its subjects an outcome. These are merged with the failures that the run has logged on
its way (runs/log.py), such as a failed step or request, or a violated invariant.
"""

from collections.abc import Iterator

from shoal.runs.checks.assertions import check_assertions
from shoal.runs.checks.idle_faults import check_faults_had_effect, check_unsupported_faults
from shoal.runs.checks.observations import Check, CheckResult, RunObservations
from shoal.runs.checks.rules import check_output_rules
from shoal.runs.checks.started import check_programs_started
from shoal.runs.checks.steps import check_steps
from shoal.runs.checks.traffic_limits import check_traffic_limits
from shoal.runs.checks.watches import check_watches_answered
from shoal.runs.checks.workloads import check_workloads
from shoal.scenario.results.gaps import doubts_from
from shoal.scenario.results.outcomes import SHOAL_IS_SOUND, CheckOutcome
from shoal.scenario.results.workload_result import WorkloadResult


def check_invariants(run: RunObservations) -> Iterator[CheckOutcome]:
    """Yield the outcomes of the swarm's invariants.

    Beside a user's program, the invariants that the scenario does not name count as one check of Shoal.
    """
    if run.is_cut:
        return
    for outcome in run.invariants.outcomes(run.scenario.invariants):
        is_subject = not run.parties.tests_programs or outcome.subject in run.scenario.invariants
        yield outcome if is_subject else SHOAL_IS_SOUND.judged(outcome.verdict)


CHECKS: tuple[Check, ...] = (
    check_steps,
    check_invariants,
    lambda run: [
        SHOAL_IS_SOUND.unchecked(f"{lapse}: {lapse.remedy}")
        for lapse in run.parties.slowdowns.lapses.values()
    ],
    lambda run: [SHOAL_IS_SOUND.judged(doubts_from(run.parties.gaps()))],
    check_unsupported_faults,
    check_faults_had_effect,
    check_programs_started,
    check_watches_answered,
    check_traffic_limits,
    check_workloads,
    check_output_rules,
    check_assertions,
    lambda run: run.automatic,
)


def run_checks(evidence: RunObservations, leave_out: Check | None = None) -> CheckResult:
    """Run all checks except ``leave_out``, and return their outcomes."""
    outcomes, histories = list[CheckOutcome](), list[WorkloadResult]()
    for check in CHECKS:
        if check is leave_out:
            continue
        result = check(evidence)
        if isinstance(result, CheckResult):
            histories += result.histories
            result = result.outcomes
        outcomes += result
    return CheckResult(outcomes, histories)
