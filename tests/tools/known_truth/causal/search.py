"""Decides small histories by the definition of causal consistency, without the bad patterns.

A history is causally consistent if some partial order contains the order of each client, and the past of each
read in it can be put in a row that ends with the value read. This tries all such orders.
"""

import itertools
import math
import random
from collections.abc import Iterator, Sequence

from shoal.judge import Operation, Outcome

Pasts = dict[int, frozenset[int]]
"""For each operation that has its place, all that precede it."""
OUTCOMES = (*[Outcome.OK] * 6, Outcome.UNKNOWN, Outcome.FAILED)


def draw_history(seed: int) -> list[Operation]:
    """Return up to eight operations. All are at one time, so that a read can also see a later write."""
    rng = random.Random(seed)
    clients, keys = "abc"[: rng.randint(1, 3)], (1, 2)[: rng.randint(1, 2)]
    plan = [(rng.choice(("write", "read")), rng.choice(keys)) for _ in range(rng.randint(3, 8))]
    history = []
    for number, (function, key) in enumerate(plan):
        client, outcome = rng.choice(clients), rng.choice(OUTCOMES)
        written = [value for value, step in enumerate(plan) if step == ("write", key)]
        earlier = [value for value in written if value < number]
        values = rng.choice([earlier] * 10 + [earlier[-2:]] * 5 + [written] * 3 + [[None], [None, 99]])
        result = rng.choice(values or [None]) if (function, outcome) == ("read", Outcome.OK) else None
        argument, end = number if function == "write" else None, math.inf if outcome is Outcome.UNKNOWN else 0
        history.append(Operation(client, function, key, argument, result, 0, end, outcome))
    return history


def is_causally_consistent(history: Sequence[Operation]) -> bool:
    """Return whether some order explains a history. An unknown write that is before nothing has no effect."""
    calls = [
        call
        for call in history
        if call.outcome is Outcome.OK or (call.function, call.outcome) == ("write", Outcome.UNKNOWN)
    ]
    required = [
        {
            earlier
            for earlier in range(number)
            if calls[earlier].client == call.client and calls[earlier].outcome is Outcome.OK
        }
        for number, call in enumerate(calls)
    ]
    tried = set()

    def can_complete(pasts: Pasts) -> bool:
        if (state := frozenset(pasts.items())) in tried:
            return False
        tried.add(state)
        return len(pasts) == len(calls) or any(
            can_complete(pasts | {number: past})
            for number, call in enumerate(calls)
            if number not in pasts and required[number] <= pasts.keys()
            for past in _closed_sets(pasts, required[number])
            if call.function == "write" or _can_end_with_value(call, past, pasts, calls)
        )

    return can_complete({})


def _closed_sets(pasts: Pasts, required: set[int]) -> Iterator[frozenset[int]]:
    free = [number for number in pasts if number not in required]
    for size in range(len(free) + 1):
        for further in itertools.combinations(free, size):
            chosen = frozenset((*required, *further))
            if all(pasts[number] <= chosen for number in chosen):
                yield chosen


def _can_end_with_value(
    read: Operation, past: frozenset[int], pasts: Pasts, calls: Sequence[Operation]
) -> bool:
    writes = [number for number in past if (calls[number].function, calls[number].key) == ("write", read.key)]
    return any(
        (calls[row[-1]].argument if row else None) == read.result
        and not any(later in pasts[earlier] for earlier, later in itertools.combinations(row, 2))
        for row in itertools.permutations(writes)
    )
