"""Converts MAC and IPv4 addresses between text and network-order bytes, and generates MAC addresses."""

from __future__ import annotations

import random
import re
import socket  # inet_pton only: no socket is opened

BROADCAST_MAC = b"\xff" * 6
ZERO_MAC = bytes(6)
ZERO_IPV4 = bytes(4)
BROADCAST_IPV4 = b"\xff" * 4

_MAC = re.compile(r"[0-9a-fA-F]{2}(?::[0-9a-fA-F]{2}){5}")


def format_mac(mac: bytes) -> str:
    """Return six bytes as text, such as "02:42:0a:00:01:03"."""
    return mac.hex(":")


def parse_mac(text: str) -> bytes:
    """Return text such as "02:42:0a:00:01:03" as six bytes. Raises ValueError."""
    if not _MAC.fullmatch(text):
        raise ValueError(f"invalid MAC address {text}")
    return bytes.fromhex(text.replace(":", ""))


def format_ipv4(address: bytes) -> str:
    """Return four bytes as a dotted quad, such as "10.0.1.3"."""
    return f"{address[0]}.{address[1]}.{address[2]}.{address[3]}"


def parse_ipv4(text: str) -> bytes:
    """Return a dotted quad as four bytes. Raises ValueError."""
    try:
        return socket.inet_pton(socket.AF_INET, text)
    except OSError:
        raise ValueError(f"invalid IPv4 address {text}") from None


def parse_cidr(text: str) -> tuple[bytes, int]:
    """Return text such as "10.0.1.3/24" as an address and a prefix length. Raises ValueError."""
    address, slash, length = text.partition("/")
    if not slash or not length.isdecimal() or not 0 <= int(length) <= 32:
        raise ValueError(f"invalid CIDR address {text}")
    return parse_ipv4(address), int(length)


def is_group(mac: bytes) -> bool:
    """Return whether an address is broadcast or multicast (IEEE 802-2014 section 8.2)."""
    return bool(mac[0] & 1)


def address_mac(address: bytes) -> bytes:
    """Return the MAC address of an overlay endpoint: 02:42 followed by its IPv4 address.

    Before Docker Engine 28 every endpoint had such a MAC. If another node reuses the IPv4 address, the MAC
    stays the same and only the VTEP changes (moby: libnetwork/netutils, GenerateMACFromIP).
    """
    return b"\x02\x42" + address


def random_mac(rng: random.Random) -> bytes:
    """Return a random, locally administered MAC address, as bridges use since Docker Engine 28."""
    number = rng.getrandbits(48)
    number = (number & ~(0x01 << 40)) | (0x02 << 40)
    return number.to_bytes(6, "big")
