"""Checks that the requests or operations of an entry of `traffic` work at the end of a run."""

import itertools
import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from http import HTTPStatus
from typing import Literal, NamedTuple

from shoal.judge.verdict import Finding, Harm
from shoal.runs.checks.automatic import excuses
from shoal.runs.checks.automatic.facts import Facts
from shoal.runs.checks.automatic.programs import hostname_of, servers_of
from shoal.runs.checks.automatic.wording import with_context, with_last_error
from shoal.scenario.results.failure_ids import error_codes, names_at
from shoal.scenario.results.outcomes import WORKS_AGAIN, CheckOutcome, Claim
from shoal.scenario.results.workload_result import OperationResult
from shoal.scenario.schema import model
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.scenario.schema.descriptions import describe_step

IN_A_ROW = 5
"""So many requests must succeed in a row, or one broken replica behind a name would go unnoticed."""
LASTING_STATUSES = (400, 401, 403, 404, 405, 410)
"""The HTTP error statuses that a slow machine cannot cause."""
ALLOW = "`may_stay_broken: true` in this traffic"


class Attempt(NamedTuple):
    """One request or operation. Times are seconds since the start."""

    began: float
    ended: float
    ok: bool
    said: str = ""
    status: int = 0
    """The HTTP status of a failed request, if there was a response."""
    is_unknown: bool = False
    """Whether Shoal could not make the request."""


@dataclass(frozen=True, kw_only=True)
class TrafficCheck:
    """Decides whether one series of requests or operations works at the end of a run."""

    facts: Facts
    spec: ScenarioTraffic
    name: str
    sources: Sequence[str]
    attempts: Sequence[Attempt]
    """All attempts in chronological order, with the extra attempts after the timeline."""
    operation: Literal["requests", "writes", "reads"] = "requests"
    round_size: int = 1
    """How many attempts make a round of all clients. Followers refuse writes, so one success is enough."""

    def outcome(self) -> CheckOutcome:
        """Return the outcome if no further attempt is made."""
        claim, name = Claim(WORKS_AGAIN, f"{self.name}, {self._noun}"), self.name
        if self._works():
            return claim.held(f"the last success was at {self._worked_at:.1f} s")
        said = next((attempt.said for attempt in reversed(self.attempts) if not attempt.ok), "")
        fails = f"the {self._noun} of {name} fail at the end"
        if waiver := self._waiver():
            return claim.waived(waiver, fails)
        if self._worked_at == -math.inf:
            return claim.unchecked(
                f'the {self._noun} of {name} have never worked ("{said}"): correct them, '
                f"let the faults begin later, or write {ALLOW}"
            )
        if excuse := self._excuse():
            if excuse.is_certain:
                return claim.waived(str(excuse.disturbance), fails)
            return claim.unchecked(
                f"{fails}, but might have worked without {excuse.disturbance}: undo that, or write {ALLOW}"
            )
        if not any(self.facts.programs[source].is_running for source in self._senders):
            has_policy = any(self.facts.programs[source].restart != "no" for source in self._senders)
            advice = "see its log" if has_policy else "give it `restart: always`"
            return claim.unchecked(
                f"{name} cannot be tried at the end, because {', '.join(self.sources)} is down: "
                f"{advice}, or write {ALLOW}"
            )
        if any(self.facts.programs[program].aborted for program in self._reach.dependencies):
            return claim.unchecked(f"{name} does not work again, but the simulation has aborted a program")
        return claim.violated(self._finding(said))

    def has_failed_since_faults(self) -> bool:
        """Return whether an attempt has failed after the last fault."""
        calm_since = excuses.calm_since(self.facts, self._reach)
        return any(not attempt.ok and attempt.began >= calm_since for attempt in self.attempts)

    def is_outdated(self) -> bool:
        """Return whether a server has restarted, and so may have broken while Shoal was watching it."""
        servers = (self.facts.programs[name] for name in self._reach.dependencies)
        return self._works() and any(server.exits and server.is_running for server in servers)

    @property
    def exit_count(self) -> int:
        """How often the programs that this traffic needs have exited."""
        return sum(len(self.facts.programs[name].exits) for name in self._reach.dependencies)

    @property
    def _noun(self) -> str:
        return f"reads in {self.sources[0]}" if self.operation == "reads" else self.operation

    @cached_property
    def _senders(self) -> frozenset[str]:
        return self.facts.programs_named(*self.sources)

    @cached_property
    def _servers(self) -> frozenset[str]:
        """The programs that answer. For a workload without a list in `to`, its own containers do."""
        if self.spec.model and self.spec.fails_over and self.operation != "reads":
            return self.facts.programs_named(*self.spec.targets) or self._senders
        if self.spec.model:
            return self._senders
        programs, contacts = self.facts.programs, self.facts.contacts
        servers = (servers_of(programs, contacts, self.sources[0], name) for name in self.spec.targets)
        return frozenset[str]().union(*servers) or self._senders

    @cached_property
    def _reach(self) -> excuses.Reach:
        # What else a sender calls has nothing to do with these requests.
        reach = excuses.reach_of(self.facts, *self._servers)
        return reach._replace(dependencies=reach.dependencies | self._senders)

    @cached_property
    def _needed_in_a_row(self) -> int:
        """How many successes in a row show that the traffic works: one, if it has never been reliable."""
        faults = excuses.temporary_faults(self.facts, self._reach)
        if self.spec.model or any(
            attempt.status == HTTPStatus.TOO_MANY_REQUESTS for attempt in self.attempts
        ):
            return 1
        first_fault = faults[0].began if faults else math.inf
        before_faults = (attempt.ok for attempt in self.attempts if attempt.ended < first_fault)
        since_first_success = list(itertools.dropwhile(lambda ok: not ok, before_faults))
        if not faults and all(since_first_success):
            return 1
        was_reliable = all(since_first_success[:IN_A_ROW])
        return IN_A_ROW if was_reliable else 1

    @cached_property
    def _worked_at(self) -> float:
        """When the last success began that came before all failures, or completed a series of successes."""
        worked_at, missing = -math.inf, 0
        for attempt in self.attempts:
            if attempt.ok:
                missing -= 1
                if missing <= 0:
                    worked_at = attempt.began
            elif worked_at > -math.inf:
                missing = self._needed_in_a_row
        return worked_at

    @cached_property
    def _broke_at(self) -> float:
        """When the first failure after ``_worked_at`` had shown."""
        failures = (
            attempt for attempt in self.attempts if attempt.began > self._worked_at and not attempt.ok
        )
        return next((attempt.ended for attempt in failures), self.facts.now)

    def _works(self) -> bool:
        calm_since = excuses.calm_since(self.facts, self._reach)
        latest = self.attempts[-max(self.round_size, self._needed_in_a_row) :]
        successes = sum(attempt.ok and attempt.began >= calm_since for attempt in latest)
        return successes >= self._needed_in_a_row

    def _waiver(self) -> str:
        """Name the key or step that says that this traffic need not work at the end; "" if there is none."""
        spec = self.spec
        if spec.may_stay_broken:
            return "`may_stay_broken`"
        if isinstance(spec.may_lose, int):
            return f"`may_lose: {spec.may_lose}`"
        for step in self.facts.scenario.timeline:
            if not isinstance(step, model.ExpectStep) or step.source not in self.sources or spec.model:
                continue
            is_unreachable = step.reachable is False and step.to == hostname_of(spec.target)
            is_unknown = step.addresses == () and step.resolves == hostname_of(spec.target)
            is_current = step.at > self._worked_at and not excuses.is_during_fault(
                self.facts, self._reach, step.at
            )
            if (is_unreachable or is_unknown) and is_current:
                return f'"{describe_step(step)}"'
        return ""

    def _excuse(self) -> excuses.Excuse | None:
        facts, reach = self.facts, self._reach
        breaking_faults = [
            fault
            for fault in excuses.temporary_faults(facts, reach)
            if fault.began <= self._broke_at and fault.ended >= self._worked_at and fault.breaks_connections
        ]
        servers = facts.with_dependencies(self._servers)
        excuse = excuses.excuse_for_outage(facts, reach, self._broke_at)
        if breaking_faults:  # the traffic has outlived the earlier changes, but their effect can come late
            later = excuses.excuse_for_outage(facts, reach, self._broke_at, ignore_before=self._worked_at)
            was_restarted = any(fault.takes_down for fault in breaking_faults)
            if later is None and excuse and excuse.is_certain and not was_restarted:
                return excuse._replace(is_certain=False)
            excuse = later
        if excuse and excuse.disturbance.may_last and servers.isdisjoint(excuse.disturbance.targets):
            excuse = excuse._replace(is_certain=False)
        if breaking_faults:
            return excuse
        for command in filter(reach.includes, facts.commands):
            if (
                command.began <= self._broke_at
                and self._worked_at <= command.ended + excuses.COMMAND_EFFECT_S
            ):
                # A command in a client may have closed the server on purpose, or may have hit a bug.
                if not servers.isdisjoint(command.targets):
                    return excuses.Excuse(command, is_certain=True)
                excuse = excuse or excuses.Excuse(command, is_certain=False)
        return excuse

    def _finding(self, said: str) -> Finding:
        facts, last = self.facts, self.attempts[-1]
        text = f"{self.name} worked until {self._worked_at:.1f} s, but its {self._noun} still fail "
        if excuses.temporary_faults(facts, self._reach):
            calm_since = excuses.calm_since(facts, self._reach)
            later = [attempt.ok for attempt in self.attempts if attempt.began >= calm_since]
            text += f"{last.began - calm_since:.0f} s after the last fault "
            text += f"({sum(later):,} of {len(later):,} have succeeded since)"
        else:
            text += f"at {last.began:.1f} s"
        finding = Finding(
            "recovery",
            with_last_error(facts, f'{text}: "{said}"', self._servers),
            last.ended,
            subject=self.name,
            cause=f"{self.operation} fail with status {last.status}",
            is_certain=last.status in LASTING_STATUSES,
            is_unknown=last.is_unknown,
            symptom=said,
            names=names_at(error_codes(said)),
        )
        # The fault that began the outage need not be the one that made it last.
        harm = Harm(self._worked_at, last.ended, seen_at=self._broke_at, is_lasting=True)
        return with_context(facts, finding, self._servers, key=ALLOW, harm=harm)


def checks_of_reads(writes: TrafficCheck, operations: Sequence[OperationResult]) -> Iterator[TrafficCheck]:
    """Yield the check of a workload's reads for each route on which the workload has worked.

    A command that no container can run, or whose output is unreadable, leaves the workload itself unchecked.
    """
    if not any(operation.kind == "read" and operation.outcome == "ok" for operation in operations):
        return
    names = writes.sources
    if writes.spec.fails_over:
        names = [name for name in writes.spec.targets if name in writes.facts.programs]
    for name in names:
        own = [
            operation for operation in operations if operation.route == name and operation.phase != "first"
        ]
        reads = [operation for operation in own if operation.kind == "read"]
        evidence = reads if any(read.outcome == "ok" for read in reads) else own
        attempts = [
            Attempt(operation.began, operation.ended, operation.outcome == "ok", operation.said)
            for operation in evidence
        ]
        has_final_read = any(read.phase == "final" for read in reads)
        is_readable = not any(operation.is_unreadable for operation in own)
        if has_final_read and is_readable and any(attempt.ok for attempt in attempts):
            yield replace(
                writes, operation="reads", sources=[name], attempts=attempts, round_size=len(attempts)
            )
