"""How long the load balancer keeps an idle connection, by TCP state.

A connection is "opening" after a SYN, and then "established". A first FIN from the client makes it "half
closed", any other FIN "closing", and an RST "ended". The timeouts are those of Linux
(net/netfilter/ipvs/ip_vs_proto_tcp.c, ip_vs_proto_udp.c).
"""

from dataclasses import dataclass

from ...wire.tcp import FIN, RST, SYN


@dataclass(frozen=True, slots=True)
class ConntrackState:
    """A state of a tracked connection, with its idle timeout in seconds."""

    state: str
    seconds: float


UDP = ConntrackState("udp", 300.0)
OPENING = ConntrackState("opening", 60.0)
ESTABLISHED = ConntrackState("established", 900.0)
HALF_CLOSED = ConntrackState("half closed", 60.0)
CLOSING = ConntrackState("closing", 120.0)
ENDED = ConntrackState("ended", 10.0)


def conntrack_state_after_packet(
    lifetime: ConntrackState, flags: int, is_from_client: bool
) -> ConntrackState:
    """Return the state of a TCP connection after a packet with these flags."""
    if flags & RST:
        return ENDED
    if flags & SYN:
        return OPENING if is_from_client else lifetime
    if flags & FIN:
        return HALF_CLOSED if is_from_client and lifetime is ESTABLISHED else CLOSING
    return ESTABLISHED if lifetime is OPENING else lifetime
