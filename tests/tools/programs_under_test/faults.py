"""Draws from the seed which faults a run has, and in which rhythm.

Each seed has its own kinds of faults, its own pace and its own lengths. Many bugs need a certain rhythm, and
a fixed one would never show them (Groce and others, "Swarm Testing", 2012).
"""

from __future__ import annotations

import random
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial

from shoal import Refused, Swarm

GAPS_S = (0.5, 1.0, 2.5)
"""Mean times from one fault to the next."""
LENGTHS_S = (0.3, 1.0, 4.0)
"""Mean times that a fault lasts."""


@dataclass(frozen=True, slots=True)
class Member:
    """A container with a program under test, and its host."""

    name: str
    host: str


@dataclass(frozen=True, slots=True)
class Fault:
    """Something that happens to a member at a time, in seconds since the clients began."""

    at: float
    text: str
    begin: Callable[[Swarm], object]


Kind = Callable[[random.Random, Sequence[Member], float, float], Iterator[Fault]]
"""Yields the faults of one kind, for the first of the members, at a time, for so many seconds."""


def cut(chance: random.Random, members: Sequence[Member], at: float, length: float) -> Iterator[Fault]:
    """Cut a member's host off from all others, or from one; sometimes only what it sends is lost."""
    member, other = members[:2]
    is_alone, one_way = chance.random() < 0.5, chance.random() < 0.3
    way = "does not reach" if one_way else "is cut off from"
    yield Fault(
        at,
        f"{member.name} {way} {'all others' if is_alone else other.name} for {length:.1f} s",
        lambda swarm: swarm.do(
            "partition",
            groups=[
                [member.host],
                [host for host in swarm.hosts if host != member.host] if is_alone else [other.host],
            ],
            one_way=one_way,
            planes=["data"],
            seconds=length,
        ),
    )


def crash(chance: random.Random, members: Sequence[Member], at: float, length: float) -> Iterator[Fault]:
    """Kill a member's program. It starts again later, with its files."""
    member = members[0]
    yield Fault(at, f"{member.name} crashes", lambda swarm: _try(swarm.containers[member.name].kill))
    yield Fault(
        at + length, f"{member.name} starts again", lambda swarm: _try(swarm.containers[member.name].start)
    )


def fail(chance: random.Random, members: Sequence[Member], at: float, length: float) -> Iterator[Fault]:
    """Cut the power of a member's host. What was not synced is lost."""
    member = members[0]
    yield Fault(at, f"the power of {member.name} fails", lambda swarm: _try(partial(swarm.kill, member.host)))
    yield Fault(
        at + length, f"{member.name} has power again", lambda swarm: _try(partial(swarm.start, member.host))
    )


def freeze(chance: random.Random, members: Sequence[Member], at: float, length: float) -> Iterator[Fault]:
    """Stop a member's program for a while, as a long garbage collection does."""
    name = members[0].name
    yield Fault(
        at,
        f"{name} stands still for {length:.1f} s",
        lambda swarm: _try(partial(swarm.containers[name].pause, seconds=length)),
    )


def skew(chance: random.Random, members: Sequence[Member], at: float, length: float) -> Iterator[Fault]:
    """Let the clock of a member's host run too fast or too slowly, or be ahead."""
    member = members[0]
    rate, offset, text = chance.choice(
        (
            (0.5, 0, "runs at half speed"),
            (2.0, 0, "runs at double speed"),
            (1.0, 100, "is 100 s ahead"),
            (1.0, -100, "is 100 s behind"),
        )
    )
    yield Fault(
        at,
        f"the clock of {member.name} {text} for {3 * length:.1f} s",
        lambda swarm: swarm.do("clock-skew", on=[member.host], rate=rate, offset=offset, seconds=3 * length),
    )


def slow(chance: random.Random, members: Sequence[Member], at: float, length: float) -> Iterator[Fault]:
    """Let all packets of a member's host be late, by different times."""
    member = members[0]
    delay = chance.choice((0.05, 0.3, 1.0))
    yield Fault(
        at,
        f"packets of {member.name} are {delay:g} s late for {length:.1f} s",
        lambda swarm: swarm.do(
            "delay", on=[member.host], delay=delay, jitter=delay / 2, planes=["data"], seconds=length
        ),
    )


def lose(chance: random.Random, members: Sequence[Member], at: float, length: float) -> Iterator[Fault]:
    """Lose a part of the packets of a member's host."""
    member = members[0]
    rate = chance.choice((0.05, 0.3))
    yield Fault(
        at,
        f"{member.name} loses {rate:.0%} of its packets for {length:.1f} s",
        lambda swarm: swarm.do("loss", on=[member.host], rate=rate, planes=["data"], seconds=length),
    )


def draw(
    chance: random.Random, members: Sequence[Member], kinds: Sequence[Kind], seconds: float
) -> list[Fault]:
    """Return the faults of one run, in the order of their times. All end within some seconds after it."""
    chosen = chance.sample(kinds, chance.randint(1, len(kinds)))
    gap, length = chance.choice(GAPS_S), chance.choice(LENGTHS_S)
    faults: list[Fault] = []
    at = chance.expovariate(1 / gap)
    while at < seconds:
        lasts = min(chance.expovariate(1 / length) + 0.05, 3 * length)
        faults += chance.choice(chosen)(chance, chance.sample(members, len(members)), at, lasts)
        at += chance.expovariate(1 / gap)
    return sorted(faults, key=lambda fault: fault.at)


def _try(change: Callable[[], object]) -> None:
    """Change a container. What is impossible now, such as to kill one that is down, is left out."""
    with suppress(Refused):
        change()
