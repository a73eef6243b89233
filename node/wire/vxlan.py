"""VXLAN (RFC 7348): an Ethernet frame in a UDP datagram, with a 24-bit network identifier.

     0       1                       4                       7       8
    +-------+-----------------------+-----------------------+-------+-----------------
    | 0x08  | reserved              | VNI                   | res.  | Ethernet frame ...
    +-------+-----------------------+-----------------------+-------+-----------------

Reserved bits are zero when sent and ignored when received (section 5).
"""

HEADER_BYTES = 8
VNI_MAX = 2**24 - 1
OVERHEAD_BYTES = 50
"""What encapsulation adds to a frame's payload: IPv4 20, UDP 8, VXLAN 8, inner Ethernet 14."""


def header(vni: int) -> bytes:
    """Return the eight-byte VXLAN header for a VNI. Raises ValueError."""
    if not 0 <= vni <= VNI_MAX:
        raise ValueError(f"VNI {vni} is not between 0 and {VNI_MAX}")
    return b"\x08\0\0\0" + (vni << 8).to_bytes(4, "big")
