"""Carries messages between nodes, clients and services, and loses or delays them where a fault says so.

As in Maelstrom, messages of clients take no time and are never lost. Services can always be reached.
"""

from __future__ import annotations

import random
from collections import Counter, deque
from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass
from typing import Literal, Protocol

from shoal.maelstrom.messages import Message, is_client
from shoal.node.interfaces import Clock

SHORTEST_S = 0.000_1
"""Each message takes at least this long, so that two programs that talk without a pause let time pass."""
MESSAGES_MAX = 2_000_000
"""In one run."""
MESSAGES_PER_S_MIN = 10_000
"""The least that the network carries in a second."""
MESSAGES_PER_REQUEST = 4
"""For each pair of nodes. So a flood is what no sensible program sends."""
REPEATED_MESSAGES_MAX = 1_000
"""So many of the newest messages between nodes can arrive once more."""

Distribution = Literal["constant", "uniform", "exponential"]
Link = tuple[str, str]
"""From whom, to whom."""


class Wires(Protocol):
    """Where faults act on the messages between nodes: a Network, or the packets between containers."""

    async def cut(self, links: frozenset[Link]) -> None:
        """Drop what is sent over these links, and nothing else."""

    async def lose(self, part: float) -> None:
        """Drop this fraction of the messages, from 0 to 1."""

    async def duplicate(self, part: float) -> None:
        """Deliver this fraction of the messages twice, from 0 to 1."""


@dataclass(frozen=True, slots=True)
class Latency:
    """How long messages between nodes take."""

    mean_s: float = 0.0
    distribution: Distribution = "constant"

    def draw(self, rng: random.Random) -> float:
        """Return the time of one message, in seconds."""
        if self.distribution == "uniform":
            return rng.uniform(0.0, 2 * self.mean_s)
        if self.distribution == "exponential" and self.mean_s:
            return rng.expovariate(1 / self.mean_s)
        return self.mean_s


def _watch_nothing(event: str, message: Message) -> None:
    """Nobody watches."""


def busiest(nodes: int, rate: float) -> int:
    """Return how many messages a second so many nodes may send, at this rate of requests."""
    return max(MESSAGES_PER_S_MIN, int(MESSAGES_PER_REQUEST * nodes * nodes * rate))


class Network:
    """The network of one run. It implements Wires.

    It calls ``flooded`` with a sentence when the nodes send too much, and carries nothing from then on.
    """

    def __init__(
        self,
        clock: Clock,
        rng: random.Random,
        latency: Latency,
        flooded: Callable[[str], None],
        per_second_max: int = MESSAGES_PER_S_MIN,
    ) -> None:
        self._clock = clock
        self._rng = rng
        self._latency = latency
        self._flooded = flooded
        self._is_flooded = False
        self._per_second_max = per_second_max
        self._receivers: dict[str, Callable[[Message], None]] = {}
        self._nodes: frozenset[str] = frozenset()
        self._second, self._in_second = -1, Counter[str]()
        self._kept: deque[tuple[Message, str]] = deque(maxlen=0)
        self.cuts: frozenset[Link] = frozenset()
        """What is sent this way does not arrive."""
        self.typed_cuts: frozenset[tuple[Link, str]] = frozenset()
        """Messages of this type that are sent this way do not arrive."""
        self.loss = 0.0
        """The part of the messages between nodes that is lost, from 0 to 1."""
        self.duplicates = 0.0
        """The part of the messages between nodes that arrives twice, from 0 to 1."""
        self.carries_nodes = True
        """Whether messages between nodes take this way. Otherwise they are only counted."""
        self.sent = 0
        self.sent_between_nodes = 0
        """Among nodes, and between nodes and services."""
        self.watch: Callable[[str, Message], None] = _watch_nothing
        """It is called with "send" or "recv" for each message. With "send", ``src`` is the true sender."""

    def set_nodes(self, names: Iterable[str]) -> None:
        """Say who the nodes are. Faults affect only messages between them."""
        self._nodes = frozenset(names)

    def join(self, name: str, receive: Callable[[Message], None]) -> None:
        """Deliver messages for this name to ``receive`` from now on."""
        self._receivers[name] = receive

    def leave(self, name: str) -> None:
        """Drop messages for this name from now on."""
        self._receivers.pop(name, None)

    async def cut(self, links: frozenset[Link]) -> None:
        """See Wires."""
        self.cuts = links

    async def lose(self, part: float) -> None:
        """See Wires."""
        self.loss = part

    async def duplicate(self, part: float) -> None:
        """See Wires."""
        self.duplicates = part

    def keep_messages(self) -> None:
        """Keep the messages between nodes from now on, for ``repeat``."""
        self._kept = deque(maxlen=REPEATED_MESSAGES_MAX)

    async def repeat(self, senders: Collection[str]) -> None:
        """Deliver the kept messages of these nodes once more, the newest first."""
        for message, source in reversed(tuple(self._kept)):
            if source in senders:
                await self._clock.sleep(SHORTEST_S)
                self._deliver(message, source)

    def is_node(self, name: str) -> bool:
        """Return whether this is the name of a node, and not of a client or a service."""
        return name in self._nodes

    def knows(self, name: str) -> bool:
        """Return whether somebody has, or had, this name."""
        return name in self._receivers or name in self._nodes or is_client(name)

    def send(self, message: Message, sender: str = "") -> None:
        """Send a message. ``sender`` is who sends it, if a node passes on the message of another."""
        if self._is_flooded:
            return None
        self.sent += 1
        source, destination = sender or message.src, message.dest
        message = Message(message.src, destination, message.body, self.sent)
        self.watch(
            "send",
            message if source == message.src else Message(source, destination, message.body, self.sent),
        )
        if is_client(source) or is_client(destination):
            return self._deliver_in(SHORTEST_S, message, source)
        if reason := self._flood(source):
            self._is_flooded = True
            return self._flooded(reason)
        copies = 1
        if source in self._nodes and destination in self._nodes:
            self._kept.append((message, source))
            if not self.carries_nodes:
                return None
            if self.loss and self._rng.random() < self.loss:
                return None
            copies += bool(self.duplicates and self._rng.random() < self.duplicates)
        for _ in range(copies):
            self._deliver_in(max(SHORTEST_S, self._latency.draw(self._rng)), message, source)
        return None

    def _deliver_in(self, seconds: float, message: Message, source: str) -> None:
        self._clock.call_at(self._clock.now() + seconds, lambda: self._deliver(message, source))

    def _deliver(self, message: Message, source: str) -> None:
        receive, link = self._receivers.get(message.dest), (source, message.dest)
        is_cut = link in self.cuts or (link, str(message.body.get("type"))) in self.typed_cuts
        if receive is not None and not is_cut:
            self.watch("recv", message)
            receive(message)

    def _flood(self, source: str) -> str:
        """Count a message of a node or a service. Return why it is one too many, or ""."""
        self.sent_between_nodes += 1
        if self.sent_between_nodes > MESSAGES_MAX:
            return f"the nodes have sent {MESSAGES_MAX:,} messages, which is the limit of one run"
        second = int(self._clock.now())
        if second != self._second:
            self._second, self._in_second = second, Counter()
        self._in_second[source] += 1
        if self._in_second.total() <= self._per_second_max:
            return ""
        most, count = self._in_second.most_common(1)[0]
        return (
            f"the nodes flood the network: {self._per_second_max:,} messages in less than a second, "
            f"{count:,} of them from {most}; a message must not lead to more and more messages"
        )
