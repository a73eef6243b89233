"""Ends a seed of the common recipe as soon as its failure is certain.

A crash and a wrong answer are certain at once. A program that does not start again may only be waiting for
something. So the random faults stand still while it gets the same time to recover as at the end of a run.
"""

import asyncio
from collections.abc import Collection
from contextlib import suppress

from shoal.docker.api.errors import EngineApiError
from shoal.node.containers.restart_policy import BACKOFF_MAX_S
from shoal.runs.checks.automatic.comeback import WATCH_S_MAX, Pending
from shoal.runs.checks.automatic.crashes import UP_S, check_no_crash, digest_of_exit, is_error_exit
from shoal.runs.checks.automatic.facts import Facts
from shoal.runs.checks.automatic.probes import RecoveryProber
from shoal.runs.checks.automatic.programs import Program
from shoal.runs.checks.workload_history import judge_workload
from shoal.runs.run import Run
from shoal.runs.workload.pace import SLOWED_S
from shoal.scenario.results.failure_ids import accepting_id, failure_id
from shoal.scenario.results.outcomes import RUN_IS_COMPLETE, CheckOutcome, verdict_of
from shoal.scenario.schema.chaos_kinds import DRAWN_ID_PREFIX
from shoal.scenario.schema.model import is_fault
from shoal.scenario.schema.variant import ScenarioWithChangedFaults

POLL_S = 0.5
POLL_S_MAX = 4.0
AFTERMATH_S = 3.0
KNOWN_EXIT_S = 1.0
"""Stands in for `settle` if the exit is known to be fatal: it is accepted, or an earlier run has shown it."""
GROWTH, OPERATIONS_MIN, OPERATIONS_MAX = 1.3, 20, 3000
"""A history is judged whenever it has grown by this factor, so all looks together cost four final ones."""


class EarlyEnd:
    """Watches a run for a failure that nothing later can undo."""

    def __init__(self, run: Run, scenario: ScenarioWithChangedFaults) -> None:
        self._run, self._scenario, self._testbed = run, scenario, run.testbed
        self.has_failed_program = False
        """Whether a program's failure has ended the run on the spot."""
        self.skips_the_rest = False
        """Whether the timeline should end now. The final reads and checks still take place."""
        self._looking = asyncio.Lock()
        self._seen_exits = self._judged_operations = 0
        self._next_look_s = 0.0
        self._decided: set[str] = set()
        """The programs that are down without failing the run."""
        self._known_exits = {identity.partition("@")[0].rpartition(":")[2] for identity in scenario.accept}
        self._known_exits.add(scenario.selection.known_exit)

    async def watch(self) -> None:
        """Look at the programs and the histories regularly, until the task is cancelled."""
        while self._scenario.uses_common_recipe:
            await self._testbed.sleep_until(self._testbed.now() + POLL_S)
            await self.wait_for_troubled_programs()
            self._judge_histories()
            self._judge_checkups()

    async def wait_for_troubled_programs(self) -> None:
        """Return once no program fails to start. If one has failed for good, this ends the run instead."""
        async with self._looking:
            if not self._may_end() or (exits := self._testbed.count_own_exits()) == self._seen_exits:
                return
            self._seen_exits, self._next_look_s = exits, 0.0
            self.has_failed_program = await self._has_program_failed()
            self._slow_clients_down(())
            if self.has_failed_program:
                self._record_end()
                self._run.is_broken.set()
                await asyncio.Event().wait()  # the end of the run cancels the caller

    def look_at_selection(self, number: int) -> None:
        """End a run with fewer faults at step ``number``, if its faults and the time of harm are past."""
        scenario, since = self._scenario, self._testbed.now() - AFTERMATH_S
        rest = enumerate(scenario.timeline[number:], number)
        if any(is_fault(step) and later in scenario.selection for later, step in rest):
            return
        if 0 < scenario.selection.lasts_s < since and not self._run.faults.had_fault_since(since):
            self.skips_the_rest |= self._may_end()

    def _may_end(self) -> bool:
        """Return whether only random steps are left. The user's steps may expect or repair a failure."""
        run = self._run
        if not self._scenario.uses_common_recipe or not run.parties.tests_programs:
            return False
        steps = [step for number, step in enumerate(self._scenario.timeline) if number not in run.log.steps]
        steps += [fault.step for fault in run.faults.active_faults()]
        return all(step.id.startswith(DRAWN_ID_PREFIX) for step in steps)

    async def _has_program_failed(self) -> bool:
        run, began, prober = self._run, self._testbed.now(), None
        while True:
            facts = await run.automatic.read_facts()
            troubled = [program for program in facts.programs.values() if self._is_troubled(facts, program)]
            if self._has_crashed(facts):
                return True
            waited_s = facts.now - began
            if not troubled or waited_s > 2 * self._scenario.settle_s + BACKOFF_MAX_S + WATCH_S_MAX:
                return False
            if not run.faults.active_faults():
                is_known = all(digest_of_exit(program.exits[-1]) in self._known_exits for program in troubled)
                settle_s = KNOWN_EXIT_S if is_known else self._scenario.settle_s
                if prober is None or prober.settle_s != settle_s:
                    prober = run.automatic.new_prober(settle_s)
                    names = ", ".join(program.name for program in troubled)
                    run.log.log_progress(f"the random faults wait for {names} to come back")
                if await self._stays_down(prober, {program.name for program in troubled}):
                    return True
            if waited_s >= SLOWED_S:
                self._slow_clients_down([program.name for program in troubled if not program.is_running])
            self._next_look_s = min(POLL_S_MAX, self._next_look_s + POLL_S / 2)
            await self._testbed.sleep_until(self._testbed.now() + self._next_look_s)

    def _is_troubled(self, facts: Facts, program: Program) -> bool:
        """Return whether a program has exited with an error, and has not shown since that it is up."""
        if not program.exits or program.name in self._decided:
            return False
        last = program.exits[-1]
        if not is_error_exit(facts, program, last) or not any(
            fault.began <= last.at for fault in facts.faults
        ):
            return False
        if program.running_since is None:
            return True
        has_worked = bool(program.worked_at) and program.worked_at[-1] > program.running_since + last.ran_s
        return not has_worked and facts.now < program.running_since + UP_S

    def _has_crashed(self, facts: Facts) -> bool:
        servers = (program for program in facts.programs.values() if program.is_server)
        outcomes = self._run.parties.attribute_outcomes(check_no_crash(facts, server) for server in servers)
        findings = verdict_of(outcomes).findings
        return not all(accepting_id(finding, self._scenario.accept) for finding in findings)

    async def _stays_down(self, prober: RecoveryProber, names: set[str]) -> bool:
        """Return whether one of these programs has failed to come back, and record that in the run's log."""
        violated: list[CheckOutcome] = []
        for check in await prober.inspect_programs(lambda program: program.name in names):
            answer = check.outcome_so_far()
            is_overdue = check.state.status == "restarting" and check.due <= check.facts.now
            if (
                isinstance(answer, Pending)
                and is_overdue
                and check.program.name in self._run.docker.containers
            ):
                # Only a start after `settle` decides, and Docker would wait up to a minute for it.
                self._run.log.log_progress(f"{check.program.name} gets one more start")
                with suppress(EngineApiError):  # the check then finds it down
                    await self._run.docker.change_state(check.program.name, "restart")
                self._next_look_s = 0.0
            if isinstance(answer, Pending) or answer.state == "held":
                continue
            if self._run.parties.attribute_blame(answer.verdict).findings:
                violated.append(answer)
            else:
                self._decided.add(check.program.name)
        for outcome in violated:
            self._run.log.add_outcome(outcome)
        return bool(violated)

    def _slow_clients_down(self, containers: Collection[str]) -> None:
        for workload in self._run.traffic.workloads:
            if workload.spec.recovery is None:  # a slow client could miss that limit
                workload.pace.slowed = containers

    def _judge_histories(self) -> None:
        run, count = self._run, self._run.traffic.count_operations()
        if not max(OPERATIONS_MIN, GROWTH * self._judged_operations) <= count <= OPERATIONS_MAX:
            return
        # A printed history may end with reads at a fixed time, and a live run's clients must not be held up.
        if (
            self.skips_the_rest
            or self._scenario.judge
            or not (self._testbed.has_virtual_time and self._may_end())
        ):
            return
        self._judged_operations = count
        for workload in run.traffic.workloads:
            if workload.is_stopping or workload.recording_so_far.model.read_takes:
                continue  # the items of a queue look lost until the final reads have taken them
            findings = judge_workload(workload.recording_so_far).verdict.findings
            # The whole id is known only at the end, so a workload with an accepted failure ends nothing.
            accepted = {identity.split(":")[1] for identity in self._scenario.accept}
            if any(failure_id(finding).split(":")[1] not in accepted for finding in findings):
                self.skips_the_rest = True
                self._record_end()
                return

    def _judge_checkups(self) -> None:
        """End the faults once a primary lacks a confirmed write. The final reads then count the losses."""
        if self.skips_the_rest or self._scenario.accept:
            return
        for workload in self._run.traffic.workloads:
            if not workload.is_stopping and workload.has_primary_missed_write() and self._may_end():
                self.skips_the_rest = True
                self._record_end()
                return

    def _record_end(self) -> None:
        log = self._run.log
        log.log_progress("the run seems to have failed, so no further fault begins")
        log.add_outcome(RUN_IS_COMPLETE.unchecked(f"the faults ended early, at {self._testbed.now():.1f} s"))
