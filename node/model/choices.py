"""Records the ids, names, addresses and ports that simulated nodes choose, so a replay can reuse them.

A node chooses a value by its own rules, and passes it through ``record_choice``. A live node gets the value
back unchanged. In a simulation the value is recorded, and in a replay it is replaced with the recorded value.

Each choice has a key, ``what``, such as "id of network web". Saved recordings contain these keys, so their
wording must not change.
"""

import random
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from typing import cast

Values = Mapping[str, str | int]
type Keep[Value: (str, int)] = Callable[[Value, Callable[[Value], bool]], Value]
"""The type of ``record_choice`` with its first two arguments bound."""


class GeneratedValueReplayLog:
    """The ids, names, addresses and ports that the nodes of a simulation have chosen.

    ``recorded_values`` has the values of an earlier run, which a replay reuses.
    """

    def __init__(self, recorded_values: Values) -> None:
        self.recorded = recorded_values
        self.reserved = dict.fromkeys(recorded_values.values())
        self.chosen: dict[str, str | int] = {}
        """The choices that are not yet written to the recording. A retry replaces its earlier choice."""
        self.ids: set[str] = set()
        """The keys of the choices whose values are ids."""
        self.handed_back: dict[str, str | int] = {}
        """The value that a node has used for each recorded choice: the recorded value, unless it was taken.
        """
        self.counts: Counter[str] = Counter()
        self.is_replaying = bool(recorded_values)

    def skip_used_key_numbers(self, names: Iterable[str]) -> None:
        """Make sure that new keys for recorded values do not collide with the existing keys in ``names``.

        For example, if "id of a fault on n1 #3" exists, the next key of that kind ends in "#4".
        """
        for kind, _, number in (what.rpartition(" #") for what in names):
            if number.isdecimal():
                self.counts[kind] = max(self.counts[kind], int(number))


class RecordedRng(random.Random):
    """A simulated node's random number generator, which also carries the record of its chosen values.

    The record lets a replay reuse the same ids, names, addresses and ports.
    """

    def __init__(self, seed: str, shared: GeneratedValueReplayLog, node: str) -> None:
        super().__init__(seed)
        self.shared, self.node = shared, node


def record_choice[Value: (str, int)](
    rng: random.Random | None, what: str, value: Value, is_free: Callable[[Value], bool] = lambda _: True
) -> Value:
    """Record an id, name, address or port that a node has chosen, so that a replay can reuse it.

    ``what`` is the key to record it under. Normally ``value`` is returned unchanged. During a replay, the
    original run's value is returned instead, provided that ``is_free`` accepts it.
    """
    if isinstance(rng, RecordedRng):
        if (earlier := cast(Value | None, recorded_choice(rng, what))) is not None:
            value = rng.shared.handed_back[what] = earlier if is_free(earlier) else value
        rng.shared.chosen[what] = value
    return value


def recorded_choice(rng: random.Random, what: str) -> str | int | None:
    """During a replay, return the id, name, address or port that was chosen in the original run.

    ``what`` identifies the choice, as in "id of network web". Return None if no value was recorded for it.
    """
    return rng.shared.recorded.get(what) if isinstance(rng, RecordedRng) else None


def values_reserved_for_replay(rng: random.Random) -> dict[str | int, None]:
    """During a replay, return all ids, names, addresses and ports that were chosen in the original run.

    Callers must not hand out these values for anything else. Outside a replay, the result is empty.
    """
    return rng.shared.reserved if isinstance(rng, RecordedRng) and rng.shared.is_replaying else {}


def next_choice_key(rng: random.Random | None, what: str) -> str:
    """Return a unique key under which to record a value for replay, such as "id of a fault on n1 #3".

    The key is ``what`` plus the node's name and a counter. Outside a recorded run, it is just ``what``.
    """
    if not isinstance(rng, RecordedRng):
        return what
    what = f"{what} on {rng.node}"
    rng.shared.counts[what] += 1
    return f"{what} #{rng.shared.counts[what]}"


def generate_replayable_id(rng: random.Random, draw: Callable[[random.Random], str], what: str) -> str:
    """Generate a random id with ``draw``, and record it for replay under the key ``what``.

    During a replay, return the recorded id instead.
    """
    identity = draw(rng)
    if isinstance(rng, RecordedRng):
        rng.shared.ids.add(what)
        # The recorded ids came from the same seed, so a draw can repeat one of them.
        while identity in rng.shared.reserved and what not in rng.shared.recorded:
            identity = draw(rng)
    return record_choice(rng, what, identity)


def new_id(rng: random.Random, draw: Callable[[random.Random], str], thing: str) -> str:
    """Generate a random id for ``thing``, such as "network web". A replay reuses the recorded id."""
    return generate_replayable_id(rng, draw, next_choice_key(rng, f"id of {thing}"))
