"""Chooses the order in which a search plays its schedules.

Each played schedule has children: they add a fault at a later action, or end its last hold earlier. There are
far more of them than a check can play, and many are alike, such as the loss of one vote or of another. So
the schedules are grouped by the kind of their last fault and the shape of its action, and come in this order:

1. the single faults, from each group in turn;
2. one schedule of each other group. These end a hold early, or hit code that runs only after a fault;
3. the rest, from each group in turn.
"""

import random
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence

from shoal.course.maelstrom.schedules.schedule import MESSAGE_KINDS, Action, PlannedFault, Schedule

FAULTS_MAX = 3
"""The most faults in one schedule."""

_RELEASE = "release"
_Group = tuple[str, str, int | str]


class ScheduleFrontier:
    """The schedules that a search can play next. The seed decides between those of equal rank."""

    def __init__(self, seed: int) -> None:
        self._rng = random.Random(f"{seed}/search")
        self._waiting: defaultdict[tuple[int, _Group], list[Schedule]] = defaultdict(list)
        """The schedules by their number of choices, and their group."""
        self._taken = Counter[_Group]()

    def add_children(self, schedule: Schedule, actions: Sequence[Action]) -> None:
        """Add the schedules that go on from a played one, whose run had these actions."""
        for group, child in _children(schedule, actions):
            self._waiting[count_choices(child), group].append(child)

    def take(self) -> Schedule | None:
        """Remove and return the next schedule, or None if all were played."""
        if not self._waiting:
            return None
        key = min(self._waiting, key=self._rank)
        waiting = self._waiting[key]
        schedule = waiting.pop(self._rng.randrange(len(waiting)))
        self._taken[key[1]] += 1
        if not waiting:
            del self._waiting[key]
        return schedule

    def _rank(self, key: tuple[int, _Group]) -> tuple[float, ...]:
        choices, group = key
        taken = self._taken[group]
        return choices > 1, taken > 0, choices, taken, group[0] != _RELEASE, self._rng.random()


def count_choices(schedule: Schedule) -> int:
    """Return how many choices make up a schedule: one for each fault, and one for each early end."""
    early_ends = [fault for fault in schedule if fault.until]
    return len(schedule) + len(early_ends)


def _children(schedule: Schedule, actions: Sequence[Action]) -> Iterator[tuple[_Group, Schedule]]:
    last = schedule[-1] if schedule else None
    later = [action for action in actions if last is None or action.number > (last.until or last.action)]
    if last and last.kind == "hold" and not last.until:
        for held in (action for action in actions if action.number == last.action):
            # What matters is how far the receiver has come. It reads nothing between actions of one instant.
            ends = {end.at_s: end for end in later if end.source == held.target and end.at_s > held.at_s}
            for end in ends.values():
                yield (_RELEASE, held.shape, end.shape), (*schedule[:-1], last._replace(until=end.number))
    if len(schedule) < FAULTS_MAX:
        for action in later:
            for kind in action.kinds:
                group = kind, action.shape, 0 if kind in MESSAGE_KINDS else action.place
                yield group, (*schedule, PlannedFault(kind, action.number))
