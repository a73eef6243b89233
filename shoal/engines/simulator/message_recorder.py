"""Records the messages between containers, for the sequence diagram in a failure report.

A frame arrives with the same bytes as it was sent, so its bytes identify which message has arrived.
"""

import re
from collections.abc import Iterable

from msgspec.structs import replace

from shoal.engines.simulator.world import World, WorldListener
from shoal.node.agent import Agent
from shoal.node.containers.instances import ContainerInstance
from shoal.node.datapath.hop import ObservationPoint
from shoal.node.model.address import format_ipv4
from shoal.node.model.container import ContainerRecord
from shoal.node.model.ids import short
from shoal.node.wire import ethernet, ipv4, tcp, udp
from shoal.node.wire.malformed import MalformedPacket
from shoal.report import sequence_diagram as report
from shoal.scenario.results.result import Message
from shoal.scenario.schema.distance import longest_round_trip_s

KEPT = 4000
"""How many messages are kept while a world runs."""
SHOWN = 30
FLIGHT_S = 0.01
"""A message sent within this time before the end may still be in flight, so it does not count as lost."""
READ_BYTES = 4000
TEXT_LENGTH_MAX = 60
NAME_SERVER_PORT = 53
_UNREADABLE = re.compile(r"[^ -~]+")


class ContainerMessageRecorder(WorldListener):
    """Extracts TCP and UDP payloads from the frames that containers send and receive."""

    def __init__(self, world: World) -> None:
        self._clock = world.clock
        self._flight_s = FLIGHT_S + longest_round_trip_s(world.topology)
        self._log = report.MessageLog(KEPT)
        """The messages, keyed by their frame. A message's target is an IP address until it arrives."""
        self._names: dict[str, str] = {}
        """Short container id -> name. The names of its switchboard ports start with that id."""
        self._homes: dict[str, str] = {}
        """IP address -> name of the container that last used it."""
        world.listeners.append(self)

    def on_agent_created(self, node: str, agent: Agent) -> None:
        agent.instances.listeners.append(self._record_container_name)
        agent.switchboard.observers.add(self._record_frame)

    def _record_container_name(self, container: ContainerRecord, _instance: ContainerInstance) -> None:
        self._names[short(container.id)] = container.name

    def _record_frame(self, _at: float, point: ObservationPoint, frame: bytes) -> None:
        """Record a frame that a container transmits or receives."""
        name = self._names.get(point.port.partition("/")[0])
        if name is None:
            return
        if point.stage == "deliver":
            if sent := self._log.mark_delivered(frame):
                self._homes[sent.target] = name
                sent.target = name
            return
        is_dropped = point.drop is not None and point.is_outgoing and frame not in self._log.in_flight
        if point.stage == "transmit" or is_dropped:
            self._record_sent_payload(name, frame)

    def _record_sent_payload(self, source: str, frame: bytes) -> None:
        """Log the TCP or UDP payload of a frame. Skip DNS queries, IP fragments and empty segments."""
        try:
            if ethernet.ethertype(frame) != ethernet.TYPE_IPV4:
                return
            packet = ipv4.parse(ethernet.parse(frame).payload)
            if packet.protocol not in (ipv4.PROTOCOL_UDP, ipv4.PROTOCOL_TCP) or packet.is_fragment:
                return
            parse = udp.parse if packet.protocol == ipv4.PROTOCOL_UDP else tcp.parse
            inner = parse(packet.payload, packet.source, packet.destination)
        except MalformedPacket:
            return
        self._homes[format_ipv4(packet.source)] = source
        if inner.payload and inner.destination_port != NAME_SERVER_PORT:
            target = format_ipv4(packet.destination)
            self._log.record_sent(frame, self._clock.now(), source, target, _payload_preview(inner.payload))

    def last_messages(self, end: float, start: float) -> tuple[Message, ...]:
        """Return the last messages that containers sent up to ``end`` seconds into the scenario.

        ``start`` is the time on the simulation's clock at which the scenario began.
        """
        messages = (
            Message(
                at=round(sent.at - start, 6),
                source=sent.source,
                target=sent.target if sent.arrived else self._homes.get(sent.target, sent.target),
                what=sent.text,
                arrived=sent.arrived or sent.at - start > end - self._flight_s,
            )
            for sent in self._log.sent
            if sent.at - start <= end
        )
        return tuple(_collapse_repeats(messages)[-SHOWN:])


def _payload_preview(payload: bytes) -> str:
    """Return the start of a payload as printable text. Omit HTTP headers."""
    head, _, body = payload[:READ_BYTES].decode("latin-1").partition("\r\n\r\n")
    first = head.partition("\r\n")[0]
    text = f"{first.replace(' HTTP/1.1', '')} {body}" if "HTTP/1." in first else f"{head} {body}"
    return _UNREADABLE.sub(" ", text).strip()[:TEXT_LENGTH_MAX] or f"{len(payload)} bytes"


def _collapse_repeats(messages: Iterable[Message]) -> list[Message]:
    """Merge consecutive identical messages between two containers, such as heartbeats, and count them."""
    collapsed: list[Message] = []
    last: dict[frozenset[str], int] = {}
    for message in messages:
        both = frozenset((message.source, message.target))
        before = collapsed[last[both]] if both in last else None
        if before is not None and replace(before, at=message.at, times=1) == message:
            collapsed[last[both]] = replace(before, times=before.times + 1)
        else:
            last[both] = len(collapsed)
            collapsed.append(message)
    return collapsed
