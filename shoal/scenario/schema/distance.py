"""Says how much longer Shoal's default timeouts are in a cluster with sites."""

from shoal.node.topology import Topology

ROUND_TRIPS_OF_REQUEST = 6
"""ARP, a handshake and a request take one each, and twice that if the routing mesh relays them."""


def longest_round_trip_s(topology: Topology | None) -> float:
    """Return a bound on the round trip between any two sites on idle links; 0 without sites."""
    links = () if topology is None else topology.links
    return 2 * max((link.delay_s + link.jitter_s for link in links), default=0.0)


def request_allowance_s(topology: Topology | None) -> float:
    """Return the time that distance alone can add to a request."""
    return round(ROUND_TRIPS_OF_REQUEST * longest_round_trip_s(topology), 3)
