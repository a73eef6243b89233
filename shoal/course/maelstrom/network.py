"""The emulated network between nodes, clients and services, with latency, loss and partitions.

As in Maelstrom, messages to and from clients have no latency and are never lost. Services are always
reachable. Only the adversary (adversary.py) makes exceptions.
"""

import random
from collections import Counter, deque
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from typing import Literal, NamedTuple, Protocol, get_args

from shoal.course.maelstrom.messages import Message, is_client
from shoal.node.interfaces import Clock

SHORTEST_S = 0.000_1
"""The minimum latency. Without it, two programs that reply to each other at once would stall the clock."""
MESSAGES_MAX = 2_000_000
"""The most messages between nodes and services in one run."""
MESSAGES_PER_S_MIN = 10_000
"""The flood limit is never below this many messages a second."""
MESSAGES_PER_REQUEST = 4
"""The flood limit per client request and pair of nodes: more than any sensible program sends."""
REPEATED_MESSAGES_MAX = 1_000
"""How many recent messages between nodes are kept for ``Network.redeliver_recent_messages``."""

Distribution = Literal["constant", "uniform", "exponential"]
MessageFate = Literal["loss", "duplicate", "due"]
"""A message is lost at random, is doubled, or is due at its destination, where a cut may still drop it."""
Link = tuple[str, str]
"""A directed link: (source, destination)."""


class DeliveryDelay(NamedTuple):
    """The delivery time of a message: after ``delay_s`` on ``clock``, by default the network's clock."""

    delay_s: float
    clock: Clock | None = None


class LinkFaultInjector(Protocol):
    """Injects faults into messages between nodes: in a Network, or in the packets between containers."""

    async def set_cut_links(self, links: frozenset[Link]) -> None:
        """Drop all messages on these (sender, receiver) links from now on, and restore all other links."""

    async def set_loss_rate(self, part: float) -> None:
        """Drop this fraction of the messages, from 0 to 1."""

    async def set_duplication_rate(self, part: float) -> None:
        """Deliver this fraction of the messages twice, from 0 to 1."""


@dataclass(frozen=True, slots=True)
class Latency:
    """The latency distribution of messages between nodes."""

    mean_s: float = 0.0
    distribution: Distribution = "constant"

    def sample_s(self, rng: random.Random) -> float:
        """Return a random latency for one message, in seconds."""
        if self.distribution == "uniform":
            return rng.uniform(0.0, 2 * self.mean_s)
        if self.distribution == "exponential" and self.mean_s:
            return rng.expovariate(1 / self.mean_s)
        return self.mean_s


def _deliver_without_extra_delay(
    message: Message, source: str, delay_s: float, is_between_nodes: bool
) -> Sequence[DeliveryDelay]:
    return (DeliveryDelay(delay_s),)


def messages_per_second_limit(nodes: int, rate: float) -> int:
    """Return how many messages a second the nodes may send before the run fails for flooding the network."""
    return max(MESSAGES_PER_S_MIN, int(MESSAGES_PER_REQUEST * nodes * nodes * rate))


@dataclass(eq=False, repr=False)
class Network:
    """The emulated network of a Maelstrom run, with latency, partitions, loss and duplication.

    If the nodes send too many messages in one second, the network calls ``_flooded`` with an error message,
    and drops all later messages.
    """

    _clock: Clock
    _rng: random.Random
    _latency: Latency
    _flooded: Callable[[str], None]
    _per_second_max: int = MESSAGES_PER_S_MIN

    def __post_init__(self) -> None:
        self._is_flooded = False
        self._receivers: dict[str, Callable[[Message], None]] = {}
        self.nodes: frozenset[str] = frozenset()
        """The names of the nodes. Faults affect only messages between them."""
        self._second, self._in_second = -1, Counter[str]()
        self._kept: deque[tuple[Message, str]] = deque(maxlen=0)
        self.cuts: frozenset[Link] = frozenset()
        """The links on which all messages are dropped."""
        self.typed_cuts: frozenset[tuple[Link, str]] = frozenset()
        """Pairs of (link, message type): messages of that type are dropped on that link."""
        self.loss = 0.0
        """The fraction of messages between nodes that is dropped, from 0 to 1."""
        self.duplicates = 0.0
        """The fraction of messages between nodes that is delivered twice, from 0 to 1."""
        self.carries_nodes = True
        """Whether this network delivers the messages between nodes. If not, it only counts them."""
        self.sent = 0
        self.sent_between_nodes = 0
        """The count of messages among nodes, and between nodes and services."""
        self.watch: Callable[[str, Message], None] = lambda event, message: None
        """Called with "send", and then "recv" or "drop". With "send", ``src`` is the real sender."""
        self.before_delivery: Callable[[Message], None] = lambda message: None
        """Called just before a receiver gets a message."""
        self.meets: Callable[[MessageFate, Link], None] = lambda fate, link: None
        """Called wherever a fault can touch a message."""
        self.gives_up: Callable[[str], None] = lambda reason: None
        """Called at MESSAGES_MAX, which is Shoal's limit and no mistake of the program."""
        self.arrivals: Callable[[Message, str, float, bool], Sequence[DeliveryDelay] | None] = (
            _deliver_without_extra_delay
        )
        """Changes the delay of a message, as ``Adversary.choose_delivery_delays`` does."""

    def register_receiver(self, name: str, receive: Callable[[Message], None]) -> None:
        """Register the callback ``receive`` for all messages to the node, client or service ``name``."""
        self._receivers[name] = receive

    def unregister_receiver(self, name: str) -> None:
        """Disconnect the node, client or service ``name``, so that messages addressed to it are dropped."""
        self._receivers.pop(name, None)

    async def set_cut_links(self, links: frozenset[Link]) -> None:
        self.cuts = links

    async def set_loss_rate(self, part: float) -> None:
        self.loss = part

    async def set_duplication_rate(self, part: float) -> None:
        self.duplicates = part

    def start_recording_messages(self) -> None:
        """Start recording the recent messages between nodes, so that they can be delivered again later."""
        self._kept = deque(maxlen=REPEATED_MESSAGES_MAX)

    async def redeliver_recent_messages(self, senders: Collection[str]) -> None:
        """Deliver the recorded recent messages of these senders a second time, newest first."""
        await self.deliver_duplicates(
            [(message, source) for message, source in reversed(self._kept) if source in senders]
        )

    async def deliver_duplicates(self, messages: Sequence[tuple[Message, str]]) -> None:
        """Deliver each (message, sending node) pair a second time, one after the other."""
        for message, source in messages:
            await self._clock.sleep(SHORTEST_S)
            self.deliver(message, source)

    def is_known_participant(self, name: str) -> bool:
        """Return whether ``name`` belongs to a node, service or client, even if it has left the network."""
        return name in self._receivers or name in self.nodes or is_client(name)

    def send(self, message: Message, sender: str = "") -> None:
        """Send a message over the emulated network, subject to its latency and faults.

        If a node forwards a message without changing ``message.src``, pass that node's name as ``sender``.
        """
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
            return self._deliver_after(SHORTEST_S, message, source)
        self._count_message(source)
        if self._in_second.total() > self._per_second_max:
            self._is_flooded = True
            return self._flooded(self._describe_flood())
        if self.sent_between_nodes > MESSAGES_MAX:
            self._is_flooded = True
            return self.gives_up(f"the nodes have sent {MESSAGES_MAX:,} messages")
        copies = 1
        if source in self.nodes and destination in self.nodes:
            self._kept.append((message, source))
            copies = self._random_delivery_count((source, destination))
        if not copies and self.carries_nodes:
            self.watch("drop", message)
        for _ in range(copies):
            self._deliver_after(max(SHORTEST_S, self._latency.sample_s(self._rng)), message, source)
        return None

    def _random_delivery_count(self, link: Link) -> int:
        """Choose at random how many copies of a message between nodes are delivered: 0, 1 or 2."""
        if not self.carries_nodes:
            for fate in get_args(MessageFate):  # its real packet passes all faults that are active now
                self.meets(fate, link)
            return 0
        if self.loss and self._rng.random() < self.loss:
            self.meets("loss", link)
            return 0
        if self.duplicates and self._rng.random() < self.duplicates:
            self.meets("duplicate", link)
            return 2
        return 1

    def _deliver_after(self, seconds: float, message: Message, source: str) -> None:
        is_between_nodes = source in self.nodes and message.dest in self.nodes
        if (arrivals := self.arrivals(message, source, seconds, is_between_nodes)) is None:
            return
        if not arrivals:
            self.watch("drop", message)
        for arrival in arrivals:
            clock = arrival.clock or self._clock
            clock.call_at(clock.now() + arrival.delay_s, lambda: self.deliver(message, source))

    def deliver(self, message: Message, source: str) -> None:
        """Hand a message to its receiver now, unless the link is cut or the receiver is down."""
        receive, link = self._receivers.get(message.dest), (source, message.dest)
        self.meets("due", link)
        is_cut = link in self.cuts or (link, str(message.body.get("type"))) in self.typed_cuts
        if receive is not None and not is_cut:
            self.before_delivery(message)
            self.watch("recv", message)
            receive(message)
        else:
            self.watch("drop", message)

    def _count_message(self, source: str) -> None:
        """Count a message from a node or service, in total and for the current second."""
        self.sent_between_nodes += 1
        second = int(self._clock.now())
        if second != self._second:
            self._second, self._in_second = second, Counter()
        self._in_second[source] += 1

    def _describe_flood(self) -> str:
        most, count = self._in_second.most_common(1)[0]
        return (
            f"the nodes flood the network: {self._per_second_max:,} messages in less than a second, "
            f"{count:,} of them from {most}; a message must not lead to more and more messages"
        )
