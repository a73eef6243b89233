"""Breaks the network and the nodes now and then, and repairs everything at the end.

Each kind of fault has its own rhythm: it waits, breaks something, waits, and repairs it.
"""

from __future__ import annotations

import random
from collections.abc import Awaitable, Callable, Sequence
from typing import Protocol

from shoal.maelstrom.network import Link
from shoal.maelstrom.result import ChangeKind
from shoal.node.interfaces import Clock

LOSS = 0.2
"""The part of the messages that the fault "loss" loses."""
DUPLICATES = 0.2
"""The part of the messages that the fault "duplicate" sends twice."""


class Wires(Protocol):
    """What carries the messages between nodes, as faults see it."""

    async def cut(self, links: frozenset[Link]) -> None:
        """Lose what is sent this way, and nothing else."""

    async def lose(self, part: float) -> None:
        """Lose this part of the messages, from 0 to 1."""

    async def duplicate(self, part: float) -> None:
        """Deliver this part of the messages twice, from 0 to 1."""


class Victims(Protocol):
    """The nodes, as faults see them."""

    @property
    def names(self) -> Sequence[str]:
        """The names of all nodes."""

    async def crash(self, name: str) -> None:
        """End a node without a warning."""

    async def restart(self, name: str) -> None:
        """Start a crashed node."""

    async def pause(self, name: str) -> None:
        """Freeze a node."""

    async def resume(self, name: str) -> None:
        """Let a frozen node continue."""


class Tell(Protocol):
    """Records a Change (result.py)."""

    def __call__(self, text: str, kind: ChangeKind = "network", node: str = "") -> None:
        """Record it with the present time."""


Repair = Callable[[], Awaitable[None]]


class Faults:
    """All faults of one run. ``tell`` gets each change."""

    def __init__(
        self,
        wires: Wires,
        victims: Victims,
        clock: Clock,
        chance: random.Random,
        tell: Tell,
    ) -> None:
        self._wires = wires
        self._victims = victims
        self._clock = clock
        self._chance = chance
        self._tell = tell
        self._cuts: dict[str, frozenset[Link]] = {}
        self._down: dict[str, str] = {}
        """What is broken at each node that is down or frozen."""

    async def run(self, kind: str, interval_s: float, until_s: float) -> None:
        """Break and repair, again and again. At this time everything of this kind is whole again."""
        while self._clock.now() < until_s:
            await self._wait(interval_s, until_s)
            if self._clock.now() >= until_s:
                return
            repair = await KINDS[kind](self)
            await self._wait(interval_s, until_s)
            await repair()

    async def _wait(self, mean_s: float, until_s: float) -> None:
        """Wait for a while, but not longer than until this time."""
        drawn = self._chance.uniform(0.0, 2 * mean_s)
        await self._clock.sleep(max(0.0, min(drawn, until_s - self._clock.now())))

    # -- kinds ------------------------------------------------------------------------------------

    async def partition(self) -> Repair:
        """Cut the nodes into parts that do not hear each other."""
        names = self._shuffled()
        if len(names) < 2:
            return _nothing
        kind = self._chance.choice(("one", "halves", "ring"))
        if kind == "ring" and len(names) >= 5:
            # Every node still hears a majority, but each another one.
            reach = len(names) // 2 // 2 or 1
            cut = {
                (one, other)
                for at, one in enumerate(names)
                for apart, other in enumerate(names[at + 1 :], 1)
                if min(apart, len(names) - apart) > reach
            }
            text = "each node hears another majority"
        else:
            size = 1 if kind == "one" else len(names) // 2
            cut = {(one, other) for one in names[:size] for other in names[size:]}
            text = f"{', '.join(sorted(names[:size]))} and {', '.join(sorted(names[size:]))} are apart"
        return await self._cut("partition", cut | {(other, one) for one, other in cut}, text)

    async def one_way(self) -> Repair:
        """Let the others not hear one node, although it hears them; or the other way round."""
        first, *others = self._shuffled()
        if not others:
            return _nothing
        if self._chance.random() < 0.5:
            return await self._cut("one-way", {(first, other) for other in others}, f"nobody hears {first}")
        return await self._cut("one-way", {(other, first) for other in others}, f"{first} hears nobody")

    async def loss(self) -> Repair:
        """Lose some messages."""
        await self._wires.lose(LOSS)
        self._tell(f"{LOSS:.0%} of the messages are lost")

        async def repair() -> None:
            await self._wires.lose(0.0)
            self._tell("no message is lost any more")

        return repair

    async def duplicate(self) -> Repair:
        """Deliver some messages twice."""
        await self._wires.duplicate(DUPLICATES)
        self._tell(f"{DUPLICATES:.0%} of the messages arrive twice")

        async def repair() -> None:
            await self._wires.duplicate(0.0)
            self._tell("no message arrives twice any more")

        return repair

    async def crash(self) -> Repair:
        """End the program of a node, and start it again later."""
        name = self._choose_victim("crashed")
        if name is None:
            return _nothing
        self._tell(f"{name} crashes", "crash", name)
        await self._victims.crash(name)

        async def repair() -> None:
            self._tell(f"{name} starts again", "start", name)
            await self._victims.restart(name)
            del self._down[name]

        return repair

    async def pause(self) -> Repair:
        """Freeze the program of a node, and let it continue later."""
        name = self._choose_victim("frozen")
        if name is None:
            return _nothing
        self._tell(f"{name} freezes", "pause", name)
        await self._victims.pause(name)

        async def repair() -> None:
            self._tell(f"{name} continues", "resume", name)
            await self._victims.resume(name)
            del self._down[name]

        return repair

    def _shuffled(self) -> list[str]:
        return self._chance.sample(self._victims.names, len(self._victims.names))

    def _choose_victim(self, how: str) -> str | None:
        up = [name for name in self._victims.names if name not in self._down]
        if not up:
            return None
        name = self._chance.choice(up)
        self._down[name] = how
        return name

    async def _cut(self, kind: str, links: set[Link], text: str) -> Repair:
        async def change(cut: frozenset[Link], told: str) -> None:
            self._cuts[kind] = cut
            await self._wires.cut(frozenset().union(*self._cuts.values()))
            self._tell(told)

        async def repair() -> None:
            await change(
                frozenset(),
                "the network is whole again" if kind == "partition" else "all hear each other again",
            )

        await change(frozenset(links), text)
        return repair


async def _nothing() -> None:
    """There is nothing to repair."""


KINDS: dict[str, Callable[[Faults], Awaitable[Repair]]] = {
    "partition": Faults.partition,
    "one-way": Faults.one_way,
    "loss": Faults.loss,
    "duplicate": Faults.duplicate,
    "crash": Faults.crash,
    "pause": Faults.pause,
}
"""Maelstrom has the first; "kill" is another word for crash."""
