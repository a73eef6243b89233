"""Chooses the messages that the fault "hold" delays, and for how long.

Independent random delays seldom expose a bug, because a retransmission soon hides them. So there are three
strategies:

* A few single messages are delayed at random.
* In most runs, each broadcast reaches only a bare majority at first, so requests stay fast but use different
  quorums. At times, the broadcasts of one type are "narrow": they fall one node short of a majority.
  Most runs with five or more nodes use two fixed majorities that overlap as little as possible, because
  random majorities seldom do.
* A "trap" delays all messages of one type from one node, or to one node, for a while. That leaves one phase
  of a protocol half done while the other phases run at full speed.

A broadcast is a type of message that a node has once sent to several destinations at the same instant.
"""

import math
import random
from dataclasses import dataclass, field

from shoal.course.maelstrom.lulls import log_uniform_up_to
from shoal.course.maelstrom.messages import Message

SINGLE_S_MIN, LONG_S_MIN = 0.005, 0.3
"""The minimum delay of single messages, and of broadcast or trapped ones. No delay outlasts the faults."""
TRAP_S_MIN, TRAP_S_MAX = 0.01, 1.0
TRAP_AT_BROADCAST, TRAP_AT_OTHERS = 0.05, 0.02
"""The probability that a message sets the next trap."""
NEW_NARROW_TYPE, NARROW_PART = 0.02, 0.7
"""The probabilities that a broadcast draws the narrow type anew, and that one of that type is narrow."""
FEW_SINGLES = 0.01
"""The fraction of single messages to hold once broadcasts are held. More would stall most requests."""
FIXED_MAJORITIES, FIXED_MAJORITIES_NODES_MIN = 0.7, 5
"""The probability that a run has two fixed majorities, and the number of nodes that this needs."""
BURSTS_MAX, TYPE_CHARACTERS = 10_000, 200


@dataclass(slots=True)
class _MessageBurst:
    """Tracks the recipients of same-type messages that a node sends at one instant, to detect broadcasts."""

    at: float = -1.0
    destinations: set[str] = field(default_factory=set)
    audience: list[str] = field(default_factory=list)
    """The destinations of the most recent burst that went to more than one destination."""
    left_out: list[str] = field(default_factory=list)


class MessageDelayPolicy:
    """Decides which messages of a run the fault "hold" delays, and for how long."""

    def __init__(self, rng: random.Random) -> None:
        self._rng = rng
        self._thins_broadcasts = rng.random() < 0.85
        self._single_part = rng.choice((0.05, 0.2))
        self._narrow_type = ""
        self._node_order: list[str] = []
        self._has_fixed_majorities = False
        self._bursts: dict[tuple[str, str], _MessageBurst] = {}
        self._trap = ("", "", "")
        self._left_at_trap_end_s = math.inf

    def delay_s(self, source: str, message: Message, now: float, left_s: float) -> float:
        """Return the seconds by which the fault "hold" delays a message, or 0 for no delay.

        The delay never exceeds ``left_s``, the time until all faults end.
        """
        destination, message_type = message.dest, _message_type_and_field_names(message)
        rng, burst = self._rng, self._add_to_burst(source, destination, message_type, now)
        traps = ("from", source, message_type), ("to", destination, message_type)
        trap_probability = TRAP_AT_BROADCAST if burst.audience else TRAP_AT_OTHERS
        if (
            left_s <= self._left_at_trap_end_s
            and len(burst.destinations) == 1
            and rng.random() < trap_probability
        ):
            (self._trap,) = rng.choices(traps, (3, 1))
            self._left_at_trap_end_s = left_s - log_uniform_up_to(rng, TRAP_S_MIN, TRAP_S_MAX)
        is_trapped = left_s > self._left_at_trap_end_s and self._trap in traps and source != destination
        if is_trapped or destination in burst.left_out:
            return log_uniform_up_to(rng, LONG_S_MIN, left_s)
        if rng.random() < self._single_part:
            return log_uniform_up_to(rng, SINGLE_S_MIN, left_s)
        return 0.0

    def _add_to_burst(self, source: str, destination: str, message_type: str, now: float) -> _MessageBurst:
        if len(self._bursts) >= BURSTS_MAX:
            self._bursts.clear()
        burst = self._bursts.setdefault((source, message_type), _MessageBurst())
        if burst.at != now:
            burst.at, burst.destinations = now, set()
            if self._thins_broadcasts and burst.audience:
                self._single_part = FEW_SINGLES
                burst.left_out = self._choose_delayed_destinations(source, message_type, burst.audience)
        burst.destinations.add(destination)
        if len(burst.destinations) > 1:
            burst.audience = sorted(burst.destinations)
        return burst

    def _choose_delayed_destinations(self, source: str, message_type: str, audience: list[str]) -> list[str]:
        """Choose at random which recipients of a broadcast get their copy late."""
        rng, minority = self._rng, len(audience) // 2
        if rng.random() < NEW_NARROW_TYPE:
            types = [name for (_, name), burst in self._bursts.items() if burst.audience]
            self._narrow_type = rng.choice(["", *dict.fromkeys(types)])
        is_narrow = message_type == self._narrow_type and rng.random() < NARROW_PART
        nodes = sorted({source, *audience})
        if len(nodes) >= FIXED_MAJORITIES_NODES_MIN and len(nodes) > len(self._node_order):
            self._node_order = rng.sample(nodes, len(nodes))
            self._has_fixed_majorities = rng.random() < FIXED_MAJORITIES
        if self._has_fixed_majorities and source in self._node_order:
            return self._choose_nodes_outside_majority(source, is_narrow)
        return rng.sample(audience, minority + 1 if is_narrow else minority)

    def _choose_nodes_outside_majority(self, source: str, is_narrow: bool) -> list[str]:
        """Choose which nodes receive a broadcast late, so that only a bare majority gets it on time.

        That majority includes the sender, and is one of two that are fixed for the whole run. With
        ``is_narrow``, one more node is delayed, so that the broadcast just misses a majority.
        """
        minority = (len(self._node_order) - 1) // 2
        directions = self._node_order, self._node_order[::-1]
        farthest_first = self._rng.choice([order for order in directions if source not in order[:minority]])
        others = [node for node in farthest_first if node != source]
        return others[: minority + 1 if is_narrow else minority]


def _message_type_and_field_names(message: Message) -> str:
    """Return a message's type and field names as one string.

    The field names distinguish protocol phases that use the same message type.
    """
    names = sorted(name for name, value in message.body.items() if value is not None)
    return f"{message.body.get('type')} {names}"[:TYPE_CHARACTERS]
