"""Executes steps (steps.py): those of a lab's script, and the random faults from faults.py."""

from collections.abc import AsyncIterable, Awaitable, Callable, Sequence
from dataclasses import dataclass, replace

import msgspec

from shoal.course.maelstrom import steps
from shoal.course.maelstrom.client import Client
from shoal.course.maelstrom.cluster import Cluster
from shoal.course.maelstrom.lulls import PausableClock
from shoal.course.maelstrom.network import Link, LinkFaultInjector, Network
from shoal.course.maelstrom.questions import ScriptedRequestRunner, UnexpectedAnswer
from shoal.course.maelstrom.result import ChangeKind, FaultEvent
from shoal.judge.history import History
from shoal.judge.verdict import Finding
from shoal.node.interfaces import Clock
from shoal.node.tasks import TaskScope


def step_name(number: int) -> str:
    """Return a label such as "step 3", which links a finding to its script step. Steps count from 1."""
    return f"step {number}"


def step_of_finding(script: Sequence[steps.AnyStep], finding: Finding) -> steps.Question | None:
    """Return the script step that produced a finding, or None."""
    for number, step in enumerate(script, 1):
        if isinstance(step, steps.Question) and finding.subject == step_name(number):
            return step
    return None


@dataclass(eq=False, repr=False)
class MaelstromStepExecutor:
    """Executes the steps of a lab's script, or of random faults, on the nodes and network of a run.

    It appends each fault to the log ``_changes``. ``_new_client`` creates a client with the given name, or
    with a generated name for "".
    """

    _network: Network
    _wires: LinkFaultInjector
    _cluster: Cluster
    _clock: Clock
    _new_client: Callable[[str], Client]
    _changes: list[FaultEvent]
    _history: History
    """The history in which the requests of `ask` and `find` steps are recorded."""
    _request_timeout_s: float
    execute_search_step: Callable[[steps.Search | steps.Send, Sequence[str]], Awaitable[None]] | None = None
    """Called with each step that only a search has, and with its nodes."""

    def __post_init__(self) -> None:
        self._questions = ScriptedRequestRunner(
            self._clock, self._new_client, self._history, self._request_timeout_s
        )
        self._names = {name: [name] for name in self._cluster.names}
        self._killed: dict[str, None] = {}
        self._frozen: dict[str, None] = {}
        self._cuts: dict[str, frozenset[Link]] = {}
        self._errors: list[BaseException] = []
        """Exceptions from steps and from background requests, earliest first."""
        self._background = TaskScope(lambda _, error: self._errors.append(error))

    async def play_script(self, script: Sequence[steps.AnyStep]) -> None:
        """Execute a script's steps in order, until one fails. Raises UnexpectedAnswer, ProgramFailure."""
        begun = self._clock.now()
        try:
            for number, step in enumerate(script, 1):
                await self._clock.sleep(max(0.0, begun + step.at - self._clock.now()))
                try:
                    await self.execute_step(number, step)
                except UnexpectedAnswer as unexpected:
                    if isinstance(step, steps.Question) and step.or_end:
                        self._record_fault_event(f"the script ends before its case: {unexpected}", "note")
                        break
                    self._errors.append(_error_with_step_number(number, unexpected))
                if self._errors:
                    break
        finally:
            await self._background.close()
        if self._errors:
            raise self._errors[0]

    async def apply_random_faults(
        self, faults: AsyncIterable[steps.DrawnStep], schedule: PausableClock
    ) -> None:
        """Apply random faults, one after the other. Raises ProgramFailure."""
        async for step in faults:
            if isinstance(step, steps.Wait):
                await schedule.sleep(step.lasts)
            elif isinstance(step, steps.Lull):
                await self._pause_fault_schedule(step, schedule)
            else:
                await self.execute_step(0, step)

    async def _pause_fault_schedule(self, step: steps.Lull, schedule: PausableClock) -> None:
        if schedule.is_pause_budget_spent:
            return
        place, text = len(self._changes), "faults and clients stand still"
        self._record_fault_event(f"{text} for a while", "note")
        lasted_s = await schedule.pause_for(step.lasts, lambda: bool(self._frozen))
        self._changes[place] = FaultEvent(self._changes[place].at_s, f"{text} for {lasted_s:,.2f} s", "note")

    async def execute_step(self, number: int, step: steps.AnyStep | steps.DrawnStep) -> None:
        """Execute one step. ``number`` is its place in the script, or 0 if it is not part of one."""
        match step:
            case steps.Search() | steps.Send():
                assert self.execute_search_step is not None, "only a search has these steps"
                nodes = self._resolve_nodes(step.nodes) if isinstance(step, steps.Send) else []
                await self.execute_search_step(step, nodes)
            case steps.Wait():
                await self._clock.sleep(step.lasts)
            case steps.Note():
                self._record_fault_event(step.text, "note")
            case steps.Ask(background=True):
                for node in self._resolve_nodes(step.nodes):
                    self._background.start(
                        self._send_background_request(number, step, node), step_name(number)
                    )
            case steps.Ask():
                await self._questions.send_and_check_requests(
                    self._resolve_sender(step), self._resolve_nodes(step.nodes)
                )
            case steps.Find():
                await self._find_node_and_assign_alias(step)
            case steps.Kill() | steps.Start() | steps.Pause() | steps.Resume():
                await self._execute_node_fault_step(step)
            case steps.Halt():
                for node in self._resolve_nodes(step.nodes):
                    self._record_fault_event(
                        f"{node} will stop dead after {step.skip + 1} more of its messages", "note"
                    )
                    self._cluster.nodes[node].messages_left = step.skip + 1
            case steps.Repeat():
                senders = self._resolve_nodes(step.nodes)
                self._record_fault_event(f"the old messages of {', '.join(senders)} arrive once more")
                await self._network.redeliver_recent_messages(senders)
            case steps.Partition() | steps.Cut() | steps.Loss() | steps.Duplicate() | steps.Heal():
                await self._execute_network_fault_step(step)

    def _resolve_nodes(self, names: Sequence[str]) -> list[str]:
        if names:
            return [node for name in names for node in self._names[name]]
        return [node for node in self._cluster.names if node not in self._killed and node not in self._frozen]

    # -- questions --------------------------------------------------------------------------------

    def _resolve_sender(self, step: steps.Ask) -> steps.Ask:
        """Return an `ask` step with the alias of its sender, such as "leader", replaced by a node's name.

        The alias is also replaced in the request's body. If the alias stands for several nodes, the first
        node is used.
        """
        if not step.source:
            return step
        node = self._names[step.source][0]
        body = {key: node if value == step.source else value for key, value in step.body.items()}
        return msgspec.structs.replace(step, source=node, body=body)

    async def _send_background_request(self, number: int, step: steps.Ask, node: str) -> None:
        try:
            await self._questions.send_background_request(step, node)
        except UnexpectedAnswer as unexpected:
            raise _error_with_step_number(number, unexpected) from None

    async def _find_node_and_assign_alias(self, step: steps.Find) -> None:
        asked = self._resolve_nodes(step.nodes)
        found = await self._questions.find_node_with_expected_response(step, asked)
        self._names[step.name] = [found]
        self._names[f"not-{step.name}"] = [node for node in self._cluster.names if node != found]
        rest, groups = [node for node in asked if node != found], len(step.others)
        for at, name in enumerate(step.others):
            self._names[name] = rest[at * len(rest) // groups : (at + 1) * len(rest) // groups]

    # -- faults -----------------------------------------------------------------------------------

    async def _execute_node_fault_step(
        self, step: steps.Kill | steps.Start | steps.Pause | steps.Resume
    ) -> None:
        is_start = isinstance(step, steps.Start)
        starts_all = is_start and not step.nodes
        nodes = list(self._killed) if starts_all else self._resolve_nodes(step.nodes)
        for node in nodes:
            if not is_start and node in self._killed:
                continue
            if isinstance(step, steps.Kill):
                self._record_fault_event(f"{node} crashes", "crash", node)
                self._killed[node] = None
                self._frozen.pop(node, None)
                await self._cluster.nodes[node].crash()
            elif isinstance(step, steps.Pause):
                self._record_fault_event(f"{node} freezes", "pause", node)
                self._frozen[node] = None
                await self._cluster.nodes[node].pause()
            elif isinstance(step, steps.Resume):
                self._record_fault_event(f"{node} continues", "resume", node)
                del self._frozen[node]
                await self._cluster.nodes[node].resume()
            elif node in self._killed:
                self._record_fault_event(f"{node} starts again", "start", node)
                del self._killed[node]
                await self._cluster.restart_node(node)

    async def _execute_network_fault_step(
        self, step: steps.Partition | steps.Cut | steps.Loss | steps.Duplicate | steps.Heal
    ) -> None:
        match step:
            case steps.Partition():
                await self._apply_partition(step)
            case steps.Cut():
                await self._set_cut_links(step.name, step.links, step.text)
            case steps.Loss():
                await self._wires.set_loss_rate(step.rate)
                text = f"{step.rate:.0%} of the messages are lost"
                self._record_fault_event(text if step.rate else "no message is lost any more")
            case steps.Duplicate():
                await self._wires.set_duplication_rate(step.rate)
                text = f"{step.rate:.0%} of the messages arrive twice"
                self._record_fault_event(text if step.rate else "no message arrives twice any more")
            case steps.Heal():
                self._cuts, self._network.typed_cuts = {}, frozenset()
                await self._wires.set_cut_links(frozenset())
                await self._wires.set_loss_rate(0.0)
                await self._wires.set_duplication_rate(0.0)
                while self._frozen:
                    await self._cluster.nodes[self._frozen.popitem()[0]].resume()
                self._record_fault_event("all is healed", "heal")

    async def _apply_partition(self, step: steps.Partition) -> None:
        some = self._resolve_nodes(step.nodes)
        others = [node for node in self._resolve_nodes(step.to or self._cluster.names) if node not in some]
        links = {(node, other) for node in some for other in others}
        if not links:
            return  # a group defined by `find` can be empty
        if not step.one_way:
            links |= {(other, node) for node, other in links}
        text = f"cut {', '.join(some)} {'--x-->' if step.one_way else '|'} {', '.join(others)}"
        if step.type:
            self._network.typed_cuts |= {(link, step.type) for link in links}
            self._record_fault_event(f"{text}, for {step.type}")
        else:
            await self._set_cut_links("", self._cuts.get("", frozenset()) | links, text)

    async def _set_cut_links(self, name: str, links: frozenset[Link], text: str) -> None:
        self._cuts[name] = links
        await self._wires.set_cut_links(frozenset().union(*self._cuts.values()))
        self._record_fault_event(text)

    def _record_fault_event(self, text: str, kind: ChangeKind = "network", node: str = "") -> None:
        self._changes.append(FaultEvent(self._clock.now(), text, kind, node))


def _error_with_step_number(number: int, unexpected: UnexpectedAnswer) -> UnexpectedAnswer:
    found = unexpected.finding
    return UnexpectedAnswer(
        replace(found, sentence=f"at {found.at:.2f} s, {found.sentence}", subject=step_name(number))
    )
