"""Applies faults to the datagrams between nodes, both when they are sent and when they arrive.

A datagram is passed on at once, delayed, duplicated, corrupted or lost. Every datagram is accounted for:

    accepted for sending + arrived + copied  =  sent + delivered + lost + currently delayed

A super-frame counts once per segment. The error with which a partition rejects TCP counts as copied.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from typing import Protocol

from ..config import DATA_PORT
from ..datapath.drops import DropReason
from ..datapath.encryption import Encryption
from ..datapath.vtep import flow_hash as hash_flow
from ..interfaces import Channel, Clock, Underlay
from ..wire import esp, ethernet, ipv4
from ..wire.super_frame import segment_count, strip_outer_header
from .connections import PacketConntrackState
from .delayed_sender import HELD_MAX as HELD_MAX
from .delayed_sender import DelayedSender
from .effects import CombinedFaultEffect
from .faults import SWARM_PORT, Direction, IpProtocol, TrafficAttributes
from .kinds import PLANE_OF, Mode
from .refusals import is_reset_or_icmp_error, refusal
from .runs import TreatedParts
from .senders import MARK, FrameSenderTracker, append_sender_trailer, split_sender_trailer
from .table import FaultTable

ENCAPSULATION_BYTES = 8
"""The VXLAN header in front of every carried frame."""
HEADERS_BYTES = 28
"""The IPv4 and UDP headers in front of the VXLAN header."""
ESP_HEADERS_BYTES = ipv4.HEADER_BYTES - esp.LABEL_BYTES
"""On a real wire, an ESP packet has an IPv4 header in place of its label."""
_FLOW_BYTES = 128
"""So much of a datagram holds the addresses and ports of the packet in it."""
_SWARM_PORT = SWARM_PORT.to_bytes(2, "big")

LostArriving = Callable[[Channel, str, str, bytes, float], None]
"""A callback for a datagram dropped on arrival. It takes the channel, network, source, datagram and time."""
Detour = Callable[[str, bytes, bool, Callable[[bytes], None]], None]
"""Takes the peer, a datagram, whether it is outgoing, and the function to call with what may go on."""
CUT_NOTICE = bytes(ENCAPSULATION_BYTES - 1) + MARK
"""Says that the sender's firewall closes port 2377 to the receiver (node/host_kernel/control.py)."""


class NodeAndNetworkNameLookup(Protocol):
    """Translates underlay addresses to node names, and VNIs to network names, for faults to match on.

    A failed lookup returns "". Faults that are limited to certain nodes or networks then do not apply.
    """

    def node_at_underlay_address(self, underlay_address: str) -> str:
        """Return the name of the node with this underlay address; "" if it is unknown."""

    def network_name_for_vni(self, channel: Channel, vni: int) -> str:
        """Return the name of the network with this VXLAN network identifier; "" if it is unknown."""


@dataclass(eq=False, repr=False)
class FaultyUnderlay:
    """Wraps the network between nodes, and applies faults to the datagrams that are sent and received.

    When a fault drops a datagram, ``_lost`` is called if it was outgoing, and ``_lost_arriving`` if it was
    incoming.
    """

    _inner: Underlay
    _table: FaultTable
    _clock: Clock
    _names: NodeAndNetworkNameLookup
    _lost: Callable[[], None]
    _lost_arriving: LostArriving
    _encryption: Encryption = field(default_factory=Encryption)

    def __post_init__(self) -> None:
        self.refusal = _rejection_datagram
        self._connections = self._table.connections
        self._encryption.accepted = lambda datagram: self._connections.track_datagram(
            datagram, self._clock.now()
        )
        self._delayed = DelayedSender(
            self._inner, self._clock, self._table.lateness, self._count_lost_segments
        )
        self.senders = FrameSenderTracker()
        self._receive: Callable[[Channel, str, bytes], None] | None = None
        self._copied = 0
        self._data_port = DATA_PORT
        self._detour: Detour | None = None
        self.on_cut_notice: Callable[[str], None] = lambda source: None
        self.on_drop: Callable[[bytes, str, bool], None] = lambda datagram, peer, is_outgoing: None
        self.without_faults = self._inner

    def lead_overlays_through(self, detour: Detour | None) -> None:
        """Let the datagrams of overlays take a detour between the faults and the wire, or end the detour."""
        self._detour, self._inner = detour, self.without_faults
        if detour is not None:
            self._inner = _DetouredUnderlay(self._inner, detour, self._count_lost_segments)
        self._delayed.use_underlay(self._inner)

    @property
    def held(self) -> int:
        """The number of datagrams that are now being delayed."""
        return self._delayed.held

    @property
    def copied(self) -> int:
        """The number of duplicates and errors that faults have made."""
        return self._copied + self._delayed.copied

    def change_udp_port(self, channel: Channel, udp_port: int) -> None:
        """Rebind a channel (overlay or LAN traffic) to another UDP port. Raises OSError."""
        self._inner.change_udp_port(channel, udp_port)
        if channel is Channel.DATA:
            self._data_port = udp_port

    def send(self, channel: Channel, destination: str, flow_hash: int, datagram: bytes) -> bool:
        """Send a datagram to another node, subject to faults.

        Return False if the underlay refuses it or a fault rejects it. A silent drop by a fault returns True.
        """
        if self._table.is_empty and self.senders.current is None:
            self._track_sent_datagram(datagram)
            return self._inner.send(channel, destination, flow_hash, datagram)
        flow = channel, destination, flow_hash
        treated = self._apply_faults(channel, Direction.OUTGOING, destination, datagram)
        if len(treated) == 1:
            return self._send_with_fault_effects(flow, *treated[0])
        refused = [
            part for part, treatment in treated if not self._send_with_fault_effects(flow, part, treatment)
        ]
        if len(refused) == len(treated):
            return False
        for part in refused:
            self._count_lost_segments(part)
        return True

    def _send_with_fault_effects(
        self, flow: tuple[Channel, str, int], datagram: bytes, treatment: CombinedFaultEffect
    ) -> bool:
        channel, destination, flow_hash = flow
        if treatment.mode is not None:
            self.on_drop(datagram, self._names.node_at_underlay_address(destination), True)
        if treatment.mode is Mode.REJECT:
            if (answer := self.refusal(datagram)) is not None and self.held < HELD_MAX:
                # Not at once: the switchboard is in the middle of sending.
                self._copied += 1
                deliver = partial(self._deliver_datagram, channel, destination, b"")
                self._delayed.hold(self._clock.now(), answer, deliver)
            return False  # the caller counts refused datagrams
        if treatment.mode is Mode.DROP:
            self._count_lost_segments(datagram)
            return True
        self._track_sent_datagram(datagram)
        carried = treatment.apply_corruption(datagram, ENCAPSULATION_BYTES)
        if self.senders.are_followed and self._names.node_at_underlay_address(
            destination
        ):  # a kernel would refuse the mark
            carried = append_sender_trailer(carried, self.senders.encode_sender_trailer())
        if treatment.delay_s > 0:
            return self._delayed.send_at(flow, carried, treatment.due, treatment.copies)
        for _ in range(treatment.copies - 1):
            self._copied += self._inner.send(channel, destination, flow_hash, carried)
        return self._inner.send(channel, destination, flow_hash, carried)

    def _track_sent_datagram(self, datagram: bytes) -> None:
        clear = self._encryption.last_sealed if datagram[:2] == esp.LABEL else datagram
        self._connections.track_datagram(clear, self._clock.now())

    def _track_arrived_datagram(self, datagram: bytes) -> None:
        if datagram[:2] != esp.LABEL:  # ESP is noted when the switchboard has opened it
            self._connections.track_datagram(datagram, self._clock.now())

    def _count_lost_segments(self, datagram: bytes) -> None:
        for _ in range(segment_count(datagram)):
            self._lost()

    def _deliver_datagram(self, channel: Channel, source: str, trailer: bytes, datagram: bytes) -> None:
        self.senders.set_sender_from_trailer(trailer)
        self._track_arrived_datagram(datagram)
        if self._receive is not None:
            self._receive(channel, source, datagram)

    def register_receiver(self, receive: Callable[[Channel, str, bytes], None]) -> None:
        """Register the callback that receives datagrams from other nodes, after faults have been applied.

        Datagrams that a fault rejects are counted as dropped.
        """
        self._receive = receive

        def receive_with_faults(
            channel: Channel, source: str, datagram: bytes, is_back: bool = False
        ) -> None:
            if self._detour is not None and channel is Channel.DATA and not is_back:
                self._detour(
                    source, datagram, False, partial(receive_with_faults, channel, source, is_back=True)
                )
                return
            trailer = b""
            if datagram[7:8] == MARK:
                if datagram == CUT_NOTICE:
                    self.on_cut_notice(source)
                    return
                datagram, trailer = split_sender_trailer(datagram)
            if self._table.is_empty and not self.senders.are_followed:
                self._track_arrived_datagram(datagram)
                receive(channel, source, datagram)
                return
            if (PLANE_OF[channel], Direction.INCOMING) not in self._table.ways:
                self._deliver_datagram(channel, source, trailer, datagram)
                return
            for part, treatment in self._apply_faults(channel, Direction.INCOMING, source, datagram):
                if treatment.mode is not None:
                    network = self._names.network_name_for_vni(channel, int.from_bytes(part[4:7], "big"))
                    self._lost_arriving(channel, network, source, part, self._clock.now())
                    self.on_drop(part, self._names.node_at_underlay_address(source), False)
                    if treatment.mode is Mode.REJECT and (answer := self.refusal(part)) is not None:
                        self._copied += self._inner.send(channel, source, 0, answer)
                    continue
                carried = treatment.apply_corruption(part, ENCAPSULATION_BYTES)
                if treatment.delay_s > 0:
                    deliver = partial(self._deliver_datagram, channel, source, trailer)
                    release = partial(self._deliver_delayed, treatment.due, deliver)
                    self._delayed.hold(treatment.due, carried, release, treatment.copies)
                    continue
                self._copied += treatment.copies - 1
                for _ in range(treatment.copies):
                    self._deliver_datagram(channel, source, trailer, carried)

        self._inner.register_receiver(receive_with_faults)

    def _deliver_delayed(self, due: float, deliver: Callable[[bytes], None], datagram: bytes) -> None:
        self._table.lateness.record_delivery(due, self._clock.now())
        deliver(datagram)

    def _tracking_state(
        self, direction: Direction, address: str, datagram: bytes
    ) -> PacketConntrackState | None:
        """Return the connection-tracking state of the frame in a VXLAN datagram, which may be encrypted."""
        clear: bytes | DropReason = datagram
        if datagram.startswith(esp.LABEL):
            is_sent = direction is Direction.OUTGOING
            clear = (
                self._encryption.last_sealed
                if is_sent
                else self._encryption.decrypt_packet(address, datagram)
            )
        if isinstance(clear, DropReason):
            return None
        return self._connections.tracking_state_of_frame(clear[ENCAPSULATION_BYTES:], self._clock.now())

    def _apply_faults(
        self, channel: Channel, direction: Direction, address: str, datagram: bytes
    ) -> TreatedParts:
        vni = int.from_bytes(datagram[4:7], "big")
        protocol, ports, headers_bytes = _outer_header_fields(channel, datagram, self._data_port)
        may_be_refusal = (
            self._table.rejects and direction is Direction.INCOMING and protocol is not IpProtocol.ESP
        )
        traffic = TrafficAttributes(
            PLANE_OF[channel],
            direction,
            self._names.node_at_underlay_address(address),
            len(datagram) + headers_bytes,
            self._names.network_name_for_vni(channel, vni),
            vni,
            self._tracking_state(direction, address, datagram) if self._connections.are_selected else None,
            self._table.node,
            protocol=protocol,
            ports=ports,
            is_error=may_be_refusal and is_reset_or_icmp_error(datagram[ENCAPSULATION_BYTES:]),
        )
        # ESP hides the connections, as it does from a real network.
        shows_flow = self._table.has_jitter and protocol is not IpProtocol.ESP
        flow = hash_flow(datagram[ENCAPSULATION_BYTES:_FLOW_BYTES]) if shows_flow else 0
        return self._table.apply_to_frame(datagram, traffic, self._clock.now(), flow)


class _DetouredUnderlay:
    """Sends the datagrams of overlays by way of a detour. ``lost`` counts one that is refused after that."""

    def __init__(self, inner: Underlay, detour: Detour, lost: Callable[[bytes], None]) -> None:
        self._inner, self._detour, self._lost = inner, detour, lost
        self.register_receiver, self.change_udp_port = inner.register_receiver, inner.change_udp_port

    def send(self, channel: Channel, destination: str, flow_hash: int, datagram: bytes) -> bool:
        if channel is not Channel.DATA:
            return self._inner.send(channel, destination, flow_hash, datagram)

        def go_on(part: bytes) -> None:
            if not self._inner.send(channel, destination, flow_hash, part):
                self._lost(part)

        self._detour(destination, datagram, True, go_on)
        return True


def _outer_header_fields(
    channel: Channel, datagram: bytes, data_port: int
) -> tuple[IpProtocol | None, tuple[int, ...], int]:
    """Return (protocol, ports, header size) of a datagram, as a firewall between hosts would see it.

    On the emulated LAN, only traffic to or from the swarm's management port gets a protocol and port. Other
    LAN frames belong to containers, and are filtered at the containers' switchboard ports instead.
    """
    if channel is Channel.DATA:
        if datagram.startswith(esp.LABEL):
            return IpProtocol.ESP, (), ESP_HEADERS_BYTES
        return IpProtocol.UDP, (data_port,), HEADERS_BYTES
    frame = datagram[ENCAPSULATION_BYTES : ENCAPSULATION_BYTES + 38]
    if (
        _SWARM_PORT in (frame[34:36], frame[36:38])
        and frame[12:14] == ethernet.IPV4
        and frame[23] == ipv4.PROTOCOL_TCP
    ):
        return IpProtocol.TCP, (SWARM_PORT,), HEADERS_BYTES
    return None, (), HEADERS_BYTES


def _rejection_datagram(datagram: bytes) -> bytes | None:
    """Build the error reply to a VXLAN datagram that a partition has rejected.

    Only unencrypted TCP gets a reply. Return None if there is no reply to send.
    """
    if datagram.startswith(esp.LABEL):
        return None
    answer = refusal(strip_outer_header(datagram, ENCAPSULATION_BYTES), only_tcp=True)
    return None if answer is None else datagram[:ENCAPSULATION_BYTES] + answer
