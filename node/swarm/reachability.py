"""Decides which members this node cannot reach, so that it stops using their names, tasks and tunnels.

Docker decides this by gossip, without its managers (memberlist: state.go, probeNode; moby:
libnetwork/networkdb). Shoal follows the same rules, but each node decides for itself:

* A member that misses a probe is a suspect. It is checked in rounds: directly, and then through other
  members. So it stays as long as a third member reaches both sides.
* A check needs a request and a response, so a cut in one direction counts like a cut in both.
* A suspect that misses MISSES_MAX rounds in a row is unreachable, until it answers again.

A member that is only slow must stay. So a timeout counts only while this node has no store, in which the
member's lease would show whether it lives. The timeout also grows with the machine's load.

In a large swarm, a call for each pair of nodes would overload the one machine that they share, and the
timeouts would cause further calls. So there a node calls nobody of whom a fault has told it already, and a
timeout ends the suspicion. That needs the notices of chaos/cut_peers.py, which simulated nodes do not send.
That also holds on the side of a partition that has lost the store, or half of the hosts would start calling.
"""

import asyncio
import itertools
import random
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager
from enum import Enum, auto

from shoal.system.machine import timeouts

from ..interfaces import Clock, ConnectionRefused, ControlRpcTransport, NodeCutOff, NodeUnreachable, Telemetry
from ..model.causes import joined
from ..model.member import Member
from ..model.steps import Causes, Wait
from ..state.store_cache import StoreCache
from ..state.view import Changes
from .sizes import FULL_SPEED_MEMBERS_MAX, RELAYS

ROUND_S = 0.5, 1.0
"""The range of a round's duration. With a fixed one, all rounds could meet one phase of a flapping cut."""
MISSES_MAX = 13
"""So many rounds take about 10 seconds. Rounds are counted, because time also passes in a stall."""
TIMEOUT_S = 1.5
SUSPECTS_MAX = 256
"""The most members that one round checks."""
RETRIES = 3
"""The unreachable members that a round checks. Once one is back, the next round checks them all."""
CALLS_AT_ONCE = 16
"""The most checks in flight, because each may need a TLS handshake."""
CALLS_AT_ONCE_IF_LARGE, SLOWDOWN_MIN = 2, 4


class NoAnswer(Enum):
    """Says what it means that a member has not answered a check."""

    MISS = auto()
    MAYBE_SLOW = auto()


class PeerReachability:
    """Checks the members that have missed a probe, and keeps the list of unreachable members."""

    def __init__(
        self, node: str, cache: StoreCache, control: ControlRpcTransport, clock: Clock, telemetry: Telemetry
    ) -> None:
        self._node = node
        self._cache = cache
        self._control = control
        self._clock = clock
        self._telemetry = telemetry
        self.unreachable: dict[str, None] = {}
        """The names of the members that this node does not use."""
        self.listeners: list[Callable[[str], None]] = []
        """Called with a member's name when it has become unreachable, or reachable again."""
        self.on_changes_done: Callable[[], None] = lambda: None
        """Called after the listeners. In a large swarm, that is once for the members that change together."""
        self._misses: dict[str, int] = {}
        """The rounds that each suspect has missed. Unreachable members remain suspects."""
        self._last_relay: dict[str, str] = {}
        """For each member that was reached indirectly, the member through which that worked."""
        self._has_suspects = asyncio.Event()
        self._is_healing = False
        self.gets_notices = False
        """Whether the members give notice of their cuts."""
        self.list_bridges: Callable[[], Iterable[str]] = tuple
        """Returns the members that faults name as reaching both sides of their cuts."""
        self.is_cut_off: Callable[[str], bool] = lambda name: False
        """Says whether a call to a member would fail before it leaves this node."""
        self.is_cut_mutual: Callable[[str], bool] = lambda name: False
        """Says whether such a member has the same fault, so that the cut ends on both sides together."""
        self.lacks_majority: Callable[[], bool] = lambda: False
        """Says whether a partition has taken the store from this node."""
        self._cut_mutually: set[str] = set()
        self._noticed: set[str] = set()
        """The members that have given notice of a cut. They call again when it ends."""
        self._notified: set[str] = set()
        """The members to which this node has given notice, and which wait for its call."""
        self._unreported: list[tuple[str, str]] = []
        """Events with the names of their members."""
        self._calls = asyncio.Semaphore(CALLS_AT_ONCE), asyncio.Semaphore(CALLS_AT_ONCE_IF_LARGE)
        self.causes_of_loss: Callable[[str], Causes] = lambda name: ()
        self.causes_of_return: Callable[[str], Causes] = lambda name: ()
        """Tell a trace why a member does not answer, and why it answers again."""
        self._relayed: dict[str, None] = cache.recorder.new_table()
        """The members that a third one has reached during a trace, which need not wait for them."""
        cache.listeners.append(self._forget_departed_members)
        cache.recorder.wait_sources.append(self._list_waits)

    @property
    def _is_large(self) -> bool:
        return self.gets_notices and len(self._cache.view.members) > FULL_SPEED_MEMBERS_MAX

    @property
    def _counts_timeouts(self) -> bool:
        return not self._cache.connected and not (self._is_large and self.lacks_majority())

    @property
    def slowdown(self) -> int:
        """The factor by which a large swarm makes fewer calls to random members.

        Those calls need new connections, and all hosts share one machine. Direct checks never slow down.
        """
        if not self._is_large:
            return 1
        return max(SLOWDOWN_MIN, round((len(self._cache.view.members) / FULL_SPEED_MEMBERS_MAX) ** 2))

    @property
    def call_limit(self) -> asyncio.Semaphore:
        """Limits the checks and notices in flight."""
        return self._calls[self._is_large]

    def usable_member(self, name: str) -> Member | None:
        """Return the named member, or None if it is dead or unreachable."""
        return None if name in self.unreachable else self._cache.view.members.get(name)

    def suspect(self, name: str) -> None:
        """Start checking a member, because it has not answered."""
        if name != self._node and name in self._cache.view.members:
            self._misses.setdefault(name, 0)
            self._has_suspects.set()

    def record_notice(self, name: str) -> None:
        """Record that a suspect has said that one of its faults cuts it off from this node."""
        if name in self._misses and self._is_large:
            self._noticed.add(name)

    def record_own_notice(self, name: str) -> None:
        """Record that this node gives a member notice of a cut."""
        self._notified.add(name)

    def record_answer(self, name: str) -> None:
        """Record that a member has answered, directly or through another member."""
        self._misses.pop(name, None)
        self._forget_cuts(name)
        if name in self.unreachable:
            del self.unreachable[name]
            self._is_healing = True
            with self._explain(f"reaches {name} again", self.causes_of_return(name)):
                self._announce("member.reachable", name)

    def _record_indirect_answer(self, name: str) -> None:
        if self._cache.recorder.is_on:
            self._relayed[name] = None
        was_noticed, was_notified = name in self._noticed, name in self._notified
        self.record_answer(name)
        if was_notified:
            self._notified.add(name)
        if self._is_large and (was_noticed or self.is_cut_off(name)):
            self.suspect(name)  # the relay may only have heard of the cut later
            if was_noticed:
                self._noticed.add(name)

    def _forget_cuts(self, name: str) -> None:
        for names in (self._noticed, self._notified, self._cut_mutually):
            names.discard(name)

    def _record_miss(self, name: str) -> None:
        if name in self._misses and name not in self.unreachable:
            self._misses[name] += 1
            if self._misses[name] >= MISSES_MAX:
                self.unreachable[name] = None
                text = f"gives {name} up after {MISSES_MAX} rounds of checks without an answer"
                with self._explain(text, self.causes_of_loss(name)):
                    self._announce("member.unreachable", name)

    def _explain(self, text: str, causes: Causes) -> AbstractContextManager[None]:
        recorder = self._cache.recorder
        return recorder.acting_for(recorder.record("note", text, causes=causes))

    def _list_waits(self) -> Iterator[Wait]:
        for name in self._cache.view.members:
            if name == self._node or name in self.unreachable:
                continue
            if self._misses.get(name) or (name not in self._relayed and self.is_cut_off(name)):
                yield Wait(f"{self._node} checks whether {name} answers", self.causes_of_loss(name))

    def _announce(self, event: str, name: str) -> None:
        if not self._is_large:
            self._telemetry.emit(event, member=name)
        else:  # an event for each pair of hosts would keep the machine busy
            if not self._unreported:
                self._clock.call_at(self._clock.now(), self._report_together)
            self._unreported.append((event, name))
        for listener in self.listeners:
            listener(name)
        if not self._is_large:
            self.on_changes_done()

    def _report_together(self) -> None:
        changes, self._unreported = self._unreported, []
        for event, group in itertools.groupby(changes, key=lambda change: change[0]):
            self._telemetry.emit(event, member=",".join(name for _, name in group))
        self.on_changes_done()

    def _forget_departed_members(self, changes: Changes) -> None:
        if self._misses or self._last_relay:
            for change in changes.of_record_types(Member):
                if isinstance(change.before, Member) and change.after is None:
                    for table in (self._misses, self._last_relay, self.unreachable):
                        table.pop(change.before.name, None)
                    self._forget_cuts(change.before.name)

    async def check_suspects(self) -> None:
        """Check the suspects in rounds, until cancelled."""
        await self._has_suspects.wait()
        rng = random.Random(self._node)  # draws from the node's rng would change the ids that a seed gives
        for number in itertools.count(1):
            next_round_at = self._clock.now() + rng.uniform(*ROUND_S)
            await self._check_once(rng, is_full=number % self.slowdown == 0)
            await self._clock.sleep(max(0.0, next_round_at - self._clock.now()))
            if not self._misses:
                self._has_suspects.clear()
                await self._has_suspects.wait()

    async def _check_once(self, rng: random.Random, *, is_full: bool) -> None:
        """Check the suspects. A full round also retries unreachable members, and asks random relays."""
        unsure = self._end_mutual_cuts()
        retried = SUSPECTS_MAX if self._is_healing and not self._is_large else RETRIES
        retries = [*unsure, *(sample(rng, self.unreachable, retried) if is_full else [])]
        self._is_healing = False
        reachable = (name for name in self._misses if name not in self.unreachable)
        suspects = list(dict.fromkeys([*retries, *reachable]))
        if not (missing := await self._check_directly(suspects[:SUSPECTS_MAX], retries)):
            return
        trusted = [
            name for name in self._cache.view.members if name not in self._misses and name != self._node
        ]
        proven = {self._last_relay.get(name) for name in missing}
        is_last_chance = any(self._misses.get(name) == MISSES_MAX - 1 for name in missing)
        drawn = sample(rng, trusted, RELAYS) if is_full else []
        if is_last_chance and not is_full:  # always the same ones, so a repeat needs no new connections
            drawn = sample(random.Random(self._node), trusted, RELAYS)
        proven.update(self.list_bridges() if self._is_large else ())
        if not is_full and not is_last_chance:
            proven.clear()
        relays = list(dict.fromkeys([*(name for name in trusted if name in proven), *drawn]))
        answers = await asyncio.gather(*(self._ask(relay, missing) for relay in relays))
        for relay, answer in zip(relays, answers, strict=True):
            if not isinstance(answer, NoAnswer):
                for name in missing:
                    if name not in answer and name in self._misses:
                        self._last_relay[name] = relay
                        self._record_indirect_answer(name)
        if NoAnswer.MISS in answers:  # many may be cut off, and random probes would find them only slowly
            suspected = sample(rng, trusted, RETRIES) if self._is_large else trusted
            for name in suspected:
                self.suspect(name)
        if NoAnswer.MAYBE_SLOW not in answers:
            for name in missing:
                self._record_miss(name)

    async def check_unreachable(self) -> None:
        """Check the unreachable members now, without waiting for the next round.

        A large swarm probes rarely, so this also suspects the members that are cut off now.
        """
        unsure = self._end_mutual_cuts()
        if self._is_large:
            cut = [name for name in self._cache.view.members if self.is_cut_off(name)]
            for name in cut:
                self.suspect(name)
        await self._check_directly(list(dict.fromkeys([*unsure, *self.unreachable]))[:SUSPECTS_MAX], unsure)

    def _end_mutual_cuts(self) -> list[str]:
        """Take the members back whose fault has ended together with this node's.

        After a notice in either direction, the two sides have had different faults. Such members need a call,
        and are returned.
        """
        unsure = []
        for name in sorted(self._cut_mutually):
            if not self.is_cut_off(name):
                self._cut_mutually.discard(name)
                if name in self._noticed or name in self._notified:
                    unsure.append(name)
                else:
                    self.record_answer(name)
        return unsure

    async def check_for_other_member(self, sender: str, suspects: Sequence[str]) -> list[str]:
        """Check another member's suspects, and return those that this node does not reach either."""
        self.record_answer(sender)
        members = self._cache.view.members
        unchecked = [name for name in suspects if name in members and name not in self._misses]
        if self._is_large:  # each cut is known without a call
            return [
                name for name in suspects if not self.usable_member(name) or self._is_known_to_be_cut(name)
            ]
        await self._check_directly(unchecked[:SUSPECTS_MAX])
        return [name for name in suspects if name in self._misses or name not in members]

    async def _check_directly(self, names: Sequence[str], retries: Sequence[str] = ()) -> list[str]:
        """Call members at the same time, and return those that have certainly missed the call.

        ``retries`` are called even if they have given notice of a cut, in case its end was never told.
        """
        cut: dict[str, None] = {}
        if self._is_large:
            cut = dict.fromkeys(name for name in names if self._is_known_to_be_cut(name, name in retries))
        called = [name for name in names if name not in cut]
        answers = await asyncio.gather(*(self._ask_in_turn(name) for name in called))
        missed = (name for name, answer in zip(called, answers, strict=True) if answer is NoAnswer.MISS)
        return [*cut, *missed]

    def _is_known_to_be_cut(self, name: str, is_retried: bool = False) -> bool:
        if not self.is_cut_off(name):
            return name in self._noticed and not is_retried
        self.suspect(name)
        if self.is_cut_mutual(name):
            self._cut_mutually.add(name)
        return True

    async def _ask_in_turn(self, name: str) -> Sequence[str] | NoAnswer:
        if self._counts_timeouts:  # they must not add up
            return await self._ask(name, ())
        was_suspect = name in self._misses
        async with self.call_limit:
            has_called_meanwhile = was_suspect and name not in self._misses
            return () if has_called_meanwhile else await self._ask(name, ())

    async def _ask(self, name: str, suspects: Sequence[str]) -> Sequence[str] | NoAnswer:
        """Call a member, record whether it answers, and return the ``suspects`` that it does not reach."""
        if (member := self._cache.view.members.get(name)) is None:
            return NoAnswer.MAYBE_SLOW
        if self._cache.recorder.is_on:  # each call has a task of its own
            self._cache.recorder.adopt(joined(*map(self.causes_of_loss, suspects or [name])))
        try:
            async with timeouts.timeout(2 * TIMEOUT_S if suspects else TIMEOUT_S):
                answer = await self._control.check_suspects(
                    member.control_address, sender=self._node, suspects=suspects
                )
        except (NodeUnreachable, TimeoutError) as error:
            is_dead = isinstance(error, ConnectionRefused) and not self._cache.connected
            if isinstance(error, NodeCutOff) or is_dead or self._counts_timeouts:
                self.suspect(name)
                return NoAnswer.MISS
            if not self._is_large:
                self.suspect(name)
            elif name not in self.unreachable and name not in self._noticed:
                self._misses.pop(name, None)
            return NoAnswer.MAYBE_SLOW
        self.record_answer(name)
        return answer


def sample(rng: random.Random, names: Iterable[str], count: int) -> list[str]:
    """Return ``count`` of the names at random, or all if they are fewer."""
    listed = list(names)
    return rng.sample(listed, min(count, len(listed)))
