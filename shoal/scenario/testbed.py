"""Defines what a scenario needs of a world. The simulated world and a live cluster both provide it.

The runner (runner.py) uses only this protocol. If a world cannot do something, it raises NotHere, and the
text says which world can.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Protocol

from shoal.judge.verdict import Verdict
from shoal.node.chaos.faults import Injection
from shoal.node.chaos.table import FaultCount
from shoal.node.datapath.hop import Hop
from shoal.scenario.exchanges import Exchange
from shoal.scenario.invariants.snapshot import SwarmSnapshot
from shoal.scenario.model import DiskStep
from shoal.scenario.transcript import Printed


class NotHere(Exception):
    """This world cannot do this. The text says why, and which world can."""


@dataclass(frozen=True, slots=True)
class Outcome:
    """The result of a command in a container, or of a request."""

    code: int
    """The exit code, or the HTTP status of a request. -1 means that there was no answer; the text says
    why."""
    text: str


class RunObserver(Protocol):
    """Hears what happens on a testbed."""

    def snapshot(self, snapshot: SwarmSnapshot) -> None:
        """Something has changed, or some time has passed."""

    def hop(self, node: str, hop: Hop) -> None:
        """A frame took a step on a node."""

    def late_hop(self, node: str, hop: Hop, at: float) -> None:
        """A frame took a step at an earlier moment.

        This is only for reports; it comes too late for checkers.
        """

    def exchange(self, exchange: Exchange) -> None:
        """A node got an answer from a store or another node, or gave up."""

    def earlier_exchange(self, exchange: Exchange, at: float) -> None:
        """The same, at a moment before the scenario began. This is only for reports."""


class Hosts(Protocol):
    """Starts, stops and freezes nodes, and gives them faults."""

    def nodes(self) -> tuple[str, ...]:
        """Return the names of all nodes, also of those that are down."""

    async def kill(self, node: str) -> None:
        """End a node at once, as a power failure does."""

    async def start(self, node: str) -> None:
        """Start a node, and return when it answers."""

    async def restart(self, node: str) -> None:
        """Stop a node gracefully, and start it again."""

    async def pause(self, node: str) -> None:
        """Freeze a node: nothing runs, and its socket buffers fill."""

    async def resume(self, node: str) -> None:
        """Let a frozen node continue."""

    # -- faults -----------------------------------------------------------------------------------

    async def inject(self, node: str, injection: Injection) -> str:
        """Give a node a fault, and return a sentence about what it does not reach, or "".

        If the node is down, nothing happens.
        """

    async def heal(self, ids: tuple[str, ...] = ()) -> None:
        """End the faults with these ids on all nodes; without ids, all faults."""

    async def fault_counts(self, node: str) -> Sequence[FaultCount]:
        """Return what the faults of a node have touched since its start; nothing if it does not answer."""

    async def disturb_disk(self, node: str, step: DiskStep) -> Callable[[], int]:
        """Make the disk of a node slow or full, as long as the step says. Raises NotHere.

        Returns a function that says how many calls the fault has delayed or refused.
        """

    async def lose_store_member(self, member: int, duration_s: float) -> None:
        """Take down one member of the store's cluster for a time. Raises NotHere."""


class Testbed(Hosts, Protocol):
    """A world in which a scenario is played.

    Times are seconds since ``begin``; before it they mean nothing.
    """

    world: str
    """"simulated" or "live"."""

    def begin(self) -> None:
        """Set the clock to 0. The networks and containers of the scenario exist by now."""

    def now(self) -> float:
        """Return the seconds since the start."""

    async def sleep_until(self, at: float) -> None:
        """Wait until this moment."""

    # -- what users do ----------------------------------------------------------------------------

    async def request(self, node: str, method: str, path: str, body: object = None) -> Outcome:
        """Send a request to the Engine API of a node. The text of the outcome is the body of the answer."""

    async def execute(
        self, node: str, container: str, command: tuple[str, ...], timeout_s: float = ...
    ) -> Outcome:
        """Run a command as `docker exec` does, and return its exit code and output."""

    async def output(self, *, others: bool = False) -> Printed:
        """Return all that the containers and tasks of this run have printed so far, and what is missing.

        ``others``: also containers that somebody else has created on a shared cluster meanwhile.
        """

    # -- what observers see -----------------------------------------------------------------------

    async def snapshot(self) -> SwarmSnapshot:
        """Return the state of the whole swarm at this moment."""

    def take_crashes(self) -> Verdict:
        """Return the crashes in tasks and callbacks of nodes since the last call."""

    def watch(self, observer: RunObserver, *, closely: bool, each_change: bool = True) -> None:
        """Show the observer what happens.

        ``closely``: hops and exchanges, if this world can; ``each_change``: a snapshot after each change.
        """
