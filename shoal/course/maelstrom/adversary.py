"""Injects the faults that react to what programs do: delayed and repeated messages, and targeted outages.

A targeted outage, called a strike, is a crash, pause or partition that begins right after a node has sent a
message or saved a file. Such actions are counted by what the node did, and by the type of the message that it
last received. The more often an action has occurred, the less likely it triggers a strike. So strikes hit
elections and log repairs, and seldom the thousandth heartbeat.

Crashes prefer an action that is known to be followed at once by saving a file, because a crash between the
two leaves work half done.

In a systematic search, a schedule takes the place of these random choices (systematic/).
"""

import asyncio
import math
import random
from collections import Counter
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from typing import Protocol

from shoal.course.maelstrom.holds import MessageDelayPolicy
from shoal.course.maelstrom.lulls import log_uniform_up_to
from shoal.course.maelstrom.messages import Message, is_client
from shoal.course.maelstrom.network import DeliveryDelay
from shoal.course.maelstrom.steps import Search
from shoal.node.interfaces import Clock

POINT_KINDS = ("crash-point", "pause-point", "partition-point")
"""The faults that begin right after a node sends a message or saves a file. faults.py makes their steps."""
DELAY_S_MAX = 1.0
"""The maximum delay that the fault "latency" adds to a message."""
LATE_S_MAX = 5.0
"""The maximum time between a message and its late duplicate, on the schedule clock."""
OFFSET_S_MAX = 1000.0
RESEND_S = 0.5
"""With "retry": how long a client waits before it sends its request again."""
CLIENT_LOSS, CLIENT_COPIES = 0.2, 0.2
"""With "retry": the fraction of the messages from and to clients that is lost, and that comes again late."""
SLOW_RETRIES = 0.1
"""With "hold" and "retry": the fraction of the requests that may be repeated as late as the faults end."""
SIGNATURES_MAX = 10_000
SAMPLE_SIZE, SAMPLES_MAX = 2, 200
SAVED = "has saved a file"
LASTING_KINDS = {
    "latency": f"a message can take up to {DELAY_S_MAX:g} s longer",
    "late-copy": "a message between nodes can arrive again later",
    "hold": "messages can be held back for any time",
    "retry": "messages of clients are lost or come again, and clients repeat their requests",
    "clock-skew": f"the clocks of the nodes differ by up to {OFFSET_S_MAX:,.0f} s",
}
"""The faults that last for the whole run, with their entries in the log of faults."""


@dataclass(frozen=True, slots=True)
class FaultTriggeringNodeAction:
    """The action that triggers a crash, pause or partition: a node has sent a message or saved a file."""

    node: str
    what: str
    """The node's action, as words that complete "right after NODE ..."."""


class PlannedFaults(Protocol):
    """The faults of one run of a systematic search (systematic/injector.py)."""

    step: Search

    def intercepts(self, message: Message, source: str) -> bool:
        """Count a message that is being sent. Return whether it is lost or held."""

    def node_survives(self, node: str, *, has_saved: bool) -> bool:
        """Return whether a node goes on after it has sent a message or saved a file."""


class MessageReservoirSampler:
    """Keeps a uniform sample of each type of message on each link (Vitter's reservoir sampling)."""

    def __init__(self, rng: random.Random) -> None:
        self._rng = rng
        self._counts = Counter[tuple[str, str, str]]()
        self._samples: dict[tuple[str, str, str], list[Message]] = {}

    def sample_message(self, source: str, message: Message) -> None:
        """Decide at random whether to keep a message in the sample for its sender, receiver and type."""
        key = source, message.dest, str(message.body.get("type"))
        if key not in self._samples and len(self._samples) >= SAMPLES_MAX:
            return
        self._counts[key] += 1
        sample = self._samples.setdefault(key, [])
        if len(sample) < SAMPLE_SIZE:
            sample.append(message)
        elif (place := self._rng.randrange(self._counts[key])) < SAMPLE_SIZE:
            sample[place] = message

    def shuffled_samples(self) -> list[tuple[Message, str]]:
        """Return the sample of the run's messages as (message, sender) pairs, in random order."""
        kept = [(message, key[0]) for key, sample in self._samples.items() for message in sample]
        return self._rng.sample(kept, len(kept))


@dataclass(eq=False, repr=False)
class Adversary:
    """Decides which messages to delay, drop or duplicate, and when a node's activity triggers a fault.

    ``_rng(kind)`` returns the random generator for a kind of fault, and ``_now()`` the run's time in seconds.
    Faults are timed by a separate clock, ``schedule``, which can be paused to prolong them while the nodes
    keep running.
    """

    _kinds: Collection[str]
    _rng: Callable[[str], random.Random]
    _now: Callable[[], float]
    schedule: Clock
    search: PlannedFaults | None = None

    def __post_init__(self) -> None:
        self.until_s = 0.0
        """Messages are disturbed until this time. All copies have arrived by then."""
        self.down: set[str] = set()
        """The nodes that a fault has killed or paused."""
        self.dead: set[str] = set()
        """The nodes that "crash-point" has killed. Clients avoid them, because requests would only wait."""
        self.disturbs: Callable[[str], None] = lambda kind: None
        """Called with the kind of fault for each message that it delays, loses or copies."""
        self.old_messages = MessageReservoirSampler(self._rng("old messages"))
        """The messages to redeliver after the faults. Only runs with lulls allow such late duplicates."""
        self._retrying: set[str] = set()
        self._rngs = {kind: self._rng(kind) for kind in self._kinds}
        self._slow_part, self._late_part = (
            self._rng(f"part of {kind}").choice((0.03, 0.1, 0.3)) for kind in ("latency", "late-copy")
        )
        self._holds = MessageDelayPolicy(self._rngs["hold"]) if "hold" in self._kinds else None
        self._seen = Counter[tuple[str, str]]()
        self._before_saves: set[tuple[str, str]] = set()
        self._last: dict[str, tuple[float, tuple[str, str]]] = {}
        """By node: the time and the signature of its last point."""
        self._waiting: dict[str, tuple[asyncio.Future[FaultTriggeringNodeAction | None], float]] = {}
        """By kind of fault: the future that awaits a strike, and the time when the strike is overdue."""

    def clock_offset_s(self, node: str) -> float:
        """Return how many seconds a node's clocks are ahead. The offset is the same after a restart."""
        return self._rng(f"clock/{node}").uniform(0, OFFSET_S_MAX) if "clock-skew" in self._kinds else 0.0

    @property
    def are_client_retries_enabled(self) -> bool:
        """Whether clients repeat their requests."""
        return "retry" in self._kinds

    @property
    def left_s(self) -> float:
        """The seconds left in the period during which messages may be delayed, dropped or duplicated."""
        return max(0.0, self.until_s - self.schedule.now())

    def client_timeouts(self, client: str, timeout_s: float) -> tuple[float, float]:
        """Return (total timeout, resend interval) in seconds for a client's next request.

        The interval is infinite unless the run has the "retry" fault, which makes clients resend requests. If
        the run has that fault, this call also marks the client as one whose messages may be lost or
        duplicated.
        """
        if self.search and self.search.step.retry:
            return timeout_s, RESEND_S
        if not self.are_client_retries_enabled:
            return timeout_s, math.inf
        self._retrying.add(client)
        rng = self._rngs.get("hold")
        if rng is None or not self.left_s:
            return timeout_s, RESEND_S
        longest_s = max(self.left_s, RESEND_S) if rng.random() < SLOW_RETRIES else RESEND_S
        resend_s = log_uniform_up_to(rng, longest_s / 20, longest_s)
        return self.left_s + resend_s + timeout_s, resend_s

    def choose_delivery_delays(
        self, message: Message, source: str, delay_s: float, is_between_nodes: bool
    ) -> Sequence[DeliveryDelay] | None:
        """Choose a message's delivery times at random: none if it is lost, and two if it is duplicated.

        Return None if a search takes the message, which then drops or delivers it itself.
        """
        if self.search and self.search.intercepts(message, source):
            return None
        if not self.left_s:
            return (DeliveryDelay(delay_s),)
        if is_client(source) or is_client(message.dest):
            if not self._retrying & {source, message.dest}:
                return (DeliveryDelay(delay_s),)
            if self._decide_if_fault_applies("retry", CLIENT_LOSS):
                return ()
            return self._maybe_add_delayed_duplicate(DeliveryDelay(delay_s), "retry", CLIENT_COPIES)
        if rng := self._rngs.get("latency"):
            self.disturbs("latency")
            most_s = DELAY_S_MAX * rng.random() if rng.random() < self._slow_part else 3 * delay_s
            delay_s += rng.uniform(0, min(most_s, DELAY_S_MAX, self.left_s))
        arrival = DeliveryDelay(delay_s)
        if self._holds and (held_s := self._holds.delay_s(source, message, self._now(), self.left_s)):
            self.disturbs("hold")
            arrival = DeliveryDelay(max(delay_s, held_s), self.schedule)
        if not is_between_nodes:
            return (arrival,)
        if "late-copy" in self._kinds and "lull" in self._kinds:
            self.old_messages.sample_message(source, message)
        return self._maybe_add_delayed_duplicate(arrival, "late-copy", self._late_part)

    def _decide_if_fault_applies(self, kind: str, probability: float) -> bool:
        """Decide at random whether the fault ``kind`` affects the current message, and count it if so."""
        if kind not in self._rngs or self._rngs[kind].random() >= probability:
            return False
        self.disturbs(kind)
        return True

    def _maybe_add_delayed_duplicate(
        self, first: DeliveryDelay, kind: str, probability: float
    ) -> Sequence[DeliveryDelay]:
        if not self._decide_if_fault_applies(kind, probability):
            return (first,)
        late_s = self._rngs[kind].uniform(0, min(LATE_S_MAX, max(0.0, self.left_s - first.delay_s)))
        return first, DeliveryDelay(first.delay_s + late_s, self.schedule)

    async def wait_for_fault_trigger(self, kind: str, late_s: float) -> FaultTriggeringNodeAction | None:
        """Wait for a moment to inject a fault of type ``kind``: right after a node sends or saves something.

        Return the node's action, or None if the time for faults runs out first. The action is picked at
        random, favouring rare actions. After ``late_s`` seconds of waiting, common actions become likely too.
        """
        struck: asyncio.Future[FaultTriggeringNodeAction | None] = asyncio.get_running_loop().create_future()
        self._waiting[kind] = struck, self.schedule.now() + late_s

        def give_up() -> None:
            if not struck.done():
                struck.set_result(None)

        deadline = self.schedule.call_at(self.until_s, give_up)
        try:
            return await struck
        finally:
            deadline.cancel()
            self._waiting.pop(kind, None)

    def node_survives_action(self, node: str, received: str, what: str) -> bool:
        """Decide at random whether a node's action triggers a fault. Return False if the node must crash.

        ``what`` describes the action: sending a message or saving a file. ``received`` is the type of the
        last message that the node got.
        """
        if self.search:
            return self.search.node_survives(node, has_saved=what == SAVED)
        signature = received, what
        if signature in self._seen or len(self._seen) < SIGNATURES_MAX:
            self._seen[signature] += 1
            at_s, before = self._last.get(node, (-1.0, signature))
            if what == SAVED and at_s == self._now() and before[0] == received:
                self._before_saves.add(before)
            self._last[node] = self._now(), signature
        if node in self.down or not self.left_s:
            return True
        for kind, (struck, late_s) in self._waiting.items():
            is_half_done = kind == "crash-point" and signature in self._before_saves
            is_overdue = self.schedule.now() > late_s
            probability = 1 / (1 + self._seen[signature])
            if is_half_done:
                probability = max(probability, 0.7)
            if is_overdue:
                probability = max(probability, 0.1)
            if not struck.done() and self._rngs[kind].random() < probability:
                struck.set_result(FaultTriggeringNodeAction(node, what))
                if kind != "partition-point":
                    self.down.add(node)
                return kind != "crash-point"
        return True
