"""ESP packets: the bytes of real engines, and input that is no such packet."""

import os
import random
import time
from socket import inet_aton

import pytest

from shoal.node.datapath.counters import Counters
from shoal.node.datapath.drops import DropReason
from shoal.node.datapath.encryption import Encryption
from shoal.node.datapath.segment import Port, Segment
from shoal.node.datapath.switchboard import Switchboard
from shoal.node.datapath.vtep import Vtep
from shoal.node.interfaces import Channel
from shoal.node.model.encryption import KeyRing
from shoal.node.wire import esp, vxlan
from shoal.node.wire.malformed import MalformedPacket

A, B = "192.168.65.2", "192.168.65.3"
REAL_KEY, REAL_TAG = bytes.fromhex("76f8cf751b5610c4b7e633906ffb7002"), 31448
REAL = bytes.fromhex(
    "63bf90c400000001290545f9043846649edaca2212aeeb52dcf712d7628ee1dc95720d3c3b0e8709709aecaa5e8edae9"
    "991ea1fa0181df66772505cbcb1d7ed1afc46513e38e919dbbf357b033f409c824c8c3c688359609b88ac64e2150e443"
    "e5793082943c7f3c8a0cae54badcdf7b055b1a214187459cf5716ddd11ba4ebe58a244f3669478a222d01522"
)
"""A ping from A to B between two engines 28.5.2, with the data path port 7777. The key was made for this."""
MAC = bytes.fromhex("02420a000104")
FUZZ_S = float(os.environ.get("SHOAL_FUZZ_S", "0"))
"""With this, the property test goes on for so many seconds."""


def test_a_packet_of_a_real_engine_is_opened_and_sealed_to_the_same_bytes() -> None:
    spi = esp.compute_spi(inet_aton(A), inet_aton(B), REAL_TAG)
    association = esp.SecurityAssociation(REAL_KEY, spi, int.from_bytes(REAL[8:16]) ^ 1)
    datagram = association.decrypt_packet(REAL)
    assert int.from_bytes(datagram[2:4]) == 7777
    assert association.encrypt_datagram(datagram) == REAL


@pytest.mark.parametrize("size", range(4))
def test_padding_fills_a_multiple_of_four_and_every_bit_is_authenticated(size: int) -> None:
    association = esp.SecurityAssociation(bytes(16), b"SPI!")
    packet = association.encrypt_datagram(bytes(size))
    assert len(packet) == (28 if size < 3 else 32)
    assert association.decrypt_packet(packet) == bytes(size)
    for bit in range(8 * len(packet)):
        with pytest.raises(MalformedPacket):
            association.decrypt_packet((int.from_bytes(packet) ^ 1 << bit).to_bytes(len(packet)))


def test_the_iv_does_not_repeat_when_the_sequence_number_wraps() -> None:
    association = esp.SecurityAssociation(bytes(16), b"SPI!")
    first = association.encrypt_datagram(b"same")
    association.sealed = 1 << 32
    again = association.encrypt_datagram(b"same")
    assert first[:8] == again[:8]
    assert first[8:16] != again[8:16]


def _hostile(rng: random.Random, good: bytes, association: esp.SecurityAssociation) -> bytes:
    """Return a labelled packet that is cut, changed, random, or authentic around nonsense."""
    label, noise = good[:8], rng.randbytes(rng.choice((0, 1, 2, 7, 29, 30, 60, 200)))
    match rng.randrange(6):
        case 0:
            return good[: rng.randrange(len(good))]
        case 1:
            at = rng.randrange(8, len(good))
            return good[:at] + bytes((good[at] ^ rng.randrange(1, 256),)) + good[at + 1 :]
        case 2:
            return good[: rng.choice((2, 8, 12, 24))] + noise
        case 3:
            return good + noise + b"!"
        case 4:
            return label + association.encrypt_datagram(noise)
    header = association.spi + rng.randbytes(12)  # any padding length, any next header
    plain = noise + bytes((rng.randrange(256), rng.choice((17, 17, 4, 59))))
    return label + header + association._encrypt(association.spi + header[8:], plain, header[:8])[:-8]


@pytest.mark.parametrize("is_observed", [False, True])
def test_malformed_esp_is_always_a_counted_drop(is_observed: bool) -> None:
    rng, counters, delivered = random.Random(50), Counters(), []
    ring = KeyRing.generate_initial_keys(rng)
    sender, board = Encryption(A, rng), Switchboard(lambda *_: True, counters, Encryption(B, rng))
    sender.set_key_ring(ring)
    board.encryption.set_key_ring(ring)
    segment = Segment("id", "app", Vtep(4097))
    segment.vtep.is_encrypted = True
    board.add_segment(segment)
    board.plug(segment, Port("web/eth0", MAC, lambda frame, _: delivered.append(frame)))
    if is_observed:
        counters.observers.add(lambda *_: None)
    frame = MAC + bytes(6) + b"\x08\0" + bytes(40)
    good = sender.encrypt_datagram(B, 0, vxlan.header(4097) + frame)
    association = esp.SecurityAssociation(ring.sending_key.secret, good[8:12])
    count, end = 0, time.process_time() + FUZZ_S
    while count < 3000 or time.process_time() < end:
        board.receive(Channel.DATA, A, _hostile(rng, good, association), 0.0)
        count += 1
    assert (delivered, sum(counters.drops.values()), counters.unaccounted_frame_count()) == ([], count, 0)
    assert counters.total_dropped(DropReason.ESP_DAMAGED)
    assert counters.total_dropped(DropReason.ESP_UNKNOWN_KEY)
    board.receive(Channel.DATA, A, good[:4] + b"\1\2\3" + good[7:], 0.0)  # the label decides nothing
    assert delivered == [frame]
