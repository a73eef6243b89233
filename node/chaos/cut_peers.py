"""Connects a node's faults with the members that they cut off (swarm/reachability.py, swarm/probes.py)."""

import asyncio
import contextlib
import math

from shoal.system.machine import timeouts

from ..interfaces import Clock, ControlRpcTransport, NodeUnreachable
from ..model.member import Member
from ..state.store_cache import StoreCache
from ..state.view import Changes
from ..swarm.probes import MemberProber
from ..swarm.reachability import TIMEOUT_S, PeerReachability
from .control import faults_that_cut_off
from .faults import GOSSIP_PORT, SWARM_PORT, Scope
from .impairments.agent import StalledWatch
from .kinds import Plane
from .table import FaultTable

WAIT_MIN_S = 0.001
RETRY_S = 1.0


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

    peers.is_cut_off = lambda name: any(faults_that_cut_off(table, name, clock.now()))
    peers.is_cut_mutual = lambda name: any(
        _is_on_both_sides(cut.fault.scope) for cut in faults_that_cut_off(table, name, clock.now())
    )
    peers.lacks_majority = lambda: table.lacks_majority(clock.now())
    peers.list_bridges = lambda: [
        name for seen in table.list_active_faults(clock.now()) for name in seen.fault.scope.bridges
    ]
    peers.listeners.append(on_reachability_changed)
    table.listeners.append(changed.set)
    ends_at = math.inf
    while True:
        await _wait_until(changed, ends_at, clock)
        ends_at = table.next_fault_change_time(clock.now()) if peers.unreachable else math.inf
        await peers.check_unreachable()


def _is_on_both_sides(scope: Scope) -> bool:
    return scope.is_mutual or scope.is_on_all_hosts


async def _wait_until(changed: asyncio.Event, at: float, clock: Clock) -> None:
    """Wait for an event, but no longer than until ``at``, and clear it."""
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(None if at == math.inf else max(WAIT_MIN_S, at - clock.now())):
            await changed.wait()
    changed.clear()


class CutNotifier:
    """Makes both sides of a cut suspect each other at once, since resting nodes send no probe to miss.

    The notice is a part of the fault, and not a message of the swarm. So ``control`` must bypass the faults.
    """

    def __init__(
        self,
        table: FaultTable,
        cache: StoreCache,
        probes: MemberProber,
        control: ControlRpcTransport,
        clock: Clock,
    ) -> None:
        self._table, self._cache, self._probes = table, cache, probes
        self._control, self._clock = control, clock
        self._changed = asyncio.Event()
        self._is_aware: dict[str, bool] = {}
        """The members that are cut off, and whether each knows it."""
        self._have_same_faults: set[str] = set()
        """The members that need no notice, as long as each fault that cuts them off is theirs too."""
        table.listeners.append(self._changed.set)
        cache.listeners.append(self._on_changes)
        probes.reachability.gets_notices = True
        probes.is_needed_by_faults = self._has_fault_that_needs_probes

    def _has_fault_that_needs_probes(self) -> bool:
        """Return whether a fault stalls the watch, or could act on calls and has touched nothing yet."""
        return any(
            isinstance(seen.fault.kind, StalledWatch)
            or (Plane.CONTROL in seen.fault.scope.planes and not seen.hits)
            for seen in self._table.list_active_faults(self._clock.now())
        )

    def _on_changes(self, changes: Changes) -> None:
        if not self._table.ways:
            return
        for change in changes.of_record_types(Member):
            if isinstance(change.after, Member):  # a member that comes back has no suspects, and is none
                is_me = change.after.name == self._table.node
                self._is_aware |= dict.fromkeys(self._is_aware if is_me else [change.after.name], False)
                self._changed.set()

    async def notify_cut_peers(self) -> None:
        """Suspect each member that a fault cuts off, and give it notice, until cancelled."""
        while True:
            again_at = self._table.next_fault_change_time(self._clock.now())
            self._probes.wake()
            self._find_cut_peers()
            await asyncio.gather(*(self._notify(name) for name, knows in self._is_aware.items() if not knows))
            if not all(self._is_aware.values()):
                again_at = min(again_at, self._clock.now() + RETRY_S)
            await _wait_until(self._changed, again_at, self._clock)

    def _find_cut_peers(self) -> None:
        table, now, before = self._table, self._clock.now(), self._is_aware
        had_same_faults = self._have_same_faults
        self._is_aware, self._have_same_faults = {}, set()
        if not table.ways:
            return
        for name in self._cache.view.members:
            ports = SWARM_PORT, GOSSIP_PORT
            scopes = [
                cut.fault.scope for port in ports for cut in faults_that_cut_off(table, name, now, port)
            ]
            if scopes and name != table.node:
                if all(map(_is_on_both_sides, scopes)):
                    self._have_same_faults.add(name)
                    self._is_aware[name] = before.get(name, True)
                else:
                    self._is_aware[name] = before.get(name, False) and name not in had_same_faults
                self._probes.doubt(name)

    async def _notify(self, name: str) -> None:
        me = self._table.node
        async with self._probes.reachability.call_limit:
            if (member := self._cache.view.members.get(name)) is None:
                return
            self._is_aware[name] = True
            self._probes.reachability.record_own_notice(name)
            try:
                async with timeouts.timeout(TIMEOUT_S):
                    if await self._control.check_suspects(member.control_address, sender=me, suspects=[me]):
                        return
            except NodeUnreachable, TimeoutError:
                pass
            self._is_aware[name] = False
