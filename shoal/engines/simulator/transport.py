"""Carries datagrams and control calls between simulated nodes, with a latency on virtual time.

The transport injects no faults; the nodes do that (node/chaos/). Datagrams to a node that is down are lost,
and those to a frozen node wait in its socket buffer. Every datagram is counted as arrived, undeliverable,
dropped by a full buffer, buffered, or in flight.

Each datagram gets a random latency, so datagrams can be reordered. The exception is while a delay fault with
jitter is active, because that fault promises to keep packets in order.
"""

import asyncio
import math
import random
from collections import defaultdict
from collections.abc import AsyncGenerator, Awaitable, Callable, Sequence
from contextlib import aclosing
from contextvars import Context, copy_context
from dataclasses import dataclass, field
from typing import NamedTuple

from shoal.node.chaos.table import FaultTable
from shoal.node.config import CABLE_PORT, DATA_PORT
from shoal.node.interfaces import Channel, Clock, ControlRpcHandler, NodeUnreachable

IN_FLIGHT_MAX = 100_000
"""The limit on datagrams in flight. Beyond it a send fails, as with a full queue."""
SOCKET_BUFFER_BYTES = 212_992
"""The size of the socket buffer for each port of a frozen node (Linux: net.core.rmem_default)."""
DATAGRAM_OVERHEAD_BYTES = 768
"""What Linux adds to the size of a short datagram in a socket buffer (struct sk_buff and its rounding)."""
PORTS = {Channel.DATA: DATA_PORT, Channel.CABLE: CABLE_PORT}

Receive = Callable[[Channel, str, bytes], None]
Tap = Callable[[Channel, str, str, bytes], None]
"""A callback for every datagram that is sent: (channel, source, destination, datagram)."""


@dataclass(frozen=True, slots=True)
class Latency:
    """A one-way delay in seconds: a minimum, plus a random part with a uniform distribution."""

    floor_s: float = 0.000_05
    spread_s: float = 0.000_05

    def draw_delay(self, rng: random.Random) -> float:
        """Return a random delay for one message, in seconds."""
        return self.floor_s + rng.random() * self.spread_s


class _WaitingDatagram(NamedTuple):
    """A datagram that has arrived, and that its node has yet to read."""

    channel: Channel
    source: str
    datagram: bytes


@dataclass(slots=True, eq=False)
class NodeTransportState:
    """The state that the simulated network keeps for one node.

    It holds the node's handlers for datagrams and control calls, and buffers incoming datagrams while the
    node is frozen. The handlers run in ``context``, so that any asyncio tasks they start belong to the node.
    """

    context: Context
    receive: Receive | None = None
    answers: ControlRpcHandler | None = None
    frozen: bool = False
    waiting: list[_WaitingDatagram] = field(default_factory=list)
    waiting_bytes: dict[Channel, int] = field(default_factory=dict)
    lost: asyncio.Event = field(default_factory=asyncio.Event)
    """Set when the node goes down."""


class DatagramOrderPreserver:
    """Keeps random latencies from reordering datagrams while a delay fault with jitter is active.

    Such a fault promises to preserve the order of packets.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._in_order_until = -math.inf
        self._last_arrivals: dict[tuple[str, str], float] = {}
        """The arrival time of the latest datagram, by source and destination."""

    def watch_faults(self, faults: FaultTable) -> None:
        """Subscribe to a node's faults, to keep datagrams in order during each delay fault with jitter."""

        def on_faults_changed() -> None:
            for seen in faults.list_active_faults(self._clock.now()):
                if delay_s := seen.fault.kind.ordered_delay_s:
                    last_leaves = seen.fault.end + delay_s
                    self._in_order_until = max(self._in_order_until, last_leaves)

        faults.listeners.append(on_faults_changed)

    def keep_order(self) -> None:
        """Keep datagrams in order from now on, as the links between sites do."""
        self._in_order_until = math.inf

    def arrival_time(self, source: str, destination: str, latency_s: float) -> float:
        """Return the arrival time of a datagram that is sent now."""
        now, link = self._clock.now(), (source, destination)
        if now > self._in_order_until:
            return now + latency_s
        arrives = self._last_arrivals[link] = max(now + latency_s, self._last_arrivals.get(link, now))
        return arrives


class Transport:
    """Connects the simulated nodes by their underlay addresses."""

    def __init__(self, clock: Clock, rng: random.Random, latency: Latency | None = None) -> None:
        self.carried = 0
        """The number of all datagrams so far. The next four say what happened to them."""
        self.arrived = 0
        self.undeliverable = 0
        self.buffer_full: dict[str, int] = {}
        """Address -> datagrams that did not fit into the socket buffers of a frozen node."""
        self.in_flight = 0
        self.taps: list[Tap] = []
        self._clock = clock
        self._rng = rng
        self._latency = latency or Latency()
        self._nodes: dict[str, NodeTransportState] = {}
        self.udp_ports: dict[str, dict[Channel, int]] = {}
        """The nodes' UDP ports, by address. A datagram arrives only if both nodes use the same port."""
        self.order = DatagramOrderPreserver(clock)
        self.link_queues: dict[int, float] = defaultdict(float)
        """The queues of the links between sites, which all nodes share."""

    def underlay_for_node(self, address: str) -> SimulatedUnderlay:
        """Return the interface through which the node at ``address`` sends and receives datagrams."""
        return SimulatedUnderlay(self, address)

    def control_interface_for(self, address: str) -> SimulatedControlRpcTransport:
        """Return the interface through which the node at ``address`` makes and answers control calls."""
        return SimulatedControlRpcTransport(self, address)

    def attach_node(self, address: str, context: Context) -> None:
        """Attach a node to the simulated network. Its handlers will run in the contextvars ``context``."""
        self._nodes[address] = NodeTransportState(context)

    def detach_node(self, address: str) -> None:
        """Remove a node. The datagrams in its socket buffers are lost."""
        node = self._nodes.pop(address, None)
        if node is not None:
            self.undeliverable += len(node.waiting)
            node.lost.set()

    def _get_or_create_node(self, address: str) -> NodeTransportState:
        if address not in self._nodes:
            self.attach_node(address, copy_context())
        return self._nodes[address]

    def attach_receiver(self, address: str, receive: Receive) -> None:
        """Set the callback that receives the datagrams sent to the simulated node at ``address``."""
        self._get_or_create_node(address).receive = receive

    def attach_control_handler(self, address: str, answers: ControlRpcHandler) -> None:
        """Set the handler that answers other nodes' RPCs to the simulated node at ``address``."""
        self._get_or_create_node(address).answers = answers

    # -- frozen nodes -----------------------------------------------------------------------------

    def freeze_node(self, address: str) -> None:
        """Freeze a node: its socket buffers fill, and calls to it get no answer."""
        self._get_or_create_node(address).frozen = True

    def thaw_node(self, address: str) -> None:
        """Thaw a node, and deliver the datagrams in its socket buffers."""
        node = self._get_or_create_node(address)
        waiting, node.waiting = node.waiting, []
        node.waiting_bytes.clear()
        node.frozen = False
        for channel, source, datagram in waiting:
            self._deliver_datagram(node, channel, source, datagram)

    # -- datagrams --------------------------------------------------------------------------------

    def random_latency_s(self) -> float:
        """Return a random one-way latency for one message, in seconds."""
        return self._latency.draw_delay(self._rng)

    def send_datagram(self, channel: Channel, source: str, destination: str, datagram: bytes) -> bool:
        """Send a datagram from one simulated node to another, to arrive after a random latency.

        Return False, without sending it, if too many datagrams are already in flight.
        """
        if self.in_flight >= IN_FLIGHT_MAX:
            return False
        self.in_flight += 1
        self.carried += 1
        for tap in self.taps:
            tap(channel, source, destination, datagram)
        arrives = self.order.arrival_time(source, destination, self.random_latency_s())
        udp_port = self.udp_ports.get(source, PORTS)[channel]
        self._clock.call_at(
            arrives, lambda: self._on_datagram_arrival(channel, source, destination, udp_port, datagram)
        )
        return True

    def _on_datagram_arrival(
        self, channel: Channel, source: str, destination: str, udp_port: int, datagram: bytes
    ) -> None:
        self.in_flight -= 1
        node = self._nodes.get(destination)
        if (
            node is None
            or node.receive is None
            or self.udp_ports.get(destination, PORTS)[channel] != udp_port
        ):
            self.undeliverable += 1
        elif node.frozen:
            self._buffer_for_frozen_node(node, channel, source, destination, datagram)
        else:
            self._deliver_datagram(node, channel, source, datagram)

    def _deliver_datagram(
        self, node: NodeTransportState, channel: Channel, source: str, datagram: bytes
    ) -> None:
        assert node.receive is not None
        self.arrived += 1
        node.context.run(node.receive, channel, source, datagram)

    def _buffer_for_frozen_node(
        self, node: NodeTransportState, channel: Channel, source: str, destination: str, datagram: bytes
    ) -> None:
        taken = node.waiting_bytes.get(channel, 0) + len(datagram) + DATAGRAM_OVERHEAD_BYTES
        if taken > SOCKET_BUFFER_BYTES:
            self.buffer_full[destination] = self.buffer_full.get(destination, 0) + 1
            return
        node.waiting_bytes[channel] = taken
        node.waiting.append(_WaitingDatagram(channel, source, datagram))

    @property
    def unaccounted_datagram_count(self) -> int:
        """The number of datagrams that were sent, but are not delivered, dropped, buffered or in flight.

        Any value other than 0 indicates a bug in the simulator.
        """
        waiting = sum(len(node.waiting) for node in self._nodes.values())
        lost = self.undeliverable + sum(self.buffer_full.values())
        return self.carried - self.arrived - lost - waiting - self.in_flight

    # -- calls ------------------------------------------------------------------------------------

    async def connect_to_node(
        self, address: str, timeout_s: float, *, has_latency: bool = True
    ) -> NodeTransportState:
        """Wait for the network latency of an RPC to the node at ``address``, and then return that node.

        Raises NodeUnreachable after ``timeout_s`` if the node is down, frozen or not yet accepting calls.
        """
        if has_latency:
            await self._clock.sleep(self.random_latency_s())
        node = self._nodes.get(address)
        if node is None or node.answers is None or node.frozen:
            await self._clock.sleep(timeout_s)
            raise NodeUnreachable(f"no host answers at {address}")
        return node


class SimulatedUnderlay:
    """Connects one node to the transport (Underlay in node/interfaces.py), and counts its datagrams."""

    def __init__(self, transport: Transport, address: str) -> None:
        self._transport = transport
        self._address = address
        self._gone = False
        self.sent = 0
        self.arrived = 0

    def disable_sending(self) -> None:
        """Make all further sends fail, because the node was killed."""
        self._gone = True

    def send(self, channel: Channel, destination: str, flow_hash: int, datagram: bytes) -> bool:
        if self._gone:
            return False
        taken = self._transport.send_datagram(channel, self._address, destination, bytes(datagram))
        self.sent += taken
        return taken

    def register_receiver(self, receive: Receive) -> None:
        def count_and_receive(channel: Channel, source: str, datagram: bytes) -> None:
            self.arrived += 1
            receive(channel, source, datagram)

        self._transport.attach_receiver(self._address, count_and_receive)

    def change_udp_port(self, channel: Channel, udp_port: int) -> None:
        ports = self._transport.udp_ports
        ports[self._address] = ports.get(self._address, PORTS) | {channel: udp_port}


class SimulatedControlRpcTransport:
    """Carries one node's control calls to other nodes over the simulated network, in place of gRPC.

    It implements ControlRpcTransport (node/interfaces.py). A target has the form "underlay address:port".
    """

    def __init__(self, transport: Transport, address: str) -> None:
        self._transport = transport
        self._address = address

    async def measure_round_trip(self, address: str, *, sender: str, timeout_s: float) -> float:
        node = await self._transport.connect_to_node(_strip_port(address), timeout_s)
        assert node.answers is not None
        node.context.run(node.answers.on_probe, sender)
        return 2 * self._transport.random_latency_s()

    async def announce_revision(self, address: str, *, sender: str, revision: int, timeout_s: float) -> int:
        node = await self._transport.connect_to_node(_strip_port(address), timeout_s)
        assert node.answers is not None
        return node.context.run(node.answers.on_revision_announced, sender, revision)

    async def check_suspects(self, address: str, *, sender: str, suspects: Sequence[str]) -> Sequence[str]:
        # No latency is drawn, because that would change all later latencies of the seed.
        node = await self._transport.connect_to_node(_strip_port(address), 0, has_latency=False)
        assert node.answers is not None
        return await node.answers.on_suspects(sender, suspects)

    async def read_log(
        self, address: str, *, sender: str, wanted: bytes, timeout_s: float
    ) -> AsyncGenerator[bytes]:
        node = await self._transport.connect_to_node(_strip_port(address), timeout_s)
        assert node.answers is not None
        pieces = node.context.run(node.answers.on_log_request, sender, wanted)
        async with aclosing(pieces):
            while (piece := await _await_unless_node_lost(node, anext(pieces, None))) is not None:
                yield piece

    def serve_control_calls(self, answers: ControlRpcHandler) -> None:
        self._transport.attach_control_handler(self._address, answers)


def _strip_port(address: str) -> str:
    return address.rpartition(":")[0] or address


async def _await_unless_node_lost[Answer](node: NodeTransportState, answer: Awaitable[Answer]) -> Answer:
    """Await the next part of a streamed response. Raises NodeUnreachable if the node goes down meanwhile."""
    waiting = asyncio.ensure_future(answer)
    lost = asyncio.ensure_future(node.lost.wait())
    try:
        await asyncio.wait([waiting, lost], return_when=asyncio.FIRST_COMPLETED)
        if not waiting.done():
            raise NodeUnreachable("the host was lost")
        return waiting.result()
    finally:
        lost.cancel()
        waiting.cancel()
        await asyncio.wait([waiting])
