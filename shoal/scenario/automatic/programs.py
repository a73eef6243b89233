"""Defines Program, the subject of the automatic checks: a container, with those that have replaced it."""

from __future__ import annotations

import re
from bisect import bisect_left
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from shoal.scenario.docker.commands import TrackedContainer
from shoal.scenario.schema import model
from shoal.scenario.worlds.contacts import Contact
from shoal.scenario.worlds.exits import ProgramExit
from shoal.scenario.worlds.transcript import ContainerOutput, MainProcessSummary


@dataclass(frozen=True, kw_only=True, eq=False)
class Program:
    """The history of the main program of a container, or of one slot of a swarm service.

    Times are seconds since the start of the run.
    """

    name: str
    aliases: frozenset[str] = frozenset()
    """The name of its service, its network aliases, and the names and ids of its containers."""
    swarm_service: str = ""
    is_in_project: bool = False
    nodes: frozenset[str] = frozenset()
    networks: frozenset[str] = frozenset()
    """Its networks, if the scenario names them."""
    restart: str = "no"
    is_server: bool = False
    """Whether the scenario uses it, or it has a published port, a health check or `restart: always`."""
    is_helper: bool = False
    """Whether it runs only built-in tools, as a container from which requests are sent does."""
    exits: tuple[ProgramExit, ...] = ()
    running_since: float | None = None
    was_healthy: bool = False
    worked_at: Sequence[float] = ()
    """The sorted times of the successful requests to it, and of the successful operations in it."""
    failed_start: str = ""
    aborted: str = ""
    last_lines: tuple[str, ...] = ()

    @property
    def is_running(self) -> bool:
        """Whether the program runs now."""
        return self.running_since is not None

    @property
    def name_in_keys(self) -> str:
        """The name by which a key such as `may_crash` refers to the program."""
        return self.swarm_service or self.name

    def is_named(self, name: str) -> bool:
        """Return whether a name or id stands for this program."""
        return name == self.name or name in self.aliases

    def is_listed_in(self, allowance: model.Allowance) -> bool:
        """Return whether the value of a key such as `may_crash` covers this program."""
        if isinstance(allowance, bool):
            return allowance
        return any(map(self.is_named, allowance))

    def has_worked(self, since: float, end: ProgramExit) -> bool:
        """Return whether the program served a request, or became healthy, between ``since`` and an exit."""
        if end.was_healthy and end.started >= since:
            return True
        return bisect_left(self.worked_at, since) < bisect_left(self.worked_at, end.at)


def programs_of_run(
    scenario: model.Scenario,
    output: ContainerOutput,
    containers: Mapping[str, TrackedContainer],
    successes: Mapping[str, Sequence[float]],
) -> dict[str, Program]:
    """Return the programs of a run by name. ``successes`` has the times at which each name has worked."""
    histories: dict[str, list[MainProcessSummary]] = {}
    for process in output.programs:
        histories.setdefault(_program_name(process), []).append(process)
    used = _names_used_by(scenario)
    programs = {
        name: _merge_containers(name, history, containers.get(name), used)
        for name, history in histories.items()
    }
    holders = Counter(alias for program in programs.values() for alias in program.aliases)
    for name, program in programs.items():
        # A success under a shared name does not tell which replica has answered.
        own_names = [alias for alias in program.aliases if holders[alias] == 1]
        times = sorted(at for alias in own_names for at in successes.get(alias, ()))
        programs[name] = replace(program, worked_at=times)
    return programs


def contacts_between_programs(output: ContainerOutput) -> list[Contact]:
    """Return the contacts of a run, with the names of programs in place of the names of containers."""
    names = {process.container: _program_name(process) for process in output.programs}
    return [
        contact._replace(caller=names[contact.caller], callee=names[contact.callee])
        for contact in output.contacts
        if contact.caller in names and contact.callee in names
        if names[contact.caller] != names[contact.callee]
    ]


def hostname_of(target: str) -> str:
    """Return the host name in the target of a request, such as "web" in "http://web:8000/path"."""
    return re.split(r"[:/]", target.split("://", 1)[-1], maxsplit=1)[0]


def _program_name(process: MainProcessSummary) -> str:
    """Return the name of a container, without the id if it is a task: "web.1" for "web.1.ID"."""
    return process.container.rpartition(".")[0] if process.service else process.container


def _merge_containers(
    name: str, history: Sequence[MainProcessSummary], placed: TrackedContainer | None, used: set[str]
) -> Program:
    latest = next((process for process in reversed(history) if process.is_running), history[-1])
    aliases = {name, latest.service}
    for process in history:
        aliases.update((process.container, process.container_id))
    if placed is not None:
        aliases.update((placed.service, *placed.spec.aliases))
    aliases.discard("")
    was_healthy = any(process.was_healthy for process in history)
    program = Program(
        name=name,
        aliases=frozenset(aliases),
        swarm_service=latest.service,
        nodes=frozenset(process.node for process in history),
        is_server=was_healthy or not used.isdisjoint(aliases),
        exits=tuple(sorted((end for process in history for end in process.exits), key=lambda end: end.at)),
        running_since=latest.running_since,
        was_healthy=was_healthy,
        failed_start=latest.failed_start,
        aborted=latest.aborted,
        last_lines=latest.last_lines,
    )
    if placed is None:
        return program
    spec = placed.spec
    return replace(
        program,
        is_in_project=bool(placed.service),
        networks=frozenset(() if placed.service else placed.networks),
        restart=spec.restart,
        is_server=program.is_server or bool(spec.publish) or spec.restart in ("always", "unless-stopped"),
        is_helper=not (placed.service or spec.runs_user_program),
    )


def _names_used_by(scenario: model.Scenario) -> set[str]:
    """Return the names of the containers and services that traffic, watches and commands use."""
    names = {step.container for step in scenario.timeline if isinstance(step, model.ExecStep)}
    for traffic in scenario.traffic:
        names.update((*traffic.source_containers, hostname_of(traffic.to)))
    for watch in scenario.watch.values():
        names.update(watch.containers)
    for setup in scenario.setup:
        names.update(setup.containers)
    return names
