"""Generates random faults as steps, which a MaelstromStepExecutor applies (script_player.py).

Each kind of fault has its own loop: wait, inject, wait, heal.
"""

import random
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import Literal, get_args

from shoal.course.maelstrom import steps
from shoal.course.maelstrom.adversary import LASTING_KINDS, POINT_KINDS, Adversary, FaultTriggeringNodeAction
from shoal.course.maelstrom.lulls import log_uniform_up_to, random_pause_duration_s
from shoal.course.maelstrom.network import Link
from shoal.node.chaos.faults import peers_cut_off_from
from shoal.scenario.schema.partition_shapes import unreachable_peers_in_ring
from shoal.scenario.schema.values import Seconds

Kind = Literal[
    "partition", "one-way", "loss", "duplicate", "crash", "pause",
    "crash-point", "pause-point", "partition-point", "latency", "late-copy", "retry", "clock-skew",
    "hold", "lull",
]  # fmt: skip
KINDS: tuple[str, ...] = get_args(Kind)
"""All kinds of random fault."""
TIMED_KINDS = frozenset(KINDS).difference(POINT_KINDS, LASTING_KINDS, ["lull"])
LULLS = 3
"""About how many lulls a run has."""
BRIEF_S = 0.02
"""The shortest fault that begins at a point: messages in flight outlive it."""
LATE = 0.8
"""A wait beyond this fraction of the remaining time leaves too little for what follows it."""
RATE = 0.2
"""The fraction of the messages that "loss" drops, and that "duplicate" delivers twice."""


@dataclass(eq=False, repr=False)
class FaultStepGenerator:
    """Generates the random faults of one Maelstrom run, as steps to execute.

    ``_interval_s`` is the mean time before a fault begins or ends. All faults are healed by ``_until_s``.
    """

    _nodes: Sequence[str]
    _rng: random.Random
    _now: Callable[[], float]
    _interval_s: float
    _until_s: float
    _adversary: Adversary
    _fits_first: bool = False
    """Whether the first fault of each kind must begin, and its node restart, well before the end."""

    def __post_init__(self) -> None:
        self._down = self._adversary.down
        self._outages = 0
        """How many cuts, crashes and pauses have begun."""

    async def generate_steps(self, kind: str) -> AsyncIterator[steps.DrawnStep]:
        """Yield random steps that inject and heal one kind of fault, with waits between them.

        Each step depends on the current time, so the caller must execute it before asking for the next step.
        """
        if kind in LASTING_KINDS:
            yield steps.Note(text=LASTING_KINDS[kind])
        if kind == "lull":
            for step in self._random_quiet_period_steps():
                yield step
        must_fit = self._fits_first
        while kind in TIMED_KINDS and self._now() < self._until_s:
            yield self._random_wait_step(must_fit=must_fit)
            if self._now() < self._until_s:
                for step in self._inject_and_heal_steps(kind, must_restart=must_fit and kind == "crash"):
                    yield step
            must_fit = False
        while kind in POINT_KINDS and self._now() < self._until_s:
            strike = await self._adversary.wait_for_fault_trigger(
                kind, self._random_wait_step(must_fit=must_fit).lasts
            )
            if strike is None:
                return
            for step in self._targeted_fault_steps(
                kind, strike, must_restart=must_fit and kind == "crash-point"
            ):
                yield step
            must_fit = False
            yield steps.Wait(lasts=Seconds(self._random_wait_step().lasts / 2))

    async def crash_while_clients_idle(self, rest_s: float) -> AsyncIterator[steps.DrawnStep]:
        """Yield the steps of a crash while clients are idle, so that no request can repair lost data."""
        count = self._rng.choice((1, self._rng.randint(1, len(self._nodes))))
        victims = tuple(sorted(self._rng.sample(self._nodes, count)))
        yield steps.Wait(lasts=Seconds(self._rng.uniform(0, rest_s / 2)))
        yield steps.Kill(nodes=victims)
        yield steps.Wait(lasts=Seconds(log_uniform_up_to(self._rng, BRIEF_S, rest_s / 2)))
        yield steps.Start(nodes=victims)

    def _random_quiet_period_steps(self) -> Iterator[steps.DrawnStep]:
        """Yield steps that insert quiet periods into a run at random times.

        In a quiet period the nodes keep running, but clients send nothing, and no fault starts or ends. Most
        periods begin just after a node has crashed, frozen or been cut off, to make that outage last longer.
        """
        for at in sorted(self._rng.uniform(self._now(), self._until_s) for _ in range(LULLS)):
            yield steps.Wait(lasts=Seconds(max(0.0, at - self._now())))
            if self._rng.random() < 0.75:
                outages, deadline = (
                    self._outages,
                    min(self._now() + self._interval_s, self._until_s - BRIEF_S),
                )
                while self._outages == outages and self._now() < deadline:
                    yield steps.Wait(lasts=Seconds(BRIEF_S / 2))
            if self._now() < self._until_s:
                yield steps.Lull(lasts=Seconds(random_pause_duration_s(self._rng)))

    def _targeted_fault_steps(
        self, kind: str, strike: FaultTriggeringNodeAction, *, must_restart: bool
    ) -> Iterator[steps.DrawnStep]:
        """Yield the steps that inject and heal a crash, pause or partition triggered by a node's action.

        The fault hits that node, ``strike.node``, and sometimes other nodes too.
        """
        others = [name for name in self._nodes if name != strike.node and name not in self._down]
        all_if_crash = len(others) if kind == "crash-point" else 0
        count = self._rng.choice((0, 0, 0, self._rng.randint(0, len(others)), all_if_crash))
        victims = (strike.node, *sorted(self._rng.sample(others, count)))
        wait = (
            self._random_wait_step(must_fit=must_restart)
            if self._rng.random() < 0.6
            else steps.Wait(lasts=Seconds(BRIEF_S))
        )
        self._outages += 1
        yield steps.Note(text=f"{strike.node} {strike.what}, and at that instant:")
        if kind == "partition-point":
            apart = {(victim, other) for victim in victims for other in self._nodes if other not in victims}
            links = frozenset(apart | {(other, victim) for victim, other in apart})
            yield steps.Cut(name=kind, links=links, text=f"cut {', '.join(victims)} | the others")
            yield self._random_wait_step()
            yield steps.Cut(name=kind, links=frozenset(), text=f"the cut of {', '.join(victims)} ends")
            return
        self._down.update(victims)
        if kind == "crash-point":
            self._adversary.dead.update(victims)
            yield steps.Kill(nodes=victims)
        else:
            yield steps.Pause(nodes=victims)
        yield wait
        for victim in self._rng.sample(victims, len(victims)):
            yield steps.Start(nodes=(victim,)) if kind == "crash-point" else steps.Resume(nodes=(victim,))
            self._down.remove(victim)
            self._adversary.dead.discard(victim)

    def _random_wait_step(self, *, must_fit: bool = False) -> steps.Wait:
        drawn = self._rng.uniform(0.0, 2 * self._interval_s)
        left_s = max(0.0, self._until_s - self._now())
        if must_fit and drawn > LATE * left_s > 0:
            drawn = left_s / 4 + drawn % (left_s / 4)  # in the second quarter, after some requests
        return steps.Wait(lasts=Seconds(min(drawn, left_s)))

    def _inject_and_heal_steps(self, kind: str, *, must_restart: bool) -> Iterator[steps.DrawnStep]:
        up = [name for name in self._nodes if name not in self._down]
        if kind in ("partition", "one-way") and (cut := self._random_link_cut(kind)):
            self._outages += 1
            yield cut
            yield self._random_wait_step()
            text = (
                "the network is whole again"
                if kind == "partition"
                else "all links work in both directions again"
            )
            yield steps.Cut(name=kind, links=frozenset(), text=text)
        elif kind in ("loss", "duplicate"):
            step = steps.Loss if kind == "loss" else steps.Duplicate
            yield step(rate=RATE)
            yield self._random_wait_step()
            yield step(rate=0.0)
        elif kind in ("crash", "pause") and up:
            victim = self._rng.choice(up)
            self._down.add(victim)
            self._outages += 1
            halt, undo = (steps.Kill, steps.Start) if kind == "crash" else (steps.Pause, steps.Resume)
            yield halt(nodes=(victim,))
            yield self._random_wait_step(must_fit=must_restart)
            yield undo(nodes=(victim,))
            self._down.remove(victim)
        else:
            yield self._random_wait_step()

    def _random_link_cut(self, kind: str) -> steps.Cut | None:
        names = self._rng.sample(self._nodes, len(self._nodes))
        if len(names) < 2:
            return None
        links, text = (
            self._random_partition(names) if kind == "partition" else self._random_one_way_cut(*names)
        )
        return steps.Cut(name=kind, links=frozenset(links), text=text)

    def _random_partition(self, names: Sequence[str]) -> tuple[set[Link], str]:
        """Choose a symmetric partition. Return the links to cut, and a description."""
        shape = self._rng.choice(("one", "halves", "ring"))
        if shape == "ring" and len(names) >= 5:
            unreached = unreachable_peers_in_ring(names)
            text = "each node reaches a different majority"
        else:
            size = 1 if shape == "one" else len(names) // 2
            unreached = {
                name: peers_cut_off_from(name, (tuple(names[:size]), tuple(names[size:]))) for name in names
            }
            text = f"{', '.join(sorted(names[:size]))} and {', '.join(sorted(names[size:]))} are apart"
        return {(name, other) for name in names for other in unreached[name]}, text

    def _random_one_way_cut(self, first: str, *others: str) -> tuple[set[Link], str]:
        """Choose at random to block either all outgoing or all incoming messages of the node ``first``.

        Return the (sender, receiver) links to cut, and a description of the fault.
        """
        if self._rng.random() < 0.5:
            return {(first, other) for other in others}, f"all messages from {first} are lost"
        return {(other, first) for other in others}, f"all messages to {first} are lost"
