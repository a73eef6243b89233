"""Decides whether the times that a run has measured are true, in the way that its engine needs."""

from shoal.runs.checks.computing import with_doubts_from_computing
from shoal.runs.checks.distorted_figures import with_distortions
from shoal.runs.checks.observations import RunObservations
from shoal.runs.faults.lateness import LatenessObserver
from shoal.scenario.results.result import Result
from shoal.testbed.interface import Testbed


def with_doubts_about_times(
    result: Result, run: RunObservations, testbed: Testbed, lateness: LatenessObserver
) -> Result:
    """Return the result with its distortions, and undecided for each limit that false times could decide."""
    if testbed.has_virtual_time:
        return with_doubts_from_computing(result, run, testbed)
    return with_distortions(result, run, lateness.own_delays(run.parties.slowdowns))
