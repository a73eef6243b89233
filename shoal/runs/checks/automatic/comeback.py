"""Checks that a program is up and healthy after the faults, unless it has finished or was stopped."""

import itertools
import math
from dataclasses import dataclass
from typing import NamedTuple

from shoal.judge.verdict import Finding
from shoal.runs.checks.automatic import crashes, excuses
from shoal.runs.checks.automatic.crashes import AT_ONCE_LIVE_S, AT_ONCE_S, UP_S
from shoal.runs.checks.automatic.facts import Facts
from shoal.runs.checks.automatic.programs import Program
from shoal.runs.checks.automatic.wording import with_context, with_last_error
from shoal.scenario.results.failure_ids import error_codes, names_at
from shoal.scenario.results.outcomes import COMES_BACK, CheckOutcome, Claim
from shoal.scenario.schema.variant import ScenarioWithChangedFaults
from shoal.testbed.exits import ProgramExit

WATCH_S_MAX = 30.0
"""The longest uptime that a single crash makes Shoal wait for."""
NO_RESTART_POLICY = "no restart policy"
"""The cause of the finding that a program has stayed down after its host had returned."""


class ContainerState(NamedTuple):
    """What a container's host has last said about it."""

    status: str = "running"
    """The status in `docker inspect`, "removed", or "" if it is unknown."""
    error: str = ""
    """Why the container cannot start, or why its status is unknown."""
    health_failure: str = ""
    """The output of its health check, if that has just failed."""
    is_health_starting: bool = False

    @property
    def is_final(self) -> bool:
        """Whether nothing will start the program again."""
        return self.status in ("exited", "dead", "removed")


class Pending(NamedTuple):
    """The answer that a program must be watched for longer, at least until ``until``."""

    reason: str
    until: float = -math.inf


@dataclass(frozen=True)
class ComebackCheck:
    """Decides whether one program has come back. ``due`` is the time at which `settle` is over."""

    facts: Facts
    program: Program
    state: ContainerState
    due: float

    def outcome(self) -> CheckOutcome:
        """Return the outcome, at a time when Shoal will wait no longer."""
        answer = self.outcome_so_far()
        if isinstance(answer, Pending):
            name = self.program.name
            return self._claim.unchecked(
                f"{name} has not come back yet: {answer.reason}. Make `settle` longer"
            )
        return answer

    def outcome_so_far(self) -> CheckOutcome | Pending:
        """Return the outcome, or Pending if more time can change it."""
        program, state = self.program, self.state
        if program.aborted:
            return self._claim.unchecked(crashes.describe_abort(program.name, program.aborted))
        if not program.exits and not program.was_healthy and state.status:
            return self._claim.held("it ran all the time")
        if program.is_listed_in(self.facts.scenario.may_stay_down):
            return self._claim.waived("`may_stay_down`", f"{program.name} need not be up at the end")
        if self._is_watched_until_due and self._is_restarted_server and self.facts.now < self.due:
            return Pending("it has only just started", self.due)
        if program.exits and (outcome := self._judge_intended_end()):
            return outcome
        if not state.status:
            return Pending(state.error)
        if program.running_since is not None and self.facts.now >= self._watched_until(program.running_since):
            return self._judge_health(self.facts.now - program.running_since)
        return self._judge_failures() if self._failures else self._judge_restart()

    @property
    def ends_at_once(self) -> bool:
        """Whether the program has exited by itself, and then again right after its restart."""
        return len(self._failures) > 1 and self._failures[-1].ran_s < AT_ONCE_LIVE_S

    @property
    def _claim(self) -> Claim:
        return Claim(COMES_BACK, self.program.name)

    @property
    def _reach(self) -> excuses.Reach:
        return excuses.reach_of(self.facts, self.program.name)

    @property
    def _is_watched_until_due(self) -> bool:
        scenario = self.facts.scenario
        is_brief = isinstance(scenario, ScenarioWithChangedFaults) and scenario.watches_briefly
        return self.facts.is_simulated and not is_brief

    @property
    def _is_restarted_server(self) -> bool:
        program = self.program
        is_used = program.is_server or self.facts.scenario.judge or self._reach.clients
        return bool(program.exits and program.is_running and (is_used or self._failures))

    @property
    def _failures(self) -> list[ProgramExit]:
        """The program's exits since the engine last stopped it, oldest first."""
        latest_first = itertools.takewhile(
            lambda end: not crashes.was_taken_down(self.facts, self.program, end),
            reversed(self.program.exits),
        )
        return list(latest_first)[::-1]

    def _judge_intended_end(self) -> CheckOutcome | None:
        """Return the outcome if the program's last exit needs no comeback, and otherwise None."""
        facts, program, last = self.facts, self.program, self.program.exits[-1]
        is_down = f"{program.name} is down"
        if not self._failures:
            for fault in facts.faults:
                is_stopped_for_good = (
                    fault.is_permanent and fault.takes_down and program.name in fault.targets
                )
                if is_stopped_for_good and not program.is_running:
                    return self._claim.waived(str(fault), is_down)
        expected = facts.expectation_of(program, last)
        if expected and (self.state.is_final or (expected.covers_error and self._failures)):
            return self._claim.waived(expected.stated_by, is_down)
        if not self._failures:
            return None
        if self.state.is_final and (declared := crashes.declaration_of_exit(facts, program, last)):
            return self._claim.waived(declared, is_down)
        return self._judge_exit_without_error(last) if last.code == 0 and not last.is_unhealthy else None

    def _judge_exit_without_error(self, last: ProgramExit) -> CheckOutcome | None:
        """Return the outcome of a finished job, or None for a server that has given up with exit code 0."""
        facts, program, first = self.facts, self.program, self.program.exits[0]
        finished = self._claim.held(f"it finished with exit code 0 at {last.at:z.1f} s")
        explanation = excuses.explanation_of_exit(facts, program, last)
        if program.is_steady and (self.state.is_final or self.ends_at_once):
            return None
        if not program.is_server or (explanation is not None and explanation.is_permanent):
            return finished
        has_served = program.was_healthy or bool(program.worked_at)
        # A batch that its restart policy repeats can have less to do each time, but it serves nobody.
        was_cut_short = first.is_stopped and last.ran_s < first.ran_s / 2
        if explanation and was_cut_short and (has_served or last.ran_s < AT_ONCE_S):
            return None
        if not has_served or last.at < 0:
            return finished
        if excuses.is_during_fault(facts, self._reach, last.at, AT_ONCE_LIVE_S):
            return None
        if not self.state.is_final:  # some servers exit regularly, to be restarted
            return finished
        return self._claim.unchecked(
            f"the server {program.name} {last}. It may have finished, or have given up: "
            f"if you expect its end, write `may_stay_down: [{program.name_in_keys}]`"
        )

    def _watched_until(self, running_since: float) -> float:
        """Return until when a running program must stay up, to show that it is in no crash loop."""
        facts, program = self.facts, self.program
        # A job can be a loop that never waits, beside which no virtual time passes.
        if not program.exits or (facts.is_simulated and not self._is_restarted_server):
            return -math.inf
        if program.is_listed_in(facts.scenario.may_crash):
            return running_since + UP_S
        uptime_s = UP_S
        calm_since = excuses.calm_since(facts, self._reach) - AT_ONCE_S  # a kill ends after the next start
        for end in program.exits[-3:]:
            if end.is_stopped or excuses.is_during_fault(facts, self._reach, end.at, AT_ONCE_LIVE_S):
                continue
            if end.ran_s < WATCH_S_MAX:
                uptime_s = max(uptime_s, min(WATCH_S_MAX, 2 * end.ran_s))
            if end.started >= calm_since and self._failures[1:]:  # it is in a loop, however slow
                uptime_s = max(uptime_s, end.ran_s + UP_S)
        return running_since + uptime_s

    def _judge_health(self, uptime_s: float) -> CheckOutcome | Pending:
        facts, program, state = self.facts, self.program, self.state
        if not state.health_failure:
            if not program.exits:
                return self._claim.held("it ran all the time, and is healthy")
            return self._claim.held(f"it was watched for {uptime_s:.0f} s after its last start")
        text = f"it was healthy, but its health check now fails ({state.health_failure})"
        excuse = excuses.excuse_for_bad_health(facts, self._reach)
        if excuse is None or not excuse.is_certain:
            if state.is_health_starting:
                return Pending(f"{text}, and Docker still counts it as starting")
            if facts.now < self.due:
                return Pending(text)
        if excuse is not None:
            return self._excused(excuse, text)
        if program.name in facts.changed_role:
            return self._claim.unchecked(
                f"{program.name} has changed its role, and {text}. If that check asks for the old role, "
                f"let it accept each role, or write `may_stay_down: [{program.name_in_keys}]`"
            )
        return self._violated(with_last_error(facts, text, [program.name]), facts.now, "unhealthy")

    def _judge_restart(self) -> CheckOutcome | Pending:
        """Judge a program that was stopped or killed, and has not failed since."""
        program = self.program
        if program.running_since is not None:
            return Pending("it has only just started", self._watched_until(program.running_since))
        if not self.state.is_final or not program.exits:
            return Pending(f"it is {self.state.status}")
        if self.state.error:  # the start came after the exit, so a stall in between can be its cause
            return self._violated(f"it cannot be started: {self.state.error}", self.facts.now, "no start")
        last = program.exits[-1]
        faults = self.facts.faults_taking_down(program, last)
        if not faults:  # through Docker's socket, or by the swarm's orchestrator
            return self._claim.waived(
                "a request to its host", f"{program.name} was stopped at {last.at:z.1f} s"
            )
        if program.swarm_service:
            return self._claim.unchecked(
                f"no task has replaced {program.name} after {faults[-1]}: see `docker service ps`, "
                f"or write `may_stay_down: [{program.swarm_service}]`"
            )
        text = f"it went down with {min(program.nodes)}, and has no `restart:` policy that starts it again"
        if program.restart != "no":
            text = (
                f"it went down with {min(program.nodes)}, and `restart: {program.restart}` has not started it"
            )
        if program.is_helper:
            return self._claim.waived(str(faults[-1]), f"{program.name} is down: {text}")
        return self._violated(text, last.at, NO_RESTART_POLICY, is_certain=True)

    def _judge_failures(self) -> CheckOutcome | Pending:
        """Judge a program that has exited by itself, and is not yet known to stay up."""
        facts, program, failures = self.facts, self.program, self._failures
        last = failures[-1]
        text = (
            f"it has ended {len(failures):,} times in a row, and last {last}"
            if failures[1:]
            else f"it {last}"
        )
        excuse = self._excuse_for_failures()
        if excuse is not None and excuse.is_certain:
            return self._excused(excuse, text)
        # Docker waits up to a minute between restarts, so only a start after `settle` shows a crash loop.
        if not self.state.is_final and last.started < self.due:
            return Pending(text)
        was_never_up = crashes.exits_while_starting(facts, program) == list(program.exits)
        if was_never_up and crashes.has_never_started(facts, program) and not program.is_in_project:
            return self._claim.unchecked(
                f"the program of {program.name_in_keys} never started: {program.failed_start}"
            )
        may_be_result = crashes.may_be_result_of_job(facts, program, last)
        is_own_end = may_be_result or not excuses.explanation_of_exit(facts, program, last)
        if self.state.is_final and is_own_end and program.is_listed_in(facts.scenario.may_crash):
            return self._claim.waived("`may_crash`", f"{program.name} is down")
        if may_be_result:
            return self._claim.unchecked(crashes.describe_unclear_end(program, last))
        if excuse is not None:
            return self._excused(excuse, text)
        is_certain = excuses.is_repeated_crash(facts, failures)
        return self._violated(text, failures[0].at, last.cause, is_certain=is_certain, end=last)

    def _excuse_for_failures(self) -> excuses.Excuse | None:
        program, failures = self.program, self._failures
        of_working_runs = [end for end in failures if program.has_worked(end.started, end)]
        first = of_working_runs[-1] if of_working_runs else failures[0]
        excuse = excuses.excuse_for_outage(self.facts, self._reach, first.at, of_program=program.name)
        if excuse is None:
            return None
        # A kill since then may have damaged its data, and a cluster is meant to outlive a member.
        was_killed = len(failures) < len(program.exits) and excuse.disturbance.began < first.started
        has_lost_peer = program.name in self.facts.with_dependencies(
            excuse.disturbance.targets - {program.name}
        )
        if was_killed or (has_lost_peer and first.is_panic):
            return excuse._replace(is_certain=False)
        return excuse

    def _excused(self, excuse: excuses.Excuse, text: str) -> CheckOutcome:
        text = f"{self.program.name} is down: {text}"
        if excuse.is_certain:
            return self._claim.waived(str(excuse.disturbance), text)
        return self._claim.unchecked(
            f"{text}. It might have come back without {excuse.disturbance}: "
            f"undo that, or write `may_stay_down: [{self.program.name_in_keys}]`"
        )

    def _violated(
        self, text: str, at: float, cause: str, *, is_certain: bool = False, end: ProgramExit | None = None
    ) -> CheckOutcome:
        name, symptom = self.program.name, self.state.health_failure or self.state.error
        sentence = f"{name} did not come back: {text}"
        finding = Finding(
            "recovery",
            sentence,
            at,
            subject=name,
            cause=cause,
            is_certain=is_certain,
            exit_digest=crashes.digest_of_exit(end) if end else "",
            symptom=symptom,
            names=crashes.names_of_exit(end) if end else names_at(error_codes(symptom)),
        )
        key = f"`may_stay_down: [{self.program.name_in_keys}]`"
        return self._claim.violated(with_context(self.facts, finding, [name], key=key))
