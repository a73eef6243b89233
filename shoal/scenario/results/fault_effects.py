"""Defines and formats FaultEffect, which says how many packets, calls or containers a fault affected.

A fault is called idle only if no traffic was exposed to it. A 1 % `loss` that saw 20 packets and dropped none
is not idle, and neither is an `mtu` that all packets fit through. runs/faults/hit_counter.py counts.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Literal

import msgspec

from shoal.judge.values import counted as counted
from shoal.node.disk_faults.crash_points import CrashPointSpec

LINES_MAX = 40
"""How many faults a summary lists."""

type Unit = Literal[
    "packet",
    "call",
    "DNS message",
    "clock reading",
    "disk call",
    "container",
    "node",
    "store member",
    "file",
    "link",
]


type Ending = Literal["time", "heal", "step", "host", "refusal"]
"""Why a fault has ended: it took its time; `heal`; another step on its node or container, such as `start`;
its hosts went down; or it was refused, and never began."""


class FaultEffect(msgspec.Struct, frozen=True, kw_only=True):
    """When one fault began and ended, and what it has affected, summed over all nodes."""

    step: int
    """Its position in the timeline, from 0."""
    what: str
    id: str = ""
    kind: str = ""
    """The `do` of its step."""
    at: float
    ended: float | None = None
    """None if it is still in force. A kill or a pause ends when its node or container is back."""
    ended_by: Ending | None = None
    unit: Unit
    matched: int
    """How many units were in its scope."""
    hits: int
    """How many of the matched units the fault has dropped, delayed, duplicated or changed."""
    swarm_hits: int = 0
    """Calls of Shoal's own nodes that it changed, if they are not part of ``hits``."""
    is_lower_bound: bool = False
    """Whether the final counts of some node are unknown."""
    is_over: bool = True
    """Whether its counts are final."""
    is_baseline: bool = False
    """Whether its amount is 0, so that it has changed nothing."""
    is_drawn: bool = False
    """Whether `chaos` generated it."""
    met_working_system: bool | None = None
    """For a random fault: whether a new write was confirmed since the fault before it. None if unknown."""
    idle: str = ""
    """If nothing was in its scope: why, or what to do about it."""
    unreached: str = ""
    """A message about targets that it cannot affect in this world."""
    notes: tuple[str, ...] = ()
    """Notes on the fault's effect, such as where it did less than its description says."""
    point: CrashPointSpec | None = None
    """For a kill: the crash point at which it came."""
    undone: str = ""
    """For a power failure: a sentence on the calls that it undid."""
    targets: tuple[str, ...] = ()
    """The containers or hosts that it has taken away."""
    happened: str = ""
    """What has happened to ``targets``, as in "cut off"."""
    dropped_before: int = 0
    """How many faults before this one are not listed, because the run had too many."""

    def __str__(self) -> str:
        parts = (self._describe_affected_count(), self.unreached, *self.notes)
        return f"{self.what}: {'; '.join(part for part in parts if part)}"

    def _describe_affected_count(self) -> str:
        unit = "host" if self.unit == "node" else self.unit
        least = "at least " if self.is_lower_bound else ""
        if not self.matched:
            text = "touched nothing"
            if self.is_lower_bound:
                text += " that was counted"
            elif self.swarm_hits:
                text += " of yours"
        elif self.hits == self.matched:
            text = f"touched {least}{counted(self.hits, unit)}"
        else:
            text = f"touched {least}{self.hits:,} of {counted(self.matched, unit)}"
        if self.swarm_hits:
            calls = counted(self.swarm_hits, "call")
            text += f", {'and' if self.matched else 'only'} {calls} of Shoal's own hosts"
        return text if self.is_over else f"{text} so far"


def fault_summary_lines(
    effects: Sequence[FaultEffect], risks: Callable[[int], Iterable[str]] = lambda _: ()
) -> Iterator[str]:
    """Yield a summary line for each fault, saying what the fault has affected.

    ``risks`` maps a fault's step number to extra lines about the writes that were confirmed around it.
    """
    for effect in effects[:LINES_MAX]:
        yield f"fault at {effect.at:.1f} s: {effect}"
        if not effect.is_drawn:  # the last line sums up the timing of random faults
            yield from (f"  {line}" for line in risks(effect.step))
    if rest := effects[LINES_MAX:]:
        idle = sum(not effect.matched for effect in rest)
        yield f"and {counted(len(rest), 'more fault')}, {idle} of which touched nothing: --json lists all"
    on_working, known = count_faults_on_working_system(effects)
    if known:
        yield describe_fault_timing(on_working, known)


def count_faults_on_working_system(effects: Sequence[FaultEffect]) -> tuple[int, int]:
    """Count the random faults that began while the user's system was working.

    Return that count, and the number of random faults for which the system's state is known.
    """
    met = {
        effect.id: effect.met_working_system for effect in effects if effect.met_working_system is not None
    }
    return sum(met.values()), len(met)


def describe_fault_timing(on_working: int, known: int) -> str:
    """Format the summary line that says how many random faults hit a working system."""
    return f"{on_working:,} of {counted(known, 'random fault')} began while the system was working"


def list_paths(paths: Sequence[str], count: int, most: int = 5) -> str:
    """Join the first of ``count`` paths, or phrases with paths, and count the others."""
    shown = ", ".join(path if path.isprintable() else ascii(path) for path in paths[:most])
    return shown + (f" and {count - most:,} more" if count > most else "")
