"""ESP in transport mode with AES-128-GCM and a short ICV, as Docker's hosts send it (RFC 4303, RFC 4106).

    SPI 4 | sequence number 4 | IV 8 | UDP datagram, padding 0-3, its length 1, next header 1 | ICV 8
    '----- authenticated -----'      '--------------------- encrypted -----------------------'

The SPI is also the salt of the nonce. There is no replay window (moby: drivers/overlay/encryption.go).

IP protocol 50 needs a raw socket. So between nodes the packet travels in UDP, behind a label of 8 bytes: a
VXLAN header without the flag 0x08, and with 50 in its second byte. The label's VNI is not authenticated. It
serves faults and counters, and never decides where a frame goes.
"""

from hmac import compare_digest
from struct import Struct

from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from . import vxlan
from .malformed import MalformedPacket

PROTOCOL = 50
LABEL = bytes((0, PROTOCOL))
"""The first two bytes of the label that precedes an ESP packet between nodes."""
LABEL_BYTES = vxlan.HEADER_BYTES
ICV_BYTES = 8
OVERHEAD_BYTES = 26
"""What ESP adds to a datagram, without padding: header 8, IV 8, trailer 2, ICV 8."""
SHORTEST_BYTES = OVERHEAD_BYTES + 2

_UDP = 17
_TRAILERS = tuple(bytes((*range(1, count + 1), count, _UDP)) for count in (2, 1, 0, 3))
"""The ESP trailer with its padding, indexed by the datagram's length modulo 4."""
_HEADER = Struct("!4sIQ").pack
_MAPPED = bytes(10) + b"\xff\xff"


def compute_spi(source: bytes, destination: bytes, tag: int) -> bytes:
    """Compute the IPsec security parameter index for traffic from ``source`` to ``destination``.

    It is the FNV-1a hash of both addresses, in IPv4-mapped IPv6 form, and of ``tag``, the key's serial
    number.
    """
    value = 0x811C9DC5
    for byte in _MAPPED + source + (tag & 0xFFFFFFFF).to_bytes(4, "big") + _MAPPED + destination:
        value = (value ^ byte) * 0x01000193 & 0xFFFFFFFF
    return value.to_bytes(4, "big")


def inner_mtu(path_mtu: int) -> int:
    """Return the MTU of an encrypted overlay whose packets must fit into ``path_mtu`` bytes."""
    return (path_mtu - vxlan.OVERHEAD_BYTES - OVERHEAD_BYTES) // 4 * 4


class SecurityAssociation:
    """An IPsec security association: encrypts or decrypts one direction between two hosts, with one key.

    A packet's IV is its sequence number XOR ``iv_mask``, as in Linux. Sequence numbers always start at 1, and
    reusing an IV breaks AES-GCM. So for encryption, ``iv_mask`` must be 64 random bits.
    """

    __slots__ = ("_encrypt", "iv_mask", "key", "sealed", "spi")

    def __init__(self, key: bytes, spi: bytes, iv_mask: int = 0) -> None:
        self.key = key
        self.spi = spi
        self.iv_mask = iv_mask
        self.sealed = 0
        """The number of packets sealed so far. The header has its lower 32 bits, the IV all 64."""
        self._encrypt = AESGCM(key).encrypt

    def encrypt_datagram(self, datagram: bytes) -> bytes:
        """Encrypt a UDP datagram, including its UDP header, and return the ESP packet."""
        number = self.sealed = self.sealed + 1
        header = _HEADER(self.spi, number & 0xFFFFFFFF, number ^ self.iv_mask)
        sealed = self._encrypt(self.spi + header[8:], datagram + _TRAILERS[len(datagram) & 3], header[:8])
        return header + sealed[:-ICV_BYTES]

    def decrypt_packet(self, packet: bytes) -> bytes:
        """Decrypt an ESP packet, and return its UDP datagram. Raises MalformedPacket if authentication fails.

        The library's AESGCM.decrypt rejects this 8-byte authentication tag, and its general Cipher class is
        twice as slow. So this encrypts twice instead: in GCM, encrypting the ciphertext yields the plaintext,
        and encrypting the plaintext yields the expected tag.
        """
        if len(packet) < SHORTEST_BYTES:
            raise MalformedPacket("an ESP packet is too short")
        nonce = self.spi + packet[8:16]
        plain = self._encrypt(nonce, packet[16:-ICV_BYTES], None)[:-16]
        if not compare_digest(self._encrypt(nonce, plain, packet[:8])[-16:-ICV_BYTES], packet[-ICV_BYTES:]):
            raise MalformedPacket("the ICV of an ESP packet is wrong")
        end = len(plain) - 2 - plain[-2]
        if plain[-1] != _UDP or end < 0:
            raise MalformedPacket("an ESP packet carries no UDP datagram")
        return plain[:end]
