"""Executes steps (steps.py): those of a lab's script, and the random faults from faults.py."""

from __future__ import annotations

from collections.abc import AsyncIterable, Callable, Sequence
from dataclasses import dataclass, replace

import msgspec

from shoal.judge.history import History
from shoal.maelstrom import steps
from shoal.maelstrom.client import Client
from shoal.maelstrom.cluster import Cluster
from shoal.maelstrom.lulls import ScheduleClock
from shoal.maelstrom.network import Link, Network, Wires
from shoal.maelstrom.questions import Questions, Unexpected
from shoal.maelstrom.result import Change, ChangeKind
from shoal.node.interfaces import Clock
from shoal.node.tasks import TaskScope


def step_name(number: int) -> str:
    """Return the ``subject`` that marks a step's findings. Steps are numbered from 1."""
    return f"step {number}"


@dataclass(eq=False, repr=False)
class Script:
    """Executes steps, and logs faults to ``changes``. ``new_client`` takes a client name, or ""."""

    _network: Network
    _wires: Wires
    _cluster: Cluster
    _clock: Clock
    _new_client: Callable[[str], Client]
    _changes: list[Change]
    _history: History
    """It gets the requests of `ask` and `find`."""

    def __post_init__(self) -> None:
        self._questions = Questions(self._clock, self._new_client, self._history)
        self._names = {name: [name] for name in self._cluster.names}
        self._killed: dict[str, None] = {}
        self._frozen: dict[str, None] = {}
        self._cuts: dict[str, frozenset[Link]] = {}
        self._errors: list[BaseException] = []
        """Exceptions from steps and from background requests, earliest first."""
        self._background = TaskScope(lambda _, error: self._errors.append(error))

    async def play(self, script: Sequence[steps.AnyStep]) -> None:
        """Execute a script's steps in order, until one fails. Raises Unexpected, Failure."""
        begun = self._clock.now()
        try:
            for number, step in enumerate(script, 1):
                await self._clock.sleep(max(0.0, begun + step.at - self._clock.now()))
                try:
                    await self._do(number, step)
                except Unexpected as unexpected:
                    if isinstance(step, steps.Question) and step.or_end:
                        self._log(f"the script ends before its case: {unexpected}", "note")
                        break
                    self._errors.append(_of_step(number, unexpected))
                if self._errors:
                    break
        finally:
            await self._background.close()
        if self._errors:
            raise self._errors[0]

    async def apply(self, faults: AsyncIterable[steps.DrawnStep], schedule: ScheduleClock) -> None:
        """Apply random faults, one after the other. Raises Failure."""
        async for step in faults:
            if isinstance(step, steps.Wait):
                await schedule.sleep(step.lasts)
            elif isinstance(step, steps.Lull):
                await self._lull(step, schedule)
            else:
                await self._do(0, step)

    async def _lull(self, step: steps.Lull, schedule: ScheduleClock) -> None:
        if schedule.is_spent:
            return
        place, text = len(self._changes), "faults and clients stand still"
        self._log(f"{text} for a while", "note")
        lasted_s = await schedule.stand_still(step.lasts, lambda: bool(self._frozen))
        self._changes[place] = Change(self._changes[place].at_s, f"{text} for {lasted_s:,.2f} s", "note")

    async def _do(self, number: int, step: steps.AnyStep | steps.DrawnStep) -> None:
        match step:
            case steps.Wait():
                await self._clock.sleep(step.lasts)
            case steps.Note():
                self._log(step.text, "note")
            case steps.Ask(background=True):
                for node in self._chosen(step.nodes):
                    self._background.start(self._ask_in_background(number, step, node), step_name(number))
            case steps.Ask():
                await self._questions.ask(self._with_source(step), self._chosen(step.nodes))
            case steps.Find():
                await self._find(step)
            case steps.Kill() | steps.Start() | steps.Pause() | steps.Resume():
                await self._change_nodes(step)
            case steps.Halt():
                for node in self._chosen(step.nodes):
                    self._log(f"{node} will stop dead after {step.skip + 1} more of its messages", "note")
                    self._cluster.nodes[node].messages_left = step.skip + 1
            case steps.Repeat():
                senders = self._chosen(step.nodes)
                self._log(f"the old messages of {', '.join(senders)} arrive once more")
                await self._network.repeat(senders)
            case steps.Partition() | steps.Cut() | steps.Loss() | steps.Duplicate() | steps.Heal():
                await self._change_network(step)

    def _chosen(self, names: Sequence[str]) -> list[str]:
        if names:
            return [node for name in names for node in self._names[name]]
        return [node for node in self._cluster.names if node not in self._killed and node not in self._frozen]

    # -- questions --------------------------------------------------------------------------------

    def _with_source(self, step: steps.Ask) -> steps.Ask:
        """Resolve the alias in `from`, which `find` defined, to its first node; also in the body."""
        if not step.source:
            return step
        node = self._names[step.source][0]
        body = {key: node if value == step.source else value for key, value in step.body.items()}
        return msgspec.structs.replace(step, source=node, body=body)

    async def _ask_in_background(self, number: int, step: steps.Ask, node: str) -> None:
        try:
            await self._questions.ask_in_background(step, node)
        except Unexpected as unexpected:
            raise _of_step(number, unexpected) from None

    async def _find(self, step: steps.Find) -> None:
        asked = self._chosen(step.nodes)
        found = await self._questions.find(step, asked)
        self._names[step.name] = [found]
        self._names[f"not-{step.name}"] = [node for node in self._cluster.names if node != found]
        rest, groups = [node for node in asked if node != found], len(step.others)
        for at, name in enumerate(step.others):
            self._names[name] = rest[at * len(rest) // groups : (at + 1) * len(rest) // groups]

    # -- faults -----------------------------------------------------------------------------------

    async def _change_nodes(self, step: steps.Kill | steps.Start | steps.Pause | steps.Resume) -> None:
        is_start = isinstance(step, steps.Start)
        for node in list(self._killed) if is_start and not step.nodes else self._chosen(step.nodes):
            if not is_start and node in self._killed:
                continue
            if isinstance(step, steps.Kill):
                self._log(f"{node} crashes", "crash", node)
                self._killed[node] = None
                self._frozen.pop(node, None)
                await self._cluster.nodes[node].crash()
            elif isinstance(step, steps.Pause):
                self._log(f"{node} freezes", "pause", node)
                self._frozen[node] = None
                await self._cluster.nodes[node].pause()
            elif isinstance(step, steps.Resume):
                self._log(f"{node} continues", "resume", node)
                del self._frozen[node]
                await self._cluster.nodes[node].resume()
            elif node in self._killed:
                self._log(f"{node} starts again", "start", node)
                del self._killed[node]
                await self._cluster.restart(node)

    async def _change_network(
        self, step: steps.Partition | steps.Cut | steps.Loss | steps.Duplicate | steps.Heal
    ) -> None:
        match step:
            case steps.Partition():
                await self._partition(step)
            case steps.Cut():
                await self._cut(step.name, step.links, step.text)
            case steps.Loss():
                await self._wires.lose(step.rate)
                text = f"{step.rate:.0%} of the messages are lost"
                self._log(text if step.rate else "no message is lost any more")
            case steps.Duplicate():
                await self._wires.duplicate(step.rate)
                text = f"{step.rate:.0%} of the messages arrive twice"
                self._log(text if step.rate else "no message arrives twice any more")
            case steps.Heal():
                self._cuts, self._network.typed_cuts = {}, frozenset()
                await self._wires.cut(frozenset())
                await self._wires.lose(0.0)
                await self._wires.duplicate(0.0)
                while self._frozen:
                    await self._cluster.nodes[self._frozen.popitem()[0]].resume()
                self._log("all is healed", "heal")

    async def _partition(self, step: steps.Partition) -> None:
        some = self._chosen(step.nodes)
        others = [node for node in self._chosen(step.to or self._cluster.names) if node not in some]
        links = {(one, other) for one in some for other in others}
        if not links:
            return  # a group defined by `find` can be empty
        if not step.one_way:
            links |= {(other, one) for one, other in links}
        text = f"cut {', '.join(some)} {'--x-->' if step.one_way else '|'} {', '.join(others)}"
        if step.type:
            self._network.typed_cuts |= {(link, step.type) for link in links}
            self._log(f"{text}, for {step.type}")
        else:
            await self._cut("", self._cuts.get("", frozenset()) | links, text)

    async def _cut(self, name: str, links: frozenset[Link], text: str) -> None:
        self._cuts[name] = links
        await self._wires.cut(frozenset().union(*self._cuts.values()))
        self._log(text)

    def _log(self, text: str, kind: ChangeKind = "network", node: str = "") -> None:
        self._changes.append(Change(self._clock.now(), text, kind, node))


def _of_step(number: int, unexpected: Unexpected) -> Unexpected:
    found = unexpected.finding
    return Unexpected(
        replace(found, sentence=f"at {found.at:.2f} s, {found.sentence}", subject=step_name(number))
    )
