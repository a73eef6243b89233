"""Checks that requests which succeeded before the faults succeed again afterwards.

In a run without faults, they must still succeed at the end. If the recorded traffic does not prove this, the
check sends extra requests until the recovery time (`settle`) is over. These requests are not recorded, and
extra writes come after the final reads, so they cannot affect the other checks.
"""

from __future__ import annotations

import asyncio
import itertools
import math
from collections.abc import Awaitable, Callable, Iterable, Sequence
from dataclasses import dataclass, field
from http import HTTPStatus
from typing import NamedTuple

from shoal.judge.verdict import Finding, Verdict
from shoal.machine import timeouts
from shoal.scenario.automatic.disturbances import describe_preceding_fault
from shoal.scenario.automatic.facts import RecoveryCheckContext, hostname_of_traffic_target
from shoal.scenario.observers.parties import FailureCauseClassifier
from shoal.scenario.results.workload_result import OperationResult
from shoal.scenario.schema import model
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.scenario.workload.clients import WorkloadRunner
from shoal.scenario.workload.traffic import BackgroundTrafficRunner, http_status
from shoal.scenario.worlds.last_error import last_error
from shoal.scenario.worlds.testbed import Testbed

IN_A_ROW = 5
"""So many requests must succeed in a row, or one broken replica behind a name would go unnoticed."""
PAUSE_S = 0.5
LASTING_STATUSES = (400, 401, 403, 404, 405, 410)
"""The HTTP error statuses that a slow machine cannot cause."""


class RequestAttempt(NamedTuple):
    """The start time and outcome of one request or workload operation. Times are seconds into the run."""

    began: float
    ok: bool
    said: str


class _RequestsStillFailing(Exception):
    """Raised if requests still fail after the recovery time (`settle`). The message says how they fail."""


@dataclass(frozen=True, slots=True)
class TrafficRecoveryCheck:
    """Checks that a run's requests and workload operations succeed again after all faults have ended."""

    testbed: Testbed
    facts: RecoveryCheckContext
    parties: FailureCauseClassifier
    say: Callable[[str], None]
    notes: list[str] = field(default_factory=list)
    """A note for each traffic entry that stays broken, but is excused by a permanent change."""

    async def check_requests(
        self, traffic: BackgroundTrafficRunner, number: int, spec: ScenarioTraffic
    ) -> Verdict:
        """Return whether the pings, queries or HTTP requests of an entry of `traffic` succeed again."""
        facts, target = self.facts, hostname_of_traffic_target(spec.to)
        samples = [sample for sample in traffic.samples if sample.traffic == number]
        attempts = sorted(RequestAttempt(sample.at, sample.ok, sample.said) for sample in samples)
        if isinstance(spec.may_lose, int) or spec.may_stay_broken:
            return Verdict()
        if (
            target in facts.names_expected_down
            or not self._running_containers(spec.source_containers)
            or self._may_target_stay_down(target)
        ):
            return Verdict()
        if not self._succeeded_before_faults(attempts):
            verdict = self._judge_interrupted_recovery(spec.name, attempts)
            if not verdict.undecided:
                self._warn_if_recovery_unchecked(spec.name, attempts, attempts[-1:])
            return verdict
        first_fault = facts.ended_disruptions[0].began if facts.ended_disruptions else math.inf
        before = [attempt.ok for attempt in attempts if attempt.began < first_fault - spec.timeout_s]
        was_reliable = before == sorted(before)  # it has not failed since its first success
        needed = IN_A_ROW if was_reliable and facts.ended_disruptions else 1

        async def ask() -> RequestAttempt:
            sample = await traffic.send_unrecorded_request(number, spec)
            return RequestAttempt(sample.at, sample.ok, sample.said)

        try:
            await self._retry_until_working(spec, attempts, ask, needed)
        except _RequestsStillFailing as error:
            return self._failed_recovery_verdict(spec.name, f"its requests {error}", [target], attempts)
        return Verdict()

    async def check_workload(self, workload: WorkloadRunner) -> Verdict:
        """Return a verdict on whether a workload's operations succeed again after the faults.

        Writes must succeed from at least one container. Reads must succeed from every container in which they
        worked before.
        """
        spec, recording = workload.spec, workload.recording_so_far
        containers = self._running_containers(spec.source_containers)
        if spec.may_stay_broken or recording.stopped or not containers:
            return Verdict()

        def as_request_attempt(write: OperationResult) -> RequestAttempt:
            # A lock that somebody holds refuses all others, and works nevertheless.
            is_refused = write.outcome == "failed" and not recording.model.read
            return RequestAttempt(write.began, write.outcome == "ok" or is_refused, write.said)

        async def write() -> RequestAttempt:
            results = await asyncio.gather(*map(workload.try_write, containers))
            return max(map(as_request_attempt, results), key=lambda attempt: attempt.ok)

        writes = [
            as_request_attempt(operation) for operation in recording.operations if operation.kind == "write"
        ]
        # Followers refuse writes, so it is enough if the last round of the clients has a success.
        latest = writes[-2 * spec.client_count :]
        works = any(attempt.ok and attempt.began >= self.facts.last_disruption_end_time for attempt in latest)
        if not self._succeeded_before_faults(writes):
            self._warn_if_recovery_unchecked(recording.name, writes, latest)
        if not works and spec.recovery is None and self._succeeded_before_faults(writes):
            try:
                await self._retry_until_working(spec, writes, write, 1)
            except _RequestsStillFailing as error:
                return self._failed_recovery_verdict(
                    recording.name, f"its writes {error}", containers, writes
                )
        final = {read.container: read for read in recording.operations if read.phase == "final"}
        silent = {name: read.said for name, read in final.items() if read.outcome != "ok"}
        for name in containers:
            if name in silent and (reads := self._reads_failing_since_faults(recording.operations, name)):
                text = (
                    f'no read has succeeded in {name} since the last fault, and the last got "{silent[name]}"'
                )
                return self._failed_recovery_verdict(recording.name, text, [name], reads)
        return Verdict()

    def _warn_if_recovery_unchecked(
        self, name: str, attempts: Sequence[RequestAttempt], latest: Sequence[RequestAttempt]
    ) -> None:
        """Add a note to the summary if traffic fails at the end, but its recovery could not be checked.

        That is the case if the run had both a temporary fault and a disruptive step that was never undone.
        """
        has_broken = any(attempt.ok for attempt in attempts) and not any(attempt.ok for attempt in latest)
        if has_broken and self.facts.ended_disruptions and self.facts.permanent_disruptions:
            self.notes.append(
                f"the recovery of {name} was not checked: it fails at the end, "
                f"but the scenario has not undone {self.facts.permanent_disruptions[-1]}"
            )

    def _judge_interrupted_recovery(self, name: str, attempts: Sequence[RequestAttempt]) -> Verdict:
        """Return an undecided verdict if the scenario cut short the recovery of its traffic from a fault.

        This happens if requests are still failing when a step such as `stop` disrupts the system for good. It
        is then unknown whether the requests would have succeeded again.
        """
        facts, after = self.facts, self._attempts_after_faults(attempts)
        if not (facts.ended_disruptions and facts.permanent_disruptions and after) or any(
            attempt.ok for attempt in after
        ):
            return Verdict()
        if after[0].began >= facts.permanent_disruptions[0].began or not any(
            attempt.ok for attempt in attempts
        ):
            return Verdict()
        reason = f"{name} had not recovered before {facts.permanent_disruptions[0]}, and never did"
        return Verdict(undecided=(f"{reason}: make that step later, or write `may_stay_broken: true`",))

    def _reads_failing_since_faults(
        self, operations: Sequence[OperationResult], name: str
    ) -> list[RequestAttempt]:
        """Detect that a workload's reads from container ``name`` worked before the faults, but never since.

        Return those reads as evidence. If the reads alone do not show this, apply the same test to all of the
        container's operations. Return an empty list if neither shows it.
        """
        own = [
            operation
            for operation in operations
            if operation.container == name and operation.phase != "first"
        ]
        if any(operation.is_unreadable for operation in own):
            return []
        if not any(operation.kind == "read" and operation.outcome == "ok" for operation in operations):
            return []  # the scenario's command may be wrong
        for candidates in ([operation for operation in own if operation.kind == "read"], own):
            attempts = [
                RequestAttempt(operation.began, operation.outcome == "ok", operation.said)
                for operation in candidates
            ]
            if self._succeeded_before_faults(attempts) and not any(
                attempt.ok for attempt in self._attempts_after_faults(attempts)
            ):
                return attempts
        return []

    def _succeeded_before_faults(self, attempts: Sequence[RequestAttempt]) -> bool:
        """Return whether these requests worked before the last fault, and so must work again after it.

        Successes before a permanent change, such as a `stop` step, do not count. In a run without faults or
        commands, any success counts, unless a program has exited since.
        """
        if not self.facts.ended_disruptions:
            worked_at = min((attempt.began for attempt in attempts if attempt.ok), default=math.inf)
            ended = [program for program in self.facts.programs if program.exits and not program.is_running]
            has_ended = any(program.exits[-1].at >= worked_at for program in ended)
            return worked_at < math.inf and self.facts.has_only_observed_since(worked_at) and not has_ended
        changed_at = max((change.began for change in self.facts.permanent_disruptions), default=-math.inf)
        return any(
            attempt.ok and changed_at < attempt.began < self.facts.ended_disruptions[-1].began
            for attempt in attempts
        )

    def _attempts_after_faults(self, attempts: Sequence[RequestAttempt]) -> list[RequestAttempt]:
        return [attempt for attempt in attempts if attempt.began >= self.facts.last_disruption_end_time]

    async def _retry_until_working(
        self,
        spec: ScenarioTraffic,
        earlier: list[RequestAttempt],
        attempt: Callable[[], Awaitable[RequestAttempt]],
        needed: int,
    ) -> None:
        """Call ``attempt`` until ``needed`` requests in a row have succeeded since the last fault.

        Each result is appended to ``earlier``. Raises _RequestsStillFailing if a request fails after the
        traffic's recovery time (`settle`) is over.
        """
        after = self._attempts_after_faults(earlier)
        for step in self.facts.scenario.timeline:
            # Once it has worked again, a command of the scenario may break it on purpose.
            if isinstance(step, model.ExecStep) and _did_requests_start_failing_at(after, step.at):
                return
        settle_s = spec.settle_s
        deadline, has_said = timeouts.Deadline(settle_s), False
        while _count_trailing_successes(after) < needed:
            is_last = deadline.is_over()
            latest = await attempt()
            earlier.append(latest)
            after.append(latest)
            if http_status(latest.said) == HTTPStatus.TOO_MANY_REQUESTS:
                needed = 1  # a rate limit lets no series through
            if is_last and not latest.ok:
                if not self.facts.ended_disruptions:
                    raise _RequestsStillFailing(
                        f'still fail {settle_s:g} s after the timeline: "{latest.said}"'
                    )
                successes = sum(tried.ok for tried in after)
                raise _RequestsStillFailing(
                    f"still fail {latest.began - self.facts.last_disruption_end_time:.0f} s "
                    "after the last fault "
                    f'({successes:,} of {len(after):,} have succeeded since): "{latest.said}"'
                )
            if not latest.ok and not has_said:
                self.say(f"{spec.name} does not work again yet: it has {settle_s:g} s more (`settle`)")
                has_said = True
            has_failed = _count_trailing_successes(after) < len(after)
            if has_failed and _count_trailing_successes(after) < needed:
                await self.testbed.sleep_until(latest.began + min(max(spec.every_s, PAUSE_S), 2 * PAUSE_S))

    def _running_containers(self, names: Iterable[str]) -> list[str]:
        running = {program.container for program in self.facts.programs if program.is_running}
        return [name for name in names if name in running]

    def _may_target_stay_down(self, target: str) -> bool:
        """Return whether it is acceptable that a request's target container is no longer running.

        It is acceptable if the container finished with exit code 0, or if `may_stay_down` covers it.
        """
        facts = self.facts
        for program in facts.programs:
            if target in facts.all_names_of_program(program) and program.exits and not program.is_running:
                has_finished = program.exits[-1].code == 0 and not program.exits[-1].is_stopped
                if has_finished or facts.exemption_applies_to_program(facts.scenario.may_stay_down, program):
                    return True
        return False

    def _failed_recovery_verdict(
        self, name: str, text: str, suspects: Sequence[str], attempts: Sequence[RequestAttempt]
    ) -> Verdict:
        if any(program.aborted for program in self.facts.programs):
            return Verdict(
                undecided=(f"{name} does not work again, but the simulation has aborted a program",)
            )
        worked_at = max(attempt.began for attempt in attempts if attempt.ok)
        broke_at = min(
            (attempt.began for attempt in attempts if attempt.began > worked_at), default=worked_at
        )
        faults = self.facts.ended_disruptions
        sentences = [
            f"{name} worked {'before the faults' if faults else f'until {worked_at:.1f} s'}, but {text}",
            *describe_last_logged_error(self.facts, suspects),
            describe_preceding_fault(
                self.facts.disturbances, max(broke_at, faults[0].began if faults else 0.0)
            ),
            "`may_stay_broken: true` in this traffic allows this",
        ]
        finding = Finding("recovery", ". ".join(sentences), self.testbed.now(), subject=name)
        is_certain = http_status(attempts[-1].said) in LASTING_STATUSES
        return self.parties.attribute_blame(Verdict((finding,)), is_certain=is_certain)


def describe_last_logged_error(facts: RecoveryCheckContext, suspects: Sequence[str]) -> list[str]:
    """Quote the last error that a container logged, for use in a failure message.

    Containers named in ``suspects`` are tried first. Return a list with one sentence, or an empty list if no
    container logged an error.
    """
    for program in sorted(
        facts.programs, key=lambda program: facts.all_names_of_program(program).isdisjoint(suspects)
    ):
        error = last_error(program.last_lines)
        if not error and program.exits and program.exits[-1].is_error:
            error = program.exits[-1].message
        if error:
            return [f'The last error of {program.container}: "{error}"']
    return []


def _did_requests_start_failing_at(attempts: Sequence[RequestAttempt], at: float) -> bool:
    """Return whether the last request before time ``at`` succeeded, and all requests after it failed.

    Requests in the first half second after ``at`` are ignored.
    """
    before = [attempt for attempt in attempts if attempt.began < at]
    later = [attempt for attempt in attempts if attempt.began > at + PAUSE_S]
    return _count_trailing_successes(before) > 0 and not any(attempt.ok for attempt in later)


def _count_trailing_successes(attempts: Sequence[RequestAttempt]) -> int:
    """Count the consecutive successes at the end of ``attempts``."""
    return len([*itertools.takewhile(lambda attempt: attempt.ok, reversed(attempts))])
