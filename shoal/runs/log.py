"""Keeps what happens in a run: its progress lines, the results of its steps, and what has failed so far."""

from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import replace

from shoal.judge.verdict import Finding, Line, ScenarioKind, Verdict
from shoal.runs.checks.invariants.runner import InvariantRunner
from shoal.runs.checks.parties import FailureCauseClassifier
from shoal.scenario.results.outcomes import (
    INVARIANT_HOLDS,
    KEEPS_LIMITS,
    RUN_IS_COMPLETE,
    SHOAL_IS_SOUND,
    STEP_SUCCEEDS,
    SWARM_RECOVERS,
    CheckOutcome,
    Claim,
    merge_outcomes,
    verdict_of,
)
from shoal.scenario.results.result import FAILED, UNDECIDED, StepResult
from shoal.scenario.schema.model import AnyStep
from shoal.scenario.schema.step_keys import container_of
from shoal.testbed.failure_facts import NO_FACTS, FailureFacts

KEPT_MAX = 200_000
"""How many progress lines and steps are kept. With more steps, the run is undecided."""

Emit = Callable[[float, str], None]


def ignore_progress(at: float, what: str) -> None:
    """Discard a progress line. This is the default progress callback of a run."""


class RunLog:
    """Records the progress lines, step results and failures of one run.

    The latest packets and node requests, taken from ``observer``, are attached to each failure.
    """

    def __init__(
        self, now: Callable[[], float], emit: Emit, observer: InvariantRunner, parties: FailureCauseClassifier
    ) -> None:
        self._now, self._emit, self._observer, self._parties = now, emit, observer, parties
        self.story: deque[Line] = deque(maxlen=KEPT_MAX)
        self.steps: dict[int, tuple[AnyStep, StepResult]] = {}
        self.outputs: deque[Line] = deque(maxlen=KEPT_MAX)
        """What failed commands printed."""
        self._outcomes: dict[int | None, tuple[CheckOutcome, ...]] = {}
        """The outcomes so far, by step number. The key None holds those that belong to no step."""
        self._excused: set[int] = set()
        """The steps whose failure was raised as an exception in a script, and so does not fail the run."""
        self._checked = Verdict()

    def log_progress(self, what: str) -> None:
        """Log a progress line."""
        self.story.append(line := Line(at=self._now(), who="scenario", what=what))
        self._emit(line.at, what)

    def record_step(self, step: AnyStep, done: StepResult) -> None:
        """Log the result of a step."""
        if len(self.steps) >= KEPT_MAX:
            self._excused.discard(oldest := next(iter(self.steps)))
            del self.steps[oldest]
            reason = f"a run keeps only its last {KEPT_MAX:,} steps: split it into shorter runs"
            self._keep(RUN_IS_COMPLETE.unchecked(reason), None)
        self.steps[done.number] = step, done
        who, lines = container_of(step), done.said.splitlines() if done.problem else ()
        self.outputs.extend(Line(at=done.ended, who=who, what=line) for line in lines)

    def add_outcome(self, outcome: CheckOutcome, step: int | None = None) -> None:
        """Add an outcome to those of the run, and report its findings as progress lines."""
        attributed = self._parties.attribute_blame(outcome.verdict)
        self._log_verdict_messages(attributed)
        for finding in attributed.findings:
            self._emit(self._now(), f"{finding.subject or finding.kind}: failed")
        self._keep(outcome, step)

    def _keep(self, outcome: CheckOutcome, step: int | None) -> None:
        self._outcomes[step] = merge_outcomes([*self._outcomes.get(step, ()), outcome])

    def fail_run(
        self, kind: ScenarioKind, subject: str, text: str, facts: FailureFacts, step: int | None = None
    ) -> None:
        """Add a failure to the run's verdict, with the latest packets and node requests as context."""
        packets, exchanges = self._observer.packets.report_lines(), self._observer.exchanges.report_lines()
        finding = replace(
            facts.as_finding(kind, text, self._now(), subject), packets=packets, exchanges=exchanges
        )
        claims = {
            "step": Claim(STEP_SUCCEEDS, subject),
            "traffic": Claim(KEEPS_LIMITS, subject),
            "invariant": Claim(INVARIANT_HOLDS, subject),
            "recovery": SWARM_RECOVERS,
            "crash": SHOAL_IS_SOUND,
        }
        self.add_outcome(claims[kind].violated(finding), step)

    def failure_facts(self, number: int) -> FailureFacts:
        """Return the facts about a step's failure, while that is part of the run's verdict."""
        findings = verdict_of(self._outcomes.get(number, ())).findings
        return FailureFacts.of_finding(findings[0]) if findings else NO_FACTS

    def pop_step_failures(self, number: int) -> Verdict:
        """Remove a step's failures from the run's verdict, and return them."""
        if number in self._outcomes:
            self._excused.add(number)
        return verdict_of(self._outcomes.pop(number, ()))

    def is_excused(self, number: int) -> bool:
        """Return whether a step's failure was removed from the verdict, because a script handles it."""
        return number in self._excused

    def steps_for_verdict(self) -> list[tuple[AnyStep, StepResult]]:
        """Return the steps that count for the verdict, in the order of their numbers."""
        return [pair for number, pair in sorted(self.steps.items()) if number not in self._excused]

    def pop_deferred_step_failure(self) -> Finding | None:
        """Remove and return a failure that was recorded after its step had finished, or None.

        An example is a killed container that fails to start again when the kill's duration is over.
        """
        for number, outcomes in self._outcomes.items():
            if number and (findings := verdict_of(outcomes).findings):
                del self._outcomes[number]
                return findings[0]
        return None

    def first_failure(self) -> Finding | None:
        """Return the first logged failure, if any, even if Shoal or the machine caused it."""
        logged = (outcome for outcomes in self._outcomes.values() for outcome in outcomes)
        return next(iter(verdict_of(logged).findings), None)

    def all_outcomes(self, checked: Sequence[CheckOutcome]) -> list[CheckOutcome]:
        """Return the logged outcomes, followed by ``checked``, the outcomes of the final checks."""
        verdict = verdict_of(checked)
        if verdict != self._checked:
            self._log_verdict_messages(verdict)
        self._checked = verdict
        logged = (outcome for outcomes in self._outcomes.values() for outcome in outcomes)
        return [*self._parties.attribute_outcomes(logged), *checked]

    def _log_verdict_messages(self, verdict: Verdict) -> None:
        """Append a verdict's messages to the log. They are not printed, because the summary has them."""
        texts = [f"{FAILED}{finding.sentence}" for finding in verdict.findings]
        texts += [f"{UNDECIDED}{reason}" for reason in verdict.undecided]
        self.story.extend(Line(at=self._now(), who="scenario", what=text) for text in texts)
