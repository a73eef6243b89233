"""Injects faults into one live node, and tracks them until they expire or are healed."""

import time
from collections.abc import Callable
from dataclasses import replace

from shoal.node.chaos.faults import FaultInjectionRequest
from shoal.node.edge.grpc.client import NodeClient
from shoal.node.errors import NodeError, TimedOut, Unavailable
from shoal.node.interfaces import NodeUnreachable
from shoal.system.machine import timeouts

ARRIVAL_S = 10.0
"""How long an injection whose response was lost may still take to reach the node."""


class NodeFaultTracker:
    """Tracks the faults that this process has injected into a live node since the node last started."""

    def __init__(self, node: str, client: NodeClient, is_alive: Callable[[], bool]) -> None:
        self._node, self._client, self._is_alive = node, client, is_alive
        self._ends: dict[str, float] = {}
        """When each fault expires, in time.monotonic() seconds."""
        self._healed: set[str] = set()
        """Faults that are marked as healed here, but not yet on the node."""
        self._deferred: list[tuple[FaultInjectionRequest, float]] = []
        """The faults that began while the node was frozen, each with the time of its end."""

    def defer_fault(self, injection: FaultInjectionRequest) -> None:
        """Keep a fault for a frozen node, until ``inject_deferred_faults``."""
        self._deferred.append((injection, time.monotonic() + injection.duration_s))

    async def inject_deferred_faults(self) -> None:
        """Give a node that runs again the rest of each fault that it has missed. Raises NodeError."""
        deferred, self._deferred = self._deferred, []
        for injection, end in deferred:
            if (left_s := end - time.monotonic()) > 0:
                await self.inject_fault(replace(injection, duration_s=left_s))

    async def inject_fault(self, injection: FaultInjectionRequest) -> str:
        """Inject a fault into the node. Raises NodeError.

        Return the node's warning if the fault cannot take full effect, and otherwise "".
        """
        self._forget_expired_faults()
        is_new = injection.id not in self._ends
        if injection.id and is_new:  # before the call: if it is cancelled, the response is lost
            self._ends[injection.id] = (
                time.monotonic() + ARRIVAL_S * timeouts.timeout_scale_factor() + injection.duration_s
            )
        try:
            injected = await self._client.inject_fault(injection)
        except NodeError:  # refused: another user has a fault with this id
            if is_new:
                self._ends.pop(injection.id, None)
            raise
        except NodeUnreachable as error:
            kind = TimedOut if self._is_alive() else Unavailable
            raise kind(f"the fault cannot be injected into {self._node}: {error}") from None
        self._ends[injected.id] = time.monotonic() + injection.duration_s
        return injected.warning

    def mark_for_healing(self, ids: tuple[str, ...] = ()) -> None:
        """Mark the faults with these ids, or all faults, to be healed. The node is not contacted yet."""
        self._deferred = [waiting for waiting in self._deferred if ids and waiting[0].id not in ids]
        self._healed |= {identity for identity in self._ends if not ids or identity in ids}

    async def heal_marked_faults(self) -> None:
        """Ask the node to remove the faults that are marked to be healed.

        Raises NodeError if a fault stays active; calling this method again retries it.
        """
        self._forget_expired_faults()
        if not (ids := sorted(self._healed)):
            return
        try:
            await self._client.end_faults(ids)
        except NodeUnreachable as error:
            self._forget_expired_faults()
            if self._healed and self._is_alive():  # faults end with their node
                left = ", ".join(sorted(self._healed))
                raise TimedOut(f"the fault {left} stays in force on {self._node}: {error}") from None
        self._healed.difference_update(ids)
        self._ends = {identity: end for identity, end in self._ends.items() if identity not in ids}

    def _forget_expired_faults(self) -> None:
        now = time.monotonic()
        self._ends = {identity: end for identity, end in self._ends.items() if end > now}
        self._healed.intersection_update(self._ends)
