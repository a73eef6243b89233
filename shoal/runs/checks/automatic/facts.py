"""Defines Facts, the only input of the automatic checks. Times are seconds since the start of the run."""

import math
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

from shoal.runs.checks.automatic.programs import Program
from shoal.scenario.schema import model
from shoal.testbed.contacts import Contact
from shoal.testbed.exits import ProgramExit

CLOCK_ERROR_S = 0.05
"""Hosts stamp their events themselves, so an effect can seem to come this long before its cause."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Disturbance:
    """A fault, a step such as `stop`, a command or the end of a program, with its targets."""

    what: str
    began: float
    ended: float
    """Infinity if the disturbance is permanent, or is still in force."""
    targets: frozenset[str]
    takes_down: bool = False
    """Whether it ends the programs that it touches."""
    touches_callees: bool = True
    """False if it affects only some links, so that the targets' other callees notice nothing."""
    breaks_connections: bool = True
    """False if connections outlive it, as they outlive a delay."""
    may_last: bool = False
    """Whether it is a command of the user that nothing undoes, so that its effect may be permanent."""
    signals: frozenset[int] = frozenset()
    """For a command: the signals that it sends with `kill`, `pkill` or `killall`."""

    @property
    def is_permanent(self) -> bool:
        """Whether the run has not undone the disturbance."""
        return self.ended == math.inf

    def __str__(self) -> str:
        return f'"{self.what}" at {self.began:z.1f} s'


class ExpectedEnd(NamedTuple):
    """The statement of a step or script that a container or service had ended at time ``at``."""

    name: str
    at: float
    stated_by: str
    covers_error: bool
    """Whether it also states that the program has failed, and not only that it does not run."""


class Stall(NamedTuple):
    """A period in which a host stood still without a fault."""

    began: float
    ended: float


@dataclass(frozen=True, kw_only=True)
class Facts:
    """What a run has recorded about the user's programs until ``now``."""

    scenario: model.Scenario
    """The scenario as it was played: its timeline has the successful steps, with their real times."""
    is_simulated: bool
    now: float
    programs: Mapping[str, Program]
    contacts: Sequence[Contact] = ()
    faults: Sequence[Disturbance] = ()
    """The faults, and the steps that take something away, in the order in which they began."""
    commands: Sequence[Disturbance] = ()
    """The commands that the scenario has run in containers. Shoal does not know what they do."""
    expected_ends: Sequence[ExpectedEnd] = ()
    stalls: Sequence[Stall] = ()
    changed_role: Collection[str] = ()
    """The containers that a failover has given another role."""

    @cached_property
    def calls_of(self) -> Mapping[str, Sequence[Contact]]:
        """The contacts that each program has begun."""
        calls: dict[str, list[Contact]] = {name: [] for name in self.programs}
        for contact in self.contacts:
            calls[contact.caller].append(contact)
        return calls

    def programs_named(self, *names: str) -> frozenset[str]:
        """Return the programs that these names of containers, services or aliases stand for."""
        return frozenset(name for name, program in self.programs.items() if any(map(program.is_named, names)))

    def with_dependencies(self, names: Iterable[str], until: float = math.inf) -> frozenset[str]:
        """Return these programs, and all that they had tried to call by then, directly or through others."""
        found = set(names)
        unvisited = list(found)
        while unvisited:
            for contact in self.calls_of[unvisited.pop()]:
                if contact.at <= until + CLOCK_ERROR_S and contact.callee not in found:
                    found.add(contact.callee)
                    unvisited.append(contact.callee)
        return frozenset(found)

    def callers_of(self, names: frozenset[str], until: float = math.inf) -> frozenset[str]:
        """Return the programs that had sent a packet to one of these programs by then."""
        return frozenset(
            contact.caller
            for contact in self.contacts
            if contact.callee in names and contact.at <= until + CLOCK_ERROR_S and not contact.is_lookup_only
        )

    def faults_taking_down(self, program: Program, end: ProgramExit) -> list[Disturbance]:
        """Return the kills and stops of a program that were in force at one of its exits."""
        return [
            fault
            for fault in self.faults
            if fault.takes_down and program.name in fault.targets
            if fault.began - CLOCK_ERROR_S <= end.at <= fault.ended
        ]

    def expectation_of(self, program: Program, end: ProgramExit) -> ExpectedEnd | None:
        """Return the statement that expects an exit, or None.

        A statement is about the last exit before it. If it expects an error, it also covers the same exit
        code in the other rounds of a restart loop, and in the other tasks of a service.
        """
        for expected in sorted(self.expected_ends, key=lambda expected: not expected.covers_error):
            if not program.is_named(expected.name):
                continue
            stated = [other for other in program.exits if other.at <= expected.at + CLOCK_ERROR_S][-1:]
            if end in stated:
                return expected
            if program.swarm_service:
                tasks = (self.programs[name] for name in self.programs_named(expected.name))
                stated = [other for task in tasks for other in task.exits if other.at <= expected.at]
            can_repeat = bool(program.swarm_service) or program.restart != "no"
            if expected.covers_error and can_repeat and any(other.code == end.code for other in stated):
                return expected
        return None
