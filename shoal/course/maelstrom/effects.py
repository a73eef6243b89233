"""Tracks which random faults of a run had an effect on messages or programs."""

from collections.abc import AsyncIterable, AsyncIterator, Collection
from dataclasses import dataclass

from shoal.course.maelstrom import steps
from shoal.course.maelstrom.adversary import LASTING_KINDS
from shoal.course.maelstrom.messages import is_client
from shoal.course.maelstrom.network import Link, MessageFate
from shoal.judge.verdict import Verdict
from shoal.runs.checks.idle_faults import check_random_faults_had_effect

LONGER = "raise --time-limit or --rate"
NO_MESSAGE = f"no message met it: {LONGER}, or choose another fault"
NOT_ASKED = f"the node got no request before it, or none after its restart: {LONGER}"
NONE_DRAWN = "raise --time-limit; a partition also needs two nodes"


@dataclass(slots=True)
class _FaultEffectCounts:
    what: str
    idle: str = NO_MESSAGE
    matched: int = 0
    requests: int = 0
    """For a partition: the number of client requests to the nodes that it separates."""


class FaultEffectTracker:
    """Counts the messages that each random fault affects, to detect a run whose faults tested nothing."""

    def __init__(self, nodes: Collection[str]) -> None:
        self._nodes = frozenset(nodes)
        self._kinds: set[str] = set()
        self._do_nodes_talk = False
        self._used: set[str] = set()
        """The nodes that have got a message since their setup, and so have something to forget."""
        self._faults: list[_FaultEffectCounts] = []
        self._by_kind: dict[str, _FaultEffectCounts] = {}
        self._cuts: dict[str, tuple[frozenset[Link], set[str], _FaultEffectCounts]] = {}
        self._dead: dict[str, _FaultEffectCounts] = {}
        self._restarted: dict[str, _FaultEffectCounts] = {}

    async def track_fault_steps(
        self, kind: str, drawn: AsyncIterable[steps.DrawnStep]
    ) -> AsyncIterator[steps.DrawnStep]:
        """Yield the random fault steps in ``drawn`` unchanged, while tracking which faults are active.

        The caller must execute each step before asking for the next, because that is when the step is
        recorded as done.
        """
        self._kinds.add(kind)
        if kind in LASTING_KINDS:
            self._by_kind[kind] = self._add_fault(kind)
        if kind == "clock-skew":  # it acts on programs, not on messages
            self.count_affected_message(kind)
        async for step in drawn:
            yield step
            self._record_step(kind, step)

    def count_affected_message(self, kind: str) -> None:
        """Record that the active fault of type ``kind`` has dropped, delayed or duplicated a message."""
        if kind in self._by_kind:
            self._by_kind[kind].matched += 1

    def count_message_if_affected(self, fate: MessageFate, link: Link) -> None:
        """Count a message on ``link`` toward each active fault that affects it.

        The network calls this when a message is lost, duplicated or about to be delivered.
        """
        source, destination = link
        self._do_nodes_talk |= source != destination and self._nodes.issuperset(link)
        if fate != "due":
            self.count_affected_message(fate)
            return
        for links, parted, fault in self._cuts.values():
            if link in links:
                fault.matched += 1
            if destination in parted and is_client(source):
                fault.requests += 1
        if destination in self._restarted:
            self._restarted[destination].matched += 1
        if destination in self._dead:
            # A client that asks a dead node learns nothing about the program.
            if source in self._nodes:
                self._dead[destination].matched += 1
        elif destination in self._nodes:
            self._used.add(destination)

    @property
    def needs_requests_to_test_faults(self) -> bool:
        """Whether the clients should send extra requests so that the run tests at least one fault.

        This is the case if no fault has affected anything yet, but a crashed node has been restarted.
        """
        return bool(self._restarted and self.verdict().undecided)

    def verdict(self) -> Verdict:
        """Return an undecided verdict if no fault has had an effect, and otherwise a passed one."""
        return check_random_faults_had_effect(self._effect_counts_per_fault(), "--nemesis", NONE_DRAWN)

    def __str__(self) -> str:
        touching = sum(fault.matched > 0 for fault in self._effect_counts_per_fault())
        return f"{len(self._faults):,}, of which {touching:,} touched something"

    def _effect_counts_per_fault(self) -> list[_FaultEffectCounts]:
        if self._do_nodes_talk:
            return self._faults
        # To need no other node is a right way to survive a partition, as with unique ids.
        return [
            _FaultEffectCounts(fault.what, fault.idle, fault.matched + fault.requests)
            for fault in self._faults
        ]

    def _add_fault(self, what: str, idle: str = NO_MESSAGE) -> _FaultEffectCounts:
        self._faults.append(_FaultEffectCounts(what, idle))
        return self._faults[-1]

    def _record_step(self, kind: str, step: steps.DrawnStep) -> None:
        match step:
            case steps.Cut() if step.links:
                parted = {node for link in step.links for node in link}
                self._cuts[kind] = step.links, parted, self._add_fault(step.text)
            case steps.Cut():
                self._cuts.pop(kind, None)
            case steps.Loss() | steps.Duplicate() if step.rate:
                self._by_kind[kind] = self._add_fault(kind)
            case steps.Loss() | steps.Duplicate():
                self._by_kind.pop(kind, None)
            case steps.Lull() if self._kinds == {kind}:  # otherwise it only prolongs the other faults
                self._add_fault(kind).matched = 1  # the clocks of the programs run on
            case steps.Pause():
                for node in step.nodes:
                    self._add_fault(f"{node} freezes").matched = 1  # it also holds up the timers of a program
            case steps.Kill():
                for node in step.nodes:
                    self._restarted.pop(node, None)
                    self._dead[node] = self._add_fault(f"{node} crashes", NOT_ASKED)
            case steps.Start():
                for node in self._dead.keys() & step.nodes:
                    fault = self._dead.pop(node)
                    if node in self._used:
                        self._restarted[node] = fault
