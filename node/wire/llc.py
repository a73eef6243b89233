"""IEEE 802.3 frames, which have a length in place of the EtherType, and an LLC header behind it (802.2).

 0             12        14       15       16        17
+-------------+---------+--------+--------+---------+----------
| addresses   | length  | DSAP   | SSAP   | control | payload ...
+-------------+---------+--------+--------+---------+----------

The service access point (SAP) names the protocol. The BPDUs of spanning trees are in IEEE 802.1D-2004, 9.3.
"""

import struct

from ..model.address import format_mac

LENGTH_MAX = 1500
"""A greater value of the field is an EtherType."""
STP, OSI = 0x42, 0xFE
_HEADER_BYTES = 3
_BPDU = struct.Struct("!3xBxH6sIH6s")
"""Its type, the root's priority and address, the cost of the path, and the sender's priority and address."""
_TOPOLOGY_CHANGE = 0x80


def describe(payload: bytes) -> str:
    """Describe what follows the length field."""
    if len(payload) < _HEADER_BYTES:
        return f"802.3, {len(payload)} bytes"
    data = payload[_HEADER_BYTES:]
    if payload[0] == STP and data[3:4] == bytes([_TOPOLOGY_CHANGE]):
        return "STP topology change"
    if payload[0] == STP and len(data) >= _BPDU.size:
        _, root_priority, root, cost, priority, sender = _BPDU.unpack_from(data)
        return (
            f"STP root {root_priority:04x}.{format_mac(root)} cost {cost}, "
            f"bridge {priority:04x}.{format_mac(sender)}"
        )
    name = "OSI" if payload[0] == OSI else f"SAP 0x{payload[0]:02x}"
    return f"LLC {name}, {len(data)} bytes"
