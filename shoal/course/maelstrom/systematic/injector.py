"""Applies the faults of one schedule to a run, and lists the actions that further faults could hit."""

import math
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from functools import partial

from shoal.course.maelstrom.messages import SHOWN_CHARACTERS, Message, is_client, payload_fields_of
from shoal.course.maelstrom.network import SHORTEST_S, Network
from shoal.course.maelstrom.result import FaultEvent
from shoal.course.maelstrom.schedules.schedule import (
    CRASH_KINDS,
    MESSAGE_KINDS,
    Action,
    FaultKind,
    PlannedFault,
    Schedule,
    format_schedule,
)
from shoal.course.maelstrom.steps import Search
from shoal.judge.verdict import Verdict
from shoal.node.interfaces import Clock

ACTIONS_MAX = 300
"""The most actions that one run lists."""
REPETITIONS_MAX = 2
"""How often a run lists the same action between two requests. Further ones are heartbeats or retries."""
HELD_MAX, COPIES_MAX = 500, 12
SHAPE_CHARACTERS = 300
EFFECTS: dict[FaultKind, str] = {
    "drop": "it is lost",
    "hold": "it is held back, with all later ones of its type on that link",
    "repeat": "copies of it arrive later",
    "cut": "right after that, {} is cut off from the other nodes",
    "crash": "right after that, {} crashes and starts again",
    "outage": "right after that, {} crashes and stays down",
}


@dataclass(slots=True)
class _Hold:
    until: int
    messages: list[Message]


@dataclass(slots=True)
class _Repetition:
    message: Message
    source: str
    followed: set[str] = field(default_factory=set)
    """The messages after which a copy has arrived. It is empty until the original arrives."""


@dataclass(eq=False, repr=False)
class ScheduleInjector:
    """Numbers the actions of a run, and injects the faults that ``_schedule`` plans for them."""

    step: Search
    _schedule: Schedule
    _network: Network
    _clock: Clock
    _changes: list[FaultEvent]

    def __post_init__(self) -> None:
        self.actions: list[Action] = []
        self.down: set[str] = set()
        """The crashed nodes. The caller removes a node once it has started again."""
        self._crash: Callable[[str, FaultKind], None] | None = None
        """It is set while the faults last."""
        self._planned = {fault.action: fault for fault in self._schedule}
        self._count = 0
        self._until_s = math.inf
        self._dying = ""
        self._cut: set[str] = set()
        self._holds: dict[tuple[str, str, str], _Hold] = {}
        self._repetitions: dict[int, _Repetition] = {}
        self._received: dict[str, tuple[float, str]] = {}
        """By receiver: the time and the shape of its last message."""
        self._listed = Counter[tuple[str, str, str]]()
        self._places = Counter[tuple[float, str, str]]()
        self._evidence: list[str] = []

    def begin(self, crash: Callable[[str, FaultKind], None]) -> None:
        """Start to count actions. ``crash`` is called with each node that must be killed."""
        self._crash, self._until_s = crash, self._clock.now() + (self.step.lasts or math.inf)
        self._network.before_delivery = self._on_delivery

    def end(self) -> None:
        """End the faults: deliver all held messages, and a last copy of each repeated one."""
        self._crash = None
        for key in list(self._holds):
            self._release(key)
        for repetition in self._repetitions.values():
            self._deliver_soon(repetition.message, repetition.source)
        if self._cut or self.down or self._repetitions:
            self._log("all faults end")

    def explain(self, verdict: Verdict) -> Verdict:
        """Add the injected faults to each finding. A run that missed a planned fault does not pass."""
        if verdict and self._planned:
            missed = format_schedule(tuple(self._planned.values()))
            return Verdict(undecided=(f"{missed} fits no action of this run: check the program again",))
        findings = (
            replace(finding, sentence="\n".join([finding.sentence, *self._evidence]))
            for finding in verdict.findings
        )
        return Verdict(tuple(findings), verdict.undecided)

    def intercepts(self, message: Message, source: str) -> bool:
        """Count a message that is being sent. Return whether it is lost or held."""
        target, nodes = message.dest, self._network.nodes
        if self._crash is None or (source, target) in self._network.cuts:
            return False
        if source != target and {source, target} <= nodes and {source, target} & self._cut:
            self._network.watch("drop", message)
            return True
        key = source, target, str(message.body.get("type"))[:SHOWN_CHARACTERS]
        if (hold := self._holds.get(key)) and self._message_kinds(source, target):
            hold.messages.append(message)
            if len(hold.messages) >= HELD_MAX:
                self._release(key)
            return True
        if is_client(source):
            self._listed.clear()
        if is_client(target):
            receiver = "a client"
        elif source == target:
            receiver = "itself"
        else:
            receiver = "another"
        kinds = (*self._message_kinds(source, target), *self._node_kinds(source, target in nodes - {source}))
        fault = self._count_action(source, target, f"{_shape_of(message)} to {receiver}", kinds)
        if fault is None:
            return False
        self._strike(fault, source, f"sends {key[2]} to {target}")
        if fault.kind == "hold":
            self._holds[key] = _Hold(fault.until, [message])
        elif fault.kind == "repeat":
            self._repetitions[message.id] = _Repetition(message, source)
        elif fault.kind == "drop":
            self._network.watch("drop", message)
        return fault.kind in ("drop", "hold")

    def node_survives(self, node: str, *, has_saved: bool) -> bool:
        """Return whether a node goes on after it has sent a message or saved a file."""
        is_new_action = has_saved and self._crash is not None
        if is_new_action and (fault := self._count_action(node, "", "save", self._node_kinds(node, False))):
            self._strike(fault, node, "saves a file")
        dying, self._dying = self._dying, ""
        return node != dying

    def _message_kinds(self, source: str, target: str) -> tuple[FaultKind, ...]:
        if is_client(source) or is_client(target):
            # A node that is down talks only to the client that sets it up, which does not ask twice.
            if not self.step.retry or {source, target} & self.down:
                return ()
            return MESSAGE_KINDS if is_client(source) else ("drop", "hold")
        if {source, target} <= self._network.nodes:
            return MESSAGE_KINDS if source != target else ("hold",)
        return () if {source, target} & self.down else ("hold",)  # services are reliable, but can be slow

    def _node_kinds(self, source: str, can_be_cut: bool) -> tuple[FaultKind, ...]:
        if source not in self._network.nodes or source in self.down:
            return ()
        return (*CRASH_KINDS, "cut") if can_be_cut and source not in self._cut else CRASH_KINDS

    def _count_action(
        self, source: str, target: str, what: str, possible: tuple[FaultKind, ...]
    ) -> PlannedFault | None:
        """Number and list an action, end the holds that wait for it, and return the fault that hits it."""
        self._count += 1
        now, kinds = self._clock.now(), tuple(kind for kind in possible if kind in self.step.faults)
        received_at, received = self._received.get(source, (-math.inf, ""))
        shape = f"{what} after {received if now - received_at < SHORTEST_S else 'a timer'}"
        is_open = now < self._until_s and len(self.actions) < ACTIONS_MAX
        if possible and is_open and self._listed[source, target, shape] < REPETITIONS_MAX:
            place = self._places[now, source, shape]
            self.actions.append(Action(self._count, now, source, target, shape, place, kinds))
            self._listed[source, target, shape] += 1
            self._places[now, source, shape] += 1
        for key in [key for key, hold in self._holds.items() if hold.until == self._count]:
            self._release(key)
        fault = self._planned.get(self._count)
        return self._planned.pop(self._count) if fault and fault.kind in kinds else None

    def _strike(self, fault: PlannedFault, source: str, what: str) -> None:
        assert self._crash is not None
        self._log(f"{source} {what}: {EFFECTS[fault.kind].format(source)}")
        if fault.kind == "cut":
            self._cut.add(source)
        elif fault.kind in CRASH_KINDS:
            self._dying = source
            self.down.add(source)
            self._crash(source, fault.kind)

    def _release(self, key: tuple[str, str, str]) -> None:
        source, target, message_type = key
        self._log(f"the held {message_type} from {source} goes on to {target}")
        for message in self._holds.pop(key).messages:
            self._deliver_soon(message, source)

    def _on_delivery(self, message: Message) -> None:
        """Put a copy of a repeated message after each new sort of message, and after each request.

        So one schedule tries many moments, and two requests in a row show what a copy has changed.
        """
        if self._crash is None:
            return
        shape = _shape_of(message)
        sort = str(message.id) if is_client(message.src) else f"{message.src} {shape}"
        for number, repetition in self._repetitions.items():
            followed = repetition.followed
            is_active = (followed or number == message.id) and len(followed) < COPIES_MAX
            if is_active and repetition.message.dest == message.dest and sort not in followed:
                followed.add(sort)
                self._deliver_soon(repetition.message, repetition.source)
        self._received[message.dest] = self._clock.now(), shape

    def _deliver_soon(self, message: Message, source: str) -> None:
        self._clock.call_at(self._clock.now() + SHORTEST_S, partial(self._network.deliver, message, source))

    def _log(self, text: str) -> None:
        self._changes.append(FaultEvent(self._clock.now(), text))
        self._evidence.append(f"At {self._clock.now():.2f} s, {text}.")


def _shape_of(message: Message) -> str:
    """Describe a message without its data. Flags, words and empty fields stay, as they often select code."""
    fields = sorted(
        f"{name}={value}" if _is_flag(value) else name
        for name, value in payload_fields_of(message.body).items()
    )
    return f"{message.body.get('type')} {fields}"[:SHAPE_CHARACTERS]


def _is_flag(value: object) -> bool:
    return isinstance(value, bool) or value in (None, [], {}) or (isinstance(value, str) and value.isalpha())
