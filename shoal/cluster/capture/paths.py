"""Links the hops that nodes have captured into paths, for `shoal trace`, the live page and reports.

A hop follows another only where a node has recorded the way between them:

    over a bridge       both are on one segment of one node
    between hosts       both name the same ends of a tunnel and its VNI, or the LAN
    through a sandbox   it sends the flow that it got, or has recorded the rewrite from one to the other

On such a way, a packet is known by its PacketId, and repetitions by their order. Times decide nothing.
"""

from collections import OrderedDict
from collections.abc import Callable, Hashable
from dataclasses import dataclass, field

from msgspec.structs import replace

from shoal.cluster.capture.hops import HOST, Hop, PacketId, Role, identify
from shoal.cluster.capture.packets import is_same_frame_reported_again
from shoal.node.model.capture import CapturedFrames, DecisionKind, FlowDecision
from shoal.node.model.times import NANOSECONDS
from shoal.node.stack.translation.flow import Flow
from shoal.node.wire import ethernet, ip, ipv4, udp

ROW_MAX = 12
"""The most entries under one key of a table, such as the hops of one connection at one sandbox."""
FOLLOWING_MAX = 1024


class _Table[Entry]:
    """Keeps the latest entries under the most recently written keys."""

    def __init__(self, keys_max: int) -> None:
        self._rows: OrderedDict[Hashable, list[Entry]] = OrderedDict()
        self._keys_max = keys_max

    def get(self, key: Hashable) -> list[Entry]:
        return self._rows.get(key, [])

    def put(self, key: Hashable, row: list[Entry]) -> None:
        self._rows[key] = row
        self._rows.move_to_end(key)
        if len(self._rows) > self._keys_max:
            self._rows.popitem(last=False)

    def add(self, key: Hashable, entry: Entry) -> None:
        self.put(key, [*(other for other in self.get(key) if other != entry), entry][-ROW_MAX:])


@dataclass(slots=True)
class _Crossing:
    """The hops of a packet between two hosts that lack their other end. Either host may report first."""

    sent: list[Hop] = field(default_factory=list)
    arrived: list[Hop] = field(default_factory=list)

    def link(self) -> None:
        for arrival in self.arrived:
            for sent in self.sent:
                reached = [hop.node for hop in sent.following]
                if (
                    len(reached) < sent.copies
                    and arrival.node not in reached
                    and arrival not in sent.way_here()
                ):
                    _link(sent, arrival)
                    break
        self.sent = [hop for hop in self.sent if len(hop.following) < hop.copies][-FOLLOWING_MAX:]
        self.arrived = [hop for hop in self.arrived if hop.previous is None][-FOLLOWING_MAX:]


class PathBuilder:
    """Links the hops in the captures of all nodes. Each of its tables has at most ``keys_max`` keys.

    ``admits`` is asked about each packet that is not yet known, and can have it left out. ``skips`` does
    so for a frame that a sandbox sends, before the cost of parsing it.
    """

    def __init__(
        self,
        keys_max: int,
        admits: Callable[[Hop], bool] = lambda hop: True,
        skips: Callable[[str, bytes, float], bool] = lambda segment, frame, now: False,
    ) -> None:
        self._keys_max, self._admits, self._skips = keys_max, admits, skips
        self._count = 0
        self._latest: dict[str, Hop] = {}
        self._on_bridge = _Table[Hop](keys_max)
        self._in_sandbox = _Table[Hop](keys_max)
        self._openings = _Table[Hop](keys_max)
        self._connections = _Table[Hop](keys_max)
        self._decisions_to = _Table[FlowDecision](keys_max)
        self._decisions_from = _Table[FlowDecision](keys_max)
        self._new_rows = _Table[FlowDecision](keys_max)
        """The decisions that have made a connection's row, until its first packet is seen."""
        self._crossings: dict[Hashable, _Crossing] = {}

    def add(self, node: str, caught: CapturedFrames, offset_s: float = 0.0, now: float = 0.0) -> list[Hop]:
        """Link a node's next batch, and return its hops. ``offset_s`` is added to their times."""
        for decision in caught.decisions:
            self._decisions_from.add((node, decision.before), decision)
            if decision.kind != DecisionKind.NEXT_HOP:
                self._decisions_to.add((node, decision.after), decision)
            if decision.is_new:
                self._new_rows.put((node, decision.after), [decision])
        hops: list[Hop] = []
        hop = skipped = None
        for at, point, length, frame in caught.iter_frames():
            if point.stage == "transmit":
                skipped = frame if self._skips(point.segment, frame, now) else None
            if frame is skipped or len(frame) < ethernet.HEADER_BYTES:
                continue
            packet = hop.packet if hop is not None and hop.frame is frame else identify(frame)
            self._count += 1
            at_ns = round((at + offset_s) * NANOSECONDS)
            hop = Hop(node, at_ns, point, frame, packet, length, self._count, now, point.verdict)
            if not self._merge_with_latest(hop) and self._link_within_node(hop):
                self._latest[node] = hop
                self._remember(hop)
                hops.append(hop)
        for hop in hops:  # only now is it known which copies a fault has dropped
            if hop.point.stage == "encapsulate" or _is_arrival(hop):
                self._link_between_hosts(hop)
        return hops

    def stop_waiting(self, read_before: float) -> None:
        """Give up on old hops between hosts, so that a repetition is not taken for a lost packet."""
        for key, crossing in list(self._crossings.items()):
            crossing.sent = [hop for hop in crossing.sent if hop.read_at >= read_before]
            crossing.arrived = [hop for hop in crossing.arrived if hop.read_at >= read_before]
            if not (crossing.sent or crossing.arrived):
                del self._crossings[key]

    def next_hops(self, node: str, flow: Flow) -> set[bytes]:
        """Return the neighbours for which a flow's packets have waited on a node, also after a rewrite."""
        flows = {flow.packed, *(made.after for made in self._decisions_from.get((node, flow.packed)))}
        return {made.next_hop for packed in flows for made in self._decisions_from.get((node, packed))} - {
            b""
        }

    def _merge_with_latest(self, hop: Hop) -> bool:
        """Add a second report of a hop, such as its drop, to the first. Return whether it is one."""
        latest = self._latest.get(hop.node)
        if (
            latest is None
            or not is_same_frame_reported_again(latest.point, hop.point)
            or (latest.point.interface, latest.packet) != (hop.point.interface, hop.packet)
            or latest.point.stage == "drop"
        ):
            return False
        latest.verdict = hop.verdict or latest.verdict
        if latest.point.stage == "encapsulate":
            latest.copies += -1 if hop.verdict else 1
        return True

    def _link_within_node(self, hop: Hop) -> bool:
        """Link a hop to the one before it on its node. Return False if its packet is left out."""
        if hop.point.stage == "transmit":
            self._link_through_sandbox(hop)
        elif hop.point.stage == "answer":
            asked = self._latest.get(hop.node)
            if asked is not None and asked.packet.flow == hop.packet.flow.reversed:
                asked.is_answered_by_bridge = True
        elif _is_arrival(hop):
            return _crossing_key(hop) in self._crossings or self._admits(hop)
        elif entered := self._on_bridge.get(_bridge_key(hop)):
            _link(entered[-1], hop)
        elif hop.point.is_outgoing and hop.sandbox:  # its port has dropped it at once
            self._link_through_sandbox(hop)
        return hop.previous is not None or self._admits(hop)

    def _link_through_sandbox(self, hop: Hop) -> None:
        packet, rewrites = hop.packet, hop.sandbox == HOST or hop.is_at_balancer
        decisions = self._decisions_to.get((hop.node, packet.flow.packed)) if rewrites else []
        is_new = bool(decisions) and self._has_made_row(hop)
        for decision in (*reversed(decisions), None):
            before = Flow.unpack(decision.before) if decision and decision.before else packet.flow
            for came in self._in_sandbox.get(_sandbox_key(hop, before)):
                if _waits(came) and _is_sent_on(came, hop, decision):
                    _link(came, hop)
                    hop.decision = decision and replace(decision, is_new=is_new)
                    return
        if decisions and decisions[-1].kind == DecisionKind.PROXY and packet.role is Role.OPENS:
            hop.decision = decisions.pop()  # another program may get the proxy's port later
            if accepted := self._connections.get(_connection_key(hop, hop.original_flow)):
                accepted[0].relayed, hop.is_relay = hop, True
        elif decisions and (decisions[-1].is_local or not decisions[-1].before):
            hop.decision = replace(decisions[-1], is_new=is_new)
        elif packet.role is Role.OPENS:
            for came in self._openings.get(_opening_key(hop)):
                came.has_lookalike = True

    def _has_made_row(self, hop: Hop) -> bool:
        """Whether a row was made for this packet. Each record of a new row serves one packet."""
        flow = hop.packet.flow
        can_open = hop.packet.role is Role.OPENS or flow.protocol != ipv4.PROTOCOL_TCP
        made = self._new_rows.get((hop.node, flow.packed))
        return bool(can_open and made and made.pop())

    def _remember(self, hop: Hop) -> None:
        """Put a hop into the tables in which later hops look for it."""
        packet = hop.packet
        match hop.point.stage:
            case "transmit" | "receive":
                self._on_bridge.put(_bridge_key(hop), [hop])
            case "encapsulate":
                hop.copies = 1
            case "deliver" if packet.flow.protocol:
                self._in_sandbox.add(_sandbox_key(hop, packet.flow), hop)
                if packet.role is Role.OPENS and _has_telling_numbers(packet):
                    self._openings.add(_opening_key(hop), hop)
        if packet.flow.protocol and hop.sandbox:
            key = _connection_key(hop, packet.flow)
            known = self._connections.get(key)
            hop.siblings = [] if known and _opens_anew(hop, known[0]) else known
            if len(hop.siblings) < ROW_MAX:
                hop.siblings.append(hop)
            self._connections.put(key, hop.siblings)

    def _link_between_hosts(self, hop: Hop) -> None:
        key = _crossing_key(hop)
        crossing = self._crossings.setdefault(key, _Crossing())
        (crossing.arrived if _is_arrival(hop) else crossing.sent).append(hop)
        crossing.link()
        if not (crossing.sent or crossing.arrived):
            del self._crossings[key]
        elif len(self._crossings) > self._keys_max:
            del self._crossings[next(iter(self._crossings))]


def _link(earlier: Hop, later: Hop) -> None:
    if len(earlier.following) < FOLLOWING_MAX:
        later.previous = earlier
        earlier.following.append(later)


def _waits(delivered: Hop) -> bool:
    return not delivered.following and not delivered.verdict


def _is_sent_on(came: Hop, left: Hop, decision: FlowDecision | None) -> bool:
    """Whether two hops agree in what forwarding keeps: IPv4's identification, and a datagram's data."""
    is_relayed = decision is not None and decision.kind == DecisionKind.PROXY  # in a packet of its own
    if not is_relayed and came.packet.identification[:2] != left.packet.identification[:2]:
        return False
    if left.packet.flow.protocol != ipv4.PROTOCOL_UDP or left.packet.role is not Role.CARRIES:
        return True
    shorter, longer = sorted((_udp_data(came.frame), _udp_data(left.frame)), key=len)
    return longer.startswith(shorter)  # a capture or fragmentation may have cut either


def _udp_data(frame: bytes) -> bytes:
    head, packet = ip.peek_ip_header_in_frame(frame), frame[ethernet.HEADER_BYTES :]
    return packet[head.payload_at + udp.HEADER_BYTES : head.total_bytes] if head else b""


def _is_arrival(hop: Hop) -> bool:
    return hop.is_between_hosts and not hop.point.is_outgoing


def _has_telling_numbers(packet: PacketId) -> bool:
    """Whether its numbers are random. Pings over IPv6 all count from the same number."""
    return packet.flow.protocol == ipv4.PROTOCOL_TCP or any(packet.identification[:2])


def _opens_anew(hop: Hop, first: Hop) -> bool:
    """Whether a packet opens a new connection with the ports of the one that began with ``first``."""
    if hop.packet.role is not Role.OPENS:
        return False
    if hop.packet.flow.protocol == ipv4.PROTOCOL_ICMP:  # ping never retransmits
        return hop.point.stage == first.point.stage
    return hop.packet.sequence != first.packet.sequence


def _bridge_key(hop: Hop) -> Hashable:
    return hop.node, hop.point.segment, hop.frame[:12], hop.packet


def _crossing_key(hop: Hop) -> Hashable:
    outer = hop.point.outer
    return outer and (outer.source, outer.destination, outer.vni), hop.frame[:12], hop.packet


def _sandbox_key(hop: Hop, flow: Flow) -> Hashable:
    return hop.node, hop.sandbox, flow, hop.packet.role, hop.packet.sequence


def _opening_key(hop: Hop) -> Hashable:
    return hop.node, hop.sandbox, hop.packet.sequence, hop.packet.identification


def _connection_key(hop: Hop, flow: Flow) -> Hashable:
    """Each echo request, with its answer, counts as a connection."""
    ping = hop.packet.sequence if flow.protocol == ipv4.PROTOCOL_ICMP else b""
    return hop.node, hop.sandbox, min(flow, flow.reversed), ping
