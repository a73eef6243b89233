"""Checks that everything comes back: waits until the containers are up and healthy after the faults."""

from __future__ import annotations

import asyncio
import json
import math
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from typing import Any

from shoal.judge.verdict import Finding, Verdict
from shoal.machine import timeouts
from shoal.node.containers.health import health_check_from_config
from shoal.node.containers.restart_policy import BACKOFF_MAX_S
from shoal.scenario.automatic.crashes import error_exits
from shoal.scenario.automatic.disturbances import describe_preceding_fault
from shoal.scenario.automatic.facts import RecoveryCheckContext
from shoal.scenario.automatic.standing import STEADY_S_MAX, RecoveryStatus, recovery_status_of
from shoal.scenario.docker.client import DockerClient, error_message, ok
from shoal.scenario.docker.commands import last_line
from shoal.scenario.observers.parties import FailureCauseClassifier
from shoal.scenario.worlds.last_error import LENGTH_MAX, last_error
from shoal.scenario.worlds.testbed import Testbed
from shoal.scenario.worlds.transcript import MainProcessSummary

POLL_S = 0.5
QUIET_S = 6.0
"""A wait that lasts longer than this is announced in a progress line."""


@dataclass(slots=True)
class ContainerRecoveryCheck:
    """Checks that the containers of a run are running and healthy again after the faults.

    They have ``settle_s`` seconds to recover, counted from the creation of this object.
    """

    testbed: Testbed
    docker: DockerClient
    read_facts: Callable[[], Awaitable[RecoveryCheckContext]]
    say: Callable[[str], None]
    settle_s: float
    _began: float = field(default_factory=timeouts.now)
    """When the wait began, on the clock of Shoal's timeouts, which runs slower on a busy machine."""
    _overdue_at: float = math.inf
    _standings: dict[str, RecoveryStatus] = field(default_factory=dict)
    _announced: set[str] = field(default_factory=set)

    async def wait_for_containers(self, *, only_restarts: bool = False) -> None:
        """Poll the containers until each is known to be up or to stay down, or until time runs out.

        With ``only_restarts``, only poll until no container is waiting to be restarted.
        """
        while True:
            waited_s = timeouts.now() - self._began
            if waited_s >= self.settle_s:
                self._overdue_at = min(self._overdue_at, self.testbed.now())
            facts = await self.read_facts()
            programs = self._programs_that_must_recover(facts)
            if only_restarts:
                programs = {name: program for name, program in programs.items() if not program.is_running}
            standings = await asyncio.gather(
                *(self._inspect_recovery(facts, program) for program in programs.values())
            )
            self._standings = dict(zip(programs, standings, strict=True))
            pending = [name for name, standing in self._standings.items() if standing.word == "pending"]
            if not pending or self.testbed.now() >= self._overdue_at + BACKOFF_MAX_S + 2 * STEADY_S_MAX:
                return
            for name in pending:
                if waited_s >= QUIET_S and name not in self._announced:
                    self._announced.add(name)
                    self.say(f"waiting for {name} to come back (`settle`): {self._standings[name].text}")
            await self.testbed.sleep_until(self.testbed.now() + POLL_S)

    async def verdict(self, parties: FailureCauseClassifier) -> tuple[Verdict, list[str]]:
        """Return a verdict on whether the containers had recovered when they were last polled.

        Also return notes on the containers that are down for an acceptable reason.
        """
        verdict, notes, facts = Verdict(), [], await self.read_facts()
        for name, (word, text, since, is_certain) in self._standings.items():
            if word == "excused" and text:
                notes.append(f"{name} is down: {text}")
            elif word == "pending":
                verdict += Verdict(undecided=(f"{name} has not come back yet: {text}. Make `settle` longer",))
            elif word == "down":
                sentence = (
                    f"{name} did not come back: {text}. "
                    f"{describe_preceding_fault(facts.disturbances, since, name)}. "
                    f"`may_stay_down: [{name}]` allows this"
                )
                finding = Finding("recovery", sentence, since, subject=name)
                verdict += parties.attribute_blame(Verdict((finding,)), is_certain=is_certain)
        return verdict, notes

    def _programs_that_must_recover(self, facts: RecoveryCheckContext) -> dict[str, MainProcessSummary]:
        """Return the containers whose recovery must be checked, because they have exited or were healthy.

        Successive tasks in one slot of a swarm service are merged into one entry.
        """
        docker, programs = self.docker, dict[str, MainProcessSummary]()
        for program in facts.programs:
            name = program.container
            if program.aborted or facts.exemption_applies_to_program(facts.scenario.may_stay_down, program):
                continue
            if program.service:
                slot = name.rpartition(".")[0]
                programs[slot] = (
                    _merge_exits_of_replaced_container(programs[slot], program)
                    if slot in programs
                    else program
                )
            elif name in docker.containers and not (
                docker.was_container_host_killed(name) or name in docker.stopped
            ):
                is_replaced = name in programs
                programs[name] = (
                    _merge_exits_of_replaced_container(programs[name], program) if is_replaced else program
                )
        return {name: program for name, program in programs.items() if program.exits or program.was_healthy}

    async def _inspect_recovery(
        self, facts: RecoveryCheckContext, program: MainProcessSummary
    ) -> RecoveryStatus:
        now = self.testbed.now()
        if program.service:
            is_replaced = program.is_running or not program.exits[-1].is_stopped
            is_abandoned = not program.is_running and now >= max(
                self._overdue_at, program.exits[-1].at + self.settle_s
            )
            status = "restarting" if is_replaced and not is_abandoned else "exited"
            return recovery_status_of(facts, program, status, now, self._overdue_at)
        answer = await self.docker.send_container_request(program.container, "GET", "/json")
        if answer.code == 404:  # a script has removed it with a request of its own
            return RecoveryStatus("excused")
        if not ok(answer):
            return RecoveryStatus("pending", f"its host does not answer: {error_message(answer)}")
        inspected = json.loads(answer.text)
        state = inspected["State"]
        if state["Running"] and not state["Restarting"]:
            is_consistent = program.is_running
        else:
            is_consistent = not program.is_running
        if not is_consistent:  # it has started or ended since the facts were read
            return RecoveryStatus("pending", f"it is {state['Status']}")
        if state["Status"] == "exited" and (standing := self._judge_exited_container(facts, program, state)):
            return standing
        standing = recovery_status_of(facts, program, state["Status"], now, self._overdue_at)
        if standing.word == "up" and program.was_healthy and state["Status"] == "running":
            return await self._run_health_check(facts, program, inspected)
        return standing

    def _judge_exited_container(
        self, facts: RecoveryCheckContext, program: MainProcessSummary, state: Mapping[str, Any]
    ) -> RecoveryStatus | None:
        """Return the recovery status of an exited container in three special cases, and otherwise None.

        The cases are a crash in a run without faults, a container that Docker cannot start, and a container
        without a restart policy that went down with its host.
        """
        last, placed = program.exits[-1], self.docker.containers[program.container]
        if (last, "") in error_exits(facts, program) and not facts.disturbances:
            return RecoveryStatus("excused")  # the crash is the finding
        if not last.is_stopped or facts.all_names_of_program(program) & facts.names_expected_down:
            return None
        if state["Error"]:  # the start came after the exit, so a stall in between can be its cause
            return RecoveryStatus("down", f"it cannot be started: {state['Error']}", self.testbed.now())
        if placed.node in self.docker.ended_nodes and placed.spec.restart == "no" and self.docker.knows_all:
            text = f"it went down with {placed.node}, and has no `restart:` policy"
            # A scenario's plain `alpine` is only a place from which to send requests.
            is_under_test = placed.service or placed.spec.runs_user_program
            return RecoveryStatus("down" if is_under_test else "excused", text, last.at, is_certain=True)
        return None

    async def _run_health_check(
        self, facts: RecoveryCheckContext, program: MainProcessSummary, inspected: Mapping[str, Any]
    ) -> RecoveryStatus:
        """Run a container's health check command, and return whether the container has recovered.

        The health status in `docker inspect` is not enough, because it can be minutes out of date.
        """
        check, began = health_check_from_config(inspected["Config"]), self.testbed.now()
        if check is None:
            return RecoveryStatus("up")
        outcome = await self.docker.execute(program.container, check.command, check.timeout_s, is_own=True)
        if outcome.code == 0:
            return RecoveryStatus("up")
        text = f"it was healthy, but its health check now fails ({last_line(outcome.text)[:LENGTH_MAX]})"
        if facts.permanent_disruptions:
            return RecoveryStatus(
                "excused", f"{text}; the scenario has not undone {facts.permanent_disruptions[-1]}"
            )
        if inspected["State"].get("Health", {}).get("Status") == "starting":
            return RecoveryStatus("pending", f"{text}, and Docker still counts it as starting", began)
        if began < self._overdue_at:
            return RecoveryStatus("pending", text, began)
        if error := last_error(program.last_lines):
            text += f', and its last error is "{error}"'
        return RecoveryStatus("down", text, self.testbed.now())


def _merge_exits_of_replaced_container(
    earlier: MainProcessSummary, later: MainProcessSummary
) -> MainProcessSummary:
    """Merge the records of a container and of the container that replaced it, keeping the exits of both."""
    latest = earlier if earlier.is_running and not later.is_running else later
    exits = tuple(sorted((*earlier.exits, *later.exits), key=lambda end: end.at))
    return latest._replace(exits=exits, was_healthy=earlier.was_healthy or later.was_healthy)
