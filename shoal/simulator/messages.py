"""Records what containers send each other, for the story of a failure.

A frame is the same at its sender and its receiver. So a message has arrived if the frame was delivered.
"""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Iterable
from dataclasses import dataclass

from msgspec.structs import replace

from shoal.node.agent import Agent
from shoal.node.containers.instances import ContainerInstance
from shoal.node.datapath.hop import ObservationPoint
from shoal.node.model.address import format_ipv4
from shoal.node.model.container import ContainerRecord
from shoal.node.model.ids import short
from shoal.node.wire import ethernet, ipv4, tcp, udp
from shoal.node.wire.malformed import Malformed
from shoal.scenario.result import Message
from shoal.simulator.world import World, WorldListener

KEPT = 4000
"""How many messages are kept while a world runs."""
SHOWN = 30
FLIGHT_S = 0.01
"""What was sent so shortly before the end may still arrive."""
READ_BYTES = 4000
TEXT_LENGTH_MAX = 60
NAME_SERVER_PORT = 53
_UNREADABLE = re.compile(r"[^ -~]+")


@dataclass(slots=True)
class _Sent:
    """One message on its way."""

    at: float
    source: str
    to: str
    """The address that it is sent to."""
    text: str
    target: str = ""
    """The container that has received it."""


class MessageLog(WorldListener):
    """Keeps the last messages of a world."""

    def __init__(self, world: World) -> None:
        self._clock = world.clock
        self._sent: deque[_Sent] = deque(maxlen=KEPT)
        self._open: dict[bytes, _Sent] = {}
        """By its frame, what has not arrived yet."""
        self._names: dict[str, str] = {}
        """Containers by the beginning of their id, which is also that of their ports."""
        self._homes: dict[str, str] = {}
        """Containers by their last address."""
        world.listeners.append(self)

    def agent_created(self, node: str, agent: Agent) -> None:
        """See WorldListener."""
        agent.instances.listeners.append(self._name)
        agent.switchboard.observers.add(self._moved)

    def _name(self, container: ContainerRecord, _instance: ContainerInstance) -> None:
        self._names[short(container.id)] = container.name

    def _moved(self, _at: float, point: ObservationPoint, frame: bytes) -> None:
        """Look at one frame at one point of its way."""
        name = self._names.get(point.port.partition("/")[0])
        if name is None:
            return
        if point.stage == "deliver":
            if (sent := self._open.pop(frame, None)) is not None:
                sent.target = self._homes[sent.to] = name
            return
        is_dropped = point.drop is not None and point.is_outgoing and frame not in self._open
        is_sent = point.stage == "transmit" or is_dropped
        if is_sent and (message := self._read(name, frame)) is not None:
            self._sent.append(message)
            self._open[frame] = message

    def _read(self, source: str, frame: bytes) -> _Sent | None:
        """Return the message in a frame; None if it carries nothing for a program."""
        try:
            if ethernet.ethertype(frame) != ethernet.TYPE_IPV4:
                return None
            packet = ipv4.parse(ethernet.parse(frame).payload)
            if packet.protocol not in (ipv4.PROTOCOL_UDP, ipv4.PROTOCOL_TCP) or packet.is_fragment:
                return None
            parse = udp.parse if packet.protocol == ipv4.PROTOCOL_UDP else tcp.parse
            inner = parse(packet.payload, packet.source, packet.destination)
        except Malformed:
            return None
        self._homes[format_ipv4(packet.source)] = source
        if not inner.payload or inner.destination_port == NAME_SERVER_PORT:
            return None
        return _Sent(self._clock.now(), source, format_ipv4(packet.destination), _text(inner.payload))

    def until(self, end: float, start: float) -> tuple[Message, ...]:
        """Return the last messages before a moment of the scenario, which began at ``start``."""
        found = (
            Message(
                at=round(sent.at - start, 6),
                source=sent.source,
                target=sent.target or self._homes.get(sent.to, sent.to),
                what=sent.text,
                arrived=bool(sent.target) or sent.at - start > end - FLIGHT_S,
            )
            for sent in self._sent
            if sent.at - start <= end
        )
        return tuple(_folded(found)[-SHOWN:])


def _text(payload: bytes) -> str:
    """Return the beginning of what a message says. Of HTTP, leave out the headers."""
    head, _, body = payload[:READ_BYTES].decode("latin-1").partition("\r\n\r\n")
    first = head.partition("\r\n")[0]
    text = f"{first.replace(' HTTP/1.1', '')} {body}" if "HTTP/1." in first else f"{head} {body}"
    return _UNREADABLE.sub(" ", text).strip()[:TEXT_LENGTH_MAX] or f"{len(payload)} bytes"


def _folded(messages: Iterable[Message]) -> list[Message]:
    """Join messages that repeat, as heartbeats do, while the two say nothing else to each other."""
    found: list[Message] = []
    last: dict[frozenset[str], int] = {}
    for message in messages:
        both = frozenset((message.source, message.target))
        before = found[last[both]] if both in last else None
        if before is not None and replace(before, at=message.at, times=1) == message:
            found[last[both]] = replace(before, times=before.times + 1)
        else:
            last[both] = len(found)
            found.append(message)
    return found
