"""Finds the reads of registers that break causal consistency, if each value is written to its key once.

An operation causally follows the earlier confirmed operations of its client, and a read also follows the
write of its value. A write with an unknown outcome follows the client's earlier operations, but the client's
later ones do not follow it, because the client has got no token for it.

A history is causally consistent unless it has one of four bad patterns (Bouajjani, Enea, Guerraoui and Hamza,
"On verifying causal consistency", the model CC): a value that nobody wrote, a cycle, no value after a write,
or an overwritten value. Concurrent writes may be seen in any order, so no rule for conflicts is assumed.
A client gets no token for a write that is unknown, so that write joins its past only if it reads the value.

Each operation needs to know which versions were overwritten in its causal past. A search of the graph for
each read would take quadratic time. So the operations are visited once, each after those that it follows, and
a past is a pair of integers with a bit for each version: joining two pasts is a single OR. Operations that
never get their turn lie on a cycle, or follow one.
"""

import heapq
from collections import Counter, defaultdict, deque
from collections.abc import Callable, Hashable, Iterable, Iterator
from typing import NamedTuple

from shoal.judge.history import Operation, Outcome
from shoal.judge.verdict import Undecided

BITS_MAX = 1 << 30
"""The most bits that all sets of versions may have at one time: 128 MiB. Beyond it, the run is undecided."""
WORK_MAX = 1 << 37
"""The limit on the operations times the versions that were read, which the judge's time grows with."""
type Version = tuple[Hashable, Hashable]
"""A key and a value. With the value None, it is the key before its first write."""


class _Past(NamedTuple):
    """What precedes an operation, as sets with a bit for each version that somebody has read."""

    seen: int = 0
    overwritten: int = 0


class CausalOrder:
    """The causal order of a history of hashable values. Operations are named by their place in it.

    Final reads carry no token, so they follow nothing. Raises Undecided if the history cannot be judged.
    """

    def __init__(self, history: Iterable[Operation]) -> None:
        self.operations = sorted(history, key=lambda operation: operation.begin)
        self.writes: dict[Version, int] = {}
        self.unexplained_reads: list[int] = []
        """The reads whose value was never sent, has failed, or was sent only after the answer."""
        self.stale_reads: list[int] = []
        """The reads of a version that was overwritten in their causal past."""
        self.cycle: list[int] = []
        """Operations of which each follows the one before it, and the first follows the last."""
        self.overwriters: dict[Version, list[Operation]] = {}
        """For each version in a final read, the confirmed writes of its key that causally follow it."""
        self._previous: dict[int, int] = {}
        """The last confirmed operation of the same client."""
        self._source: dict[int, int] = {}
        """The write whose value a read has returned."""
        self._index_writes()
        sessions = self._link_operations()
        self._number_versions()
        self._follow_sessions(sessions)

    def explain_stale_read(self, read: int) -> tuple[list[int], int]:
        """Return a causal chain from the old write, if any, to a stale read, and the newer write in it."""
        key, old = self.operations[read].key, self._source.get(read)
        later = None if old is None else self._followers_of(old)

        def is_newer(place: int) -> bool:
            operation = self.operations[place]
            return (
                operation.function == "write" and operation.key == key and (later is None or place in later)
            )

        newer, *rest = self._shortest_chain(is_newer, read)
        return [*([newer] if old is None else self.chain_between(old, newer)), *rest], newer

    def chain_between(self, first: int, last: int) -> list[int]:
        """Return a causal chain from an operation to one that is known to follow it."""
        return self._shortest_chain(lambda place: place == first, last)

    def _index_writes(self) -> None:
        for place, write in enumerate(self.operations):
            if write.function == "write":
                if write.argument is None or (write.key, write.argument) in self.writes:
                    what = "null" if write.argument is None else f"{write.argument} again"
                    raise Undecided(
                        f"{write.client} writes {what} at {write.begin:.2f} s: to judge causal consistency, "
                        "give each write of a key a value of its own"
                    )
                self.writes[write.key, write.argument] = place
            elif write.function != "read":
                raise ValueError(f'a causal store has no "{write.function}", only write and read')

    def _link_operations(self) -> list[deque[int]]:
        """Note what each operation follows directly. Return those of each client that take part."""
        sessions: dict[str, deque[int]] = defaultdict(deque)
        last_confirmed: dict[str, int] = {}
        for place, operation in enumerate(self.operations):
            is_read, is_confirmed = operation.function == "read", operation.outcome is Outcome.OK
            if operation.outcome is Outcome.FAILED or (is_read and not is_confirmed):
                continue
            if is_read and not self._is_explained(operation):
                self.unexplained_reads.append(place)
            elif is_read and operation.phase == "final":
                self.overwriters[operation.key, operation.result] = []
            else:
                sessions[operation.client].append(place)
                if operation.client in last_confirmed:
                    self._previous[place] = last_confirmed[operation.client]
                if is_confirmed:
                    last_confirmed[operation.client] = place
                if is_read and operation.result is not None:
                    self._source[place] = self.writes[operation.key, operation.result]
        return list(sessions.values())

    def _is_explained(self, read: Operation) -> bool:
        if (place := self.writes.get((read.key, read.result))) is None:
            return read.result is None
        write = self.operations[place]
        return write.outcome is not Outcome.FAILED and write.begin <= read.end

    def _number_versions(self) -> None:
        """Give a bit to each version that was read, and to each key without a value. A key's are adjacent."""
        values: dict[Hashable, dict[Hashable, None]] = defaultdict(lambda: {None: None})
        for operation in self.operations:
            is_answer = operation.function == "read" and operation.outcome is Outcome.OK
            values[operation.key][operation.result if is_answer else None] = None
        versions = ((key, value) for key in values for value in values[key])
        self._bits = {version: bit for bit, version in enumerate(versions)}
        self._version_counts = {key: len(values[key]) for key in values}
        self._final_values: dict[Hashable, list[Hashable]] = defaultdict(list)
        for key, value in self.overwriters:
            self._final_values[key].append(value)

    def _follow_sessions(self, sessions: list[deque[int]]) -> None:
        """Compute the past of each operation, after the operations that it follows."""
        readers_left = Counter(self._source.values())
        of_clients: dict[int, _Past] = {}
        of_writes: dict[int, _Past] = {}
        """Only of the writes that have readers left."""
        waiting: dict[int, list[int]] = defaultdict(list)
        """By the place of a write: the clients whose next operation has read it."""
        ready = [(session[0], client) for client, session in enumerate(sessions)]
        while ready:
            place, client = heapq.heappop(ready)
            past, source = of_clients.get(client, _Past()), self._source.get(place)
            if source is not None and source not in of_writes:
                waiting[source].append(client)
                continue
            self._check_limits(len(of_clients) + len(of_writes))
            operation = self.operations[place]
            if operation.function == "write":
                past = self._after_write(operation, past)
                if readers_left[place]:
                    of_writes[place] = past
                for reader in waiting.pop(place, ()):
                    heapq.heappush(ready, (sessions[reader][0], reader))
            else:
                if source is not None:
                    readers_left[source] -= 1
                    written = of_writes[source] if readers_left[source] else of_writes.pop(source)
                    past = _Past(past.seen | written.seen, past.overwritten | written.overwritten)
                if past.overwritten >> self._bits[operation.key, operation.result] & 1:
                    self.stale_reads.append(place)
            if operation.outcome is Outcome.OK:
                of_clients[client] = past
            sessions[client].popleft()
            if sessions[client]:
                heapq.heappush(ready, (sessions[client][0], client))
            else:
                of_clients.pop(client, None)
        self._find_cycle({place for session in sessions for place in session})

    def _after_write(self, write: Operation, past: _Past) -> _Past:
        empty = self._bits[write.key, None]
        of_key = ((1 << self._version_counts[write.key]) - 1) << empty
        replaced = past.seen & of_key | 1 << empty
        if write.outcome is Outcome.OK:
            for value in self._final_values.get(write.key, ()):
                if replaced >> self._bits[write.key, value] & 1:
                    self.overwriters[write.key, value].append(write)
        own = self._bits.get((write.key, write.argument))
        return _Past(past.seen if own is None else past.seen | 1 << own, past.overwritten | replaced)

    def _check_limits(self, pasts_kept: int) -> None:
        if 2 * pasts_kept * len(self._bits) > BITS_MAX or len(self.operations) * len(self._bits) > WORK_MAX:
            raise Undecided(
                f"{len(self.operations):,} operations are too many to follow their causal order: "
                "judge a shorter history"
            )

    def _find_cycle(self, stuck: set[int]) -> None:
        """Walk back among the operations that never got their turn, until one of them comes again."""
        walked: dict[int, None] = {}
        place = min(stuck, default=None)
        while place is not None and place not in walked:
            walked[place] = None
            place = next((earlier for earlier in self._predecessors(place) if earlier in stuck), None)
        if place is not None:
            places = list(walked)
            self.cycle = places[places.index(place) :][::-1]

    def _predecessors(self, place: int) -> Iterator[int]:
        return (links[place] for links in (self._previous, self._source) if place in links)

    def _followers_of(self, first: int) -> set[int]:
        successors: dict[int, list[int]] = defaultdict(list)
        for place, earlier in (*self._previous.items(), *self._source.items()):
            successors[earlier].append(place)
        followers: set[int] = set()
        unvisited = [first]
        while unvisited:
            found = [place for place in successors[unvisited.pop()] if place not in followers]
            followers.update(found)
            unvisited += found
        return followers

    def _shortest_chain(self, is_start: Callable[[int], bool], last: int) -> list[int]:
        """Return the causal chain to ``last`` from a start that exists, with the fewest changes of client."""
        following: dict[int, int] = {}
        unvisited = deque([(last, last)])
        while True:
            place, successor = unvisited.popleft()
            if place in following:
                continue
            following[place] = successor
            if is_start(place):
                break
            if place in self._previous:
                unvisited.appendleft((self._previous[place], place))
            if place in self._source:
                unvisited.append((self._source[place], place))
        chain = [place]
        while chain[-1] != last:
            chain.append(following[chain[-1]])
        return chain
