"""Carries the frames of encrypted overlays between a switchboard and the underlay.

A frame is either encrypted with IPsec ESP or dropped; it never leaves as plaintext. A super-frame is split
first, and each segment is encrypted separately. Packet captures see both the plaintext and the ESP packet.
"""

from collections.abc import Callable
from dataclasses import dataclass

from ..interfaces import Channel
from ..wire import vxlan
from ..wire.super_frame import cut
from .counters import Counters
from .drops import DropReason
from .encryption import Encryption
from .segment import Segment
from .tunnels import Outer, Send, TunnelSegmentIndex

DropHandler = Callable[[DropReason, Segment | None, str, bytes, float, Outer], None]
"""Counts and reports a drop: (reason, segment, port, frame, now, outer)."""


@dataclass(eq=False, repr=False)
class EncryptedTunnel:
    """Encrypts overlay frames that go to other nodes, and decrypts the ESP packets that come from them."""

    _encryption: Encryption
    _tunnels: TunnelSegmentIndex
    _counters: Counters
    _send: Send
    _drop: DropHandler

    def __post_init__(self) -> None:
        self._observers = self._counters.observers
        self._observers.reveal = self._encryption.received_frame_for_capture

    def send_frame(self, segment: Segment, peer: str, frame: bytes, now: float, udp_port: int) -> None:
        """Send a frame to the node at ``peer``. ``udp_port`` goes into the encrypted UDP header."""
        vtep, observers = segment.vtep, self._observers
        assert vtep is not None, "only a segment with a tunnel is encrypted"
        flow_hash = vtep.flow_hash(frame)
        for wire_frame in cut(frame):
            sealed = self._encryption.encrypt_datagram(peer, flow_hash, vtep.header + wire_frame, udp_port)
            if isinstance(sealed, DropReason):
                observers.current = None
                self._drop(sealed, segment, "", wire_frame, now, ("", 0, Channel.DATA, 0))
                continue
            shown = wire_frame
            if observers.emit is not None:
                shown = self._encryption.sent_frame_for_capture(peer, sealed, wire_frame)
                point = segment.outward.get(peer) or segment.create_observation_point("encapsulate", peer)
                observers.report_frame_leaving_switchboard(now, point, shown)
            taken = self._send(Channel.DATA, peer, flow_hash, sealed)
            observers.current = None
            if taken:
                self._counters.encapsulated += 1
            else:
                self._drop(
                    DropReason.UNDERLAY_REFUSED, segment, "", shown, now, (peer, vtep.vni, Channel.DATA, 0)
                )

    def decrypt_packet(self, source: str, labelled: bytes, now: float) -> tuple[Segment, bytes] | None:
        """Decrypt an IPsec ESP packet from another node, and return its network segment and inner frame.

        ``labelled`` is the packet as it arrived. If it cannot be decrypted or has an unknown VNI, count it as
        dropped and return None.
        """
        opened = self._encryption.decrypt_packet(source, labelled)
        if isinstance(opened, DropReason):  # the label's VNI only names the network of the drop
            refusal, frame, vni = opened, b"", int.from_bytes(labelled[4:7], "big")
        else:
            self._encryption.accepted(opened)
            refusal, frame, vni = None, opened[vxlan.HEADER_BYTES :], int.from_bytes(opened[4:7], "big")
        segment = self._tunnels.by_vni[Channel.DATA].get(vni)
        if self._observers.emit is not None:
            frame = self._encryption.received_frame_for_capture(source, labelled, frame)
        if refusal is None and segment is not None:
            return segment, frame
        self._observers.current = None
        self._drop(refusal or DropReason.UNKNOWN_VNI, segment, "", frame, now, (source, vni, Channel.DATA, 0))
        return None
