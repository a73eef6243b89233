"""Connects a node's faults with the members that they have made unreachable (swarm/reachability.py)."""

import asyncio
import contextlib
import math

from ..interfaces import Clock
from ..swarm.reachability import PeerReachability
from .control import faults_that_cut_off
from .table import FaultTable

WAIT_MIN_S = 0.001


async def follow_cut_peers(table: FaultTable, peers: PeerReachability, clock: Clock) -> None:
    """Record which faults make members unreachable, and check those members as soon as a fault ends.

    Without the record, a fault could seem to touch nothing, because no packet is sent to such a member.
    Without the prompt check, requests would fail after the heal. This runs until it is cancelled.
    """
    changed = asyncio.Event()

    def on_reachability_changed(name: str) -> None:
        if name in peers.unreachable:
            for active in faults_that_cut_off(table, name, clock.now()):
                active.dropped_peers.add(name)
            changed.set()

    peers.listeners.append(on_reachability_changed)
    table.listeners.append(changed.set)
    ends_at = math.inf
    while True:
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(
                None if ends_at == math.inf else max(WAIT_MIN_S, ends_at - clock.now())
            ):
                await changed.wait()
        changed.clear()
        ends_at = table.next_fault_change_time(clock.now()) if peers.unreachable else math.inf
        await peers.check_unreachable()
