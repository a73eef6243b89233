"""Reconstructs the path of each Ethernet frame from the captures of several nodes, for the live page.

Bridges and tunnels do not modify a frame. So captures with equal bytes at about the same time are treated as
hops of the same frame.
"""

from __future__ import annotations

import math
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from shoal.cluster.capture import pcapng
from shoal.cluster.capture.packets import build_tunnel_headers
from shoal.node.model.capture import CapturedFrames, CapturePoint
from shoal.node.model.times import NANOSECONDS
from shoal.node.wire import show
from shoal.scenario.worlds.packets import describe_layers
from shoal.web.calls import record_tcp_connection
from shoal.web.journal import ClusterEventJournal

PACKETS_PER_S_MAX = 400
HOPS_MAX = 24
KEPT_BYTES = 256
TUNNELLED_BYTES_MAX = 65_499
"""The longest frame that the length of an outer IPv4 header can describe."""
SETTLE_S, TRAVEL_S = 0.25, 3.0
"""How long to wait for more hops of a frame: SETTLE_S if it was delivered or dropped, else TRAVEL_S."""
_VERBS = {
    "transmit": "sent by",
    "answer": "answered by the host, for",
    "encapsulate": "put into",
    "receive": "taken from",
    "deliver": "delivered to",
    "drop": "dropped at",
}


class _Hop(NamedTuple):
    at: float
    node: str
    point: CapturePoint


@dataclass(slots=True)
class _FramePath:
    first_seen_at: float
    length: int
    """The length of the whole frame in bytes. The captured bytes may be fewer."""
    hops: list[_Hop] = field(default_factory=list)

    def hops_at_stages(self, *stages: str) -> list[_Hop]:
        return [hop for hop in self.hops if hop.point.stage in stages]


class PacketPathRecorder:
    """Reconstructs the path of each frame captured on one network, and records it for the live page.

    Frames beyond a rate limit are only counted.
    """

    def __init__(self, journal: ClusterEventJournal, network: str) -> None:
        self._journal, self._network = journal, network
        self._open: dict[bytes, _FramePath] = {}
        self._budget, self._budget_at = float(PACKETS_PER_S_MAX), 0.0
        self._left_out = 0
        self._missed: dict[str, dict[str, int]] = {}
        """For each node, the counts of hops that its capture has missed so far."""
        self._gap_at = -math.inf

    def add_captured_frames(self, node: str, caught: CapturedFrames, offset_s: float, now: float) -> None:
        """Add the frames that one node has captured to the packet paths that are being reconstructed.

        ``offset_s`` is added to the node's timestamps to convert them to the clock of the recording.
        """
        self._budget = min(PACKETS_PER_S_MAX, self._budget + (now - self._budget_at) * PACKETS_PER_S_MAX)
        self._budget_at = now
        if caught.left_out not in ({}, self._missed.get(node)):
            self._missed[node], self._gap_at = caught.left_out, now
            self._left_out += 1  # the node counts hops, not packets
        for at, point, length, frame in caught.iter_frames():
            is_sent = point.stage in ("transmit", "answer")
            if is_sent and frame in self._open and self._open[frame].hops_at_stages("transmit", "answer"):
                self._record_frame_path(frame)  # a retransmission, such as a repeated ARP request
            if frame not in self._open:
                if self._budget < 1:
                    self._left_out += is_sent
                    continue
                self._budget -= 1
                self._open[frame] = _FramePath(now, length)
            if len(self._open[frame].hops) < HOPS_MAX or is_sent:
                self._open[frame].hops.append(_Hop(at + offset_s, node, point))

    @property
    def has_open_paths(self) -> bool:
        """Whether a frame still waits for ``record_completed_paths``."""
        return bool(self._open)

    def record_completed_paths(self, now: float) -> None:
        """Record the path of each captured frame for the live page, once no further hops are expected."""
        for frame, walk in list(self._open.items()):
            if now - walk.first_seen_at >= (SETTLE_S if walk.hops_at_stages("deliver", "drop") else TRAVEL_S):
                self._record_frame_path(frame)
        if self._left_out:
            self._journal.record_event("left_out", self._left_out)
            self._left_out = 0

    def _record_frame_path(self, frame: bytes) -> None:
        walk = self._open.pop(frame)
        if not walk.hops_at_stages("deliver", "drop") and self._gap_at > walk.first_seen_at - SETTLE_S:
            self._left_out += 1  # its arrival may be what a node has left out
        elif sent := walk.hops_at_stages("transmit", "answer"):  # else its first hop was missed
            walk.hops.sort(key=lambda hop: (hop.node != sent[0].node, hop.at))
            self._journal.record_event("packet", self._packet_json(frame, walk), walk.hops[0].at)
            record_tcp_connection(self._journal, sent[0].node, self._network, frame)

    def _packet_json(self, frame: bytes, walk: _FramePath) -> dict[str, Any]:
        first, drops, delivered = walk.hops[0], walk.hops_at_stages("drop"), walk.hops_at_stages("deliver")
        is_lost = bool(drops) and not (frame[0] & 1 and delivered)  # a broadcast needs only one receiver
        last = (drops if is_lost else delivered or walk.hops)[-1]
        data, outer_layers = frame, []
        outer = next((hop.point.outer for hop in walk.hops if hop.point.outer), None)
        if outer is not None and outer.is_sealed:  # the page has the clear frame, and no key
            outer_layers = [f"{outer.source} > {outer.destination}", "ESP", f"VXLAN VNI {outer.vni}"]
        elif outer is not None:
            size = min(walk.length, TUNNELLED_BYTES_MAX)
            data = build_tunnel_headers(outer, frame, size) + frame
            outer_layers = [
                *show.describe_layers(data + bytes(size - len(frame)))[1:],
                f"VXLAN VNI {outer.vni}",
            ]
        addresses, *inner = describe_layers(frame)
        if is_lost:
            lost = last.point.verdict
        elif delivered:
            lost = ""
        else:
            lost = "not_arrived"
        at_ns, comments = round(first.at * NANOSECONDS), [f"dropped: {lost}"] if lost else []
        length = len(data) - len(frame) + walk.length
        return {
            "network": self._network,
            "source": first.node,
            "target": last.node,
            "lost": lost,
            "text": " ".join(inner),
            "outer": outer_layers,
            "inner": [f"Ethernet {addresses}", *inner],
            "walk": [
                f"{(at - first.at) * 1000:.2f} ms, {node}: {_VERBS[point.stage]} {point.interface}"
                for at, node, point in walk.hops
            ],
            "block": pcapng.packet_block(0, at_ns, data[:KEPT_BYTES], length, comments=comments),
        }


def pcapng_file_header() -> bytes:
    """Return the pcapng header that the live page puts before recorded packets to make a capture file."""
    return pcapng.section_header_block("Shoal's live page") + pcapng.interface_block(
        "watched", "each watched frame, once"
    )
