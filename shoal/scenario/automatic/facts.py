"""Defines RecoveryCheckContext: what the automatic checks know about a run, and what its scenario allows."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property

from shoal.judge.printed import compile_pattern
from shoal.scenario.automatic.disturbances import DisruptiveAction
from shoal.scenario.docker.commands import TrackedContainer
from shoal.scenario.observers.parties import InfrastructureSlowdown
from shoal.scenario.schema import model
from shoal.scenario.worlds.exits import FATAL_SIGNALS, ProgramExit
from shoal.scenario.worlds.last_error import last_error
from shoal.scenario.worlds.transcript import MainProcessSummary


@dataclass(frozen=True, kw_only=True)
class RecoveryCheckContext:
    """The input of the crash and recovery checks: a run's scenario, programs and faults so far.

    Times are seconds since the start of the run.
    """

    scenario: model.Scenario
    """The scenario as it was played: its timeline has the executed steps, with their real start times."""
    is_simulated: bool
    programs: Sequence[MainProcessSummary]
    containers: Mapping[str, TrackedContainer]
    disturbances: Sequence[DisruptiveAction]
    """The disturbances of the run, sorted by their start times."""
    troubles: Sequence[InfrastructureSlowdown]
    first_served: Mapping[str, float]
    """The time of the first successful request to each name, or operation in each container."""
    seen_exits: Collection[str]
    """The containers whose exit a script has observed. The automatic checks ignore these exits."""
    has_script_executed: bool
    """Whether a script has run a command in a container outside of a step."""

    @cached_property
    def permanent_disruptions(self) -> list[DisruptiveAction]:
        """The faults and disruptive steps that were never undone, such as a `stop` without a `start`."""
        return [disturbance for disturbance in self.disturbances if disturbance.is_lasting]

    @cached_property
    def ended_disruptions(self) -> list[DisruptiveAction]:
        """The faults and disruptive steps that were temporary, and are over."""
        return [disturbance for disturbance in self.disturbances if not disturbance.is_lasting]

    @cached_property
    def last_disruption_end_time(self) -> float:
        """The time at which the last temporary fault or disruptive step ended, or 0 if there was none."""
        return max((disturbance.ended for disturbance in self.ended_disruptions), default=0.0)

    @cached_property
    def program_names_and_aliases(self) -> set[str]:
        """The container names, service names and network aliases of all programs in the run."""
        return {name for program in self.programs for name in self.all_names_of_program(program)}

    @cached_property
    def names_expected_down(self) -> set[str]:
        """The containers and services that a step expects to fail, or to be gone after the faults."""
        names = set(self.seen_exits)
        for step in self.scenario.timeline:
            is_late = step.at >= self.last_disruption_end_time
            if isinstance(step, model.ExecStep) and step.code < 0 and is_late:
                names.add(step.container)
            if not isinstance(step, model.ExpectStep):
                continue
            if step.task_error or step.running == 0 or step.update not in (None, "updating", "completed"):
                names.add(step.service)
            if is_late and (step.reachable is False or step.addresses == ()):
                names.add(step.to or step.resolves)
        return names

    def all_names_of_program(self, program: MainProcessSummary) -> set[str]:
        """Return the name of a program's container, that of its service, and its aliases."""
        names = {program.container, program.service}
        if placed := self.containers.get(program.container):
            names.update((placed.service, *placed.spec.aliases))
        return names - {""}

    @cached_property
    def names_used_by_scenario(self) -> set[str]:
        """The names of the containers and services that the scenario's traffic, watches and commands use."""
        scenario = self.scenario
        names = {
            name
            for traffic in scenario.traffic
            for name in (*traffic.source_containers, hostname_of_traffic_target(traffic.to))
        }
        names.update(name for watch in scenario.watch.values() for name in watch.containers)
        names.update(name for setup in scenario.setup for name in setup.containers)
        names.update(step.container for step in scenario.timeline if isinstance(step, model.ExecStep))
        return names

    def has_only_observed_since(self, since: float) -> bool:
        """Return whether the run has only observed the user's system, without interfering.

        That means no fault and no `exec` at any time, and only read-only steps after time ``since``.
        """
        for step in self.scenario.timeline:
            only_looks = isinstance(step, model.WaitStep | model.HealStep) or (
                isinstance(step, model.ExpectStep) and step.method is None and step.body is None
            )
            if isinstance(step, model.ExecStep) or (step.at > since and not only_looks):
                return False
        return not (self.disturbances or self.has_script_executed)

    def is_server(self, program: MainProcessSummary) -> bool:
        """Return whether a program appears to be a long-running server rather than a one-off job.

        The signs are a published port, a policy that always restarts it, a passed health check, or being used
        by the scenario's traffic, watches or commands.
        """
        placed = self.containers.get(program.container)
        if placed is not None and (
            placed.spec.publish or placed.spec.restart in ("always", "unless-stopped")
        ):
            return True
        return program.was_healthy or bool(self.names_used_by_scenario & self.all_names_of_program(program))

    def is_normal_exit_of_one_off_job(self, program: MainProcessSummary, end: ProgramExit) -> bool:
        """Return whether an exit is the normal end of a one-off job, whatever its exit code is."""
        placed = self.containers.get(program.container)
        if program.service or (placed is not None and (placed.service or placed.spec.restart != "no")):
            return False
        has_crashed = end.code in FATAL_SIGNALS or end.is_out_of_memory or last_error([end.message])
        return end is program.exits[0] and not has_crashed and not self.is_server(program)

    def exemption_applies_to_program(self, allowance: model.Allowance, program: MainProcessSummary) -> bool:
        """Return whether a scenario setting such as `may_crash` applies to a program.

        ``allowance`` is the setting's value: a boolean for all programs, or a list of names.
        """
        if isinstance(allowance, bool):
            return allowance
        return not self.all_names_of_program(program).isdisjoint(allowance)

    def expects_exit(self, program: MainProcessSummary, end: ProgramExit) -> bool:
        """Return whether the scenario expects this exit of a program.

        It does if the program is a one-off job, if a step expects the program to be down, or if a `judge`
        rule requires the error message that the program printed.
        """
        if self.all_names_of_program(
            program
        ) & self.names_expected_down or self.is_normal_exit_of_one_off_job(program, end):
            return True
        return last_error([end.message]) != "" and any(
            compile_pattern(rule.printed).search(end.message)
            for rule in self.scenario.judge
            if rule.at_least and (not rule.containers or program.container in rule.containers)
        )


def hostname_of_traffic_target(target: str) -> str:
    """Return the host name in a traffic target, such as "web" in "http://web:8000/path"."""
    return re.split(r"[:/]", target.split("://", 1)[-1], maxsplit=1)[0]
