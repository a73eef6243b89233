"""Follows which member of a store is its primary, by asking the members.

Asking costs as much as an operation of a client. So it happens only when the answer is needed: to aim a
fault, to end a failover, and at the first write after each fault.
"""

import asyncio
import math
from collections.abc import Collection, Mapping

from msgspec.structs import replace

from shoal.databases.session import MemberState
from shoal.docker.deployment.stores import WorkloadStore
from shoal.docker.deployment.tracker import DockerClient
from shoal.judge import Outcome
from shoal.runs.faults.record import FaultHistory
from shoal.runs.ready_clients.connection import ServerConnection
from shoal.scenario.results.stores import Failover
from shoal.testbed.interface import Testbed

ANSWER_S = 1.0
"""A look waits for all members. One that takes longer is left out of it."""
POLL_S = 1.0
"""The time between two looks while a fault waits for a new primary."""
FAILOVERS_MAX = 10_000
"""Further failovers still change the primary, but are not listed."""


class PrimaryRecord:
    """Works out the primaries and the failovers from what the members say."""

    def __init__(self) -> None:
        self.primaries: dict[str, str] = {}
        """The member that leads each shard."""
        self.failovers: list[Failover] = []
        self.holders: set[str] = set()
        self.has_several_writers = False
        """Whether several members led one shard from the start, as those of Galera do."""
        self._seen_at: dict[str, float] = {}

    def add_answers(self, states: Mapping[str, MemberState], at: float) -> None:
        """Take the answers of the members that could be asked.

        A deposed primary may not know it yet. So a primary keeps its role for as long as it claims it.
        """
        self.holders |= {name for name, state in states.items() if state.holds_data}
        for shard in dict.fromkeys(shard for state in states.values() for shard in state.leads):
            claimants = [name for name, state in states.items() if shard in state.leads]
            old = self.primaries.get(shard)
            self.has_several_writers |= old is None and len(claimants) > 1
            if self.has_several_writers or (old not in claimants and len(claimants) > 1):
                continue
            if old not in claimants:
                self.primaries[shard] = claimants[0]
                if old is not None and len(self.failovers) < FAILOVERS_MAX:
                    self.failovers.append(
                        Failover(old=old, new=claimants[0], since=self._seen_at[shard], at=at)
                    )
            self._seen_at[shard] = at


class PrimaryTracker:
    """Asks the members of a replicated or sharded store for their roles."""

    def __init__(
        self, store: WorkloadStore, testbed: Testbed, docker: DockerClient, faults: FaultHistory
    ) -> None:
        self.store, self.record = store, PrimaryRecord()
        self._testbed, self._faults = testbed, faults
        self._connections = {
            name: ServerConnection(
                replace(store.spec, to="", port=member.port),
                name,
                member.login,
                testbed,
                docker,
                store.shards,
            )
            for name, member in store.members.items()
        }
        self._looking, self._is_due = asyncio.Lock(), asyncio.Event()
        self._looked_at = -math.inf
        self._ended_faults = faults.count_ended_faults()

    async def follow(self) -> None:
        """Look once now, and then whenever a look is due, until the task is cancelled."""
        try:
            while True:
                await self.look()
                await self._is_due.wait()
                self._is_due.clear()
        finally:
            for connection in self._connections.values():
                connection.disconnect()

    def on_confirmed_write(self) -> None:
        """Look if this is the first write since a fault has ended."""
        if (ended := self._faults.count_ended_faults()) != self._ended_faults:
            self._ended_faults = ended
            self._is_due.set()

    async def look(self) -> None:
        """Ask the members that no fault has taken away."""
        asked_at = self._testbed.now()
        async with self._looking:
            if self._looked_at > asked_at:  # another look has begun meanwhile
                return
            self._looked_at, faults = self._testbed.now(), self._faults
            away = {name for fault in faults.active_faults() for name in faults.containers_taken_away(fault)}
            names = [name for name in self._connections if name not in away]
            answers = zip(names, await asyncio.gather(*map(self._ask, names)), strict=True)
            self.record.add_answers({name: state for name, state in answers if state}, self._testbed.now())

    async def _ask(self, name: str) -> MemberState | None:
        asks_for_data = name not in self.record.holders
        for _ in range(2):  # the connection may be from before a restart of the server
            result = await self._connections[name].call(
                lambda server: server.read_member_state(self.store.name, asks_for_data=asks_for_data),
                ANSWER_S,
            )
            if result.outcome is not Outcome.UNKNOWN or isinstance(result.error, TimeoutError):
                break
        return result.value if result.outcome is Outcome.OK else None

    def has_primary_among(self, containers: Collection[str]) -> bool:
        """Return whether one of these containers was a primary at the last look."""
        return any(primary in containers for primary in self.record.primaries.values())

    async def wait_for_successors(self, away: Collection[str]) -> bool:
        """Wait until no primary is among the containers ``away``. Return whether that took time."""
        has_waited = False
        while self.has_primary_among(away):
            await self.look()
            if self.has_primary_among(away):
                has_waited = True
                await self._testbed.sleep_until(self._testbed.now() + POLL_S)
        return has_waited
