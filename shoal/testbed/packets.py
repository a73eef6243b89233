"""Keeps the last hops of frames on all nodes, for failure reports.

node-1  app  encapsulate to 10.99.0.3 VNI 4097  IPv4 10.0.1.2 > 10.0.1.3 ICMP echo request ... LOST on the way
"""

import math
import struct
from collections import deque
from collections.abc import Callable

from shoal.node.datapath.hop import ObservedFrameHop
from shoal.node.wire import ethernet, ip, ipv4, ipv6, show, vlan
from shoal.scenario.results.result import Line

KEPT = 200
SHOWN = 30
FRAME_BYTES = 2048
"""How much of a frame a live run keeps: all of an ordinary one, and the beginning of a super-frame."""
FLIGHT_S = 0.05
"""How long a frame may be in flight before it counts as lost."""
DROPPED, LOST = "DROPPED", "LOST"
NOT_SHOWN = "packets on the fast path, to which no fault applies, are not shown"
GAP = "there were too many packets: some are missing here"


class PacketLog:
    """A ring buffer of the last hops of frames. ``now()`` returns the seconds since the start."""

    def __init__(self, now: Callable[[], float]) -> None:
        self._now = now
        self._last: deque[tuple[float, str, ObservedFrameHop]] = deque(maxlen=KEPT)
        self.flight_s = FLIGHT_S
        self._is_live = False
        self._gap_at = -math.inf

    def record_hop(self, node: str, hop: ObservedFrameHop, at: float | None = None) -> None:
        """Record one forwarding step of a frame on a node.

        A live cluster reports these steps late, and passes their time in ``at``. The default is now.
        """
        self._is_live |= at is not None
        self._last.append((self._now() if at is None else at, node, hop))

    def mark_incomplete(self) -> None:
        """Record that the packet log is incomplete up to now, because a node could not report every frame."""
        self._gap_at = self._now()

    def report_lines(self) -> tuple[Line, ...]:
        """Return the latest forwarding steps of frames as lines for a failure report.

        A frame that was sent to another node but never arrived is marked as lost, unless the log is
        incomplete for that time. Notes at the end say which packets the log lacks.
        """
        steps, now = sorted(self._last, key=lambda entry: entry[0]), self._now()
        shown = []
        for number, (at, node, hop) in enumerate(steps[-SHOWN:], start=max(0, len(steps) - SHOWN)):
            is_due = hop.forwarding_stage == "encapsulate" and self._gap_at < at < now - self.flight_s
            lost = is_due and not _was_frame_received(steps, number)
            shown.append(Line(at=at, who=node, what=describe_hop(hop, is_lost=lost)))
        notes = [GAP] if shown and shown[0].at <= self._gap_at else []
        if self._is_live:
            notes.append(NOT_SHOWN)
        return (*shown, *(Line(at=now, who="scenario", what=note) for note in notes))


def _was_frame_received(steps: list[tuple[float, str, ObservedFrameHop]], number: int) -> bool:
    """Return whether the packet log ``steps`` shows the arrival of the frame sent in ``steps[number]``."""
    sent_at, _, sent = steps[number]
    return any(
        hop.forwarding_stage == "receive" and hop.frame == sent.frame and at > sent_at - FLIGHT_S
        for at, _, hop in steps
    )


def describe_layers(frame: bytes) -> list[str]:
    """Describe the headers of a frame, also of one that was truncated to FRAME_BYTES."""
    tags, untagged = vlan.split(frame)
    shown, packet = show.describe_layers(frame), untagged[ethernet.HEADER_BYTES :]
    head = ip.peek_ip_header_in_frame(untagged)
    if len(frame) != FRAME_BYTES or head is None or head.total_bytes <= len(packet):
        return shown
    protocol = head.protocol if len(head.source) == 4 else ipv6.swap_icmp_and_icmpv6_protocol(head.protocol)
    what = f"protocol {protocol}"
    if head.protocol == ipv4.PROTOCOL_TCP and head.is_first and len(packet) >= head.payload_at + 8:
        source, destination, sequence = struct.unpack_from("!HHI", packet, head.payload_at)
        what = f"TCP {source} > {destination} seq {sequence}"
    addresses = show.describe_ip_header(head.source, head.destination, head.ttl)
    link_layer = shown[: 1 + len(tags) // vlan.TAG_BYTES]
    return [*link_layer, addresses, f"{what}, {head.total_bytes} bytes with headers"]


def describe_hop(hop: ObservedFrameHop, *, is_lost: bool = False) -> str:
    """Describe one hop: the place, what happened to the frame there, and its headers."""
    _, *headers = describe_layers(hop.frame)
    place = f"{hop.segment_name} {hop.bridge_port_name}".strip()
    what = hop.forwarding_stage
    if hop.peer_underlay_address:
        what += f" {'to' if hop.forwarding_stage == 'encapsulate' else 'from'} {hop.peer_underlay_address}"
    if hop.drop_reason is not None:
        what = f"{DROPPED} as {hop.drop_reason.plain_description}"
    elif is_lost:
        what += f", {LOST} on the way"
    elif hop.peer_underlay_address:
        what += f", VNI {hop.vni}"
    return f"{place:<22} {what:<40} {' '.join(headers)}"
