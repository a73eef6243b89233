"""Checks whether enough managers are alive right now, by probing them concurrently.

That takes one round trip to the nearest managers. Each row below shows a
manager's reaction and whether the manager counts as alive:

    it answers                          alive
    nothing listens at its address      dead, although its lease is still valid
    it is silent                        its lease decides: dead if that ends, alive if it is renewed

So a fault on the calls between nodes delays a write for one lease at most, and never makes it fail.
"""

import asyncio
import contextlib
from collections.abc import Callable, Sequence

from ..interfaces import ConnectionRefused, ControlRpcTransport, NodeUnreachable
from ..model.member import Member
from ..tasks import start_task

PROBE_TIMEOUT_S = 2.0
REPEAT_S = 0.25
EXPIRY_S = 1.0
"""How long the store may take to end a lease that has run out."""


class QuorumProber:
    """Probes other members concurrently to confirm a quorum. ``sender`` is this node's name."""

    def __init__(self, control: ControlRpcTransport, sender: str) -> None:
        self._control = control
        self._sender = sender
        self._answered: dict[str, Member] = {}
        """The members that have answered since their last start, by name."""
        self._silent_since: dict[str, float] = {}
        """When each silent member first missed a probe, on the event loop's clock."""

    def record_probe(self, member: Member, *, answered: bool) -> None:
        """Record whether a swarm member has answered a health probe, and since when it has been silent."""
        if answered:
            self._answered[member.name] = member
            self._silent_since.pop(member.name, None)
        else:
            self._silent_since.setdefault(member.name, asyncio.get_running_loop().time())

    def has_answered(self, member: Member) -> bool:
        """Return whether a member has answered since its last start."""
        return self._answered.get(member.name) == member

    def forget_member(self, name: str) -> None:
        """Discard the health probe results of a swarm member whose lease has ended."""
        self._answered.pop(name, None)
        self._silent_since.pop(name, None)

    async def has_enough_live_members(
        self, others: Callable[[], Sequence[Member]], needed: int, lease_s: float
    ) -> bool:
        """Return whether at least ``needed`` other members are alive.

        ``others()`` returns the members to probe, whose leases are still valid.
        """
        now = asyncio.get_running_loop().time
        begun, changed = now(), asyncio.Event()
        present: set[str] = set()
        absent: set[str] = set()

        async def probe_member(other: Member) -> None:
            try:
                await self._control.measure_round_trip(
                    other.control_address, sender=self._sender, timeout_s=PROBE_TIMEOUT_S
                )
            except NodeUnreachable as error:
                # The connection to a member that has just restarted may still be in its back-off.
                if not isinstance(error, ConnectionRefused) or not self.has_answered(other):
                    return
                absent.add(other.name)
            else:
                self.record_probe(other, answered=True)
                present.add(other.name)
            changed.set()

        def is_alive(name: str) -> bool:
            silent_s = now() - min(begun, self._silent_since.get(name, begun))
            return name in present or (now() > begun + REPEAT_S and silent_s > lease_s + EXPIRY_S)

        calls: list[asyncio.Task[None]] = []
        try:
            while len(candidates := [member for member in others() if member.name not in absent]) >= needed:
                silent = [member for member in candidates if not is_alive(member.name)]
                if len(candidates) - len(silent) >= needed:
                    return True
                if not changed.is_set():
                    calls += [
                        start_task(probe_member(member), f"roll call of {member.name}") for member in silent
                    ]
                changed.clear()
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(REPEAT_S):
                        await changed.wait()
            return False
        finally:
            for probe in calls:
                probe.cancel()
