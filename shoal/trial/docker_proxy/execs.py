"""Follows the commands that the tests run in services, so that a fault can wait for them."""

import asyncio
import math
from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field


@dataclass(slots=True)
class ServiceExec:
    """A command of the tests in a service. Times are on the event loop's clock."""

    service: str
    began: float
    ended: float = math.inf
    """When the tests have asked for its exit code."""


@dataclass(slots=True)
class ExecGate:
    """Holds the tests at the end of their last command that prepares a service, until ``opened`` is set."""

    counts: Mapping[str, int]
    """After how many commands in each service the tests are held."""
    is_reached: bool = False
    opened: asyncio.Event = field(default_factory=asyncio.Event)


class ServiceExecs:
    """The commands of one run of the tests."""

    def __init__(self) -> None:
        self.all: list[ServiceExec] = []
        self.by_id: dict[str, ServiceExec] = {}
        """Those that a host has created."""
        self.gate: ExecGate | None = None

    def begin(self, service: str) -> ServiceExec:
        """Note that the tests ask for a command in a service, which may be down."""
        self.all.append(ServiceExec(service, asyncio.get_running_loop().time()))
        return self.all[-1]

    async def end(self, identity: str) -> None:
        """Note that the tests are about to get the exit code of a command, and hold them at the gate."""
        command, gate = self.by_id.get(identity), self.gate
        if command is None or command.ended < math.inf:
            return
        command.ended = asyncio.get_running_loop().time()
        ended = Counter(other.service for other in self.all if other.ended < math.inf)
        if gate is not None and not gate.is_reached and ended >= Counter(gate.counts):
            gate.is_reached = True
            await gate.opened.wait()
