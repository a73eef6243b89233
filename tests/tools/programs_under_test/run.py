"""Plays one seed: members on hosts of their own, clients that record what they were told, and faults."""

from dataclasses import dataclass
from pathlib import Path

import shoal
from shoal.judge import History, Operation, read_history
from shoal.scripting.logs import LogLine
from tests.tools.programs_under_test.faults import Fault, Kind, Member, draw

PROGRAMS = Path(__file__).parent / "programs"
ADDRESSES = "10.9.0"
"""Members keep their addresses when they start again, as servers do."""
CALM_S_MAX = 100
"""How long clients wait for the members to agree, after the last fault."""


@dataclass(frozen=True, slots=True)
class Setup:
    """What runs: ``python PROGRAM ... NAME OTHER ...`` on each host, and clients on one more."""

    program: tuple[str, ...]
    """The program of the members, and its first arguments."""
    requests: str
    """What clients ask for: FUNCTION:KEY,..."""
    faults: tuple[Kind, ...]
    members: int = 3
    clients: int = 2
    begin_s: float = 2.5
    """How long the members have before the clients come."""
    work_s: float = 12.0
    """How long clients ask, and faults come."""
    may_crash: bool = False
    """Whether members may crash and stay down. Otherwise the automatic checks raise AssertionError."""


@dataclass(frozen=True, slots=True)
class Run:
    """What came of one seed."""

    begin: float
    """When clients and faults began, in seconds."""
    faults: tuple[Fault, ...]
    logs: tuple[LogLine, ...]
    """What all containers have printed."""

    @property
    def history(self) -> History:
        """What the clients were told."""
        return read_history(self.logs)

    def story(self) -> str:
        """Tell what happened, a line for each event. The same seed tells the same."""
        faults = [LogLine(self.begin + fault.at, "fault", fault.text) for fault in self.faults]
        return "".join(f"{at:9.4f} {who:6} {what}\n" for at, who, what in sorted([*faults, *self.logs]))

    @property
    def states(self) -> dict[str, Operation]:
        """The last question of each member for its state."""
        return {operation.server: operation for operation in self.history if operation.function == "state"}


def play(setup: Setup, seed: int, programs: Path = PROGRAMS) -> Run:
    """Play a seed to its end. ``programs`` is the folder that all containers see."""
    members = [Member(f"m{number}", f"node-{number}") for number in range(1, setup.members + 1)]
    names = [member.name for member in members]
    options = {"image": "python", "files": programs, "network": "app"}
    exempt = names if setup.may_crash else []
    with shoal.simulated(nodes=setup.members + 1, seed=seed, may_crash=exempt, may_stay_down=exempt) as swarm:
        swarm.create_network("app", subnet=f"{ADDRESSES}.0/24")
        for number, member in enumerate(members, 11):
            command = *setup.program, member.name, *(name for name in names if name != member.name)
            address = f"{ADDRESSES}.{number}"
            place = {"on": member.host, "address": address, "restart": "always"}
            swarm.run(member.name, "python", *command, **place, **options)
        swarm.sleep(setup.begin_s)
        arguments = str(setup.work_s), setup.requests, *names
        clients = [
            swarm.run(name, "python", "client.py", name, *arguments, on=swarm.hosts[-1], **options)
            for name in [f"c{number}" for number in range(1, setup.clients + 1)]
        ]
        begin = swarm.now
        faults = draw(swarm.random, members, swarm.hosts, setup.faults, setup.work_s)
        for fault in faults:
            swarm.sleep(max(0.0, begin + fault.at - swarm.now))
            try:
                swarm.do(fault.action, **fault.options)
            except shoal.Refused:
                if fault.action not in ("kill", "start", "pause"):  # these can meet a member that is down
                    raise
        swarm.sleep(max(0.0, begin + setup.work_s - swarm.now))
        for client in clients:
            client.wait(CALM_S_MAX)
        return Run(begin, tuple(faults), tuple(swarm.logs))
