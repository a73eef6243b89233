"""Records the packets and connections in the captures of all nodes, for the page."""

import math
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping
from itertools import islice, product
from typing import Any

from shoal.cluster.capture import pcapng
from shoal.cluster.capture.connection import Connection, begins_connection, follow_connection
from shoal.cluster.capture.hops import HOST, Hop, Role
from shoal.cluster.capture.packets import build_tunnel_headers
from shoal.cluster.capture.paths import PathBuilder
from shoal.node.model.capture import CapturedFrames
from shoal.node.model.times import NANOSECONDS
from shoal.node.wire import ethernet, ipv4, show, tcp
from shoal.testbed.packets import describe_layers
from shoal.web.calls import record_tcp_connection
from shoal.web.connections import VERBS, ConnectionDescriber, Summary
from shoal.web.journal import ClusterEventJournal

PACKETS_PER_S_MAX = 400
"""The limit holds for each network. Handshakes have their own, so that a transfer hides no connection."""
KEYS_MAX = 4096
WAITING_MAX = 20_000
ALIKE_MAX, ALIKE_S = 5, 10.0
"""So many connections with the same summary are recorded in this time."""
CONNECTIONS_MAX = 500
"""So many connections are recorded in ALIKE_S."""
HOPS_MAX = 24
KEPT_BYTES = 256
TUNNELLED_BYTES_MAX = 65_499
"""The longest frame that the length of an outer IPv4 header can describe."""
SETTLE_S, TRAVEL_S = 0.25, 3.0
"""How long to wait for more hops of a frame: SETTLE_S if it was delivered or dropped, else TRAVEL_S."""
_ANSWERS = (Role.ACCEPTS, Role.RESETS, Role.REPORTS_ERROR)
_BULK = (Role.CARRIES, Role.ACKNOWLEDGES, Role.CLOSES, Role.OTHER)


class PacketPathRecorder:
    """Records all connections, and the packets of the networks in ``watched``. The excess is only counted.

    ``nodes()`` returns the names of the nodes by underlay address.
    """

    def __init__(self, journal: ClusterEventJournal, nodes: Callable[[], Mapping[str, str]]) -> None:
        self.watched: Collection[str] = ()
        self._journal, self._describer = journal, ConnectionDescriber(journal, nodes)
        self._paths = PathBuilder(KEYS_MAX, self._admits, self._skips)
        self._sent: list[Hop] = []
        """The first hops of the frames that are not yet recorded."""
        self._begun: dict[Hop, float] = {}
        """The first hops of the connections that are to be recorded, and since when."""
        self._unanswered: dict[Hop, Hop] = {}
        """For a recorded connection's first hop at the sandbox that still waits: its very first hop."""
        self._admitted: Counter[tuple[str, bool, bool]] = Counter()
        self._recorded: Counter[Summary] = Counter()
        self._admitted_since = self._recorded_since = -math.inf
        self._left_out = 0
        self._missed: dict[str, dict[str, int]] = {}
        """For each node, the counts of hops that its capture has missed so far."""
        self._gap_at: dict[tuple[str, bool], float] = {}
        """When a hop was lately left out, by segment ("" if unknown) and by whether it was of a transfer."""

    def add_captured_frames(self, node: str, caught: CapturedFrames, offset_s: float, now: float) -> None:
        """Add a batch of one node. ``offset_s`` converts its times to the clock of the recording."""
        if now - self._admitted_since >= 1:
            self._admitted, self._admitted_since = Counter(), now
        if caught.left_out not in ({}, self._missed.get(node)):
            self._missed[node] = caught.left_out
            self._gap_at |= dict.fromkeys(product(caught.overflowed or [""], (False, True)), now)
            self._left_out += 1  # the node counts hops, not packets
        hops = self._paths.add(node, caught, offset_s, now)
        self._sent += [hop for hop in hops if hop.point.stage in ("transmit", "answer")]
        for hop in hops:
            if begins_connection(hop):
                self._begun[hop] = now
            elif hop.packet.role in _ANSWERS and hop.point.stage == "deliver" and hop.siblings:
                first = self._unanswered.pop(hop.siblings[0], None)
                if first is not None:
                    self._begun[first] = now

    def _skips(self, segment: str, frame: bytes, now: float) -> bool:
        if self._admitted[segment, True, True] < PACKETS_PER_S_MAX or not _is_tcp_transfer(frame):
            return False
        self._left_out += 1
        self._gap_at[segment, True] = now
        return True

    def _admits(self, hop: Hop) -> bool:
        is_bulk, is_sent = hop.packet.role in _BULK, hop.point.stage == "transmit"
        self._admitted[kind := (hop.point.segment, is_bulk, is_sent)] += 1
        if self._admitted[kind] <= PACKETS_PER_S_MAX and len(self._sent) < WAITING_MAX:
            return True
        self._left_out += is_sent
        self._gap_at[hop.point.segment, is_bulk] = hop.read_at
        return False

    @property
    def has_open_paths(self) -> bool:
        """Whether a frame or a connection still waits for ``record_completed_paths``."""
        return bool(self._sent or self._begun)

    def record_completed_paths(self, now: float) -> None:
        """Record each frame and each connection of which no further hops are expected."""
        if now - self._recorded_since >= ALIKE_S:
            self._recorded, self._recorded_since = Counter(), now
        self._sent = [hop for hop in self._sent if not self._record_frame(hop, now - hop.read_at)]
        self._begun = {hop: at for hop, at in self._begun.items() if not self._record_beginning(hop, at, now)}
        self._gap_at = {key: at for key, at in self._gap_at.items() if at > now - TRAVEL_S - SETTLE_S}
        self._paths.stop_waiting(now - TRAVEL_S)
        if self._left_out:
            self._journal.record_event("left_out", self._left_out)
            self._left_out = 0

    def _may_lack_hops(self, first: Hop, segments: Iterable[str]) -> bool:
        """Whether hops were left out in some segments, at the time of the packet that began at ``first``."""
        is_bulk, since = first.packet.role in _BULK, first.read_at - SETTLE_S
        return any(self._gap_at.get((segment, is_bulk), since) > since for segment in ("", *segments))

    def _segments_of(self, connection: Connection) -> set[str]:
        """Return the segments in which a connection may have hops. A host may have sent it into any."""
        ways = [way for part in connection.parts for way in (part.request, part.answer) if way]
        last = connection.parts[-1]
        ends = [last.request[-1], *([] if last.has_answer else last.answer[-1:])]
        if any(not end.verdict and (end.sandbox == HOST or end.is_at_balancer) for end in ends):
            return {segment for segment, _ in self._gap_at}
        return {hop.point.segment for way in ways for hop in way}

    def _record_beginning(self, first: Hop, since: float, now: float) -> bool:
        """Record a connection, unless its answer may still come. Return whether it is done with."""
        if now - since < SETTLE_S:
            return False
        connection = follow_connection(first)
        last = connection.parts[-1]
        end = (last.answer or last.request)[-1]
        has_ended = last.has_answer or (bool(end.verdict) and not end.awaits_copies)
        if now - since < TRAVEL_S and (not has_ended or connection.gaps()):
            return False
        is_recorded = self._record_connection(first, connection, is_correction=since > first.read_at)
        if is_recorded and not last.has_answer and first.packet.role is Role.OPENS:
            self._unanswered[last.request[0].siblings[0]] = first
            if len(self._unanswered) > CONNECTIONS_MAX:
                del self._unanswered[next(iter(self._unanswered))]
        return True

    def _record_connection(self, first: Hop, connection: Connection, *, is_correction: bool = False) -> bool:
        """Return whether the limits let it be recorded. A later record replaces one with the same id."""
        summary, sent = self._describer.summarize(connection), connection.request[0]
        is_excess = self._recorded[summary] >= ALIKE_MAX or self._recorded.total() >= CONNECTIONS_MAX
        if is_excess and not is_correction:
            return False
        self._recorded[summary] += 1
        gaps = connection.gaps()
        if self._may_lack_hops(sent, self._segments_of(connection)):
            gaps.append("there were too many packets to keep, so steps may be missing")
        described = self._describer.describe(connection, summary, gaps)
        described["id"] = f"{first.at_ns}/{first.number}"
        self._journal.record_event("connection", described, sent.at_ns / NANOSECONDS)
        return True

    def _record_frame(self, first: Hop, age_s: float) -> bool:
        """Record a frame, unless it may still arrive. Return whether it is done with."""
        if age_s < SETTLE_S:
            return False
        last = first.last(in_one_network=True)
        if (not last.has_ended or last.awaits_copies) and age_s < TRAVEL_S:
            return False
        if not last.has_ended and self._may_lack_hops(first, [first.point.segment]):
            self._left_out += 1  # its arrival may be what was left out
            return True
        if last.verdict and first.packet.role is Role.CARRIES:
            way = last.way_here()
            if way[0].point.stage == "transmit" and not begins_connection(way[0]):
                self._record_connection(way[0], Connection(way, []))  # an open connection loses data
        for network in self._describer.networks_of(first):
            record_tcp_connection(self._journal, first.node, network, first.frame)
            if network in self.watched:
                packet = self._packet_json(network, first, last)
                self._journal.record_event("packet", packet, first.at_ns / NANOSECONDS)
        return True

    def _packet_json(self, network: str, first: Hop, last: Hop) -> dict[str, Any]:
        frame, hops = first.frame, [*islice(first.tree(in_one_network=True), HOPS_MAX)]
        data, outer_layers = frame, []
        outer = next((hop.point.outer for hop in hops if hop.point.outer), None)
        outer = outer and self._describer.with_lan_addresses(outer)
        if outer is not None and outer.is_sealed:  # the page has the clear frame, and no key
            outer_layers = [f"{outer.source} > {outer.destination}", "ESP", f"VXLAN VNI {outer.vni}"]
        elif outer is not None:
            size = min(first.length, TUNNELLED_BYTES_MAX)
            data = build_tunnel_headers(outer, frame, size) + frame
            outer_layers = [
                *show.describe_layers(data + bytes(size - len(frame)))[1:],
                f"VXLAN VNI {outer.vni}",
            ]
        addresses, *inner = describe_layers(frame)
        lost = last.verdict if last.has_ended else "not_arrived"
        comments = [f"dropped: {lost}"] if lost else []
        length = len(data) - len(frame) + first.length
        return {
            "network": network,
            "source": first.node,
            "target": last.node,
            "lost": lost,
            "text": " ".join(inner),
            "outer": outer_layers,
            "inner": [f"Ethernet {addresses}", *inner],
            "walk": [
                f"{(hop.at_ns - first.at_ns) / 1e6:.2f} ms, {hop.node}: "
                f"{VERBS['drop' if hop.verdict else hop.point.stage]} {hop.point.interface}"
                for hop in hops
            ],
            "block": pcapng.packet_block(0, first.at_ns, data[:KEPT_BYTES], length, comments=comments),
        }


def _is_tcp_transfer(frame: bytes) -> bool:
    """Whether a frame has IPv4 without options, and TCP without SYN or RST. It is read at fixed offsets."""
    is_plain = len(frame) > 47 and frame[12:15] == ethernet.IPV4 + b"\x45"
    return is_plain and frame[23] == ipv4.PROTOCOL_TCP and not frame[47] & (tcp.SYN | tcp.RST)


def pcapng_file_header() -> bytes:
    """Return the pcapng header that the live page puts before recorded packets to make a capture file."""
    return pcapng.section_header_block("Shoal's live page") + pcapng.interface_block(
        "watched", "each watched frame, once"
    )
