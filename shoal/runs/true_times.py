"""Decides whether the times that a run measures are true, in the way that its engine needs."""

from shoal.node.tasks import TaskScope
from shoal.runs.checks.computing import with_doubts_from_computing
from shoal.runs.checks.distorted_figures import with_distortions
from shoal.runs.checks.observations import RunObservations
from shoal.runs.faults.lateness import LatenessObserver
from shoal.runs.observers.computing import measure_computing_for
from shoal.runs.observers.processors import ProcessorObserver
from shoal.scenario.results.own_delays import OwnDelays, Period
from shoal.scenario.results.result import Result
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.planned import is_measuring_step
from shoal.testbed.interface import Testbed


class TimeAuditor:
    """Records what could falsify the times of a run: computing on virtual time, and else lateness."""

    def __init__(self, testbed: Testbed, tasks: TaskScope, lateness: LatenessObserver) -> None:
        self._testbed, self._tasks, self._lateness = testbed, tasks, lateness
        self._processors = ProcessorObserver(testbed, lambda: lateness.has_delays)
        self._watches_processors = False

    def prepare_for(self, part: Scenario) -> None:
        """Begin to record, if this part of the run measures anything."""
        if self._testbed.has_virtual_time:
            measure_computing_for(part, self._testbed)
        elif not self._watches_processors and (part.traffic or any(map(is_measuring_step, part.timeline))):
            self._watches_processors = True
            self._tasks.start(self._processors.run(), "processors")

    def audited(self, result: Result, run: RunObservations) -> Result:
        """Return the result with its distortions, and undecided for limits that false times may decide."""
        if self._testbed.has_virtual_time:
            return with_doubts_from_computing(result, run, self._testbed)
        slowdowns = run.parties.slowdowns.periods
        stalls = [Period(slow.began, slow.ended, str(slow)) for slow in slowdowns if slow.is_stall]
        own = OwnDelays(self._lateness.totals, stalls, self._processors.busy, self._processors.saturated)
        return with_distortions(result, run, own)
