"""Lets containers joined by ``docker run --link`` communicate on a bridge that isolates its containers.

Packets to an exposed port of the linked container pass, and so do the replies. Docker sets up the same rules
in iptables (moby: libnetwork/drivers/bridge, link.go). ARP and neighbour discovery always pass. So a program
that sends to an isolated neighbour gets no answer, and no "host unreachable".
"""

from ..wire import discovery, ip
from .segment import Port


def legacy_link_allows_frame(source: Port, out: Port, frame: bytes) -> bool:
    """Return whether a frame may pass between two containers that the bridge otherwise isolates.

    IP traffic needs a port that ``--link`` has opened. ARP and neighbour discovery always pass.
    """
    if frame[12:14] not in ip.ETHERTYPES or discovery.is_ipv6_discovery_frame(frame):
        return True
    there = source.openings.get(out.mac)
    back = out.openings.get(source.mac)
    if there is None and back is None:
        return False
    head = ip.peek_ip_header_in_frame(frame)
    if head is None or head.ports is None:
        return False
    protocol, (sending, receiving) = head.protocol, head.ports
    return (there is not None and (protocol, receiving) in there) or (
        back is not None and (protocol, sending) in back
    )
