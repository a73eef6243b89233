"""The table of checks. A new check is a function from Evidence to Verdict, and a row here.

The verdict of a run is the sum of these, and of what failed at the moment that it happened: a step, a request
of the traffic, an invariant, the recovery, or Shoal itself.
"""

from __future__ import annotations

from shoal.judge.verdict import Verdict
from shoal.scenario.checks.assertions import assertions
from shoal.scenario.checks.evidence import Check, Checked, Evidence
from shoal.scenario.checks.idle_faults import idle_faults, unreached_faults
from shoal.scenario.checks.rules import rules
from shoal.scenario.checks.started import never_started
from shoal.scenario.checks.traffic_limits import traffic_limits
from shoal.scenario.checks.workloads import workloads
from shoal.scenario.results.workload_result import WorkloadResult

CHECKS: tuple[Check, ...] = (
    lambda run: run.expectations.verdict(),
    lambda run: run.invariants.gaps(run.scenario.invariants) if not run.is_cut else Verdict(),
    lambda run: Verdict(undecided=tuple(f"{one}: {one.remedy}" for one in run.parties.lapses.values())),
    unreached_faults,
    idle_faults,
    never_started,
    lambda run: run.watches.verdict() if not run.is_cut else Verdict(),
    traffic_limits,
    workloads,
    rules,
    assertions,
    lambda run: run.automatic,
)


def run_checks(evidence: Evidence, leave_out: Check | None = None) -> Checked:
    """Return the sum of all checks."""
    verdict, histories = Verdict(), list[WorkloadResult]()
    for check in CHECKS:
        if check is leave_out:
            continue
        found = check(evidence)
        if isinstance(found, Checked):
            histories += found.histories
            found = found.verdict
        verdict += found
    return Checked(verdict, histories)
