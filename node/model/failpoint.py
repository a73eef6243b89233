"""Failpoints: hooks at which an injected fault can delay, drop or refuse a query or packet.

Code calls its failpoint for every query or packet, and need not know which faults exist.
"""

from collections.abc import Callable
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class PacketFaultEffect:
    """What a fault does to one query or packet: drop it, refuse it, or delay it by ``delay_s`` seconds."""

    lost: bool = False
    refused: bool = False
    """The sender gets an error."""
    delay_s: float = 0.0


OPEN = PacketFaultEffect()

Failpoint = Callable[[], PacketFaultEffect]
"""A failpoint that does not look at the sender."""


def no_fault() -> PacketFaultEffect:
    """Let a query or packet pass unaffected. This is the default for fault-injection hooks."""
    return OPEN
