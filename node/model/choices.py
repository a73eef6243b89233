"""Lets a simulation record the ids, names, addresses and ports that nodes choose, and hand them back.

A node chooses a value by its own rules, and passes it through ``keep``. On a live node that changes nothing.
The rng of a recorded node notes the value, or replaces it with the recorded one.

``what`` says which value it is, as in "id of network web". Recordings store these words: keep them.
"""

from __future__ import annotations

import random
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from typing import TypeVar, cast

Value = TypeVar("Value", str, int)
Values = Mapping[str, str | int]
Keep = Callable[[Value, Callable[[Value], bool]], Value]
"""``keep``, with its first two arguments bound."""


class Choices:
    """The choices of all nodes of one world. ``recorded`` has the values to hand back."""

    def __init__(self, recorded: Values) -> None:
        self.recorded = recorded
        self.reserved = dict.fromkeys(recorded.values())
        self.chosen: dict[str, str | int] = {}
        """The choices that are not yet written to the recording. A retry replaces its earlier choice."""
        self.ids: set[str] = set()
        """Those of them that are ids."""
        self.handed_back: dict[str, str | int] = {}
        """What the nodes have got in place of each recorded value: the same one, unless it was taken."""
        self.counts: Counter[str] = Counter()
        self.is_replaying = bool(recorded)

    def skip(self, names: Iterable[str]) -> None:
        """Count these choices as made, if ``numbered`` has named them."""
        for kind, _, number in (what.rpartition(" #") for what in names):
            if number.isdecimal():
                self.counts[kind] = max(self.counts[kind], int(number))


class RecordedRng(random.Random):
    """The rng of a node whose choices are recorded."""

    def __init__(self, seed: str, shared: Choices, node: str) -> None:
        super().__init__(seed)
        self.shared, self.node = shared, node


def keep(
    rng: random.Random | None, what: str, value: Value, is_free: Callable[[Value], bool] = lambda _: True
) -> Value:
    """Return the recorded value if there is one and it is free, else ``value``."""
    if isinstance(rng, RecordedRng):
        if (earlier := cast(Value | None, recorded(rng, what))) is not None:
            value = rng.shared.handed_back[what] = earlier if is_free(earlier) else value
        rng.shared.chosen[what] = value
    return value


def recorded(rng: random.Random, what: str) -> str | int | None:
    """Return the value that ``keep`` will hand back, if any."""
    return rng.shared.recorded.get(what) if isinstance(rng, RecordedRng) else None


def reserved(rng: random.Random) -> dict[str | int, None]:
    """Return the values that a choice without a recorded value must leave to others, during a replay."""
    return rng.shared.reserved if isinstance(rng, RecordedRng) and rng.shared.is_replaying else {}


def numbered(rng: random.Random | None, what: str) -> str:
    """Make ``what`` unique with the node and a count, for a choice that can recur."""
    if not isinstance(rng, RecordedRng):
        return what
    what = f"{what} on {rng.node}"
    rng.shared.counts[what] += 1
    return f"{what} #{rng.shared.counts[what]}"


def keep_id(rng: random.Random, draw: Callable[[random.Random], str], what: str) -> str:
    """Draw an id, and pass it through ``keep``."""
    identity = draw(rng)
    if isinstance(rng, RecordedRng):
        rng.shared.ids.add(what)
        # The recorded ids came from the same seed, so a draw can repeat one of them.
        while identity in rng.shared.reserved and what not in rng.shared.recorded:
            identity = draw(rng)
    return keep(rng, what, identity)


def new_id(rng: random.Random, draw: Callable[[random.Random], str], thing: str) -> str:
    """Draw the id of the next ``thing`` of this node, such as "network web"."""
    return keep_id(rng, draw, numbered(rng, f"id of {thing}"))
