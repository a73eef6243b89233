"""Encrypts ("seals") and decrypts ("opens") the datagrams of encrypted overlays with IPsec ESP.

A VXLAN datagram gets a UDP header, is encrypted, and is prefixed with a label that marks it as ESP on the
underlay (node/wire/esp.py).

For each peer, a node has one security association for sending and three for receiving. They are created on
first use, and replaced when the swarm's keys change.
"""

import random
from collections.abc import Callable
from struct import Struct

from ..config import DATA_PORT
from ..model.address import parse_ipv4
from ..model.encryption import KeyRing
from ..wire import esp, ethernet, udp, vxlan
from ..wire.malformed import MalformedPacket
from .drops import DropReason
from .vtep import PEERS_MAX, SOURCE_PORT_MIN, SOURCE_PORTS

_UDP_HEADER = Struct("!HHHH").pack
_LABEL_BYTES, _UDP_BYTES = esp.LABEL_BYTES, udp.HEADER_BYTES
_SHORTEST_PLAIN = _UDP_BYTES + vxlan.HEADER_BYTES + ethernet.HEADER_BYTES
_LONGEST_DATAGRAM = 0xFFFF - _UDP_BYTES


class FrameWithEspPacket(bytes):
    """A plaintext frame together with its encrypted ESP packet, for observers such as packet captures.

    The frame is empty if the packet cannot be decrypted.
    """

    packet: bytes
    association: esp.SecurityAssociation | None


class Encryption:
    """Encrypts and decrypts one node's overlay traffic, and holds its IPsec security associations.

    ``address`` is the node's underlay address. ``key_rng`` randomises the initialisation vectors, so it must
    not produce the same numbers again after a restart.
    """

    def __init__(self, address: str = "127.0.0.1", key_rng: random.Random | None = None) -> None:
        self.ring: KeyRing | None = None
        self.listeners: list[Callable[[], None]] = []
        """Called when the ring has changed."""
        self.last_sealed = b""
        """The VXLAN datagram in the newest ESP packet. Faults track its connection."""
        self.accepted: Callable[[bytes], None] = lambda datagram: None
        """Called with each VXLAN datagram that has arrived in ESP, so that faults track its connection."""
        self._address = parse_ipv4(address)
        self._key_rng = key_rng or random.SystemRandom()
        self._sending: dict[str, esp.SecurityAssociation] = {}
        self._receiving: dict[str, dict[bytes, esp.SecurityAssociation]] = {}
        """The receiving associations by peer and SPI. Like ``_sending``, it is cleared at PEERS_MAX peers."""

    def set_key_ring(self, ring: KeyRing | None) -> None:
        """Replace the encryption keys. If ``ring`` is None, nothing can be encrypted or decrypted."""
        if ring != self.ring:
            self.ring = ring
            self._sending.clear()
            self._receiving.clear()
            for listener in self.listeners:
                listener()

    def encrypt_datagram(
        self, peer: str, flow_hash: int, datagram: bytes, udp_port: int = DATA_PORT
    ) -> bytes | DropReason:
        """Encrypt a VXLAN datagram for ``peer``. Return the ESP packet, or the reason to drop the datagram.

        The packet is prefixed with a label that tells it apart from plain VXLAN on the underlay.
        """
        association = self._sending.get(peer) or self._new_sending_association(peer)
        if association is None:
            return DropReason.NO_KEY
        if len(datagram) > _LONGEST_DATAGRAM:
            return DropReason.FRAME_TOO_BIG
        self.last_sealed = datagram
        # The checksum is 0, as RFC 7348 prefers: the ICV covers the datagram.
        header = _UDP_HEADER(
            SOURCE_PORT_MIN + flow_hash % SOURCE_PORTS, udp_port, _UDP_BYTES + len(datagram), 0
        )
        return esp.LABEL + datagram[2:_LABEL_BYTES] + association.encrypt_datagram(header + datagram)

    def decrypt_packet(self, peer: str, labelled: bytes) -> bytes | DropReason:
        """Decrypt an ESP packet from ``peer``. Return its VXLAN datagram, or the reason to drop the packet.

        ``labelled`` is the packet with the prefix that marks it as ESP on the underlay.
        """
        association = self._receiving_association(peer, labelled)
        if association is None:
            if len(labelled) < _LABEL_BYTES + esp.SHORTEST_BYTES:
                return DropReason.ESP_DAMAGED
            return DropReason.NO_KEY if self.ring is None else DropReason.ESP_UNKNOWN_KEY
        try:
            plain = association.decrypt_packet(labelled[_LABEL_BYTES:])
        except MalformedPacket:
            return DropReason.ESP_DAMAGED
        if len(plain) < _SHORTEST_PLAIN or not plain[_UDP_BYTES] & 0x08:
            return DropReason.MALFORMED_VXLAN
        return plain[_UDP_BYTES:]

    def sent_frame_for_capture(self, peer: str, labelled: bytes, frame: bytes) -> FrameWithEspPacket:
        """Bundle an outgoing frame with its encrypted form, so that packet captures can show both.

        ``labelled`` is the ESP packet as it is sent on the underlay.
        """
        return _bundle_frame_with_esp_packet(frame, labelled, self._sending[peer])

    def received_frame_for_capture(
        self, peer: str, labelled: bytes, frame: bytes | None = None
    ) -> FrameWithEspPacket:
        """Bundle a received frame with its encrypted form, so that packet captures can show both.

        ``labelled`` is the ESP packet as it arrived on the underlay. If ``frame`` is None, the packet is
        decrypted to obtain the frame.
        """
        if frame is None:
            opened = self.decrypt_packet(peer, labelled)
            frame = b"" if isinstance(opened, DropReason) else opened[vxlan.HEADER_BYTES :]
        return _bundle_frame_with_esp_packet(frame, labelled, self._receiving_association(peer, labelled))

    def _new_sending_association(self, peer: str) -> esp.SecurityAssociation | None:
        if self.ring is None:
            return None
        if len(self._sending) >= PEERS_MAX:
            self._sending.clear()
        key = self.ring.sending_key
        spi = esp.compute_spi(self._address, parse_ipv4(peer), key.tag)
        made = self._sending[peer] = esp.SecurityAssociation(key.secret, spi, self._key_rng.getrandbits(64))
        return made

    def _receiving_association(self, peer: str, labelled: bytes) -> esp.SecurityAssociation | None:
        by_spi = self._receiving.get(peer)
        if by_spi is None:
            if len(self._receiving) >= PEERS_MAX:
                self._receiving.clear()
            by_spi = self._receiving[peer] = {}
            if self.ring is not None:
                for key in self.ring.keys:
                    spi = esp.compute_spi(parse_ipv4(peer), self._address, key.tag)
                    by_spi[spi] = esp.SecurityAssociation(key.secret, spi)
        return by_spi.get(labelled[_LABEL_BYTES : _LABEL_BYTES + 4])


def _bundle_frame_with_esp_packet(
    frame: bytes, labelled: bytes, association: esp.SecurityAssociation | None
) -> FrameWithEspPacket:
    made = FrameWithEspPacket(frame)
    made.packet, made.association = labelled[_LABEL_BYTES:], association
    return made
