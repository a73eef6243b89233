"""Defines Program, the subject of the automatic checks: a container, with those that have replaced it."""

import math
import re
from bisect import bisect_left
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from shoal.docker.deployment.commands import TrackedContainer
from shoal.scenario.schema import model
from shoal.testbed.contacts import Contact
from shoal.testbed.exits import ProgramExit
from shoal.testbed.transcript import ContainerOutput, MainProcessSummary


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
    is_steady: bool = False
    """Whether a baseline without faults has shown that it neither finishes nor runs out of memory."""
    is_helper: bool = False
    """Whether it runs only built-in tools, as a container from which requests are sent does."""
    exits: tuple[ProgramExit, ...] = ()
    running_since: float | None = None
    was_healthy: bool = False
    worked_at: Sequence[float] = ()
    """The sorted times of the successful requests to it, and of the successful operations in it."""
    is_probed: bool = False
    """Whether a health check, or traffic that only this program answers, shows when it is up."""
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


class Successes(NamedTuple):
    """The times at which requests from a container to a target, or operations in a container, succeeded."""

    source: str
    target: str
    times: Sequence[float]
    is_regular: bool = True
    """False for the single request of a step."""


def programs_of_run(
    scenario: model.Scenario,
    output: ContainerOutput,
    containers: Mapping[str, TrackedContainer],
    successes: Iterable[Successes],
) -> dict[str, Program]:
    """Return the programs of a run by name."""
    histories: dict[str, list[MainProcessSummary]] = {}
    for process in output.programs:
        histories.setdefault(_program_name(process), []).append(process)
    used = _names_used_by(scenario)
    programs = {
        name: _merge_containers(name, history, containers.get(name), used)
        for name, history in histories.items()
    }
    contacts = contacts_between_programs(output)
    for source, target, times, is_regular in successes:
        servers = servers_of(programs, contacts, source, target)
        for server in (programs[name] for name in servers):
            # Any replica may have answered. They start alike, but one of them can fail to come up again.
            until = server.exits[0].at if len(servers) > 1 and server.exits else math.inf
            programs[server.name] = replace(
                server,
                is_server=True,
                is_probed=server.is_probed or (is_regular and len(servers) == 1),
                worked_at=sorted([*server.worked_at, *(at for at in times if at < until)]),
            )
    return programs


def servers_of(
    programs: Mapping[str, Program], contacts: Iterable[Contact], source: str, target: str
) -> frozenset[str]:
    """Return the programs behind the name, address or URL to which a container sends requests."""
    host, port = _host_and_port(target)
    spellings = {host.lower(), f"{host}:{port}"}
    named = {name for name, program in programs.items() if program.is_named(host)}
    called = {
        contact.callee
        for contact in contacts
        if contact.caller == source and spellings.intersection(contact.called_as)
    }
    return frozenset(called or named)


def contacts_between_programs(output: ContainerOutput) -> list[Contact]:
    """Return the contacts of a run, with the names of programs in place of the names of containers.

    A job that has finished, such as a backup, is no dependency merely because it has shared a volume.
    """
    finished = {
        process.container
        for process in output.programs
        if not process.is_running and all(end.code == 0 and not end.is_stopped for end in process.exits)
    }
    names = {process.container: _program_name(process) for process in output.programs}
    return [
        contact._replace(caller=names[contact.caller], callee=names[contact.callee])
        for contact in output.contacts
        if contact.caller in names and contact.callee in names
        if names[contact.caller] != names[contact.callee]
        if not (contact.is_sharing_only and finished & {contact.caller, contact.callee})
    ]


def hostname_of(target: str) -> str:
    """Return the host name in the target of a request, such as "web" in "http://web:8000/path"."""
    return _host_and_port(target)[0]


def _host_and_port(target: str) -> tuple[str, str]:
    authority = target.split("://", 1)[-1].partition("/")[0]
    if found := re.fullmatch(r"(\[.*\]|[^:]*):(\d+)", authority):
        return found[1].strip("[]"), found[2]
    return authority.strip("[]"), "80"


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
        is_probed=was_healthy,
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
        names.update((*traffic.source_containers, *map(hostname_of, traffic.targets)))
    for watch in scenario.watch.values():
        names.update(watch.containers)
    for setup in scenario.setup:
        names.update(setup.containers)
    return names
