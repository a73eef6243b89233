"""Finds the fault that has caused a failure, by playing its seed again without some faults.

Leaving out any fault changes the timing of all that follows, and that alone can hide a failure. So a run that
passes without one fault proves little. The search instead cuts off the *last* faults. Two such runs are
identical up to the first fault that only one of them has. If that one fails and the other passes, this fault
is the candidate.

The candidate may still only have changed the timing, of a fault that was in force or of a race that needs no
fault. Where the evidence leaves room for that, the failure must also come with the candidate alone, and must
not come in several runs without faults. Otherwise no fault is named. Each run lasts until the time at
which the harm was first seen, because a program can also fail from age alone.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace

from shoal.engines.search.failures import FailureSignature, signature
from shoal.judge.verdict import Finding, Line
from shoal.scenario.results.causes import Suspect, describe_period, harm_of, suspects_of, with_cause
from shoal.scenario.results.result import Result
from shoal.scenario.schema.variant import FaultSelection

RUNS_MAX = 14
FAULTLESS_RUNS = 3
TOGETHER_S = 0.2
AFTERMATH_S = 1.0
"""How long after its cause's end a report looks at an outage. Until that end, the outage is no surprise."""
NOT_SEARCHED = ("step", "invariant", "crash")
"""A step can expect the effect of a fault, and the other two are about Shoal's own swarm."""

PlaySelection = Callable[[FaultSelection, int], Result]
"""Plays the failed seed with some of its faults. A number above 0 asks for another seed."""


class _NotShown(Exception):
    """The runs do not show that one fault is the cause. The message says why."""


class _NotDecided(Exception):
    """A run says nothing about the cause, or the limit of runs is reached."""


def with_cause_from_runs(result: Result, printed: Sequence[Line], play: PlaySelection) -> Result:
    """Return a failed run's result with what further runs show about the cause of its first finding."""
    finding, faults = result.verdict.findings[0], suspects_of(result)
    harm = harm_of(finding)
    if finding.kind in NOT_SEARCHED or not any(fault.began <= harm.until for fault in faults):
        return result
    if faults[-1].steps[-1] in FaultSelection.of(()):  # the timeline is too long to leave it out
        return result
    period = f"{describe_period(harm)}. " if harm.is_lasting else ""
    try:
        cause, proof = _CauseSearch(result, play).find()
    except _NotDecided:
        return result
    except _NotShown as reason:
        return with_cause(result, harm, None, f"{period}{reason}", printed)
    if cause.ended > harm.seen_at:
        harm = replace(harm, seen_at=min(harm.until, cause.ended + AFTERMATH_S))
    harm = replace(harm, since=max(harm.since, cause.began))
    return with_cause(result, harm, cause, f"The cause: {cause}. {proof}", printed)


def _symptom(finding: Finding) -> FailureSignature:
    """Return what must recur. Which check reports an outage depends on when the last fault ended."""
    if finding.judged_as == "stale value":  # it counts as a lost write if no later write replaces it
        return signature(finding)._replace(cause="lost write")
    return signature(finding)._replace(cause="") if finding.kind == "recovery" else signature(finding)


class _CauseSearch:
    """Plays the runs for one finding, each at most once."""

    def __init__(self, result: Result, play: PlaySelection) -> None:
        self._play = play
        self._finding, self._faults = result.verdict.findings[0], suspects_of(result)
        self._harm = harm_of(self._finding)
        self._check = next(check for check in result.checks if self._finding in check.verdict.findings)
        self._runs = {(tuple(self._faults), 0): result}

    def find(self) -> tuple[Suspect, str]:
        """Return the cause, and a sentence on what shows it. Raises _NotShown and _NotDecided."""
        harm = self._harm
        *earlier, candidate = self._shortest_failing_prefix()
        has_rival = any(fault.overlaps(harm) and fault.ended > candidate.began for fault in earlier)
        fits_evidence = harm.is_lasting and candidate.overlaps(harm) and not has_rival
        fails_alone = candidate.began <= harm.until and self._fails_alone(candidate)
        is_pair = has_rival and not fails_alone and self._fails_only_together(earlier[-1], candidate)
        if not (fits_evidence or fails_alone or is_pair):
            raise _NotShown("Runs with fewer faults show no single cause: try --shrink")
        if not (candidate.steps == harm.steps and candidate.is_destructive):
            for seed in range(FAULTLESS_RUNS):
                self._require_pass_without_faults(seed)
        if is_pair:
            pair = Suspect(earlier[-1].effects + candidate.effects)
            return pair, "The failure comes with these two faults, and with neither of them alone"
        if fails_alone:
            return candidate, "The failure comes with this fault alone, and not if the faults stop before it"
        if self._may_only_reveal(candidate):
            raise _NotShown(
                f"It first shows after {candidate}, but does not come with that fault alone. "
                "To see which faults it needs, try --shrink"
            )
        return candidate, (
            "The failure does not come if the faults stop before it. Earlier faults may have prepared it"
        )

    def _shortest_failing_prefix(self) -> list[Suspect]:
        """Bisect for the first faults that give the failure, starting at the edges of the time of harm."""
        faults, harm = self._faults, self._harm
        last = max(count for count, fault in enumerate(faults, 1) if fault.began <= harm.until)
        first = next((count for count, fault in enumerate(faults) if fault.overlaps(harm)), last - 1)
        passes, fails = -1, len(faults)
        while fails - passes > 1:
            guesses = (first, first + 1, last, (passes + fails) // 2)
            count = next(guess for guess in guesses if passes < guess < fails)
            if self._fails_with(faults[:count]):
                fails = count
            else:
                passes = count
        if not fails:
            self._require_pass_without_faults(0)
        if not self._holds_with(faults[:passes]):
            if faults[passes].steps == harm.steps:
                raise _NotDecided
            raise _NotShown("A run with fewer faults had other trouble, so the cause is not known")
        return faults[:fails]

    def _fails_only_together(self, first: Suspect, second: Suspect) -> bool:
        """Return whether two faults that begin together, such as a pause and a cut, are both needed."""
        if abs(second.began - first.began) > TOGETHER_S or not self._fails_with([first, second]):
            return False
        return self._holds_with([first]) and self._holds_with([second])

    def _fails_alone(self, fault: Suspect) -> bool:
        return self._fails_with([fault]) and self._is_same_alone(fault)

    def _may_only_reveal(self, fault: Suspect) -> bool:
        """Return whether a fault that has not failed alone may only bring earlier damage to light."""
        written_at = self._harm.written_at
        if written_at is not None and written_at >= fault.began - TOGETHER_S:
            return False  # the lost write was confirmed as the fault came, or later
        if any(effect.undone for effect in fault.effects):
            return False
        return self._is_same_alone(fault) or not fault.has_hit_the_disk

    def _is_same_alone(self, fault: Suspect) -> bool:
        """Return whether a fault acts in the same way alone. A role or a crash point can change it."""
        acted = [effect for other in suspects_of(self._run_with([fault], 0)) for effect in other.effects]
        return [effect.what for effect in acted] == [effect.what for effect in fault.effects]

    def _require_pass_without_faults(self, seed: int) -> None:
        if self._fails_with([], seed):
            raise _NotShown("This failure also comes without any fault")

    def _fails_with(self, faults: Sequence[Suspect], seed: int = 0) -> bool:
        findings = self._run_with(faults, seed).verdict.findings
        return _symptom(self._finding) in map(_symptom, findings)

    def _holds_with(self, faults: Sequence[Suspect]) -> bool:
        """Return whether the violated check holds. A run that could not make it clears no fault."""
        run, wanted = self._run_with(faults, 0), (self._check.check, self._check.subject, "held")
        if run.passed or any((check.check, check.subject, check.state) == wanted for check in run.checks):
            return True
        # Without a fault, the key `recovery` leaves a workload undecided, even if it has lost nothing.
        losses = [workload.lost for workload in run.workloads if workload.name == self._finding.subject]
        return not faults and not run.verdict.findings and losses == [0]

    def _run_with(self, faults: Sequence[Suspect], seed: int) -> Result:
        key = tuple(faults), seed
        if key not in self._runs:
            if len(self._runs) > RUNS_MAX:
                raise _NotShown(f"{RUNS_MAX} runs with fewer faults have not shown the cause")
            kept = {step for fault in faults for step in fault.steps}
            if faults:  # the steps before the first change stay, also if they were refused
                kept.update(range(min(fault.steps[0] for fault in self._faults if fault not in faults)))
            self._runs[key] = self._play(FaultSelection.of(kept, self._harm.seen_at), seed)
        return self._runs[key]
