"""Defines a schedule, the list of faults for one run of a search, and its text form for `--schedule`."""

import re
from dataclasses import dataclass
from typing import Literal, NamedTuple, cast, get_args

FaultKind = Literal["drop", "hold", "repeat", "cut", "crash", "outage"]
MESSAGE_KINDS: tuple[FaultKind, ...] = ("drop", "hold", "repeat")
CRASH_KINDS: tuple[FaultKind, ...] = ("crash", "outage")
_FAULT = re.compile(rf"({'|'.join(get_args(FaultKind))})@([1-9]\d{{0,8}})(?:-([1-9]\d{{0,8}}))?")


class PlannedFault(NamedTuple):
    """A fault that hits the action with the given number."""

    kind: FaultKind
    action: int
    until: int = 0
    """The action that ends a hold; 0 for the end of the script."""


Schedule = tuple[PlannedFault, ...]


@dataclass(frozen=True, slots=True)
class Action:
    """A message that was sent, or a file that was saved. Actions count from 1, from the `search` step on."""

    number: int
    at_s: float
    source: str
    target: str
    """The receiver of the message; "" for a file."""
    shape: str
    """A description without node names and data. Actions of one shape probably come from the same code."""
    place: int
    """How many actions of this shape the node has just done, as in a broadcast."""
    kinds: tuple[FaultKind, ...]
    """The faults that may hit it."""


def format_schedule(schedule: Schedule) -> str:
    """Return a schedule as text, such as "hold@3-9,crash@12"."""
    return ",".join(f"{kind}@{action}" + (f"-{until}" if until else "") for kind, action, until in schedule)


def parse_schedule(text: str) -> Schedule:
    """Parse the result of ``format_schedule``. Raises ValueError."""
    faults: list[PlannedFault] = []
    for word in text.split(","):
        found = _FAULT.fullmatch(word)
        if not found or (found[3] and (found[1] != "hold" or int(found[3]) <= int(found[2]))):
            raise ValueError(f'"{word}" is no fault, such as crash@12 or hold@3-9')
        if faults and int(found[2]) <= faults[-1].action:
            raise ValueError(f'"{word}" needs a higher number than the fault before it')
        faults.append(PlannedFault(cast("FaultKind", found[1]), int(found[2]), int(found[3] or 0)))
    return tuple(faults)
