"""Turns off the veth offload features that would produce frames which the switchboard cannot handle.

The kernel then segments these frames and computes their checksums itself. Source: linux/ethtool.h.
"""

import ctypes
import fcntl
import functools
import os
import re
import socket
import struct

_ETHTOOL = 0x8946
_GET_LINK, _GET_STRINGS, _COUNT_STRINGS, _SET_FEATURES = 0x0A, 0x1B, 0x37, 0x3B
_FEATURES = 4
_NAME_BYTES = 32
UDP_SEGMENTS_SINCE = (6, 2)
"""In Linux before this version, a packet socket drops datagrams that were sent with UDP_SEGMENT."""


def unsupported_offload_prefixes(release: str) -> tuple[str, ...]:
    """Return the name prefixes of the ethtool offload features to turn off, for this kernel release.

    The switchboard cannot segment tunnel packets, because their virtio header describes only the inner TCP.
    Nor can it finish SCTP's checksum, which is a CRC32c.
    """
    always = "tx-udp_tnl-", "tx-gre-", "tx-ipxip", "tx-checksum-sctp", "tx-sctp-segmentation"
    version = tuple(int(number) for number in re.findall(r"\d+", release)[:2])
    return always if version >= UDP_SEGMENTS_SINCE else (*always, "tx-udp-segmentation")


def disable_unsupported_offloads(interface: str) -> None:
    """Turn off an interface's offloads that the switchboard cannot complete, such as tunnel segmentation.

    The interface is in the current network namespace. Raises OSError.
    """
    names, prefixes = _feature_names(), unsupported_offload_prefixes(os.uname().release)
    chosen = sum(1 << bit for bit, name in enumerate(names) if name.startswith(prefixes))
    # Each block has 32 features: which of them to change, and their new values.
    blocks = [struct.pack("II", chosen >> first & 0xFFFFFFFF, 0) for first in range(0, len(names), 32)]
    _ethtool(interface, struct.pack("II", _SET_FEATURES, len(blocks)) + b"".join(blocks))


def has_link(interface: str) -> bool:
    """Return whether an interface is up and has a carrier. Its flag IFF_RUNNING would lag. Raises OSError."""
    return bool(struct.unpack("II", _ethtool(interface, struct.pack("II", _GET_LINK, 0)))[1])


@functools.cache
def _feature_names() -> list[str]:
    """Return the names of all ethtool features of network devices, in the order of their bits."""
    counted = _ethtool("lo", struct.pack("IIQI", _COUNT_STRINGS, 0, 1 << _FEATURES, 0))
    (count,) = struct.unpack_from("I", counted, 16)
    head = struct.pack("III", _GET_STRINGS, _FEATURES, count)
    names = _ethtool("lo", head + bytes(count * _NAME_BYTES))[len(head) :]
    return [names[at : at + _NAME_BYTES].rstrip(b"\0").decode() for at in range(0, len(names), _NAME_BYTES)]


def _ethtool(interface: str, command: bytes) -> bytes:
    """Pass a packed ethtool struct to the SIOCETHTOOL ioctl, and return the struct with the answer."""
    memory = ctypes.create_string_buffer(command, len(command))
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as asked:
        fcntl.ioctl(asked, _ETHTOOL, struct.pack("16sP16x", interface.encode(), ctypes.addressof(memory)))
    return memory.raw
