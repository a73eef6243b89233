"""Remembers which experiments can be made with only a few tests, and how that has gone so far."""

from collections import Counter

from shoal.cluster.calls.entries import Link
from shoal.trial.evidence.baseline import FaultFreeBaseline
from shoal.trial.evidence.runs import UserTestsResult
from shoal.trial.evidence.selection import candidates, expected_s
from shoal.trial.evidence.sites import CallSite
from shoal.trial.options import TryCommandOptions
from shoal.trial.plan.experiment import Experiment, Method

METHODS = (Method.LOSE_REPLY, Method.ANSWER_503, Method.LOSE_REQUEST, Method.LOSE_ONCE, Method.CUT_REPLY)
"""These experiments break one call, and restart nothing, so the harm of several can be looked for at once."""
RUNS = 3
"""A selection runs before, during and after the fault. An application in the tests needs no last run."""
FAILED_CHECKS_MAX = 3
"""If the whole command keeps failing after selections, they only cost time. Then all tests run."""
IN_VAIN_MAX = 2
"""Likewise for a link whose experiments keep needing all tests after their selection."""


class Selections:
    """What all copies know about running only the tests that cause a call."""

    def __init__(self, baseline: FaultFreeBaseline, options: TryCommandOptions) -> None:
        self._baseline, self._whole = baseline, baseline.usual.runs[-1]
        # Fresh data for each run would wipe out a fault's harm before the whole command could see it.
        self._is_allowed = not (options.all_tests or options.replayed or baseline.run_on_used_data)
        self.runs: dict[tuple[str, ...], UserTestsResult] = {(): self._whole}
        """The run without a fault of each selection that has been tried."""
        self.needing_all_tests: set[Experiment] = set()
        self.failed_checks = 0
        """How often the whole command has failed after selections."""
        self._by_site: dict[CallSite, list[tuple[str, ...]]] = {}
        self._in_vain: Counter[Link] = Counter()
        """How many more experiments on a link have needed all tests than have done without them."""

    def candidates(self, experiment: Experiment) -> list[tuple[str, ...]]:
        """Return the selections that may do for an experiment, the smallest first.

        The empty selection stands for all tests. It saves an application inside them its run after the fault.
        """
        site = experiment.site
        if not self._is_allowed or site is None or experiment.method not in METHODS:
            return []
        if not (site.is_awaited or site.link.caller in self._baseline.testers):
            return []  # no request reports the error of a job, so any test may be the one that notices it
        is_hopeless = self.failed_checks >= FAILED_CHECKS_MAX or self._in_vain[site.link] >= IN_VAIN_MAX
        if is_hopeless or experiment in self.needing_all_tests:
            return []
        if site not in self._by_site:
            found = list(candidates(site, self._whole))
            if site.parent and site.link.caller in self._baseline.testers:
                # All tests need no run without the fault, so a selection must be twice as quick.
                took_s = self._baseline.took_s
                found = [*(tests for tests in found if 2 * expected_s(tests, self._whole) < took_s), ()]
            self._by_site[site] = found
        return self._by_site[site]

    def note_attempt(self, experiment: Experiment, *, has_decided: bool) -> None:
        """Note whether a selection was enough. It never is for a caller that gets over each fault."""
        self._in_vain[Link(experiment.caller, experiment.service)] += -1 if has_decided else 1

    def expected_s(self, experiment: Experiment) -> float | None:
        """Return how long the runs of an experiment's selection take; None if it has none."""
        runs = RUNS - (experiment.caller in self._baseline.testers)
        for tests in self.candidates(experiment):
            return runs * expected_s(tests, self._whole) if tests else self._baseline.took_s
        return None
