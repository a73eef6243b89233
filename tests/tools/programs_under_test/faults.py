"""Draws from the seed which faults a run has, and in which rhythm.

Each seed has its own kinds of faults, its own pace and its own lengths. Many bugs need a certain rhythm, and
a fixed one would never show them (Groce and others, "Swarm Testing", 2012).

The `chaos` of scenarios lacks what these programs need: clocks at another speed, and cuts between two hosts.
"""

import random
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any

GAPS_S = (0.5, 1.0, 2.5)
"""Mean times from one fault to the next."""
LENGTHS_S = (0.3, 1.0, 4.0)
"""Mean times that a fault lasts."""
SKEWS = (
    (0.5, 0, "runs at half speed"),
    (2.0, 0, "runs at double speed"),
    (1.0, 100, "is 100 s ahead"),
    (1.0, -100, "is 100 s behind"),
)


@dataclass(frozen=True, slots=True)
class Member:
    """A container with a program under test, and its host."""

    name: str
    host: str


@dataclass(frozen=True, slots=True)
class Fault:
    """A step for Swarm.do, and its time in seconds since the clients began."""

    at: float
    text: str
    action: str
    options: dict[str, Any]


@dataclass(frozen=True, slots=True)
class Slot:
    """When a fault comes, how long it lasts, and whom it hits."""

    at: float
    length: float
    member: Member
    other: Member
    hosts: Sequence[str]

    def fault(self, text: str, action: str, *, times: int = 1, **options: Any) -> Fault:
        """Return a fault that ends by itself, after ``times`` lengths."""
        seconds = times * self.length
        return Fault(self.at, f"{text} for {seconds:.1f} s", action, {**options, "seconds": seconds})


Kind = Callable[[random.Random, Slot], Iterator[Fault]]


def cut(rng: random.Random, slot: Slot) -> Iterator[Fault]:
    """Cut a member's host off from all others, or from one; sometimes only what it sends is lost."""
    is_alone, one_way = rng.random() < 0.5, rng.random() < 0.3
    name, host = slot.member.name, slot.member.host
    way = "does not reach" if one_way else "is cut off from"
    others = (
        [other_host for other_host in slot.hosts if other_host != host] if is_alone else [slot.other.host]
    )
    text = f"{name} {way} {'all others' if is_alone else slot.other.name}"
    yield slot.fault(text, "partition", groups=[[host], others], one_way=one_way, planes=["data"])


def crash(rng: random.Random, slot: Slot) -> Iterator[Fault]:
    """Kill a member's program. It starts again later, with its files."""
    name = slot.member.name
    yield Fault(slot.at, f"{name} crashes", "kill", {"container": name})
    yield Fault(slot.at + slot.length, f"{name} starts again", "start", {"container": name})


def fail(rng: random.Random, slot: Slot) -> Iterator[Fault]:
    """Cut the power of a member's host. What was not synced is lost."""
    name, host = slot.member.name, slot.member.host
    yield Fault(slot.at, f"the power of {name} fails", "kill", {"node": host})
    yield Fault(slot.at + slot.length, f"{name} has power again", "start", {"node": host})


def freeze(rng: random.Random, slot: Slot) -> Iterator[Fault]:
    """Stop a member's program for a while, as a long garbage collection does."""
    yield slot.fault(f"{slot.member.name} stands still", "pause", container=slot.member.name)


def skew(rng: random.Random, slot: Slot) -> Iterator[Fault]:
    """Let the clock of a member's host run too fast or too slowly, or be ahead."""
    rate, offset, how = rng.choice(SKEWS)
    text = f"the clock of {slot.member.name} {how}"
    yield slot.fault(text, "clock-skew", times=3, on=[slot.member.host], rate=rate, offset=offset)


def slow(rng: random.Random, slot: Slot) -> Iterator[Fault]:
    """Let all packets of a member's host be late, by different times."""
    delay = rng.choice((0.05, 0.3, 1.0))
    text = f"packets of {slot.member.name} are {delay:g} s late"
    yield slot.fault(text, "delay", on=[slot.member.host], delay=delay, jitter=delay / 2, planes=["data"])


def lose(rng: random.Random, slot: Slot) -> Iterator[Fault]:
    """Lose a part of the packets of a member's host."""
    rate = rng.choice((0.05, 0.3))
    text = f"{slot.member.name} loses {rate:.0%} of its packets"
    yield slot.fault(text, "loss", on=[slot.member.host], rate=rate, planes=["data"])


def draw(
    rng: random.Random, members: Sequence[Member], hosts: Sequence[str], kinds: Sequence[Kind], seconds: float
) -> list[Fault]:
    """Return the faults of one run, in the order of their times. All end within some seconds after it."""
    chosen = rng.sample(kinds, rng.randint(1, len(kinds)))
    gap, length = rng.choice(GAPS_S), rng.choice(LENGTHS_S)
    faults: list[Fault] = []
    at = rng.expovariate(1 / gap)
    while at < seconds:
        lasts = min(rng.expovariate(1 / length) + 0.05, 3 * length)
        kind, (member, other, *_) = rng.choice(chosen), rng.sample(members, len(members))
        faults += kind(rng, Slot(at, lasts, member, other, hosts))
        at += rng.expovariate(1 / gap)
    return sorted(faults, key=lambda fault: fault.at)
