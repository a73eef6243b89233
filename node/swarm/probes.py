"""Probes the other members of the swarm, and announces new revisions of the store to them.

A probe costs far more CPU time than all else that an idle node does. So a node that *rests* (the setting
idle_pause_s) probes only while it has a reason:

* somebody looks at the results, as the live page and Prometheus do;
* a member has not answered, or a fault cuts it off (chaos/cut_peers.py);
* the store is away, so that no lease shows who lives;
* a fault needs calls to act on;
* it is a manager, and another manager has not answered since its start (roll_call.py).
"""

import asyncio
import random
from collections.abc import Callable, Iterable
from dataclasses import dataclass

from ..interfaces import Clock, ControlRpcTransport, NodeUnreachable
from ..model.member import Member, NodeRecord
from ..state.store_cache import StoreCache
from ..state.view import Changes
from .reachability import PeerReachability, sample
from .roll_call import QuorumProber

PROBE_INTERVAL_S = 1.0
PROBE_TIMEOUT_S = 0.5
PROBES_AT_ONCE = 3
"""Members probed per interval, chosen at random, so that load grows linearly with the swarm's size."""


@dataclass(slots=True)
class MemberHealth:
    """The results of this node's probes of another member, and the last revision announced to it."""

    round_trip_s: float | None = None
    answered_at: float | None = None
    failures: int = 0
    notified: int = 0
    """The newest store revision that this node has announced to the member."""


class MemberProber:
    """Probes other members in rounds, and keeps the results. ``node`` is this node's name."""

    def __init__(
        self,
        node: str,
        cache: StoreCache,
        control: ControlRpcTransport,
        reachability: PeerReachability,
        roll_call: QuorumProber,
        *,
        rests: bool,
    ) -> None:
        self._node, self._cache, self._control = node, cache, control
        self.reachability, self._roll_call = reachability, roll_call
        self.rests = rests
        self.health: dict[str, MemberHealth] = {}
        self.newest_announced = 0
        """The newest revision of the store that another member has told of."""
        self.is_needed_by_faults: Callable[[], bool] = lambda: False
        self._doubted: dict[str, None] = {}
        """The members that are probed until they answer."""
        self._is_looked_at = False
        self._woken = asyncio.Event()
        cache.listeners.append(self._on_changes)
        cache.connection_listeners.append(self._on_connection_changed)
        reachability.listeners.append(self._on_reachability_changed)

    def reset(self) -> None:
        """Forget the members of the former swarm."""
        self.health.clear()
        self._doubted.clear()
        self.newest_announced = 0

    def wake(self) -> None:
        """Have a resting node check whether it has a reason to probe."""
        self._woken.set()

    def note_look(self) -> None:
        """Make one more round of probes, because somebody reads their results."""
        self._is_looked_at = True
        self.wake()

    def doubt(self, name: str) -> None:
        """Suspect a member, and probe it until it answers."""
        if name != self._node and name in self._cache.view.members:
            self._doubted[name] = None
            self.reachability.suspect(name)
            self.wake()

    def _on_changes(self, changes: Changes) -> None:
        for change in changes.of_record_types(Member, NodeRecord):
            self.wake()
            if isinstance(change.before, Member) and change.after is None:
                self.health.pop(change.before.name, None)
                self._doubted.pop(change.before.name, None)
                self._roll_call.forget_member(change.before.name)

    def _on_connection_changed(self, is_connected: bool, _reason: str) -> None:
        if self.rests and not is_connected:  # this node may be the one that is cut off
            for name in sample(random.Random(self._node), self._other_members(), PROBES_AT_ONCE):
                self.doubt(name)
            self.wake()

    def _on_reachability_changed(self, name: str) -> None:
        has_failed = name in self.health and self.health[name].failures
        if name not in self.reachability.unreachable and not has_failed:
            self._doubted.pop(name, None)

    def _other_members(self) -> Iterable[str]:
        return (name for name in self._cache.view.members if name != self._node)

    async def probe_other_members(self, clock: Clock, rng: random.Random) -> None:
        """Probe a few members in each round, until cancelled."""
        while True:
            while not (self._wants_random_probes() or self._awaited_members()):
                self._woken.clear()
                await self._woken.wait()
            await clock.sleep(PROBE_INTERVAL_S)
            self._cache.recorder.adopt(())  # no command has caused a heartbeat
            members = self._choose_members(rng)
            self._is_looked_at = False
            for other in members:
                await self._probe_and_record(other, clock)
            if extra_s := PROBE_INTERVAL_S * (self.reachability.slowdown - 1):
                await clock.sleep(extra_s)

    def _wants_random_probes(self) -> bool:
        return not self.rests or self._is_looked_at or self._may_be_behind()

    def _may_be_behind(self) -> bool:
        return not self._cache.connected or self.is_needed_by_faults()

    def _awaited_members(self) -> list[str]:
        """Return the members whose answer a resting node still waits for."""
        view, awaited = self._cache.view, dict(self._doubted)
        if (own := view.nodes.get(self._node)) is not None and own.role == "manager":
            for name in self._other_members():
                is_manager = name in view.nodes and view.nodes[name].role == "manager"
                if is_manager and not self._roll_call.has_answered(view.members[name]):
                    awaited[name] = None
        return list(awaited)

    def _choose_members(self, rng: random.Random) -> list[Member]:
        members = self._cache.view.members
        drawn = sample(rng, self._awaited_members(), PROBES_AT_ONCE) if self.rests else []
        if self._wants_random_probes():
            drawn += sample(rng, members, PROBES_AT_ONCE + 1)
        return [members[name] for name in dict.fromkeys(drawn) if name != self._node][:PROBES_AT_ONCE]

    async def _probe_and_record(self, other: Member, clock: Clock) -> None:
        health = self.health.setdefault(other.name, MemberHealth())
        try:
            await self._probe_member(other, health, clock)
        except NodeUnreachable:
            health.failures += 1
            health.round_trip_s = None
            self.doubt(other.name)
        else:
            health.failures, health.answered_at = 0, clock.now()
            self._doubted.pop(other.name, None)
            self.reachability.record_answer(other.name)
        if other.name in self._cache.view.members:
            self._roll_call.record_probe(other, answered=not health.failures)

    async def _probe_member(self, other: Member, health: MemberHealth, clock: Clock) -> None:
        """Check that another swarm member answers an RPC, and record the round-trip time in ``health``.

        If this node has committed a store revision that it has not yet announced to the member, it sends that
        announcement in place of a plain health check.
        """
        address, sender, committed = other.control_address, self._node, self._cache.committed
        asks_revision = self.rests and self._may_be_behind()  # the others rest, and announce nothing
        if committed > health.notified or asks_revision:
            begun = clock.now()
            revision = await self._control.announce_revision(
                address, sender=sender, revision=committed, timeout_s=PROBE_TIMEOUT_S
            )
            health.notified = committed
            if asks_revision:
                self.newest_announced = max(self.newest_announced, revision)
            if not self.rests:  # otherwise the time includes a new connection
                health.round_trip_s = clock.now() - begun
                return
        health.round_trip_s = await self._control.measure_round_trip(
            address, sender=sender, timeout_s=PROBE_TIMEOUT_S
        )

    def on_probe(self, sender: str) -> None:
        """Handle a probe from another member."""
        if sender in self._cache.view.members:
            self.health.setdefault(sender, MemberHealth())

    def on_revision_announced(self, sender: str, revision: int) -> int:
        """Handle a message in which another node announces that it has committed a store revision.

        Return the revision that this node's own view of the store has reached.
        """
        if sender in self._cache.view.members:  # ignore unknown senders, so that the table stays bounded
            self.health.setdefault(sender, MemberHealth())
            self.newest_announced = max(self.newest_announced, revision)
        return self._cache.view.revision

    async def on_suspects(self, sender: str, suspects: Iterable[str]) -> list[str]:
        """Check another member's suspects, and return those that this node does not reach either.

        A member that names itself gives notice that a fault cuts it off from this node.
        """
        if sender not in (names := list(suspects)):
            return await self.reachability.check_for_other_member(sender, names)
        self.doubt(sender)
        self.reachability.record_notice(sender)
        return [sender] if sender in self._doubted else []
