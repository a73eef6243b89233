"""Judges exits and comebacks. runs/checks/automatic decides, and this names the finding."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace

from shoal.runs.checks.automatic.comeback import NO_RESTART_POLICY, ComebackCheck
from shoal.runs.checks.automatic.crashes import (
    check_no_crash,
    digest_of_exit,
    is_error_exit,
    is_fatal_exit,
    was_taken_down,
)
from shoal.runs.checks.automatic.facts import Facts
from shoal.runs.checks.automatic.programs import Program
from shoal.testbed.exits import FATAL_SIGNALS, ProgramExit
from shoal.trial.evidence.baseline import FaultFreeBaseline
from shoal.trial.findings import TryFinding
from shoal.trial.judge.conclusions import Case, Conclusion, Confirmed, Undecided
from shoal.trial.judge.ids import finding_id
from shoal.trial.judge.kinds import new_finding
from shoal.trial.plan.experiment import Method
from shoal.trial.records import Breakage, ExperimentRecord, ProgramsSeen
from shoal.trial.result import Effect

STAYS_DOWN_REMEDY = "Handle the error where it occurs, or set `restart: unless-stopped`."


def facts_with_baseline(
    facts: Facts, baseline: FaultFreeBaseline, jobs: Collection[str], passed_at: Sequence[float], since: float
) -> Facts:
    """Return a run's facts with what the baseline adds, and without the exits before the time ``since``.

    The baseline shows that all programs but the ``jobs`` keep running, and that the tests stop none of them.
    The programs have worked at the times ``passed_at``. Every fault of an experiment is temporary.
    """
    programs = {}
    for name, program in facts.programs.items():
        exits = tuple(end for end in program.exits if end.at >= since)
        if name in jobs or not program.is_in_project:
            programs[name] = replace(program, exits=())
            continue
        programs[name] = replace(
            program,
            is_steady=True,
            is_server=True,
            exits=exits if exits or program.is_running else program.exits[-1:],
            worked_at=tuple(passed_at),
            was_healthy=program.was_healthy and name not in baseline.unhealthy,
        )
    faults = [replace(fault, ended=min(fault.ended, facts.now), may_last=False) for fault in facts.faults]
    return replace(facts, programs=programs, faults=faults, commands=())


def own_exits(facts: Facts, program: Program) -> list[ProgramExit]:
    """Return the exits of a program that no kill, stop or lost host has caused."""
    return [
        end
        for end in program.exits
        if is_error_exit(facts, program, end) or not was_taken_down(facts, program, end)
    ]


def ailing_containers(checks: Iterable[ComebackCheck]) -> dict[str, str]:
    """Return the state of each container that is not known to have come back."""
    ailing = {}
    for check in checks:
        if check.state.is_final or check.outcome().state in ("violated", "unchecked"):
            is_looping = check.state.status == "running"
            status = "restarting" if is_looping else check.state.status or "not running"
            ailing[check.program.name] = "unhealthy" if check.state.health_failure else status
    return ailing


def error_exits_of(record: ExperimentRecord) -> dict[str, str]:
    """Return the first error with which each container has exited."""
    errors: dict[str, str] = {}
    for check in (check for seen in record.all_of(ProgramsSeen) for check in seen.checks):
        for end in check.program.exits:
            if is_error_exit(check.facts, check.program, end):
                errors.setdefault(check.program.name, _message_of(end))
    return errors


def missing_restart_policy(service: str) -> TryFinding:
    """Return the warning about a service that nothing starts again."""
    summary = f"{service} has no restart policy, so it stays down after a crash or a reboot."
    return new_finding("no-restart-policy", service, summary)


def judge_programs(seen: ProgramsSeen, case: Case) -> Iterator[Conclusion]:
    """Yield a finding for each program that has crashed, has stayed down, or has exited and come back."""
    for check in seen.checks:
        if check.program.name not in seen.jobs:
            yield from _ProgramJudge(check, seen, case).conclusions()


@dataclass(frozen=True)
class _ProgramJudge:
    check: ComebackCheck
    seen: ProgramsSeen
    case: Case

    @property
    def service(self) -> str:
        return self.seen.services[self.check.program.name]

    def conclusions(self) -> Iterator[Conclusion]:
        facts, program = self.check.facts, self.check.program
        errors = [end for end in program.exits if is_error_exit(facts, program, end)]
        crash = check_no_crash(facts, program)
        if crash.state == "violated":
            found = crash.verdict.findings[0]
            end = next(end for end in errors if end.at == found.at)
            yield self._confirmed("crash", self._describe_crash(end), end, is_certain=found.is_certain)
        elif self.check.state.is_final:
            yield from self._judge_staying_down()
        elif crash.state == "unchecked":
            yield self._unclear()
        elif hidden := [end for end in errors if self._is_hidden_by_policy(end)]:
            summary = f"exits after {self.case.describe_event()}. Its restart policy hides that."
            yield self._confirmed("hidden-exit", summary, hidden[0])

    def _describe_crash(self, end: ProgramExit) -> str:
        event = self.case.describe_event()
        if not is_fatal_exit(self.check.program, end):
            return "exits with an error, although no recent fault has reached it."
        if end.code in FATAL_SIGNALS:
            return f"dies of {FATAL_SIGNALS[end.code]} after {event}."
        return f"runs out of memory after {event}."

    def _judge_staying_down(self) -> Iterator[Conclusion]:
        program, comeback = self.check.program, self.check.outcome()
        if any(program.name in broken.ailing for broken in self.case.record.all_of(Breakage)):
            return  # a restart has not helped either, and the diagnosis says why
        if comeback.state != "violated":
            yield self._unclear()
            return
        found, end = comeback.verdict.findings[0], program.exits[-1]
        if found.cause == NO_RESTART_POLICY:
            yield Confirmed(missing_restart_policy(self.service))
            return
        ending = "nothing starts it again"
        if program.restart != "no":
            ending = f"`restart: {program.restart}` leaves it down"
        summary = f"exits with code {end.code} after {self.case.describe_event()}, and {ending}."
        is_absent = self.case.experiment.method is Method.ABSENT_AT_START
        if is_absent and end.started >= self.seen.fault_began and not self._is_known_crash(end):
            yield self._confirmed("start-order", summary, end, is_certain=found.is_certain)
        else:
            yield self._confirmed("crash", summary, end, STAYS_DOWN_REMEDY, is_certain=found.is_certain)

    def _is_known_crash(self, end: ProgramExit) -> bool:
        """Return whether an exit repeats a crash that needs no start without a server.

        A server that has got a request was past its start. For a worker, only the error report can tell.
        """
        case, place = self.case, self._place_of_exit("crash", end)
        if (known := case.known.get(finding_id("crash", self.service, place=place))) is None:
            return False
        if all(link.callee != self.service for link, _ in case.usual.regular):
            return known.exit_digest == digest_of_exit(end)
        return any(
            call.connection.callee_container == self.check.program.name and end.started < call.began <= end.at
            for run in case.record.runs
            for call in run.calls
        )

    def _is_hidden_by_policy(self, end: ProgramExit) -> bool:
        if end.started >= self.seen.fault_began or self.case.experiment.method is Method.ABSENT_AT_START:
            return False  # to exit while a dependency is away is a sound way to start
        return not any(
            restart.container == self.check.program.name
            and restart.was_down
            and end.at <= restart.at <= self.check.facts.now
            for restart in self.case.record.restarts
        )

    def _unclear(self) -> Undecided:
        return Undecided(f"{self.check.program.name} has ended, and Shoal cannot tell why", may_repeat=True)

    def _place_of_exit(self, kind: str, end: ProgramExit) -> tuple[str, str]:
        """Return how the program has ended, and through which of its callees the fault has reached it."""
        how = "out-of-memory" if end.is_out_of_memory else FATAL_SIGNALS.get(end.code, f"exit-{end.code}")
        places = [(how, callee) for callee in self._affected_callees()] or [(how, "")]
        # Of several servers that had the fault together, the follow-up experiments have shown the right one.
        known = (place for place in places if finding_id(kind, self.service, place=place) in self.case.known)
        return next(known, places[0])

    def _affected_callees(self) -> list[str]:
        experiment, links = self.case.experiment, self.case.baseline.links
        callees = sorted(link.callee for link in links if link.caller == self.service)
        affected = set(experiment.services) - {self.service}
        for _ in links:  # no chain of calls is longer
            if reached := [callee for callee in callees if callee in affected]:
                return reached
            affected |= {link.caller for link in links if link.callee in affected} - {self.service}
        return []

    def _confirmed(
        self, kind: str, predicate: str, end: ProgramExit, remedy: str = "", *, is_certain: bool = False
    ) -> Confirmed:
        name, case = self.check.program.name, self.case
        callees = [link.callee for link in case.baseline.links if link.caller == self.service]
        absent = [callee for callee in callees if callee in case.experiment.services]
        finding = new_finding(
            kind,
            self.service,
            f"{self.service} {predicate}",
            absent[0] if kind == "start-order" and len(absent) == 1 else "",
            place=() if kind == "start-order" else self._place_of_exit(kind, end),
            remedy=remedy,
            evidence=(f"{name} exited: {_message_of(end)}", "It did not exit in the runs without a fault."),
            calls=case.shown_calls(*case.record.runs[:1]),
            exit_digest=digest_of_exit(end),
        )
        effect: Effect | None = "crashes" if finding.severity == "error" else None
        return Confirmed(finding, effect=effect, doubt="" if is_certain else self.seen.doubts[name])


def _message_of(end: ProgramExit) -> str:
    return end.message or f"exit code {end.code}"
