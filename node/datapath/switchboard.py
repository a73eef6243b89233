"""Forwards Ethernet frames between a node's sandboxes and its VXLAN tunnels.

A frame from a sandbox enters a bridge. It is delivered to another local port, answered by proxy ARP, or
encapsulated (and perhaps encrypted) for another node. A datagram from another node is decrypted if necessary,
assigned to a bridge by its VNI and VLAN tag, and delivered to local ports, never into another tunnel.

Forwarding is synchronous. If a sandbox replies while it receives a frame, the reply waits in a bounded work
list. So two sandboxes that keep answering each other cannot exhaust the call stack or the memory.

Frames of a known flow skip the lookups (flow_cache.py). Faults may intercept frames (intercepted.py).

A super-frame is split into its segments only if a capture needs them, if it is multicast, if its segments
exceed an MTU, or if it must be encrypted.
"""

from collections import deque
from collections.abc import Callable

from ..config import DATA_PORT
from ..interfaces import Channel
from ..wire import esp, ethernet, vlan
from ..wire.malformed import MalformedPacket
from ..wire.super_frame import SuperFrame, segment_count, strip_outer_header
from . import bridging, isolation
from .counters import Counters
from .drops import DropReason
from .encryption import Encryption
from .flow_cache import KEY_END, WITH_PORTS, FlowCache
from .hop import ObservationPoint
from .sealed_tunnel import EncryptedTunnel
from .segment import Port, Segment
from .tunnels import Send, TunnelSegmentIndex, strip_vlan_tag_and_find_segment, with_vlan_tag
from .vtep import Vtep

WORK_MAX = 4096
"""Frames that can wait in the work list: replies to replies within one call."""
ETHERNET_BYTES = ethernet.HEADER_BYTES
_SHORTEST_DATAGRAM = 8 + ETHERNET_BYTES
_DATA = Channel.DATA

Intercept = Callable[[Port, bytes, float, bool], bool]
"""Takes (port, frame, now, is_outgoing); returns True if it takes over the frame."""


class Switchboard:
    """Forwards frames between a node's sandboxes and its tunnels to other nodes.

    Each forwarding step is reported to ``observers``, such as packet captures and invariant checks.
    """

    def __init__(self, send: Send, counters: Counters, encryption: Encryption | None = None) -> None:
        self.counters = counters
        self.segments: dict[str, Segment] = {}
        self.observers = counters.observers
        self.intercept: Intercept | None = None
        """The hook for container faults; None while there are none."""
        self.watch: Callable[[Port, bytes, bool], None] | None = None
        """Sees (port, frame, is_outgoing) of each frame at a port. Unlike an observer, it keeps caches on."""
        self.on_address_moved: Callable[[], None] = lambda: None
        """Called when a port's own MAC address has moved to another port, or back."""
        self.data_port = DATA_PORT
        """The UDP port of overlays that is in force."""
        self.encryption = encryption or Encryption()
        self._send = send
        self._drop = counters.drop_frame
        self._tunnels = TunnelSegmentIndex()
        self._sealed = EncryptedTunnel(self.encryption, self._tunnels, counters, send, self._drop)
        self._work: deque[tuple[Port, bytes]] = deque()
        self._moving = False
        self._flows = FlowCache(self.observers)

    # -- segments and ports -----------------------------------------------------------------------

    def add_segment(self, segment: Segment) -> None:
        """Register a layer-2 network segment, so that the switchboard forwards its frames."""
        assert segment.id not in self.segments, f"segment {segment.id} is there already"
        self.segments[segment.id] = segment
        self._tunnels.add(segment)

    def remove_segment(self, segment: Segment) -> None:
        """Remove a segment, and unplug all its ports."""
        for port in list(segment.bridge.ports.values()):
            self.unplug_port(port)
        self._tunnels.remove(segment)
        del self.segments[segment.id]

    def plug(self, segment: Segment, port: Port) -> None:
        """Connect a port to a segment."""
        segment.bridge.add_port(port)
        self._flows.clear()
        port.join(segment)

    def unplug_port(self, port: Port) -> None:
        """Disconnect a port; frames from it are dropped from now on."""
        if port.segment is not None:
            port.segment.bridge.unplug_port(port)
            port.segment = None
            self._flows.clear()

    # -- from a sandbox, and into the tunnel ------------------------------------------------------

    def transmit(self, port: Port, frame: bytes, now: float) -> None:
        """Forward a frame that a sandbox sends through its port."""
        if self.watch is not None:
            self.watch(port, frame, True)
        counters = self.counters
        if type(frame) is SuperFrame:
            counters.transmitted += frame.segments
            counters.transmitted_bytes += frame.wire_bytes
        else:
            size = len(frame)
            counters.transmitted += 1
            counters.transmitted_bytes += size
            flows = self._flows.outgoing
            if flows and self.intercept is None and not self._moving and size >= KEY_END:
                flow = flows.get(frame[26:38] if frame[23] in WITH_PORTS else frame[26:34])
                if (
                    flow is not None
                    and flow.port is port
                    and port.up
                    and size - ETHERNET_BYTES <= port.mtu
                    and frame[:14] == flow.header
                    and flow.vtep.static.get(flow.destination) is flow.endpoint
                ):
                    if self._send(_DATA, flow.endpoint, flow.hash, flow.vtep.header + frame):
                        counters.encapsulated += 1
                    else:
                        _drop_unsent_frame(self, flow.segment, flow.vtep, flow.endpoint, frame, now)
                    return
        if len(self._work) >= WORK_MAX:
            self._drop(DropReason.WORK_LIST_FULL, port.segment, port.name, frame, now)
            return
        self._work.append((port, frame))
        if not self._moving:
            self._moving = True
            self._forward_queued_frames(now)

    def _forward_queued_frames(self, now: float) -> None:
        """Forward all queued frames, including the replies that their delivery adds to the queue."""
        work = self._work
        try:
            while work:
                port, frame = work.popleft()
                self._forward_frame(port, frame, now)
        finally:
            self._moving = False

    def _forward_frame(self, port: Port, frame: bytes, now: float, treated: bool = False) -> None:
        segment = port.segment
        if segment is None or not port.up:
            self._drop(DropReason.PORT_DOWN, segment, port.name, frame, now)
            return
        if type(frame) is SuperFrame:
            if _must_split_super_frame(self, frame, port):
                for wire_frame in frame.split_into_frames():
                    self._forward_frame(port, wire_frame, now, treated)
                return
        elif not 0 <= len(frame) - ETHERNET_BYTES <= port.mtu and (
            reason := bridging.check_length(frame, port)
        ):
            self._drop(reason, segment, port.name, frame, now)
            return
        if (emit := self.observers.emit) is not None and not treated:
            emit(now, port.sends, frame)
        if self.intercept is not None and not treated and self.intercept(port, frame, now, True):
            return
        if port.ipvlan is not None and _forward_ipvlan(self, segment, port, frame, now):
            return
        bridge = segment.bridge
        if bridge.static.get(frame[6:12]) is not port and not _learn_source(self, segment, port, frame, now):
            return
        destination = frame[0:6]
        if destination[0] & 1:
            # Broadcast or multicast: answer ARP here if possible, and send the rest to all ports.
            if bridging.stays_on_link(destination):
                _keep_on_link(self, segment, port, frame, now)
            elif frame[12:14] != ethernet.ARP or not _answer_arp(self, segment, port, frame, now):
                _flood(self, segment, port, frame, now)
            return
        out = bridge.addresses.find_destination(destination, now)
        if out is not None:
            _forward_between_ports(self, segment, port, out, frame, now)
            return
        vtep = segment.vtep
        if vtep is None:
            _flood(self, segment, port, frame, now)
            return
        endpoint = vtep.addresses.find_destination(destination, now)
        if endpoint is not None:
            self._flows.add_outgoing(port, segment, frame, endpoint)
            self._send_through_tunnel(segment, vtep, endpoint, frame, now)
        elif vtep.flood or vtep.is_foreign(destination):
            _flood(self, segment, port, frame, now)
        else:
            self._drop(DropReason.NO_FORWARDING_ENTRY, segment, port.name, frame, now)

    def _send_through_tunnel(
        self, segment: Segment, vtep: Vtep, endpoint: str, frame: bytes, now: float
    ) -> None:
        if vtep.is_encrypted:
            self._sealed.send_frame(segment, endpoint, frame, now, self.data_port)
            return
        if self.observers.emit is not None:
            # Report it before it is sent: the other node may see it arrive at once.
            point = segment.outward.get(endpoint) or segment.create_observation_point("encapsulate", endpoint)
            self.observers.report_frame_leaving_switchboard(now, point, frame)
        inner = with_vlan_tag(frame, vtep.tag) if vtep.tag else frame
        taken = self._send(segment.channel, endpoint, vtep.flow_hash(frame), vtep.header + inner)
        self.observers.current = None
        if taken:
            self.counters.encapsulated += frame.segments if type(frame) is SuperFrame else 1
        else:
            _drop_unsent_frame(self, segment, vtep, endpoint, frame, now)

    # -- out of the tunnel ------------------------------------------------------------------------

    def receive(self, channel: Channel, source: str, datagram: bytes, now: float) -> None:
        """Process a datagram that the underlay received from the node at ``source``."""
        counters, size = self.counters, len(datagram)
        if type(datagram) is SuperFrame:
            counters.received += datagram.segments
            counters.received_bytes += datagram.wire_bytes
            frame = strip_outer_header(datagram, 8)
        else:
            counters.received += 1
            counters.received_bytes += size
            frame = datagram[8:]
            if (ports := self._flows.incoming) and self.intercept is None and channel is _DATA:
                out = ports.get(datagram[:20])
                if out is not None and out.up and 0 <= size - _SHORTEST_DATAGRAM <= out.mtu:
                    counters.delivered += 1
                    if self.watch is not None:
                        self.watch(out, frame, False)
                    self._moving = True
                    try:
                        out.deliver(frame, now)
                    finally:
                        if self._work:
                            self._forward_queued_frames(now)
                        self._moving = False
                    return
        if size < _SHORTEST_DATAGRAM or not datagram[0] & 0x08:
            _receive_esp(self, channel, source, datagram, now)
            return
        vni = datagram[4] << 16 | datagram[5] << 8 | datagram[6]
        segment = self._tunnels.by_vni[channel].get(vni)
        if segment is None:
            self._drop(DropReason.UNKNOWN_VNI, None, "", frame, now, (source, vni, channel, 0))
            return
        if segment.vtep is not None and segment.vtep.is_encrypted:
            self._drop(DropReason.NOT_ENCRYPTED, segment, "", frame, now, (source, vni, channel, 0))
            return
        if segment.vlans is not None and frame[12:14] == vlan.TYPE:
            found = strip_vlan_tag_and_find_segment(segment, frame)
            if isinstance(found, DropReason):
                self._drop(found, segment, "", frame, now, (source, vni, channel, 0))
                return
            segment, frame = found
        self._moving = True
        try:
            if type(frame) is SuperFrame and _must_split_super_frame(self, frame):
                for wire_frame in frame.split_into_frames():
                    _deliver_from_tunnel(self, segment, source, wire_frame, now)
            else:
                _deliver_from_tunnel(self, segment, source, frame, now)
        finally:
            self._forward_queued_frames(now)

    # -- to a sandbox -----------------------------------------------------------------------------

    def _deliver_to_port(
        self, segment: Segment, port: Port, frame: bytes, now: float, treated: bool = False
    ) -> None:
        if port.ipvlan is not None and port is port.ipvlan.parent:
            port = port.ipvlan.receiving_port(frame)
        if not port.up:
            self._drop(DropReason.PORT_DOWN, segment, port.name, frame, now)
            return
        count = 1
        if type(frame) is SuperFrame:
            if _must_split_super_frame(self, frame, port):
                for wire_frame in frame.split_into_frames():
                    self._deliver_to_port(segment, port, wire_frame, now, treated)
                return
            count = frame.segments
        elif len(frame) > port.mtu + ETHERNET_BYTES and bridging.check_length(frame, port):
            self._drop(DropReason.FRAME_TOO_BIG, segment, port.name, frame, now)
            return
        if self.intercept is not None and not treated and self.intercept(port, frame, now, False):
            return
        self.counters.delivered += count
        if port.detour is None or not port.detour(frame):
            self.finish_delivery(port, frame, now)

    def finish_delivery(self, port: Port, frame: bytes, now: float) -> None:
        """Hand a sandbox a frame that has passed all checks and faults, and is counted."""
        if self.observers.emit is not None:
            self.observers.report_frame_leaving_switchboard(now, port.takes, frame)
        if self.watch is not None:
            self.watch(port, frame, False)
        port.deliver(frame, now)
        self.observers.current = None


def _deliver_from_tunnel(board: Switchboard, segment: Segment, source: str, frame: bytes, now: float) -> None:
    """Move a frame from a tunnel to the ports of this node, never back into a tunnel (split horizon)."""
    vtep = segment.vtep
    assert vtep is not None, "only segments with a tunnel are found by VNI"
    if board.observers.emit is not None:
        point = segment.inward.get(source) or segment.create_observation_point("receive", source)
        board.observers.report_frame_leaving_switchboard(now, point, frame)
    if vtep.peers_only and source not in vtep.peers:
        board._drop(DropReason.NOT_A_PEER, segment, "", frame, now, (source, vtep.vni, segment.channel, 0))
        return
    if vtep.learning or (vtep.is_foreign(frame[6:12]) and source in vtep.peers):
        segment.learn_from_tunnel(frame[6:12], source, now)
    if not frame[0] & 1:
        out = segment.bridge.addresses.find_destination(frame[0:6], now)
        if out is not None:
            board._flows.add_incoming(segment, frame, out)
            board._deliver_to_port(segment, out, frame, now)
            return
        if not (segment.is_flooding_overlay or vtep.is_foreign(frame[0:6])):
            board._drop(DropReason.NO_FORWARDING_ENTRY, segment, "", frame, now)
            return
    outs = segment.bridge.ports_receiving_broadcasts()
    if not outs:
        board._drop(DropReason.NO_RECEIVER, segment, "", frame, now)
        return
    board.counters.copies += (len(outs) - 1) * segment_count(frame)
    for out in outs:
        board._deliver_to_port(segment, out, frame, now)


def _drop_unsent_frame(
    board: Switchboard, segment: Segment, vtep: Vtep, peer: str, frame: bytes, now: float
) -> None:
    board._drop(
        DropReason.UNDERLAY_REFUSED, segment, "", frame, now, (peer, vtep.vni, segment.channel, vtep.vlan)
    )


def _forward_between_ports(
    board: Switchboard, segment: Segment, port: Port, out: Port, frame: bytes, now: float
) -> None:
    """Move a frame from one port of a segment to another."""
    refusal = DropReason.HAIRPIN if out is port else isolation.reason_to_block(segment, port, out, frame)
    if refusal is not None:
        board._drop(refusal, segment, port.name, frame, now)
    else:
        board._deliver_to_port(segment, out, frame, now)


def _receive_esp(board: Switchboard, channel: Channel, source: str, datagram: bytes, now: float) -> None:
    """Handle a received datagram that is not VXLAN: decrypt and deliver it if it is ESP, else drop it."""
    if channel is not Channel.DATA or datagram[:2] != esp.LABEL or type(datagram) is SuperFrame:
        board._drop(DropReason.MALFORMED_VXLAN, None, "", datagram, now, (source, 0, channel, 0))
    elif (opened := board._sealed.decrypt_packet(source, datagram, now)) is not None:
        board._moving = True
        try:
            _deliver_from_tunnel(board, opened[0], source, opened[1], now)
        finally:
            board._forward_queued_frames(now)


def _must_split_super_frame(board: Switchboard, frame: SuperFrame, port: Port | None = None) -> bool:
    """Return whether a TCP super-frame must be split into ordinary frames before it is forwarded.

    It must be split if it is multicast, if a packet capture needs the individual frames, or if those frames
    exceed the MTU of ``port``.
    """
    is_too_long = port is not None and frame.longest_segment_length > port.mtu + ETHERNET_BYTES
    return is_too_long or board.observers.need_all or bool(frame[0] & 1)


def _answer_arp(board: Switchboard, segment: Segment, port: Port, frame: bytes, now: float) -> bool:
    """Answer an ARP request on behalf of an endpoint on another node (proxy ARP).

    Return False if the frame is no such request, and must be forwarded as usual.
    """
    try:
        answer = segment.neighbors.proxy_arp_reply(frame)
    except MalformedPacket:
        board._drop(DropReason.MALFORMED_FRAME, segment, port.name, frame, now)
        return True
    if answer is None:
        return False
    board.counters.answered += 1
    board.counters.copies += 1
    if (emit := board.observers.emit) is not None:
        emit(now, ObservationPoint("answer", segment.name, port.name), answer)
    board._deliver_to_port(segment, port, answer, now)
    return True


def _learn_source(board: Switchboard, segment: Segment, port: Port, frame: bytes, now: float) -> bool:
    """Learn a source address that is not known to be the port's own. Return False if the frame is dropped."""
    source = frame[6:12]
    if not segment.is_bridge:  # no frame of such a segment is in the flow cache
        segment.bridge.addresses.learn_source_mac(source, port, now)
        return True
    if not bridging.is_valid_source(source):
        board._drop(DropReason.MALFORMED_FRAME, segment, port.name, frame, now)
        return False
    if bridging.learn(segment.bridge, port, source, now):
        board.on_address_moved()
    board._flows.clear()
    return True


def _keep_on_link(board: Switchboard, segment: Segment, port: Port, frame: bytes, now: float) -> None:
    """Drop a frame that no bridge forwards. No bridge lies between the macvlan devices of one interface."""
    if not segment.is_bridge:
        for out in isolation.ports_to_flood(segment, port, frame):
            board.counters.copies += 1
            _forward_between_ports(board, segment, port, out, frame, now)
    board._drop(DropReason.LINK_LOCAL, segment, port.name, frame, now)


def _forward_ipvlan(board: Switchboard, segment: Segment, port: Port, frame: bytes, now: float) -> bool:
    """Deliver or drop an ipvlan frame whose destination is on the same host interface.

    Return False if the frame must go out on the LAN instead.
    """
    out = port.ipvlan.choose_destination_port(port, frame) if port.ipvlan is not None else None
    if isinstance(out, DropReason):
        board._drop(out, segment, port.name, frame, now)
    elif out is not None:
        board._deliver_to_port(segment, out, frame, now)
    return out is not None


def _flood(board: Switchboard, segment: Segment, port: Port, frame: bytes, now: float) -> None:
    """Send a frame to all other local ports, and to all peer nodes if the tunnel has flooding enabled."""
    outs = isolation.ports_to_flood(segment, port, frame)
    vtep = segment.vtep
    peers = list(vtep.peers) if vtep is not None and vtep.flood else []
    copies = len(outs) + len(peers)
    if copies == 0:
        asked = frame[12:14] == ethernet.ARP
        board._drop(
            DropReason.NO_SUCH_NEIGHBOR if asked else DropReason.NO_RECEIVER, segment, port.name, frame, now
        )
        return
    board.counters.copies += (copies - 1) * segment_count(frame)
    for out in outs:
        _forward_between_ports(board, segment, port, out, frame, now)
    for endpoint in peers:
        assert vtep is not None
        board._send_through_tunnel(segment, vtep, endpoint, frame, now)
