"""Learns which messages an MQTT broker refuses, so that they do not hold up the others.

MQTT 3.1.1 has no negative acknowledgement: a broker refuses a message by closing the connection.
"""

import math
from dataclasses import dataclass

from ..model.telemetry import MqttMessage

RETRY_S = 300.0
"""After this time, a refused message gets another chance, because the broker's settings may have changed."""


@dataclass(frozen=True, slots=True)
class _Refusal:
    size: int
    """The smallest refused payload, in bytes."""
    retry_at: float


class RefusedMessages:
    """The refusals of one broker, by topic. A node has a fixed set of topics."""

    def __init__(self) -> None:
        self._refusals: dict[str, _Refusal] = {}
        self._suspects: set[str] = set()

    def on_closed(self, message: MqttMessage, now: float) -> bool:
        """Note that the broker has closed the connection instead of acknowledging a message.

        Once can be chance, and twice in a row is a refusal. Returns whether it is the topic's first.
        """
        is_known = message.topic in self._refusals
        if not is_known and message.topic not in self._suspects:
            self._suspects.add(message.topic)
            return False
        self._refusals[message.topic] = _Refusal(len(message.payload), now + RETRY_S)
        return not is_known

    def on_acknowledged(self, message: MqttMessage) -> None:
        """Note that the broker has taken a message."""
        self._suspects.discard(message.topic)
        refusal = self._refusals.get(message.topic)
        if refusal is not None and len(message.payload) >= refusal.size:
            del self._refusals[message.topic]

    def forget(self) -> None:
        """Start again, because the broker has gone, and the next one may be different."""
        self._refusals.clear()
        self._suspects.clear()

    def refused_size(self, topic: str, now: float) -> float:
        """Return the size from which the payloads of a topic should not be sent; infinite for none."""
        refusal = self._refusals.get(topic)
        return refusal.size if refusal is not None and now < refusal.retry_at else math.inf

    def describe(self) -> str:
        """List the refused topics with their sizes; "" if there are none."""
        return ", ".join(f"{topic} ({refusal.size:,} bytes)" for topic, refusal in self._refusals.items())
