"""Hands the planned experiments to the copies of a project, so that the long waits run side by side."""

from collections.abc import Callable, Collection, Sequence

from shoal.trial.evidence.sites import CallSite
from shoal.trial.plan.experiment import BESIDE_WAITS, Experiment, Method
from shoal.trial.result import TESTS

FIRST_COPY = 1
"""The number of the copy that is spread over several hosts, and whose tests use the real folders."""
OWN_S = 3.0
"""Shoal's overhead for each experiment, used in the estimate of the remaining time."""
HOLDS = (Method.HOLD_REPLY, Method.HOLD_CONNECT)
SIMPLE_CAUSES = (Method.KILL, Method.NEW_ADDRESS)
"""A breakage that one of these experiments shows is not reported again for a more special fault."""
OUTAGE_SHARES = {Method.LONG_OUTAGE: 1.0, Method.ABSENT_AT_START: 0.5}
LONGEST_FIRST = (
    Method.LONG_OUTAGE,
    Method.DROP_IDLE,
    Method.KILL,
    Method.NEW_ADDRESS,
    Method.KILL_DURING_JOB,
    Method.ABSENT_AT_START,
    Method.REPEATED_RESTART,
)
"""The experiments that can wait for long, or for which others wait, besides those that hold a reply."""
LIKELY_FINDINGS = (Method.NEW_ADDRESS, Method.SHUTDOWN, Method.KILL, Method.LOSE_REPLY)
"""The first copy prefers these after the kills of servers with open connections, to save their repeats."""
HOLDERS_MAX = 2


class Schedule:
    """Knows which experiments are pending or under way. ``test_s`` is the duration of one test run."""

    def __init__(
        self,
        experiments: Sequence[Experiment],
        test_s: float,
        outage_s: float,
        selection_s: Callable[[Experiment], float | None] = lambda _: None,
    ) -> None:
        """``selection_s`` returns the time of all runs of an experiment that selects its tests."""
        self._selection_s = selection_s
        self._test_s, self._outage_s = test_s, outage_s
        self._positions = {experiment: number for number, experiment in enumerate(experiments)}
        self.pending = list(experiments)
        self._under_way: dict[Experiment, int] = {}
        self._began: dict[Experiment, float] = {}
        self._owners: dict[object, int] = {}
        """The copy that makes all experiments of a series."""
        self._holders: set[int] = set()
        """The copies that hold replies. The waits of a copy overlap, so the others do something else."""
        self._repeated: set[Experiment] = set()
        """The experiments that further copies have left to the first copy."""
        self._urgent: set[Experiment] = set()
        self._pooled = {other.service for other in experiments if other.method is Method.QUIET_RESTART}
        """The servers to which callers keep connections open."""
        self.copies = {FIRST_COPY}

    def next_for(self, copy: int, *, has_waits: bool) -> Experiment | None:
        """Return the experiment that a copy should make now; None if it must wait for other copies."""
        if len(self.copies) == 1:
            return next(iter(self.pending), None)
        ranked = sorted(
            self.pending, key=lambda experiment: self._rank(experiment, copy, has_waits=has_waits)
        )
        awaited = {_lesson_of(other) for other in (*self.pending, *self._under_way)} - {None}
        ready = (other for other in ranked if self._fits(other, copy) and _lesson_for(other) not in awaited)
        return next(ready, None)

    def begin(self, experiment: Experiment, copy: int, now: float) -> None:
        """Note that a copy has taken an experiment."""
        self.pending.remove(experiment)
        self._under_way[experiment], self._began[experiment] = copy, now
        if (series := _series_of(experiment)) and experiment not in self._repeated:
            self._owners[series] = copy
        if experiment.method in HOLDS:
            self._holders.add(copy)

    def finish(self, experiment: Experiment) -> None:
        """Note that an experiment is over."""
        self._under_way.pop(experiment, None)

    def leave_to_first_copy(self, experiment: Experiment) -> None:
        """Let the first copy repeat an experiment, before those that any copy can make."""
        self._repeated.add(experiment)
        self.put_back(experiment)

    def put_back(self, experiment: Experiment) -> None:
        """Make an experiment pending again."""
        self.finish(experiment)
        self.pending.append(experiment)
        self._sort_pending()

    def bring_forward(self, site: CallSite) -> None:
        """Let the first copy make the failures of a site's calls next, because they may show wrong data."""
        self._urgent.update(
            other for other in self.pending if _lesson_for(other) == (Method.LOSE_REPLY, site)
        )
        self._sort_pending()

    def has_long_repeat(self) -> bool:
        """Return whether the repeat of a kill or of a new address is waiting for the first copy."""
        return any(other.method in SIMPLE_CAUSES and other in self._repeated for other in self.pending)

    def remove_copy(self, copy: int) -> None:
        """Give the unfinished experiments of a copy that has gone to the other copies."""
        self.copies.discard(copy)
        self._holders.discard(copy)
        self._owners = {series: owner for series, owner in self._owners.items() if owner != copy}
        for experiment in [experiment for experiment, owner in self._under_way.items() if owner == copy]:
            self.finish(experiment)
            self.pending.append(experiment)
        self._sort_pending()

    def is_needed(self, copy: int) -> bool:
        """Return whether a copy can still get an experiment. The first copy stands in for any that fails."""
        if copy == FIRST_COPY:
            return bool(self.pending or self._under_way)
        return any(self._fits(experiment, copy) for experiment in self.pending)

    def may_explain(self, experiment: Experiment, services: Collection[str], copy: int) -> bool:
        """Return whether another copy has yet to show what a simpler fault of some services does."""
        if len(self.copies) == 1:
            return False
        elsewhere = [other for other, owner in self._under_way.items() if owner != copy]
        if copy != FIRST_COPY:  # the first copy makes whatever is pending, so it must not wait for that
            elsewhere += self.pending
        order = list(Method)
        return any(
            other.method in SIMPLE_CAUSES
            and order.index(other.method) < order.index(experiment.method)
            and not set(services).isdisjoint(other.services)
            for other in elsewhere
        )

    def is_first_copy_losing_reply(self, experiment: Experiment) -> bool:
        """Return whether the first copy is examining the retries on an experiment's link."""
        return any(
            other.method is Method.LOSE_REPLY
            and (other.caller, other.service) == (experiment.caller, experiment.service)
            for other, owner in self._under_way.items()
            if owner == FIRST_COPY
        )

    def estimate_s(self, experiment: Experiment) -> float:
        """Return how long an experiment takes if it finds nothing."""
        if (selection_s := self._selection_s(experiment)) is not None:
            return selection_s + OWN_S / 2
        return OWN_S + 2 * self._test_s + self._outage_s * OUTAGE_SHARES.get(experiment.method, 0.0)

    def pending_s(self) -> float:
        """Return the estimated time of all pending experiments, one after the other."""
        return sum(map(self.estimate_s, self.pending))

    def testing_share(self) -> float:
        """Return the part of the pending experiments' time in which their tests run."""
        pending_s = self.pending_s()
        waits_s = sum(OWN_S / 2 + self._outage_s * OUTAGE_SHARES.get(one.method, 0.0) for one in self.pending)
        return 1 - waits_s / pending_s if pending_s else 0.0

    def left_s(self, now: float) -> float:
        """Return the estimated time until all experiments are over."""
        rests_s = [0.0]
        for experiment in self._under_way:
            took_s, expected_s = now - self._began[experiment], self.estimate_s(experiment)
            if took_s > expected_s and _series_of(experiment):  # it has met a caller that waits
                expected_s += self._outage_s
            rests_s.append(expected_s - took_s)
        return max(*rests_s, (self.pending_s() + max(rests_s)) / len(self.copies))

    def _sort_pending(self) -> None:
        first = self._repeated | self._urgent
        self.pending.sort(key=lambda other: (other not in first, self._positions.get(other, 0)))

    def _fits(self, experiment: Experiment, copy: int) -> bool:
        if experiment.method is Method.LOSE_HOST or experiment in self._repeated or _holds_tests(experiment):
            return copy == FIRST_COPY
        return self._owners.get(_series_of(experiment), copy) == copy

    def _awaits_kill(self, services: Collection[str]) -> bool:
        unfinished = (*self.pending, *self._under_way)
        return any(other.method is Method.KILL and other.service in services for other in unfinished)

    def _rank(self, experiment: Experiment, copy: int, *, has_waits: bool) -> tuple[int, int]:
        """Return a key by which a copy's best choice sorts first. Equal keys keep the order of the plan."""
        method = experiment.method
        if has_waits and method not in BESIDE_WAITS:
            return 5, 0
        if experiment in self._repeated or _series_of(experiment) in self._owners:
            return 0, 0
        if experiment in self._urgent:  # only the first copy can confirm what it finds
            return (0, 0) if copy == FIRST_COPY else (4, 0)
        if method is Method.NEW_ADDRESS and self._awaits_kill(experiment.services):
            return 4, 0  # after a breakage, it would only wait for the result of that kill
        # These often find errors, whose confirmation takes long, and only the first copy can do that.
        is_kill_of_pooled = method is Method.KILL and experiment.service in self._pooled
        if copy == FIRST_COPY and (is_kill_of_pooled or method in LIKELY_FINDINGS):
            return 1, 0 if is_kill_of_pooled else 1 + LIKELY_FINDINGS.index(method)
        if _holds_tests(experiment):  # at the end, the other copies would be idle during its wait
            return 2, 0
        if copy == FIRST_COPY and (method in HOLDS or method in LONGEST_FIRST):  # repeats would wait for it
            return 4, 1
        if method in HOLDS:
            is_holder = copy in self._holders or len(self._holders) < HOLDERS_MAX
            return (1, 1) if is_holder else (4, 0)
        if is_kill_of_pooled:  # the first copy would have to repeat its whole wait
            return 2, len(LONGEST_FIRST)
        if method in LONGEST_FIRST:
            return 2, LONGEST_FIRST.index(method)
        return 3, method is not Method.LOSE_HOST


def _holds_tests(experiment: Experiment) -> bool:
    """Return whether an experiment measures a wait of the tests, which counts only in the real folders."""
    return experiment.method in HOLDS and experiment.caller == TESTS


def _series_of(experiment: Experiment) -> object:
    """Return what the experiments have in common that share one wait; None for any other experiment."""
    if experiment.method in HOLDS:
        return experiment.caller, experiment.service
    return Method.DROP_IDLE if experiment.method is Method.DROP_IDLE else None


def _lesson_of(experiment: Experiment) -> object:
    """Return a key for what an experiment finds out for other experiments; None if nothing."""
    match experiment.method:
        case Method.LOSE_REPLY:
            return Method.LOSE_REPLY, experiment.site
        case Method.HOLD_REPLY:
            return Method.HOLD_REPLY, experiment.caller, experiment.service
        case Method.KILL_DURING_JOB:
            return Method.KILL_DURING_JOB, experiment.service
    return None


def _lesson_for(experiment: Experiment) -> object:
    """Return the key of the result that an experiment uses, or after which it can be needless; else None."""
    match experiment.method:
        case Method.LOSE_REQUEST | Method.LOSE_ONCE:
            return Method.LOSE_REPLY, experiment.site
        case Method.LATE_REPLY:
            return Method.HOLD_REPLY, experiment.caller, experiment.service
        case Method.KILL_AFTER_WRITE:
            return Method.KILL_DURING_JOB, experiment.caller
    return None
