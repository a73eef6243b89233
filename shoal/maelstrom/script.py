"""Does the steps of a script (steps.py). Random faults find a mistake now and then; a script, each time."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Callable, Sequence
from typing import Any

from shoal.judge.verdict import Finding
from shoal.maelstrom import steps
from shoal.maelstrom.client import Client, Refused, Unanswered
from shoal.maelstrom.faults import Victims, Wires
from shoal.maelstrom.messages import Body
from shoal.maelstrom.network import Link, Network
from shoal.maelstrom.services import key_of
from shoal.node.seams import Clock

ANSWER_S = 2.0
"""How long a client waits for an answer."""
AGAIN_S = 0.5
"""The time between two requests of one step."""
SHOWN_CHARACTERS = 200


class Unexpected(Exception):
    """A node has not done what a step expects."""

    def __init__(self, sentence: str, at: float) -> None:
        super().__init__(sentence)
        self.finding = Finding("unexpected answer", f"at {at:.2f} s, {sentence}", at)


class Script:
    """``new_client`` makes a client, with the given name or a new one. ``tell`` gets a sentence a fault."""

    def __init__(
        self,
        network: Network,
        wires: Wires,
        victims: Victims,
        clock: Clock,
        new_client: Callable[[str], Client],
        tell: Callable[[str], None],
    ) -> None:
        self._network = network
        self._wires = wires
        self._victims = victims
        self._clock = clock
        self._new_client = new_client
        self._tell = tell
        self._names = {name: [name] for name in victims.names}
        self._killed: dict[str, None] = {}
        self._frozen: dict[str, None] = {}
        self._cuts: frozenset[Link] = frozenset()
        self._given: dict[str, str] = {}
        """Who gave each unique value, and when."""

    async def play(self, script: Sequence[steps.AnyStep]) -> None:
        """Do all steps. Raises Unexpected, Failure."""
        begun = self._clock.now()
        for step in script:
            await self._clock.sleep(max(0.0, begun + step.at - self._clock.now()))
            match step:
                case steps.Wait():
                    await self._clock.sleep(step.lasts)
                case steps.Ask():
                    await self._ask(step)
                case steps.Find():
                    await self._find(step)
                case steps.Kill() | steps.Start() | steps.Pause():
                    await self._change_nodes(step)
                case steps.Repeat():
                    senders = self._chosen(step.nodes)
                    self._tell(f"the old messages of {', '.join(senders)} arrive once more")
                    await self._network.repeat(senders)
                case _:
                    await self._change_network(step)

    def _chosen(self, names: Sequence[str]) -> list[str]:
        if names:
            return [node for name in names for node in self._names[name]]
        return [node for node in self._victims.names if node not in self._killed and node not in self._frozen]

    # -- faults -----------------------------------------------------------------------------------

    async def _change_nodes(self, step: steps.Kill | steps.Start | steps.Pause) -> None:
        is_start = isinstance(step, steps.Start)
        for node in list(self._killed) if is_start and not step.nodes else self._chosen(step.nodes):
            if isinstance(step, steps.Kill):
                self._tell(f"{node} crashes")
                self._killed[node] = None
                self._frozen.pop(node, None)
                await self._victims.crash(node)
            elif isinstance(step, steps.Pause):
                self._tell(f"{node} freezes")
                self._frozen[node] = None
                await self._victims.pause(node)
            elif node in self._killed:
                self._tell(f"{node} starts again")
                del self._killed[node]
                await self._victims.restart(node)

    async def _change_network(
        self, step: steps.Partition | steps.Loss | steps.Duplicate | steps.Heal
    ) -> None:
        match step:
            case steps.Partition():
                some = self._chosen(step.nodes)
                others = [node for node in self._chosen(step.to or self._victims.names) if node not in some]
                self._cuts |= {(one, other) for one in some for other in others}
                if not step.one_way:
                    self._cuts |= {(other, one) for one in some for other in others}
                await self._wires.cut(self._cuts)
                self._tell(f"cut {', '.join(some)} {'--x-->' if step.one_way else '|'} {', '.join(others)}")
            case steps.Loss():
                await self._wires.lose(step.rate)
                self._tell(f"{step.rate:.0%} of the messages are lost")
            case steps.Duplicate():
                await self._wires.duplicate(step.rate)
                self._tell(f"{step.rate:.0%} of the messages arrive twice")
            case steps.Heal():
                self._cuts = frozenset()
                await self._wires.cut(self._cuts)
                await self._wires.lose(0.0)
                await self._wires.duplicate(0.0)
                while self._frozen:
                    await self._victims.resume(self._frozen.popitem()[0])
                self._tell("all is healed")

    # -- questions --------------------------------------------------------------------------------

    async def _ask(self, step: steps.Ask) -> None:
        begun, count = self._clock.now(), 0
        while count < step.times or self._clock.now() < begun + step.lasts:
            problem = next(filter(None, (await self._ask_all(step)).values()), "")
            if problem and self._clock.now() >= begun + step.within:
                raise Unexpected(
                    problem + (f", also after {step.within:g} s" if step.within else ""), self._clock.now()
                )
            count += not problem
            if problem or step.lasts:
                await self._clock.sleep(AGAIN_S)

    async def _find(self, step: steps.Find) -> None:
        deadline = self._clock.now() + step.within
        while self._clock.now() < deadline:
            problems = await self._ask_all(steps.Ask(nodes=step.nodes, body=step.body, answer=step.answer))
            if len(found := [node for node, problem in problems.items() if not problem]) == 1:
                self._names[step.name] = found
                self._names[f"not-{step.name}"] = [node for node in self._victims.names if node not in found]
                return
            await self._clock.sleep(AGAIN_S)
        raise Unexpected(
            f"for {step.within:g} s, not exactly one of {', '.join(self._chosen(step.nodes))} has answered "
            f"{_shown(step.body)} with {_shown(step.answer)}",
            self._clock.now(),
        )

    async def _ask_all(self, step: steps.Ask) -> dict[str, str]:
        if not (nodes := self._chosen(step.nodes)):
            raise Unexpected(
                "the script asks while no node runs: it needs a `start` or `heal` before", self._clock.now()
            )
        if step.source:  # only one client can have that name at a time
            return {node: await self._ask_one(step, node) for node in nodes}
        return dict(
            zip(nodes, await asyncio.gather(*(self._ask_one(step, node) for node in nodes)), strict=True)
        )

    async def _ask_one(self, step: steps.Ask, node: str) -> str:
        """Return what is wrong with the answer of a node, or ""."""
        client = self._new_client(step.source)
        try:
            answer = await client.ask(node, step.body, ANSWER_S)
        except Unanswered:
            return "" if step.fails else f"{node} does not answer {_shown(step.body)} within {ANSWER_S:g} s"
        except Refused as refused:
            return "" if step.fails else f"{node} answers {_shown(step.body)} with {refused}"
        finally:
            client.close()
        wanted = {"type": f"{step.body.get('type')}_ok", **step.answer}
        fits = all(_same(answer.get(key), value, any_order=step.any_order) for key, value in wanted.items())
        if fits is step.fails:
            instead = "which it must not" if step.fails else f"not with {_shown(wanted)}"
            return f"{node} answers {_shown(step.body)} with {_shown(answer)}, {instead}"
        if step.unique:
            value = key_of(answer.get(step.unique))
            if value in self._given:
                return f"{node} gives the {step.unique} {value[:SHOWN_CHARACTERS]}, as {self._given[value]}"
            self._given[value] = f"{node} did at {self._clock.now():.2f} s"
        return ""


def _same(found: Any, wanted: Any, *, any_order: bool) -> bool:
    if any_order and isinstance(found, list) and isinstance(wanted, list):
        return sorted(map(key_of, found)) == sorted(map(key_of, wanted))
    return bool(found == wanted)


def _shown(body: Body) -> str:
    text = json.dumps({key: value for key, value in body.items() if key not in ("msg_id", "in_reply_to")})
    return text if len(text) <= SHOWN_CHARACTERS else f"{text[:SHOWN_CHARACTERS]}..."
