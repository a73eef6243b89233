"""Records when each fault of a run, including kills and pauses, really began and ended, and why.

Real times can differ from the planned times in the scenario. So `heal` steps, the recovery checks, the
verdict and the report all use this record.
"""

import asyncio
import math
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import NamedTuple

from shoal.docker.deployment.commands import TrackedContainer
from shoal.node.chaos.faults import FaultInjectionRequest
from shoal.node.chaos.kinds import Plane
from shoal.node.chaos.table import FaultCount
from shoal.scenario.results.fault_effects import Ending
from shoal.scenario.schema.descriptions import describe_step
from shoal.scenario.schema.fault_steps import PartitionStep
from shoal.scenario.schema.model import AnyStep, KillStep, LifecycleStep, PauseStep
from shoal.testbed.interface import PowerFailureDataLoss

FAULTS_MAX = 100_000
"""How many faults are kept. Beyond this number the oldest are dropped, and the run is undecided."""
ROUNDING_S = 1e-6


class NodeInjection(NamedTuple):
    """One node's part of a fault."""

    node: str
    request: FaultInjectionRequest


@dataclass(slots=True, eq=False)
class FaultOnNode:
    """A fault as injected into one node, with that node's latest count of the packets or calls affected."""

    node: str
    fault: Fault
    count: FaultCount | None = None
    is_exact: bool = True
    is_witness: bool = False
    """Whether the node only knows of a partition, whose packets other nodes drop."""


@dataclass(slots=True, eq=False)
class Fault:
    """One fault of a run. Times are seconds since the start."""

    number: int
    step: AnyStep
    began: float
    hosts: frozenset[str]
    """The nodes that had the user's containers when it began."""
    ended: float | None = None
    why: Ending | None = None
    expires: float = math.inf
    """The time at which the fault expires by itself, as faults in a node's fault table do."""
    undo: Callable[[], Awaitable[None]] | None = None
    """Ends a fault that does not end by itself. None once it has been called."""
    is_armed: bool = False
    """Whether the fault is a kill that still waits for its crash point."""
    is_over: asyncio.Event = field(default_factory=asyncio.Event)
    planes: tuple[Plane, ...] = ()
    injections: list[NodeInjection] = field(default_factory=list)
    """What each node must apply, also after a restart."""
    shares: list[FaultOnNode] = field(default_factory=list)
    touched: Callable[[], int] = lambda: 1
    """Returns the hit count of a fault that is not in the nodes' fault tables."""
    warnings: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    why_not_tried: str = ""
    """Why no fault of this kind can hit its target, if that has turned out."""
    powerless: tuple[str, ...] = ()
    """For a power failure: the containers that it hit."""
    losses: dict[str, PowerFailureDataLoss] = field(default_factory=dict)
    """What it did to the watched volumes of those containers that have any."""
    as_written: AnyStep | None = None
    """The step with the names of its sites, whose members ``step`` lists."""

    @property
    def what(self) -> str:
        """The description of the fault's step."""
        return describe_step(self.as_written or self.step)


class FaultHistory:
    """Records when each fault of a run began and ended. Faults are keyed by the number of their step."""

    def __init__(self, now: Callable[[], float], containers: Mapping[str, TrackedContainer]) -> None:
        self.faults: dict[int, Fault] = {}
        self.dropped = 0
        self._now, self._containers = now, containers
        self._open: dict[Fault, None] = {}

    def record_fault_start(self, number: int, step: AnyStep) -> Fault:
        """Record that a step's fault is in force from now on."""
        self.active_faults()
        if len(self.faults) >= FAULTS_MAX:
            del self.faults[next(iter(self.faults))]
            self.dropped += 1
        hosts = frozenset(placed.node for placed in self._containers.values())
        fault = self.faults[number] = Fault(number, step, self._now(), hosts)
        self._open[fault] = None
        return fault

    def active_faults(self) -> list[Fault]:
        """Return the faults that have not ended, the oldest first."""
        for fault in [fault for fault in self._open if fault.expires <= self._now() + ROUNDING_S]:
            self.close(fault, "time")
        return list(self._open)

    def count_ended_faults(self) -> int:
        """Return how many faults are over."""
        return self.dropped + len(self.faults) - len(self.active_faults())

    def had_fault_since(self, since: float) -> bool:
        """Return whether a fault was in force after this time."""
        return bool(self.active_faults()) or any(
            (fault.ended or 0.0) >= since for fault in self.faults.values()
        )

    def is_node_unavailable(self, node: str) -> bool:
        """Return whether a node is killed, paused or restarting."""
        return any(
            isinstance(fault.step, LifecycleStep) and fault.step.node == node
            for fault in self.active_faults()
        )

    def containers_taken_away(self, fault: Fault) -> set[str]:
        """Return the containers that a fault kills or pauses, or that are on the first side of its cut."""
        step, names = fault.step, tuple[str, ...]()
        if isinstance(step, KillStep | PauseStep) and not fault.is_armed:
            names = (step.target_name,)
        elif isinstance(step, PartitionStep) and not step.shape:
            names = step.groups[0] if step.groups else step.containers or step.on
        return {name for name, placed in self._containers.items() if name in names or placed.node in names}

    def close(self, fault: Fault, why: Ending) -> None:
        """Mark a fault as ended for the reason ``why``, unless it is already marked.

        The recorded end is the current time, or the fault's expiry time if that is earlier.
        """
        if fault.ended is None:
            fault.ended, fault.why, fault.undo = round(min(self._now(), fault.expires), 9), why, None
            fault.is_over.set()
            del self._open[fault]

    def record_failed_injection(self, fault: Fault, reason: str) -> None:
        """Record that a fault could not be injected, and why."""
        fault.warnings.append(reason)
        self.close(fault, "refusal")

    def discard_unaccepted_fault(self, fault: Fault) -> None:
        """Forget a fault that no node has accepted."""
        del self.faults[fault.number], self._open[fault]

    async def undo_kill_or_pause(self, fault: Fault, why: Ending) -> None:
        """Undo a kill or a pause. If another task is already undoing it, wait until that task is done."""
        undo, fault.undo = fault.undo, None
        if undo is None:
            await fault.is_over.wait()
            return
        try:
            await undo()
        finally:
            self.close(fault, why)

    async def wait_until_ended(self, fault: Fault) -> None:
        """Wait until a fault has ended."""
        while fault in self.active_faults():
            left_s = fault.expires + ROUNDING_S - self._now()
            with suppress(TimeoutError):
                async with asyncio.timeout(left_s if left_s < math.inf else None):
                    await fault.is_over.wait()
