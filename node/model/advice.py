"""Tells advice, which a user needs once, from the warnings that each command must repeat."""

from collections.abc import Callable, Iterable
from typing import Self

ClaimAdvice = Callable[[str], bool]
"""Returns whether to give a piece of advice, and notes that it has been given."""


class Advice(str):
    """A warning about the cluster or the machine, which is the same for every command.

    A warning that a command has not done what it was asked is a plain string.
    """

    __slots__ = ("topic",)
    topic: str
    """What the user has learned from it. Two wordings of one piece of advice share it."""

    def __new__(cls, text: str, topic: str = "") -> Self:
        advice = super().__new__(cls, text)
        advice.topic = topic or text
        return advice


def always_advise(_advice: str) -> bool:
    """Give all advice, as a host without a memory for it does."""
    return True


def without_seen_advice(warnings: Iterable[str], claim: ClaimAdvice) -> list[str]:
    """Return the warnings to show. Call it only when they go to the user, who has then seen them."""
    return [str(warning) for warning in warnings if not isinstance(warning, Advice) or claim(warning.topic)]
