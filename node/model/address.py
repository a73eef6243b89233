"""Converts MAC and IP addresses between text and network-order bytes, and generates MAC addresses.

The length of an IP address is its family: 4 bytes or 16.
"""

import random
import re
import socket  # inet_pton and inet_ntop only: no socket is opened

BROADCAST_MAC = b"\xff" * 6
ZERO_MAC = bytes(6)
ZERO_IPV4 = bytes(4)
BROADCAST_IPV4 = b"\xff" * 4
ZERO_IPV6 = bytes(16)
LOOPBACK_IPV6 = bytes(15) + b"\1"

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


def format_ip(address: bytes) -> str:
    """Return an address of either family as text; IPv6 in the shortest form (RFC 5952)."""
    return format_ipv4(address) if len(address) == 4 else socket.inet_ntop(socket.AF_INET6, address)


def parse_ip(text: str) -> bytes:
    """Return an address of either family as 4 or 16 bytes. Raises ValueError."""
    if ":" not in text:
        return parse_ipv4(text)
    try:
        return socket.inet_pton(socket.AF_INET6, text)
    except OSError:
        raise ValueError(f"invalid IPv6 address {text}") from None


def join_address_and_port(address: str, port: int | str) -> str:
    """Join an address and a port, as in "10.0.1.3:80" or "[fd00::3]:80"."""
    return f"[{address}]:{port}" if ":" in address else f"{address}:{port}"


def parse_cidr(text: str) -> tuple[bytes, int]:
    """Return "10.0.1.3/24" or "fd00::3/64" as an address and a prefix length. Raises ValueError."""
    address, slash, length = text.partition("/")
    if not slash or not length.isdecimal() or not 0 <= int(length) <= (128 if ":" in address else 32):
        raise ValueError(f"invalid CIDR address {text}")
    return parse_ip(address), int(length)


def is_in_subnet(address: bytes, network: bytes, prefix: int) -> bool:
    """Return whether an address is in a network. The result is False if their address families differ."""
    differing = int.from_bytes(address, "big") ^ int.from_bytes(network, "big")
    return len(address) == len(network) and not differing >> (8 * len(network) - prefix)


def is_link_local(address: bytes) -> bool:
    """Return whether an address is in fe80::/10."""
    return len(address) == 16 and address[0] == 0xFE and address[1] & 0xC0 == 0x80


def link_local_ipv6_from_mac(mac: bytes, device_id: int = 0) -> bytes:
    """Derive a link-local IPv6 address from a MAC address (RFC 4291 appendix A).

    ``device_id`` gives distinct results for interfaces that share a MAC address (Linux: addrconf_ifid_eui48).
    """
    if device_id:
        return b"\xfe\x80" + bytes(6) + mac[:3] + device_id.to_bytes(2, "big") + mac[3:]
    return b"\xfe\x80" + bytes(6) + bytes((mac[0] ^ 2,)) + mac[1:3] + b"\xff\xfe" + mac[3:]


def is_multicast_or_broadcast(mac: bytes) -> bool:
    """Return whether an address is broadcast or multicast (IEEE 802-2014 section 8.2)."""
    return bool(mac[0] & 1)


def mac_from_ipv4(address: bytes) -> bytes:
    """Return the MAC address of an overlay endpoint: 02:42 followed by its IPv4 address.

    An IPv4 address therefore keeps its MAC address even when it is reused on another node. Before version 28,
    Docker derived the MAC addresses of all endpoints this way (moby: libnetwork/netutils, GenerateMACFromIP).
    """
    return b"\x02\x42" + address


def host_mac(lan_address: bytes) -> bytes:
    """Return the MAC address of a host's network card: 52:54 followed by its IPv4 address on the LAN.

    It is the same after a restart, so the neighbour tables of other hosts stay valid.
    """
    return b"\x52\x54" + lan_address


def random_mac(rng: random.Random) -> bytes:
    """Return a random, locally administered MAC address, as bridges use since Docker Engine 28."""
    number = rng.getrandbits(48)
    number = (number & ~(0x01 << 40)) | (0x02 << 40)
    return number.to_bytes(6, "big")
