"""Gathers evidence after the timeline, until a check has its answer or the time `settle` is over.

Extra requests are not recorded, and extra writes come after the final reads. So they affect no other check.
"""

import asyncio
import math
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from http import HTTPStatus

from shoal.docker.api.errors import EngineApiError
from shoal.docker.deployment.commands import last_line
from shoal.docker.deployment.swarm_client import SwarmClient
from shoal.docker.deployment.tracker import DockerClient
from shoal.node.containers.restart_policy import BACKOFF_MAX_S
from shoal.runs.checks.automatic.comeback import WATCH_S_MAX, ComebackCheck, ContainerState, Pending
from shoal.runs.checks.automatic.facts import Facts
from shoal.runs.checks.automatic.programs import Program
from shoal.runs.checks.automatic.request_attempts import RequestAttempts, attempt_of_request
from shoal.runs.checks.automatic.watch_rules import check_same_at_end
from shoal.runs.checks.automatic.works_again import Attempt, TrafficCheck, checks_of_reads
from shoal.runs.observers.watches import WatchRecorder
from shoal.runs.workload.clients import WorkloadRunner
from shoal.runs.workload.traffic import BackgroundTrafficRunner
from shoal.scenario.results.outcomes import CheckOutcome
from shoal.scenario.results.workload_result import OperationResult
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.scenario.schema.swarm_steps import RemoveServiceStep, SwarmStep
from shoal.system.machine import timeouts
from shoal.testbed.interface import StepFailed, Testbed
from shoal.testbed.last_error import LENGTH_MAX

POLL_S = 0.5
QUIET_S = 6.0
"""A wait that lasts longer than this is announced in a progress line."""
TrafficKey = int | WorkloadRunner
"""Identifies an entry of `traffic`: requests by their index, and writes by their workload."""


@dataclass(slots=True)
class RecoveryProber:
    """Probes a system after its faults. Containers have ``settle_s`` seconds from this object's creation."""

    testbed: Testbed
    docker: DockerClient
    read_facts: Callable[[], Awaitable[Facts]]
    say: Callable[[str], None]
    settle_s: float
    _began: float = field(default_factory=timeouts.now)
    """When the wait began, on the clock of Shoal's timeouts, which runs slower on a busy machine."""
    _due: float = math.inf
    _announced: set[str] = field(default_factory=set)
    _late: dict[TrafficKey, TrafficCheck] = field(default_factory=dict)
    """The checks of the requests and writes that have already spent their `settle` in vain."""

    async def watch_containers(self, *, only_restarts: bool = False) -> list[CheckOutcome]:
        """Poll the containers until each is known to be up or to stay down, and return their outcomes.

        With ``only_restarts``, only wait for the containers that do not run.
        """
        checks = await self.watch_programs(lambda program: not (only_restarts and program.is_running))
        return [check.outcome() for check in checks]

    async def inspect_programs(self, is_chosen: Callable[[Program], bool]) -> list[ComebackCheck]:
        """Return the checks of the chosen programs as they stand now."""
        facts, waited_s = await self.read_facts(), timeouts.now() - self._began
        if waited_s < self.settle_s or self._due == math.inf:
            self._due = facts.now + self.settle_s - waited_s
        updating = await self._services_being_updated(facts)
        programs = filter(is_chosen, facts.programs.values())
        return await asyncio.gather(*(self._inspect(facts, program, updating) for program in programs))

    async def watch_programs(self, is_chosen: Callable[[Program], bool]) -> list[ComebackCheck]:
        """Poll the chosen programs until more time cannot change their checks, and return the checks."""
        while True:
            checks = await self.inspect_programs(is_chosen)
            now, waited_s = self.testbed.now(), timeouts.now() - self._began
            answers = {check.program.name: check.outcome_so_far() for check in checks}
            pending = {name: answer for name, answer in answers.items() if isinstance(answer, Pending)}
            if not pending or now >= self._due + BACKOFF_MAX_S + 2 * WATCH_S_MAX:
                return checks
            for name, answer in pending.items():
                if waited_s >= QUIET_S and name not in self._announced and answer.until < now:
                    self._announced.add(name)
                    self.say(f"waiting for {name} to come back (`settle`): {answer.reason}")
            next_look = min(answer.until for answer in pending.values())
            await self.testbed.sleep_until(max(next_look, self.testbed.now() + POLL_S))

    async def _services_being_updated(self, facts: Facts) -> set[str]:
        """Return the services in which the swarm is still carrying out a step."""
        steps = [step for step in facts.scenario.timeline if isinstance(step, SwarmStep)]
        if not steps:
            return set()
        removed = {step.service for step in steps if isinstance(step, RemoveServiceStep)}
        running = {program.swarm_service for program in facts.programs.values() if program.is_running}
        swarm, updating = SwarmClient(self.testbed, self.docker.living), set()
        for service in sorted(running - {""}):
            try:
                state = await swarm.read_service_state(service)
                is_changing = bool(state.outdated) and state.update not in ("paused", "rollback_paused")
            except StepFailed:  # it was removed, or no manager is left to change it
                is_changing = service in removed
            if is_changing:
                updating.add(service)
        return updating

    async def _inspect(self, facts: Facts, program: Program, updating: set[str]) -> ComebackCheck:
        if program.swarm_service in updating:
            return ComebackCheck(
                facts, program, ContainerState("", "its service is being updated"), self._due
            )
        return ComebackCheck(facts, program, await self._read_state(facts, program), self._due)

    async def _read_state(self, facts: Facts, program: Program) -> ContainerState:
        name, docker = program.name, self.docker
        if program.is_running and not (program.was_healthy and name in docker.containers):
            return ContainerState()
        if program.swarm_service and program.exits:
            is_abandoned = facts.now >= max(self._due, program.exits[-1].at + self.settle_s)
            return ContainerState("exited" if is_abandoned else "restarting")
        if name not in docker.containers or docker.was_container_host_killed(name):
            return ContainerState("removed")
        try:
            inspected = await docker.inspect(name)
        except EngineApiError as error:
            if error.status == HTTPStatus.NOT_FOUND:
                return ContainerState("removed")
            return ContainerState("", f"its host does not answer: {error}")
        state = inspected.state
        if program.is_running != (state.running and not state.restarting):
            return ContainerState("", f"it is {state.status}")  # it has changed since the facts were read
        # The health in `docker inspect` can be minutes out of date, so the check is run again.
        check = inspected.config.health_check() if state.status == "running" else None
        if check is None:
            return ContainerState(state.status, state.error)
        result = await docker.execute(name, check.command, check.timeout_s, is_own=True)
        return ContainerState(
            health_failure=last_line(result.text)[:LENGTH_MAX] if result.code else "",
            is_health_starting=state.health is not None and state.health.status == "starting",
        )

    async def try_failing_requests(
        self, facts: Facts, traffic: BackgroundTrafficRunner, number: int, spec: ScenarioTraffic
    ) -> None:
        """Let failing requests spend their `settle` now, before the watch of restarted servers adds time."""
        check = _check_of_requests(facts, traffic, number, spec)
        await self._spend_settle(number, check, partial(_send_request, traffic, number))

    async def try_failing_writes(self, facts: Facts, workload: WorkloadRunner) -> None:
        """Let failing writes spend their `settle` now. The workload must have done its final reads."""
        check = _check_of_writes(facts, workload)
        if _has_usable_history(check, workload) and not _is_left_to_recovery_key(check, workload):
            await self._spend_settle(workload, check, partial(_send_writes, facts, workload))

    async def _spend_settle(
        self, key: TrafficKey, check: TrafficCheck, attempt: Callable[[], Awaitable[Attempt]]
    ) -> None:
        """Repeat the attempts of a violated check for its `settle`, and remember it if it stays violated."""
        if check.outcome().state == "violated":
            check = await self._repeat(check, attempt)
            if check.outcome().state == "violated":
                self._late[key] = check

    def _outcome_if_late(self, key: TrafficKey, check: TrafficCheck) -> CheckOutcome | None:
        """Return the outcome of traffic that has spent its `settle` in vain, or None if it gets more time."""
        late = self._late.get(key)
        # After a further exit, Docker's wait before the restart may have used up the time.
        if late is None or late.exit_count != check.exit_count:
            return None
        return replace(late, facts=check.facts).outcome()

    async def try_requests(
        self, facts: Facts, traffic: BackgroundTrafficRunner, number: int, spec: ScenarioTraffic
    ) -> list[CheckOutcome]:
        """Send the requests of an entry of `traffic` until they work, and return their outcome."""
        check = _check_of_requests(facts, traffic, number, spec)
        if (late := self._outcome_if_late(number, check)) is not None:
            return [late]
        send = partial(_send_request, traffic, number)
        if check.outcome().state == "unchecked" and await self._start_sender(facts, check.sources[0]):
            check = replace(check, facts=await self.read_facts())
        if check.is_outdated():
            check = _with_attempt(check, await send())
        return [(await self._repeat(check, send)).outcome()]

    async def _start_sender(self, facts: Facts, name: str) -> bool:
        """Start a helper container again that went down with its host. Return whether that was done."""
        sender, placed = facts.programs.get(name), self.docker.containers.get(name)
        if sender is None or placed is None or sender.is_running or not sender.is_helper:
            return False
        is_stopped = any(fault.is_permanent and name in fault.targets for fault in facts.faults)
        if is_stopped or placed.node not in self.docker.ended_nodes:
            return False
        try:
            await self.docker.change_state(name, "start")
        except EngineApiError:
            return False
        return True

    async def try_workload(self, facts: Facts, workload: WorkloadRunner) -> list[CheckOutcome]:
        """Return the outcomes of a workload that has done its final reads.

        Writes must succeed in at least one container, and reads in each container in which they have worked.
        """
        writes = _check_of_writes(facts, workload)
        if not _has_usable_history(writes, workload):
            return []  # then the check of its history is unchecked, and says why
        reads = [check.outcome() for check in checks_of_reads(writes, workload.recording_so_far.operations)]
        if _is_left_to_recovery_key(writes, workload):
            return reads
        if (late := self._outcome_if_late(workload, writes)) is not None:
            return [late, *reads]
        writes = await self._repeat(writes, partial(_send_writes, facts, workload))
        return [writes.outcome(), *reads]

    async def _repeat(self, check: TrafficCheck, attempt: Callable[[], Awaitable[Attempt]]) -> TrafficCheck:
        """Make attempts until a check holds or is waived, or until an attempt fails after `settle`."""
        spec, has_said = check.spec, False
        deadline = timeouts.Deadline(spec.settle_s)
        while check.outcome().state not in ("held", "waived") and _running(check.facts, check.sources):
            is_last = deadline.is_over()
            latest = await attempt()
            check = _with_attempt(check, latest)
            if is_last and not latest.ok:
                break
            if not (latest.ok or has_said):
                self.say(f"{spec.name} does not work again yet: it has {spec.settle_s:g} s more (`settle`)")
                has_said = True
            # A quick series of successes could fit between two outages.
            if check.has_failed_since_faults() and check.outcome().state != "held":
                await self.testbed.sleep_until(latest.began + min(max(spec.every_s, POLL_S), 2 * POLL_S))
        return check

    async def compare_answers(self, facts: Facts, watches: WatchRecorder, name: str) -> CheckOutcome:
        """Run a watch in its running containers until their answers agree, and return the outcome."""
        containers = _running(facts, watches.specs[name].containers)
        deadline, earlier, changed_at = timeouts.Deadline(self.settle_s), None, self.testbed.now()
        while True:
            is_last = deadline.is_over() or len(containers) < 2
            answers = await asyncio.gather(
                *(watches.run_watch_once(name, container, whole=True) for container in containers)
            )
            said = {answer.container: answer.said for answer in answers if answer.ok}
            if said != earlier:
                earlier, changed_at = said, self.testbed.now()
            outcome = check_same_at_end(facts, name, answers, self.testbed.now() - changed_at)
            if is_last or outcome.state == "held":
                return outcome
            await self.testbed.sleep_until(self.testbed.now() + POLL_S)


def _with_attempt(check: TrafficCheck, attempt: Attempt) -> TrafficCheck:
    earlier = check.attempts
    attempts = earlier.followed_by(attempt) if isinstance(earlier, RequestAttempts) else [*earlier, attempt]
    return replace(check, attempts=attempts)


def _running(facts: Facts, names: Sequence[str]) -> list[str]:
    return [name for name in names if name in facts.programs and facts.programs[name].is_running]


def _check_of_requests(
    facts: Facts, traffic: BackgroundTrafficRunner, number: int, spec: ScenarioTraffic
) -> TrafficCheck:
    attempts = RequestAttempts(traffic.samples.of_traffic(number).in_order())
    return TrafficCheck(
        facts=facts, spec=spec, name=spec.name, sources=spec.source_containers, attempts=attempts
    )


async def _send_request(traffic: BackgroundTrafficRunner, number: int) -> Attempt:
    return attempt_of_request(await traffic.send_unrecorded_request(number))


def _check_of_writes(facts: Facts, workload: WorkloadRunner) -> TrafficCheck:
    spec, recording = workload.spec, workload.recording_so_far
    writes = (operation for operation in recording.operations if operation.kind == "write")
    return TrafficCheck(
        facts=facts,
        spec=spec,
        name=recording.name,
        operation="writes",
        sources=spec.source_containers,
        attempts=[_attempt_of_write(write, workload) for write in writes],
        round_size=2 * spec.client_count,
    )


def _has_usable_history(writes: TrafficCheck, workload: WorkloadRunner) -> bool:
    """Return whether a workload has run to its end, and has had a successful write."""
    return not workload.recording_so_far.stopped and any(attempt.ok for attempt in writes.attempts)


def _is_left_to_recovery_key(writes: TrafficCheck, workload: WorkloadRunner) -> bool:
    """Return whether the key `recovery` decides. It cannot see writes that resume and then break again."""
    if workload.spec.recovery is None:
        return False
    resumption = workload.recording_so_far.resumption
    return writes.attempts[-1].ok or (resumption is not None and resumption.outcome == "not resumed")


async def _send_writes(facts: Facts, workload: WorkloadRunner) -> Attempt:
    """Attempt a write in each running container, and return a successful attempt if there is any."""
    running = _running(facts, workload.spec.source_containers)
    writes = await asyncio.gather(*map(workload.try_write, running))
    return max((_attempt_of_write(write, workload) for write in writes), key=lambda attempt: attempt.ok)


def _attempt_of_write(write: OperationResult, workload: WorkloadRunner) -> Attempt:
    # A lock that somebody holds refuses all others, and works nevertheless.
    is_refused = write.outcome == "failed" and not workload.recording_so_far.model.read
    return Attempt(write.began, write.ended, write.outcome == "ok" or is_refused, write.said)
